/**
 * Checks the order of writes (OR01 to OR03, WT01) on a cluster of real nodes that has `orderSchema`, from what its clients
 * write and read alone. The caller brings the faults.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import type { TransactionAnswer } from "../../../runtime/lab/cluster/node-process.ts";
import { until } from "../../support/chaos/until.ts";
import { Judge, type Violation } from "../../../bench/order/judge.ts";
import { migrate, migratedView, migrationViolations } from "./migration.ts";
import {
  type Asking,
  post,
  readByQuery,
  readFromFile,
  readLive,
} from "../../../bench/order/readers.ts";
import { Run } from "./run.ts";
import { markOthers, type Row, views } from "../../../bench/order/script.ts";

export interface OrderOptions {
  /** The nodes that clients use now. Default: all. */
  readonly nodes?: () => readonly number[];
  /** Whether `during` writes at a node. The others are only read. Default: true. */
  readonly isWritten?: (node: number) => boolean;
  /** Default: as the node's configuration says. */
  readonly dbPath?: (node: number) => string;
  /** Between two looks at a node. Default: 500. */
  readonly lookEveryMs?: number;
}

/** In steps. They are primes, so that each meets every kind of step. */
const every = { minVersion: 7, markOthers: 11, wait: 17 };
const violationsTold = 5;

export class OrderCheck {
  /** What was written and judged. A count of 0 means that the check was blind there. */
  readonly counts = {
    writes: 0,
    queries: 0,
    files: 0,
    live: 0,
    waits: 0,
    minVersions: 0,
    migrated: 0,
  };
  readonly #cluster: LocalCluster;
  readonly #ports: readonly number[];
  readonly #options: Required<OrderOptions>;
  readonly #judge = new Judge();
  readonly #runs = new Map<number, Run>();
  /** By run: the time from which it is not judged. */
  readonly #excusedFromMs = new Map<string | null, number>();
  /** The first sighting of each violation by each reader. */
  readonly #sightings = new Map<string, Violation & { readonly atMs: number }>();
  readonly #closed = new AbortController();
  readonly #asking: Asking = { signal: this.#closed.signal };
  #hasMigrated = false;

