/** The cluster's last host answers its peers but can store nothing. The healthy nodes are judged while that lasts. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { SmallDisk, whyNoSmallDisk } from "../../support/chaos/small-disk.ts";
import { until } from "../../support/chaos/until.ts";
import { holdWriteLock } from "../../support/chaos/write-lock.ts";

export interface SickHostOptions {
  readonly cluster: LocalCluster;
  readonly seed: string;
  /** What has gone wrong elsewhere. It ends every wait. */
  readonly failure: () => string | null;
  readonly tell: (line: string) => void;
}

/** The URL of Consul's API at a node. */
type Consul = (node: number) => string;
type Health = "passing" | "critical";

/** Of the service `sick`. The check of `steady` always passes. */
const instances = ["changing", "steady"];
const passingWhile = { passing: "changing,steady", critical: "steady" };
/** Slow enough that the check does not count as flapping. */
const roundPauseMs = 3000;
/** The promise is 3 s, but here all nodes share the processors. The whole-node search checks the exact bound. */
const leavesWithinMs = 10_000;
const rowsPerNode = 100;

export class SickHost {
  readonly index: number;
  readonly dbPath: string;
  readonly #options: SickHostOptions;
  readonly #cluster: LocalCluster;
  readonly #name: string;
  readonly #healthy: readonly number[];
  /** Null if the file is locked instead. */
  readonly #disk: SmallDisk | null;
  #unlock: (() => void) | null = null;

  constructor(options: SickHostOptions) {
    const { cluster, seed } = options;
    this.#options = options;
    this.#cluster = cluster;
    this.index = cluster.plans.length - 1;
    this.#healthy = [...cluster.plans.keys()].slice(0, -1);
    const { name, dbPath } = cluster.plan(this.index);
    this.#name = name;
    const fills = createRng(`${seed} sickness`).below(2) === 1 && whyNoSmallDisk() === null;
    this.#disk = fills ? new SmallDisk(join(cluster.dir, "sick-disk")) : null;
    this.dbPath = this.#disk === null ? dbPath : join(this.#disk.path, `${name}.db`);
  }

