/** Benchmarks that start and stop their own nodes: clusters on loopback, catching up, joining. */
import { mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Status } from "../../runtime/client/wire/node-status.ts";
import {
  type ClusterOptions,
  type Launch,
  LocalCluster,
} from "../../runtime/lab/cluster/local-cluster.ts";
import type { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import type { TransportTls } from "../../runtime/engine/transport/transport.ts";
import { removeDatabase } from "../../runtime/engine/writer/rebuild/database-files.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { benchSchema } from "./cluster-driver.ts";
import { buildProgram } from "./programs.ts";
import { cpuOfTree, useOf } from "./process-use.ts";

/** Starting all nodes at once would only make them compete for the CPU. */
const startsAtOnce = 4;
const patienceMs = 600_000;

export interface OwnOptions extends Partial<Pick<ClusterOptions, "schema" | "settings">> {
  /** The folder in which the cluster's own is made. */
  readonly parent?: string;
}

export class OwnCluster extends LocalCluster {
  #built: string | null = null;

  static async make(nodes: number, options: OwnOptions = {}): Promise<OwnCluster> {
    const { parent = tmpdir(), schema = benchSchema } = options;
    mkdirSync(parent, { recursive: true });
    const dir = mkdtempSync(join(parent, "patina-cluster-"));
    const settings = { "log.level": "warn", "gossip.sign": true, ...options.settings };
    const { plans } = await LocalCluster.create({ dir, nodes, schema, settings });
    return new OwnCluster(dir, plans);
  }

  get urls(): readonly string[] {
    return this.nodes.map(({ api }) => api);
  }

  /** The address of node `i`, and its certificate. */
  identity(i: number): { readonly gossip: string; readonly tls: TransportTls } {
    const { name, gossip } = this.plan(i);
    const file = (of: string): string => readFileSync(join(this.dir, of), "utf8");
    const tls = { ca: file("ca.pem"), cert: file(`${name}.pem`), key: file(`${name}.key`) };
    return { gossip, tls };
  }

  /** Builds the program, and starts nodes from it instead of the sources. @returns its path */
  async build(): Promise<string> {
    this.#built = await buildProgram(join(this.dir, "program"));
    this.launch = { program: this.#built };
    return this.#built;
  }

  protected override isOfThisRelease(launch: Launch): boolean {
    return launch.program === this.#built || super.isOfThisRelease(launch);
  }

  /** Starts the first `count` nodes, and waits until they know each other. */
  async form(count = this.plans.length): Promise<void> {
    const waiting = [...this.plans.keys()].slice(0, count);
    while (waiting.length > 0)
      await Promise.all(waiting.splice(0, startsAtOnce).map((i) => this.start(i)));
    await this.meet();
  }

  /** Stops the node and removes its database. */
  async wipe(i: number): Promise<void> {
    await this.stop(i);
    removeDatabase(this.plan(i).dbPath);
  }

  /** Seconds of CPU that all nodes have used so far. */
  cpu(): number {
    return this.nodes.reduce((sum, node) => sum + cpuOfTree(node.pid), 0);
  }
}

export async function receivedBytes(node: NodeProcess): Promise<number> {
  return (await node.status()).counters["transport_received_bytes_total"] ?? 0;
}

export async function untilStatus(
  node: NodeProcess,
  holds: (status: Status) => boolean,
): Promise<void> {
  const isReached = async (): Promise<boolean> => {
    // A node is briefly unavailable while it is rebuilt.
    const status = await node.status().catch(() => null);
    return status?.db !== undefined && holds(status);
  };
  await until(node.name, isReached, { timeoutMs: patienceMs });
}

/** Waits until rows that were just deleted have been purged. */
export async function untilPurged(node: NodeProcess): Promise<void> {
  await untilStatus(node, ({ counters }) => (counters["db_tombstones"] ?? 0) > 0);
  await untilStatus(node, ({ counters }) => counters["db_tombstones"] === 0);
}

export interface Caught {
  /** From the start of the process. */
  readonly seconds: number;
  /** From the moment at which it was ready. */
  readonly readySeconds: number;
  readonly peakPssBytes: number;
}

/** Starts node `i` and waits until it holds `rows` rows. */
async function startAndCount(cluster: OwnCluster, i: number, rows: number): Promise<Caught> {
  const begunMs = performance.now();
  const node = await cluster.start(i);
  const readyMs = performance.now();
  let peak = 0;
  await untilStatus(node, ({ db }) => {
    peak = Math.max(peak, useOf(node.pid).pssBytes);
    return db.rows >= rows;
  });
  const nowMs = performance.now();
  return {
    seconds: (nowMs - begunMs) / 1000,
    readySeconds: (nowMs - readyMs) / 1000,
    peakPssBytes: peak,
  };
}

/** A member misses this many one-row versions, then comes back. */
export async function measureCatchUp(cluster: OwnCluster, versions: number): Promise<Caught> {
  await cluster.form(3);
  await cluster.stop(2);
  const writer = cluster.node(0);
  let id = 1;
  const write = async (): Promise<void> => {
    while (id <= versions) {
      const mine = id++;
      await writer.transact([["INSERT INTO bench (id, v) VALUES (?, 'some text')", [mine]]]);
    }
  };
  // Concurrent requests share a commit, but each is still a version of its own.
  await Promise.all(Array.from({ length: 64 }, write));
  return await startAndCount(cluster, 2, versions);
}

/** An empty node joins a cluster that holds this many rows. */
export async function measureJoin(cluster: OwnCluster, rows: number): Promise<Caught> {
  await cluster.form(2);
  await fill(cluster.node(0), 0, rows);
  return await startAndCount(cluster, 2, rows);
}

/** Inserts the rows with ids above `after`, up to `last`. */
export async function fill(writer: NodeProcess, after: number, last: number): Promise<void> {
  const perTransaction = 1000;
  for (let from = after; from < last; from += perTransaction) {
    const insert =
      "INSERT INTO bench (id, v) WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ?) SELECT ? + x, 'some text of a row' FROM c";
    const { results } = await writer.transact([[insert, [perTransaction, from]]]);
    if (results[0]?.error !== undefined) throw new Error(results[0].error);
  }
}