  private constructor(cluster: LocalCluster, ports: readonly number[], options: OrderOptions) {
    this.#cluster = cluster;
    this.#ports = ports;
    this.#options = {
      nodes: () => [...cluster.plans.keys()],
      dbPath: (node) => cluster.plan(node).dbPath,
      isWritten: () => true,
      lookEveryMs: 500,
      ...options,
    };
  }

  /** Reads every node whenever it runs, until `close`. */
  static async open(cluster: LocalCluster, options: OrderOptions = {}): Promise<OrderCheck> {
    const check = new OrderCheck(cluster, await freePorts(cluster.plans.length), options);
    const { signal } = check.#closed;
    void check.#repeat(check.#options.lookEveryMs, signal, (node) => check.#look(node));
    void check.#repeat(check.#options.lookEveryMs, signal, (node) => check.#follow(node));
    return check;
  }

  close(): void {
    this.#closed.abort();
  }

  /** The arguments that give a node the PostgreSQL port which `migrate` needs. */
  argsOf(node: number): string[] {
    return ["--set", `api.pg.addr=${this.postgresAddress(node)}`];
  }

  /** Call `settle` between two migrations at different nodes. */
  migrate(node: number): Promise<void> {
    this.#hasMigrated = true;
    return migrate(this.postgresAddress(node));
  }

  /** Writes at every running node for as long as `work` takes. */
  async during(pauseMs: number, work: () => Promise<unknown>): Promise<void> {
    const over = new AbortController();
    const writers = this.#repeat(pauseMs, over.signal, async (node) => {
      if (this.#options.isWritten(node)) await this.write(node, 3);
    });
    await work().finally(() => over.abort());
    await writers;
  }

  /** Takes so many steps at a node, or fewer if one fails. Calls for one node must not overlap. */
  async write(node: number, steps: number): Promise<void> {
    const run = await this.#currentRun(node);
    if (run === null) return;
    const url = `${this.#api(node)}/v1/transactions`;
    for (let i = 0; i < steps; i++) {
      const step = run.acknowledged + 1;
      const waits = step % every.wait === 0;
      const peers = this.#options.nodes().filter((other) => other !== node);
      const query = waits ? `?wait=${1 + (step % 2)}&wait_timeout=0.5` : "";
      const answer = await run.step(url + query, this.#closed.signal);
      if (answer === null) return;
      this.counts.writes++;
      if (waits) this.#checkWait(node, peers, run, answer);
      if (step % every.minVersion === 0)
        for (const peer of peers) void this.#checkMinVersion(peer, run, answer);
      if (step % every.markOthers === 0)
        await post(url, [markOthers(run.name)], this.#asking)
          .then((response) => response.text())
          .catch(() => {});
    }
  }

  /**
   * Waits until the running nodes show each other's writes. Nobody may write meanwhile.
   * @throws if they never do, or if a violation was seen
   */
  async settle(): Promise<void> {
    await this.#catchUp(this.#running());
    for (const run of this.#runs.values()) run.hasSpread = true;
    const wrong = this.#verdict();
    if (wrong !== null) throw new Error(wrong);
  }

  async #catchUp(nodes: readonly number[]): Promise<void> {
    const wanted = new Map([...this.#runs.values()].map((run) => [run, run.acknowledged]));
    const amiss = async (): Promise<string | null> => {
      const runs = await Promise.all(this.#running().map((node) => this.#currentRun(node)));
      for (const node of nodes) {
        const rows = this.#rowsInFile(node) ?? [];
        for (const [run, step] of wanted)
          if (runs.includes(run) && !this.#judge.covers(rows, run.name, step))
            return `n${node} does not show run ${run.name} up to step ${step}`;
      }
      const migrated = this.#running().map((node) =>
        JSON.stringify(this.#readFile(node, migratedView)),
      );
      return new Set(migrated).size > 1 ? `migrations differ: ${migrated.join(" | ")}` : null;
    };
    await until(amiss, () => this.#cluster.unexpectedExit);
  }

  #verdict(): string | null {
    const found = [...this.#sightings.values()].filter(
      ({ run, atMs }) => atMs < (this.#excusedFromMs.get(run) ?? Infinity),
    );
    const lines = [...Map.groupBy(found, ({ rule }) => rule)].flatMap(([rule, all]) => [
      `${all.length} violations of ${rule}:`,
      ...all.slice(0, violationsTold).map(({ text }) => `  ${text}`),
    ]);
    return lines.length === 0 ? null : lines.join("\n");
  }

  /** A fresh actor id begins a new order, and so a new run. Null if the node does not answer. */
  async #currentRun(node: number): Promise<Run | null> {
    const response = await fetch(`${this.#api(node)}/livez`, { method: "HEAD" }).catch(() => null);
    const actor = response?.headers.get("x-patina-actor") ?? null;
    if (actor === null) return null;
    const last = this.#runs.get(node);
    if (last?.actor === actor) return last;
    // A rebuilt node writes again, under its new id, what only it had, and may leave some of that out.
    if (last?.hasSpread === false) this.#excusedFromMs.set(last.name, last.acknowledgedMs);
    const run = new Run(`n${node}-${actor.slice(0, 8)}`, actor, this.#judge);
    this.#runs.set(node, run);
    return run;
  }

  /** As many peers as have confirmed the step must show it and all before it. Any that cannot be judged may be among them. */
  #checkWait(node: number, before: readonly number[], run: Run, answer: TransactionAnswer): void {
    const confirmed = answer.peers?.applied ?? 0;
    if (confirmed === 0) return;
    const peers = new Set([...before, ...this.#options.nodes()]);
    peers.delete(node);
    const showing = [...peers].filter((peer) => {
      const rows = this.#rowsInFile(peer);
      return rows === null || this.#judge.covers(rows, run.name, run.acknowledged);
    });
    this.counts.waits++;
    if (showing.length >= confirmed) return;
    const text = `${confirmed} peers confirmed step ${run.acknowledged} of run ${run.name}, but ${showing.length} show all up to it`;
    this.#note(`a wait at n${node}`, [{ rule: "WT01", run: run.name, text }]);
  }

  async #checkMinVersion(node: number, run: Run, { version }: TransactionAnswer): Promise<void> {
    if (this.#cluster.running(node) === null) return;
    const step = run.acknowledged;
    const headers = { "x-patina-min-version": `${run.actor}:${version}` };
    const rows = await readByQuery<Row>(this.#api(node), views.all, { ...this.#asking, headers });
    if (rows === null) return;
    this.counts.minVersions++;
    if (this.#judge.covers(rows, run.name, step)) return;
    const text = `run ${run.name} is not shown up to step ${step}, which is version ${version}`;
    this.#note(`x-patina-min-version at n${node}`, [{ rule: "WT01", run: run.name, text }]);
  }

  async #look(node: number): Promise<void> {
    for (const way of ["files", "queries"] as const) {
      const read = async <R>(sql: string): Promise<R[] | null> =>
        way === "files"
          ? (this.#readFile(node, sql) as R[] | null)
          : await readByQuery<R>(this.#api(node), sql, this.#asking);
      const reader = way === "files" ? `the file of n${node}` : `a query at n${node}`;
      const rows = await read<Row>(views.all);
      if (rows !== null) {
        this.counts[way]++;
        this.#note(reader, this.#judge.violations(rows));
      }
      const migrated = this.#hasMigrated ? await read<unknown[]>(migratedView) : null;
      if (migrated !== null) {
        this.counts.migrated++;
        this.#note(reader, migrationViolations(migrated));
      }
    }
  }

  async #follow(node: number): Promise<void> {
    for await (const rows of readLive<Row>(this.#api(node), views.instances, this.#asking)) {
      this.counts.live++;
      this.#note(`a live query at n${node}`, this.#judge.violations(rows, "instances"));
    }
  }

  #note(reader: string, violations: readonly Violation[]): void {
    for (const violation of violations) {
      const seen = `${reader}: ${violation.text}`;
      const text = `${new Date().toISOString()} ${seen}`;
      this.#sightings.getOrInsert(seen, { ...violation, text, atMs: performance.now() });
    }
  }

  /** Acts on each running node again and again. A node that does not answer holds up no other. */
  async #repeat(
    everyMs: number,
    signal: AbortSignal,
    act: (node: number) => Promise<void>,
  ): Promise<void> {
    const busy = new Map<number, Promise<void>>();
    await sleep(everyMs);
    while (!signal.aborted) {
      for (const node of this.#running().filter((one) => !busy.has(one))) {
        const done = act(node).finally(() => busy.delete(node));
        busy.set(node, done);
      }
      await sleep(everyMs);
    }
    await Promise.all(busy.values());
  }

  #running(): number[] {
    return this.#options.nodes().filter((node) => this.#cluster.running(node) !== null);
  }

  /** The file of a stopped node belongs to the operator, who may be replacing it. */
  #readFile(node: number, sql: string): unknown[] | null {
    return this.#cluster.running(node) && readFromFile(this.#options.dbPath(node), sql);
  }

  #rowsInFile(node: number): Row[] | null {
    return this.#readFile(node, views.all) as Row[] | null;
  }

  #api(node: number): string {
    return `http://${this.#cluster.plan(node).api}`;
  }

  postgresAddress(node: number): string {
    return this.#cluster.plan(node).api.replace(/\d+$/, String(this.#ports[node]));
  }
}