  async fallSick(): Promise<void> {
    for (const id of instances) {
      await this.#send("register", { service: { id, name: "sick", check: { ttl: "500h" } } });
      await this.#send("heartbeat", { id, status: "passing" });
    }
    this.#tell(this.#disk === null ? "another program locks its file" : "its disk is full");
    if (this.#disk === null) this.#unlock = holdWriteLock(this.dbPath);
    // The files of a full disk have some room inside, and a node notices nothing until it has to store something.
    await this.#until(async () => {
      this.#disk?.fill();
      await this.#write(0, 100_000);
      return await this.#whyUnnamed(0);
    });
  }

  /** Other faults may hold up any node for a while, so these rounds have no tight bound. @throws what stays amiss */
  async judgeUnderFaults(consul: Consul, untilMs: number): Promise<void> {
    for (let round = 0; performance.now() < untilMs; round++) {
      await this.#round(consul, round % 2 === 0 ? "critical" : "passing");
      await sleep(roundPauseMs);
    }
  }

  /** Call when the sickness is the only fault left, and the schema files are final. @throws what is amiss */
  async judgeAlone(consul: Consul, postgres: (node: number) => string): Promise<void> {
    await this.#onHealthy((i) => this.#whyUnsettled(i));
    await this.#round(consul, "passing");
    await this.#migrate(postgres);
    await this.#failCheck(consul);
    // Otherwise the host may have recovered, and nothing above would have been put to the test.
    await this.#onHealthy((i) => this.#whyUnnamed(i));
  }

  /** Ends the sickness, and removes the host's instances once it has caught up. @throws what stays amiss */
  async cure(consul: Consul): Promise<void> {
    this.#unlock?.();
    this.#disk?.makeRoom();
    this.#tell("it can store again");
    await this.#until(() => this.#whyRowsLack(this.index));
    for (const i of this.#cluster.plans.keys()) {
      await this.#until(async () => (await this.#whyUnsettled(i)) ?? (await this.#stalls(i)));
      await this.#until(() => this.#whyOutdated(consul, i, "critical"));
    }
    for (const id of instances) await this.#send("deregister", { id });
  }

  close(): void {
    this.#unlock?.();
    this.#disk?.remove();
  }

  async #round(consul: Consul, status: Health): Promise<void> {
    await this.#send("heartbeat", { id: "changing", status });
    await this.#onHealthy(async (i) => {
      const why = (await this.#whyOutdated(consul, i, status)) ?? (await this.#whyUnnamed(i));
      if (why === null) await this.#write(i, 8);
      return why;
    });
    this.#tell(`all others write, name it, and show its check as ${status}`);
  }

  async #failCheck(consul: Consul): Promise<void> {
    const startMs = performance.now();
    await this.#send("heartbeat", { id: "changing", status: "critical" });
    for (; ; await sleep(100)) {
      const all = await Promise.all(this.#healthy.map((i) => this.#passing(consul, i)));
      const tookMs = Math.round(performance.now() - startMs);
      if (tookMs > leavesWithinMs || all.flat().some((ids) => !ids.includes("steady")))
        throw new Error(`${tookMs} ms after a check failed, nodes list ${JSON.stringify(all)}`);
      if (all.flat().every((ids) => ids === passingWhile.critical))
        return this.#tell(`its failed check left all answers in ${tookMs} ms`);
    }
  }

  /** The second migration finds a member that lacks the first. No statement gets a second try. */
  async #migrate(postgres: (node: number) => string): Promise<void> {
    const startMs = performance.now();
    await execute(postgres(0), "CREATE TABLE numbered (id serial PRIMARY KEY)");
    await this.#untilReadable("SELECT id FROM numbered");
    await execute(postgres(1), "ALTER TABLE numbered ADD COLUMN n int");
    await this.#untilReadable("SELECT n FROM numbered");
    const insert = `INSERT INTO numbered (n) SELECT g FROM generate_series(1, ${rowsPerNode}) g`;
    await Promise.all(this.#healthy.map((i) => execute(postgres(i), insert)));
    await this.#onHealthy((i) => this.#whyRowsLack(i));
    this.#tell(`two migrations and inserts took ${Math.round(performance.now() - startMs)} ms`);
  }

  #untilReadable(sql: string): Promise<void> {
    return this.#onHealthy(async (i) => {
      await this.#cluster.node(i).rows(sql);
      return null;
    });
  }

  /** Rows that got the same number would have merged. */
  async #whyRowsLack(i: number): Promise<string | null> {
    const { length } = await this.#cluster.node(i).rows("SELECT id FROM numbered");
    const inserted = rowsPerNode * this.#healthy.length;
    return length === inserted ? null : `n${i} has ${length} of ${inserted} numbered rows`;
  }

  /** The ids of the passing instances, once from SQL and once from Consul's API. */
  async #passing(consul: Consul, i: number): Promise<string[]> {
    const sql = "SELECT id FROM catalog_health WHERE service = 'sick' AND state = 'passing'";
    const rows = await this.#cluster.node(i).rows(sql);
    const answer = await fetch(`${consul(i)}/v1/health/service/sick?passing`);
    const entries = (await answer.json()) as { Service: { ID: string } }[];
    const lists = [rows.map(String), entries.map(({ Service }) => Service.ID)];
    return lists.map((ids) => ids.sort().join());
  }

  async #whyOutdated(consul: Consul, i: number, status: Health): Promise<string | null> {
    const answers = await this.#passing(consul, i);
    if (answers.every((ids) => ids === passingWhile[status])) return null;
    return `n${i} lists ${JSON.stringify(answers)} as passing, not ${passingWhile[status]}`;
  }

  async #whyUnsettled(i: number): Promise<string | null> {
    const { ready, members, problems } = await this.#cluster.node(i).status();
    if (ready && members.alive === this.#cluster.plans.length) return null;
    return `n${i} is not ready, or misses a member: ${JSON.stringify(problems)}`;
  }

  async #whyUnnamed(i: number): Promise<string | null> {
    const isNamed = (await this.#stalls(i))?.includes(`member ${this.#name} is stalled`);
    return isNamed ? null : `n${i} does not list ${this.#name} as stalled`;
  }

  async #stalls(i: number): Promise<string | null> {
    const { problems } = await this.#cluster.node(i).status();
    return problems.find(({ code }) => code === "member_stalled")?.message ?? null;
  }

  #write(i: number, bytes: number): Promise<void> {
    const sql = "REPLACE INTO fought (k, v) VALUES (-2, hex(randomblob(?)))";
    return this.#cluster.node(i).commit([[sql, [bytes]]]);
  }

  async #send(action: string, body: object): Promise<void> {
    const answer = await this.#cluster.node(this.index).post(`/v1/services/${action}`, body);
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${this.#name} refuses ${action}: ${text}`);
  }

  async #onHealthy(amiss: (node: number) => Promise<string | null>): Promise<void> {
    await Promise.all(this.#healthy.map((i) => this.#until(() => amiss(i))));
  }

  #until(amiss: () => Promise<string | null>): Promise<void> {
    return until(amiss, this.#options.failure);
  }

  #tell(what: string): void {
    this.#options.tell(`sick host ${this.#name}: ${what}`);
  }
}

async function execute(address: string, sql: string): Promise<void> {
  const client = new pg.Client(`postgres://app@${address}/app`);
  // The query that is under way rejects too.
  await client.on("error", () => {}).connect();
  try {
    await client.query(sql);
  } catch (error) {
    throw new Error(`${sql}: ${(error as Error).message}`, { cause: error });
  } finally {
    await client.end();
  }
}
