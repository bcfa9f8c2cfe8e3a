/**
 * A node under writes on a disk whose power fails, again and again: what was acknowledged before a cut must be there
 * after it. In between the process alone is killed now and then, and the files are looked at as they would be after
 * cuts at other moments.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import seedrandom from "seedrandom";
import { LoadConnection } from "../../../bench/common/http-load.ts";
import { type NodePlan, writeCluster } from "../../../runtime/lab/cluster/cluster-files.ts";
import { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import type { Fate } from "./disk-image.ts";
import { RecordedDisk } from "./recorded-disk.ts";

export interface PowerPlan {
  readonly seed: string;
  /** Is made, and removed when nothing was found. */
  readonly dir: string;
  /** Acknowledged writes at which it ends. */
  readonly writes: number;
  /** From one cut to the next, about. */
  readonly writesPerCut: number;
  readonly writers: number;
  /** Moments of each life of the node's process at which the power might have failed too. */
  readonly looks: number;
  /** Of the node; see `ClusterPlan`. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
  readonly tell: (line: string) => void;
}

export interface PowerResult {
  readonly acknowledged: number;
  /** Those included that were only looked at. */
  readonly cuts: number;
  /** Acknowledged writes that were gone after some cut. */
  readonly lost: number;
  /** What else must not be. */
  readonly wrong: readonly string[];
}

const schema =
  "CREATE TABLE kept (writer INTEGER NOT NULL, n INTEGER NOT NULL, v TEXT, PRIMARY KEY (writer, n));" +
  "CREATE TABLE latest (writer INTEGER PRIMARY KEY NOT NULL, n INTEGER NOT NULL);";

/** Each so manieth write of a writer has an idempotency key. */
const keyedEvery = 4;

interface Acknowledged {
  readonly writer: number;
  readonly n: number;
  /** Of the disk, when the answer was here. */
  readonly moment: number;
}

interface Writer {
  readonly writer: number;
  /** The number of its next write… */
  next: number;
  /** …and of the first one since the last cut. */
  first: number;
  /** Its last write under a key, and the version that it got; null: it has had no answer. */
  keyed: { readonly n: number; version: number | null } | null;
}

export async function cutPower(plan: PowerPlan): Promise<PowerResult> {
  const cuts = new PowerCuts(plan);
  const result = await cuts.run();
  if (result.lost === 0 && result.wrong.length === 0) rmSync(plan.dir, { recursive: true });
  return result;
}

class PowerCuts {
  readonly #plan: PowerPlan;
  readonly #disk: RecordedDisk;
  readonly #random: () => number;
  readonly #wrong: string[] = [];
  readonly #writers: readonly Writer[];
  /** Acknowledged since the last cut. */
  #recent: Acknowledged[] = [];
  /** Names of those that were answered. */
  readonly #versions = new Set<string>();
  #acknowledged = 0;
  #cuts = 0;
  #lost = 0;

