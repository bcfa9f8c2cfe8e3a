/** What an operator does to a fleet of real nodes. Each new host has a name, an address and a disk of its own. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { thresholdsVariable } from "../../../runtime/base/process/thresholds.ts";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import type { Draw } from "../../../sim/random-schema/draw.ts";
import { until } from "../../support/chaos/until.ts";
import { patina } from "../../support/patina-process.ts";
import type { OrderCheck } from "../order/order-check.ts";
import { allRows, Clients, post } from "./clients.ts";
import type { Rows } from "./history.ts";

const env = { [thresholdsVariable]: JSON.stringify({ purgeAtTombstones: 5 }) };
const orderPauseMs = 300;

export class Fleet {
  readonly cluster: LocalCluster;
  readonly clients: Clients;
  readonly order: OrderCheck;
  /** The hosts that clients use, oldest first. */
  hosts: number[] = [];
  /** How many hosts there have been. */
  used = 0;
  reseedId: string | null = null;
  /** Those since the last reseed. */
  backups: string[] = [];
  /** The rounds of purging that each host has reported. */
  readonly purges = new Map<number, number>();

  constructor(cluster: LocalCluster, draw: Draw, order: OrderCheck) {
    this.cluster = cluster;
    this.order = order;
    this.clients = new Clients(draw, () => this.hosts.map((i) => cluster.plan(i)));
  }

  until(amiss: () => Promise<string | null>): Promise<void> {
    return until(amiss, () => this.cluster.unexpectedExit ?? this.clients.wrong);
  }

  /** Runs all clients for as long as `work` takes. */
  underLoad(work: () => Promise<unknown>): Promise<void> {
    return this.order.during(orderPauseMs, () => this.clients.during(work));
  }

  /** Clients try the new hosts from now on. */
  allocate(count: number): number[] {
    const added = Array.from({ length: count }, () => this.used++);
    this.hosts.push(...added);
    return added;
  }

  async start(i: number, seeds = this.hosts, program?: string): Promise<void> {
    const list = seeds.map((seed) => this.cluster.plan(seed).dialled).join(",");
    const reseed = this.reseedId === null ? [] : ["--set", `gossip.reseed_id=${this.reseedId}`];
    await this.cluster.start(
      i,
      ["--set", `gossip.bootstrap=${list}`, ...reseed, ...this.order.argsOf(i)],
      {
        env,
        ...(program && { program }),
      },
    );
  }

  async ready(hosts = this.hosts): Promise<void> {
    for (const i of hosts)
      await this.until(async () => {
        const { unready } = await this.cluster.node(i).status();
        return unready && `n${i}: ${unready}`;
      });
  }

  /** @returns what the command printed */
  async command(i: number, ...words: string[]): Promise<string> {
    const { status, stdout, stderr } = await patina([
      ...words,
      "-c",
      this.cluster.plan(i).configFile,
    ]);
    if (status !== 0) throw new Error(`patina ${words.join(" ")} at n${i}: ${stderr}`);
    return stdout + stderr;
  }

  /** Repeats an operator's request until it succeeds. */
  request(path: string, body: object, at = this.hosts.at(-1) as number): Promise<void> {
    return this.until(async () => {
      const { status, text } = await post(this.cluster.plan(at), path, body);
      return status === 200 ? null : `${JSON.stringify(body)} at n${at}: ${text}`;
    });
  }

  /** Makes the three newest hosts the voters. */
  appoint(order: object = { order: "voters" }): Promise<void> {
    return this.request("/v1/agreement", {
      ...order,
      voters: this.hosts.slice(-3).map((i) => `n${i}`),
    });
  }

  /** Ends a host, and throws its disk away. */
  async remove(i: number, how: "SIGTERM" | "SIGKILL" | "leave"): Promise<void> {
    const node = this.cluster.node(i);
    await this.until(() => this.#readRecords(i));
    if (how === "SIGKILL") this.clients.history.excused.add(node.name);
    if (how === "leave" && (await node.status()).db.left_out)
      await this.command(i, "left-out", "discard", "--all");
    // SIGCONT does nothing, but makes the exit an expected one.
    const stopped = this.cluster.stop(i, how === "leave" ? "SIGCONT" : how);
    if (how === "leave") await this.command(i, "leave");
    await stopped;
    const { code } = await node.exited;
    if (how !== "SIGKILL" && code !== 0)
      throw new Error(`n${i} exited with ${code} after ${how}, although its peers were up`);
    this.hosts = this.hosts.filter((other) => other !== i);
    for (const other of how === "SIGKILL" ? this.hosts : []) {
      // A host that is being rebuilt does not answer.
      const shown = await this.cluster
        .node(other)
        .rows(allRows)
        .catch(() => null);
      if (shown !== null)
        this.clients.history.spread(node.name, new Map(shown as [number, number][]));
    }
    this.wipe(i);
  }

  wipe(i: number): void {
    const { dir } = this.cluster;
    for (const file of readdirSync(dir))
      if (file.includes(`n${i}.db`)) rmSync(join(dir, file), { recursive: true, force: true });
  }

  async backUp(i: number): Promise<string> {
    const file = join(this.cluster.dir, `backup-${this.reseedId ?? 0}-${this.backups.length}.db`);
    await this.command(i, "backup", file);
    this.backups.push(file);
    return file;
  }

  /** Every host must give a number and a lock, and all must show the same rows, which the history allows. */
  async check(): Promise<void> {
    const { cluster, clients } = this;
    for (const i of this.hosts) {
      await this.until(() => clients.order(cluster.plan(i)));
      await this.until(() => clients.lock(cluster.plan(i)));
    }
    await this.until(async () => {
      let rows: Rows = new Map();
      const states = new Set<string>();
      for (const i of this.hosts) await this.#readRecords(i);
      for (const i of this.hosts) {
        const shown = await cluster.node(i).rows(allRows);
        rows = new Map(shown as [number, number][]);
        const violation = clients.history.violation(rows);
        if (violation !== null) return `n${i}: ${violation}`;
        states.add(String(shown));
      }
      if (states.size > 1) return "the hosts show different rows";
      clients.history.begin(rows);
      return null;
    });
    await this.order.settle();
  }

  /** Notes what would be lost with the host: its count of purges, and the writes that it left out, which the operator discards. */
  async #readRecords(i: number): Promise<null> {
    this.purges.set(i, (await this.cluster.node(i).metric("patina_collections_total")) || 0);
    const sql = `SELECT id, "table", "key" ->> 'k', "values" ->> 'v' FROM patina_left_out`;
    const entries = (await this.cluster.node(i).rows(sql)) as [
      number,
      string,
      number,
      number | null,
    ][];
    for (const [, table, key, value] of entries)
      if (table === "item") this.clients.history.listed(key, value ?? undefined);
    if (entries.length > 0)
      await this.command(i, "left-out", "discard", ...entries.map(([id]) => String(id)));
    return null;
  }
}
