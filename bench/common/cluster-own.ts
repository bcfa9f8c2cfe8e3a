/** Benchmarks that start and stop their own nodes: clusters on loopback, catching up, joining. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type NodePlan, writeCluster } from "../../runtime/lab/cluster/cluster-files.ts";
import { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import type { TransportKind, TransportTls } from "../../runtime/engine/transport/transport.ts";
import { removeDatabase } from "../../runtime/engine/writer/rebuild/database-files.ts";
import { benchSchema } from "./cluster-driver.ts";
import { cpuOfTree, useOf } from "./process-use.ts";

/** Starting all nodes at once would only make them compete for the CPU. */
const startsAtOnce = 4;
const joinTimeoutMs = 120_000;
const patienceMs = 600_000;

export class OwnCluster {
  readonly dir: string;
  readonly #plans: readonly NodePlan[];
  readonly nodes: (NodeProcess | null)[];
  readonly transport: TransportKind;
  /** The built program to start nodes from; undefined for the sources. */
  program: string | undefined;
  /** Extra command-line arguments for node `i`. */
  argsOf: (i: number) => readonly string[] = () => [];

  private constructor(dir: string, plans: readonly NodePlan[], transport: TransportKind) {
    this.dir = dir;
    this.#plans = plans;
    this.transport = transport;
    this.nodes = plans.map(() => null);
  }

  static async make(
    parent: string,
    count: number,
    sign: boolean,
    transport: TransportKind = "auto",
    synchronous = "full",
    schema = benchSchema,
    workers: string | number = "auto",
  ): Promise<OwnCluster> {
    mkdirSync(parent, { recursive: true });
    const dir = mkdtempSync(join(parent, "patina-cluster-"));
    const names = Array.from({ length: count }, (_, i) => `n${i}`);
    const settings = {
      "db.synchronous": synchronous,
      "api.workers": workers,
      "log.level": "warn",
      "gossip.sign": sign,
      "gossip.transport": transport,
    };
    const plans = await writeCluster({ dir, names, schema, settings });
    return new OwnCluster(dir, plans, transport);
  }

  get urls(): readonly string[] {
    return this.nodes.flatMap((node) => (node === null ? [] : [node.api]));
  }

  plan(i: number): NodePlan {
    return this.#plans[i] as NodePlan;
  }

  node(i: number): NodeProcess {
    const node = this.nodes[i];
    if (node === undefined || node === null) throw new Error(`node ${i} does not run`);
    return node;
  }

  /** The address of node `i`, and its certificate. */
  identity(i: number): { readonly gossip: string; readonly tls: TransportTls } {
    const { name, gossip } = this.plan(i);
    const file = (of: string): string => readFileSync(join(this.dir, of), "utf8");
    const tls = { ca: file("ca.pem"), cert: file(`${name}.pem`), key: file(`${name}.key`) };
    return { gossip, tls };
  }

  async start(i: number): Promise<NodeProcess> {
    const { name, configFile } = this.plan(i);
    const logFile = join(this.dir, `${name}.log`);
    const node = await NodeProcess.start({
      name,
      configFile,
      logFile,
      args: this.argsOf(i),
      // The compile cache is only for running from sources, and would count as memory.
      ...(this.program && { program: this.program, env: { NODE_DISABLE_COMPILE_CACHE: "1" } }),
    });
    this.nodes[i] = node;
    return node;
  }

  /** Starts nodes `from` to `to` − 1, and waits until each knows the expected number of members. */
  async startAll(from = 0, to = this.#plans.length): Promise<void> {
    for (let i = from; i < to; i += startsAtOnce) {
      const batch = Array.from({ length: Math.min(startsAtOnce, to - i) }, (_, n) => i + n);
      await Promise.all(batch.map((n) => this.start(n)));
    }
    const running = this.nodes.filter((node) => node !== null);
    const untilMs = performance.now() + joinTimeoutMs;
    for (const node of running) {
      for (;;) {
        const { members } = await node.get<{ members: { alive: number } }>("/v1/status");
        if (members.alive >= running.length) break;
        if (performance.now() > untilMs) throw new Error(`${node.name} knows ${members.alive}`);
        await sleep(100);
      }
    }
  }

  async stop(i: number): Promise<void> {
    await this.node(i).end("SIGTERM");
    this.nodes[i] = null;
  }

  /** Stops the node and removes its database. */
  async wipe(i: number): Promise<void> {
    await this.stop(i);
    removeDatabase(this.plan(i).dbPath);
  }

  /** Seconds of CPU that all nodes have used so far. */
  cpu(): number {
    return this.nodes.reduce((sum, node) => sum + (node === null ? 0 : cpuOfTree(node.pid)), 0);
  }

  async stopAll(): Promise<void> {
    const running = this.nodes.filter((node) => node !== null);
    await Promise.all(running.map((node) => node.end("SIGKILL")));
    this.nodes.fill(null);
  }

  async dispose(): Promise<void> {
    await this.stopAll();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/** What the benches read of `/v1/status`. */
interface Status {
  readonly db: { readonly rows: number };
  readonly counters: Readonly<Record<"db_tombstones" | "transport_received_bytes_total", number>>;
}

export async function countersOf(node: NodeProcess): Promise<Status["counters"]> {
  return (await node.get<Status>("/v1/status")).counters;
}

export async function untilStatus(
  node: NodeProcess,
  holds: (status: Status) => boolean,
): Promise<void> {
  for (const endMs = performance.now() + patienceMs; performance.now() < endMs; await sleep(50)) {
    // A node is briefly unavailable while it is rebuilt.
    const status = await node.get<Status>("/v1/status").catch(() => null);
    if (status?.db !== undefined && holds(status)) return;
  }
  throw new Error(`timed out after ${patienceMs / 1000} s waiting for ${node.name}`);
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
  for (;;) {
    const { db } = await node.get<{ db: { rows: number } }>("/v1/status");
    peak = Math.max(peak, useOf(node.pid).pssBytes);
    if (db.rows >= rows) break;
    if (performance.now() - begunMs > 600_000) throw new Error(`${db.rows} of ${rows} rows`);
    await sleep(50);
  }
  const nowMs = performance.now();
  return {
    seconds: (nowMs - begunMs) / 1000,
    readySeconds: (nowMs - readyMs) / 1000,
    peakPssBytes: peak,
  };
}

/** A member misses this many one-row versions, then comes back. */
export async function measureCatchUp(cluster: OwnCluster, versions: number): Promise<Caught> {
  await cluster.startAll(0, 3);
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
  await cluster.startAll(0, 2);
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