  constructor(plan: PowerPlan) {
    this.#plan = plan;
    this.#disk = new RecordedDisk(plan.dir);
    this.#random = seedrandom.alea(plan.seed);
    this.#writers = Array.from({ length: plan.writers }, (_, writer) => {
      return { writer, next: 0, first: 0, keyed: null };
    });
  }

  async run(): Promise<PowerResult> {
    const { settings = {}, writes, writesPerCut, tell } = this.#plan;
    const plans = await writeCluster({ dir: this.#disk.path, names: ["n0"], schema, settings });
    const node = plans[0] as NodePlan;
    this.#disk.settle();
    while (this.#acknowledged < writes && this.#lost === 0 && this.#wrong.length === 0) {
      const count = Math.ceil(writesPerCut * (0.5 + this.#random()));
      const killAt = this.#random() < 0.5 ? Math.floor(count * this.#random()) : 0;
      if (killAt > 0) {
        await this.#write(node, killAt);
        this.#disk.goOn();
      }
      await this.#write(node, count);
      this.#cut(node);
      tell(`${this.#acknowledged} writes, ${this.#cuts} cuts, ${this.#lost} writes lost`);
    }
    const [acknowledged, cuts, lost] = [this.#acknowledged, this.#cuts, this.#lost];
    return { acknowledged, cuts, lost, wrong: this.#wrong };
  }

  /** Starts the node, and kills it once so many writes were answered since the last cut. */
  async #write(plan: NodePlan, count: number): Promise<void> {
    const { name, configFile } = plan;
    const from = this.#disk.moment;
    const logFile = join(this.#plan.dir, `${name}.log`);
    const env = this.#disk.environment;
    const node = await NodeProcess.start({ name, configFile, logFile, env });
    const ends: Promise<void>[] = this.#writers.map(async (writer) => {
      const connection = await LoadConnection.open(node.api);
      await this.#repeat(connection, writer);
      while (this.#recent.length < count) {
        const n = writer.next++;
        if (n % keyedEvery === 0) writer.keyed = { n, version: null };
        await this.#post(connection, writer, n);
      }
      // Others are at a write, and have no answer.
      node.poke("SIGKILL");
    });
    const failed = (await Promise.allSettled(ends)).filter((end) => end.status === "rejected");
    if (failed.length === ends.length) throw failed[0]?.reason;
    await node.end("SIGKILL");
    await this.#disk.left();
    this.#look(plan, from);
  }

  /** What was asked for under a key before the end of the process is answered as it was then. */
  async #repeat(connection: LoadConnection, writer: Writer): Promise<void> {
    if (writer.keyed === null) return;
    const { n, version } = writer.keyed;
    const again = await this.#post(connection, writer, n);
    if (version !== null && version !== again)
      this.#wrong.push(`write ${n} of ${writer.writer} was version ${version} and is ${again}`);
  }

  /** @returns its version */
  async #post(connection: LoadConnection, { writer, keyed }: Writer, n: number): Promise<number> {
    const statements = [
      ["INSERT INTO kept VALUES (?, ?, ?)", [writer, n, `${writer} ${"x".repeat(n % 97)}`]],
      ["INSERT INTO latest VALUES (?, ?) ON CONFLICT DO UPDATE SET n = excluded.n", [writer, n]],
    ];
    const header = keyed?.n === n ? `idempotency-key: ${writer}/${n}\r\n` : "";
    const { body } = await connection.post("/v1/transactions", JSON.stringify(statements), header);
    const { moment } = this.#disk;
    const { actor_id: actor, version } = JSON.parse(body) as Record<string, string | number>;
    if (typeof version !== "number") throw new Error(body);
    if (keyed?.n === n && keyed.version !== null) return version;
    if (keyed?.n === n) keyed.version = version;
    const name = `${actor}:${version}`;
    if (this.#versions.has(name)) this.#wrong.push(`${name} was given to two writes`);
    this.#versions.add(name);
    this.#recent.push({ writer, n, moment });
    return version;
  }

  /** As if the power had failed at moments since then. */
  #look({ name }: NodePlan, from: number): void {
    const { looks, dir } = this.#plan;
    const length = this.#disk.moment - from;
    const moments = Array.from({ length: looks }, () => from + Math.floor(this.#random() * length));
    for (const moment of moments.sort((a, b) => a - b)) {
      const look = join(dir, "look");
      this.#disk.cut(moment, look, this.#fate(), this.#random);
      this.#compare(join(look, `${name}.db`), moment);
      rmSync(look, { recursive: true });
    }
  }

  #cut({ dbPath }: NodePlan): void {
    const end = this.#disk.moment;
    this.#disk.fail(this.#fate(), this.#random);
    this.#compare(dbPath, end);
    // The file was opened and closed: what that did is on the disk.
    this.#disk.settle();
    this.#acknowledged += this.#recent.length;
    this.#recent = [];
    for (const writer of this.#writers) writer.first = writer.next;
  }

  #fate(): Fate {
    const drawn = this.#random();
    return drawn < 0.4 ? "dropped" : drawn < 0.5 ? "kept" : "torn";
  }

  /** Opens the file as SQLite does after a crash, and counts what is missing of what was known at that moment. */
  #compare(path: string, moment: number): void {
    this.#cuts++;
    const db = new Database(path);
    try {
      const sound = db.pragma("quick_check(1)", { simple: true }) as string;
      if (sound !== "ok") this.#wrong.push(`the file is damaged: ${sound}`);
      const known = this.#recent.filter((one) => one.moment <= moment);
      if (known.length === 0) return;
      if (db.pragma("table_info(kept)", { simple: true }) === undefined) {
        this.#lost += known.length;
        return;
      }
      const rows = db.prepare("SELECT n FROM kept WHERE writer = ? AND n >= ?").pluck();
      const latest = db.prepare("SELECT n FROM latest WHERE writer = ?").pluck();
      for (const { writer, first } of this.#writers) {
        const held = new Set(rows.all(writer, first) as number[]);
        const own = known.filter((one) => one.writer === writer).map(({ n }) => n);
        const lost = own.filter((n) => n >= first && !held.has(n));
        this.#lost += lost.length;
        const last = (latest.get(writer) as number | undefined) ?? -1;
        if (lost.length === 0 && last < Math.max(-1, ...own))
          this.#wrong.push(`the row of ${writer} went back to ${last}`);
      }
      // Nor is anything gone of what was there before the last cut.
      const count = db.prepare("SELECT count(*) FROM kept").pluck().get() as number;
      const expected = this.#acknowledged + known.length;
      if (this.#lost === 0) this.#lost = Math.max(0, expected - count);
    } finally {
      db.close();
    }
  }
}
