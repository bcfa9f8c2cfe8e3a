/**
 * Two databases that merge what the other has written, live queries over one of them, and clients that follow: with
 * random schemas, queries, writes, reloads and changes of the cluster's schema, amid restarts and crashes. After each
 * step what every client has put together must be what the query gives when it is run anew.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type Database from "better-sqlite3";
import { actorId } from "../../../core/base/ids.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { inThread } from "../../support/live-in-thread.ts";
import { LiveProcess } from "../../../runtime/engine/live/host/live-process.ts";
import { type RunLimits, defaultLimits } from "../../../runtime/engine/live/process/limits.ts";
import { cellsOf } from "../../../runtime/engine/live/process/scheduling/query-runner.ts";
import { SqlInspector } from "../../../runtime/engine/rights/sql-inspector.ts";
import type { LiveSubscription } from "../../../runtime/engine/service/live.ts";
import type { ServiceError, Statement } from "../../../runtime/engine/service/node-service.ts";
import { bound } from "../../../runtime/engine/service/query-rules.ts";
import { storedStatements } from "../../../runtime/engine/store/file/stored-statements.ts";
import { openReader } from "../../../runtime/engine/store/local/reader.ts";
import { SchemaRefusedError } from "../../../runtime/engine/store/schema/schema-refusal.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { ChangeListeners, listenTo } from "../../../runtime/engine/writer/change-listeners.ts";
import type { Draw } from "../../../sim/random-schema/draw.ts";
import { keyOf, type SchemaShape, schemaSql } from "../../../sim/random-schema/shape.ts";
import { makeStages } from "../../../sim/random-schema/stages.ts";
import { firstRows, makeTransaction } from "../../../sim/random-schema/statements.ts";
import { makeQuery, makeStatement } from "./random-query.ts";
import { editSchema } from "./schema-edits.ts";
import { Subscriber } from "./subscriber.ts";
import { TableFollower } from "./table-follower.ts";
import { thresholdsOf } from "../../../runtime/base/process/thresholds.ts";
import { changeToName } from "../../support/undo-next.ts";
import { alwaysReadable } from "../../support/always-readable.ts";

const t0 = 1_780_000_000_000;
const settleMs = 20_000;

interface Following {
  /** Whether a schema since the last check, perhaps undone by now, did not let the query run. */
  wasBroken?: boolean;
  readonly statement: Statement;
  readonly ordered: boolean;
  /** The primary keys of the schema that it was written for. Its ORDER BY breaks ties by them. */
  readonly keys: string;
  client: Subscriber;
  live: LiveSubscription | null;
}

/** Makes the few rows of these worlds take the paths of many: slices, several turns, readers. */
export const lowLimits: RunLimits = {
  sliceMs: 0,
  keysOfTurn: 1,
  rowsOfRun: 6,
  visitsOfRun: 12,
  bytesOfRun: 300,
  timesOfKey: 2,
  rowsOfPath: 12,
  // So few rows would otherwise often be cheaper in full.
  leastFullRunMs: Infinity,
  changesOfMessage: 2,
};

const nobody = { type: "failed" } as const;

export class LiveWorld {
  readonly #draw: Draw;
  readonly #readers: number;
  readonly #limits: RunLimits;
  readonly #changesSchema: boolean;
  readonly #folder = mkdtempSync(join(tmpdir(), "patina-live-"));
  readonly #path = join(this.#folder, "a.db");
  readonly #stages: readonly SchemaShape[];
  #stage = 0;
  #stageOfOther = 0;
  /** What the changes of the cluster's schema have made of the last stage. An undo takes the last one away. */
  readonly #edited: SchemaShape[] = [];
  #edits = 0;
  /** The schema as it was last announced. */
  #statements: readonly string[];
  readonly #store: SqliteStore;
  readonly #other: SqliteStore;
  readonly #reader: Database.Database;
  readonly #schemaWatchers = new Set<() => void>();
  readonly #listeners: ChangeListeners = new ChangeListeners((order) => {
    listenTo(this.#store, order, this.#listeners);
  });
  #live: LiveProcess;
  #following: Following[] = [];
  #tableFollowers: TableFollower[] = [];
  #wallMs = t0;
  /** What was done, to be read when something is wrong. */
  readonly story: string[] = [];
  /** Draws the queries that are followed. */
  queries = makeQuery;
  /** Changes that clients were told. */
  changes = 0;
  /** Times that rows were compared, and those of them that had some. */
  compared = 0;
  filled = 0;
  refused = 0;
  /** Of those that were compared, how many ask for written rows alone. */
  byKeys = 0;
  /** Changes of the cluster's schema that were applied or undone. */
  schemaChanges = 0;

  /** @param readers as of `inThread`. @param changesSchema whether the cluster's schema changes, which is costly. */
  constructor(draw: Draw, readers = 0, changesSchema = true, limits = defaultLimits) {
    this.#limits = limits;
    this.#changesSchema = changesSchema;
    this.#draw = draw;
    this.#readers = readers;
    this.#stages = makeStages(draw, { stages: draw.one([1, 1, 2, 3]), now: "'2026-01-01'" });
    const schema = schemaSql(this.#schema);
    for (const sql of schema) this.#tell(sql);
    const store = (path: string, letter: string): SqliteStore => {
      const thresholds = thresholdsOf(`${letter} ${schema.join()}`);
      return new SqliteStore({ path, actor: actorId(letter.repeat(32)), schema, thresholds });
    };
    this.#store = store(this.#path, "a");
    this.#other = store(":memory:", "b");
    this.#reader = openReader(this.#path);
    this.#statements = storedStatements(this.#reader);
    this.#live = this.#start();
    for (const sql of firstRows(draw, this.#schema)) this.#run(this.#store, [sql]);
  }

  get #schema(): SchemaShape {
    return this.#edited.at(-1) ?? (this.#stages[this.#stage] as SchemaShape);
  }

  #tell(what: string): void {
    this.story.push(what);
  }

  #start(): LiveProcess {
    const live = new LiveProcess({
      node: {
        ...alwaysReadable,
        onChange: (changed, wish = { tables: null }) => this.#listeners.add(changed, wish),
        schema: () => ({ statements: this.#statements, hash: "", tables: [], version: 0 }),
        onSchema: (changed) => {
          this.#schemaWatchers.add(changed);
          return () => this.#schemaWatchers.delete(changed);
        },
      },
      path: this.#path,
      logPath: `${this.#path}-live`,
      keepMs: 600_000,
      logBytes: 1e9,
      start: inThread(this.#readers, this.#limits),
    });
    live.restore();
    return live;
  }

  close(): void {
    this.#live.abandon();
    this.#reader.close();
    this.#store.close();
    this.#other.close();
    rmSync(this.#folder, { recursive: true });
  }

  /** @throws Error that says what a client has, and what it should have. */
  async step(): Promise<void> {
    const draw = this.#draw;
    const kind = draw.between(0, 99);
    if (this.#following.length === 0 || kind < 14) await this.#follow();
    else if (kind < 18) await this.#followTable();
    else if (kind < 24 && this.#changesSchema) await this.#changeSchema();
    else if (kind < 62) this.#write(this.#store);
    else if (kind < 72) this.#write(this.#other);
    else if (kind < 82) this.#merge(this.#other, this.#store);
    else if (kind < 86) this.#merge(this.#store, this.#other);
    else if (kind < 89) this.#reload();
    else if (kind < 95) await this.#comeBack();
    else if (kind < 97) await this.#restart(draw.chance(50));
    else this.#leave();
    // Several things happen before somebody looks.
    if (draw.chance(70)) await this.#check();
  }

  #run(store: SqliteStore, statements: readonly string[]): void {
    store.transact((this.#wallMs += 7), (transaction) => {
      for (const sql of statements) transaction.run(sql);
    });
  }

  #write(store: SqliteStore): void {
    const isHere = store === this.#store;
    const stage = this.#stages[isHere ? this.#stage : this.#stageOfOther] as SchemaShape;
    const schema = this.#edited.at(-1) ?? stage;
    const statements = makeTransaction(this.#draw, schema);
    this.#tell(`${isHere ? "write" : "write elsewhere"}: ${statements.join("; ")}`);
    this.#run(store, statements);
  }

  #merge(from: SqliteStore, to: SqliteStore): void {
    this.#tell(to === this.#store ? "merge" : "merge elsewhere");
    const wants = from.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
    const { chunks, overwritten } = from.serve(wants, Number.MAX_SAFE_INTEGER);
    to.receive(this.#wallMs, chunks, overwritten);
    // Rows that were written under a former key.
    Array.from(to.schemaChanges.carry(this.#wallMs));
    this.#announceSchema();
  }

  #announceSchema(): void {
    const before = this.#statements;
    this.#statements = storedStatements(this.#reader);
    if (before.join(";") === this.#statements.join(";")) return;
    for (const one of this.#following) one.wasBroken ||= "type" in this.#fresh(one.statement);
    for (const changed of this.#schemaWatchers) changed();
  }

  /** Applies or undoes a change of the cluster's schema on either node, at times while a query is being opened. */
  async #changeSchema(): Promise<void> {
    const draw = this.#draw;
    while (Math.min(this.#stage, this.#stageOfOther) < this.#stages.length - 1) this.#reload();
    const store = draw.chance(70) ? this.#store : this.#other;
    const other = store === this.#store ? this.#other : this.#store;
    this.#merge(other, store);
    if (draw.chance(50)) this.#write(this.#store);
    const opening = draw.chance(20) ? this.#follow() : null;
    try {
      if (this.#edited.length > 0 && draw.chance(30)) this.#undo(store);
      else this.#edit(store);
    } catch (error) {
      if (!(error instanceof SchemaRefusedError)) throw error;
      this.#tell(`  refused: ${error.message}`);
    }
    this.#merge(store, other);
    this.#announceSchema();
    if (draw.chance(50)) this.#write(this.#store);
    await opening;
  }

  #edit(store: SqliteStore): void {
    const queries = this.#following.map(({ statement }) => statement.sql);
    const next = editSchema(this.#draw, this.#schema, queries, `New${++this.#edits}`);
    const sql = schemaSql(next);
    this.#tell(`${store === this.#store ? "apply" : "apply elsewhere"}: ${sql.join("; ")}`);
    const outcome = store.changeSchema((this.#wallMs += 7), sql, { mayDrop: () => true });
    if (outcome.type === "failed") throw new Error(outcome.error);
    if (outcome.chunks.length === 0) return;
    this.#edited.push(next);
    this.schemaChanges++;
  }

  #undo(store: SqliteStore): void {
    this.#wallMs += 7;
    const found = store.schemaChanges.undoing.undoable(
      this.#wallMs,
      changeToName(store, this.#wallMs),
    );
    if ("why" in found) return;
    this.#tell(store === this.#store ? "undo" : "undo elsewhere");
    const outcome = store.schemaChanges.undoing.undo(this.#wallMs, found);
    if (outcome.type === "failed") throw new Error(outcome.error);
    this.#edited.pop();
    this.schemaChanges++;
  }

  async #followTable(): Promise<void> {
    const tables =
      "SELECT name FROM patina_object WHERE kind = 'table' AND name NOT GLOB 'patina_*'";
    const table = this.#draw.one(this.#reader.prepare(tables).pluck().all() as string[]);
    this.#tell(`follow updates of ${table}`);
    const follower = new TableFollower(this.#reader, table);
    await this.#live.watch(foldCase(table), null, follower);
    this.#tableFollowers.push(follower);
  }

  #reload(): void {
    const last = this.#stages.length - 1;
    if (this.#draw.chance(50) && this.#stageOfOther < last) {
      this.#other.migrate(this.#wallMs, schemaSql(this.#stages[++this.#stageOfOther] as never));
      this.#tell("reload elsewhere");
    } else if (this.#stage < last) {
      this.#stage++;
      const schema = schemaSql(this.#schema);
      this.#tell(`reload: ${schema.join("; ")}`);
      this.#store.migrate(this.#wallMs, schema);
      this.#announceSchema();
    }
  }

  async #follow(): Promise<void> {
    const draw = this.#draw;
    const statement = makeStatement(draw, this.#schema, this.queries);
    const ordered = draw.chance(35);
    const client = new Subscriber(ordered);
    await this.#subscribe({
      statement,
      ordered,
      keys: this.#keysIn(statement),
      client,
      live: null,
    });
  }

  #keysIn({ sql }: Statement): string {
    const tables = this.#schema.tables.filter(({ name }) => sql.includes(name));
    return tables.map((table) => keyOf(table).map(({ name }) => name)).join(";");
  }

  async #subscribe(following: Following): Promise<void> {
    const { statement, ordered } = following;
    const inspector = new SqlInspector(() => this.#statements);
    const found = inspector.inspect(statement.sql);
    inspector.close();
    this.#tell(`follow${ordered ? " in order" : ""}: ${JSON.stringify(statement)}`);
    if (found.type !== "statement") {
      this.#tell(`  no statement: ${JSON.stringify(found)}`);
      return;
    }
    const request = { statement, reads: found.reads, schemaVersion: 0, prompt: true, ordered };
    const client = new Subscriber(ordered);
    following.client = client;
    this.#slowDown(client);
    try {
      const start = { from: null, skipRows: false, ordered, versions: false };
      following.live = await this.#live.subscribe(request, start, client);
      this.#following.push(following);
    } catch (error) {
      const fresh = this.#fresh(statement);
      this.#tell(`  refused: ${(error as Error).message}`);
      this.refused++;
      const mayRun = ["refused", "timeout", "schema_changed"];
      if (!("type" in fresh) && !mayRun.includes((error as ServiceError).code)) {
        throw new Error(`refused, and can be run: ${(error as Error).stack}`, { cause: error });
      }
    }
  }

  /** Some are slow at times. */
  #slowDown(client: Subscriber): void {
    const draw = this.#draw;
    if (!draw.chance(30)) return;
    client.pace = () => {
      if (!draw.chance(50)) return;
      return new Promise<void>((resolve) => setImmediate(() => setImmediate(resolve)));
    };
  }

  #leave(): void {
    const at = this.#draw.between(0, this.#following.length - 1);
    this.#tell(`leave ${at}`);
    this.#following[at]?.live?.stop();
    this.#following.splice(at, 1);
  }

  /** A connection breaks, and the client goes on where it was. */
  async #comeBack(): Promise<void> {
    const following = this.#draw.one(this.#following);
    following.live?.stop();
    if (this.#draw.chance(50)) this.#write(this.#store);
    this.#tell(`come back: ${following.statement.sql}`);
    await this.#resume(following);
  }

  async #resume(following: Following): Promise<void> {
    const { client, live, ordered } = following;
    if (client.change === null || client.ended !== null || live === null) {
      this.#following = this.#following.filter((one) => one !== following);
      await this.#subscribe(following);
      return;
    }
    const start = { from: client.change, skipRows: false, ordered, versions: false };
    try {
      following.live = await this.#live.resume(live.id, start, client);
    } catch (error) {
      // While nobody followed it, the query has got other columns or has begun to fail.
      const isOther = /columns of the query|no such|ambiguous/.test((error as Error).message);
      if (!isOther && !("type" in this.#fresh(following.statement))) throw error;
      this.#following = this.#following.filter((one) => one !== following);
      await this.#subscribe(following);
    }
  }

  async #restart(isCrash: boolean): Promise<void> {
    this.#tell(isCrash ? "crash" : "restart");
    const followed = this.#following;
    this.#tableFollowers = [];
    if (isCrash) this.#live.abandon();
    else await this.#live.close();
    for (const { client } of followed)
      if (client.ended?.code === "shutting_down") client.ended = null;
    if (this.#draw.chance(50)) this.#write(this.#store);
    this.#live = this.#start();
    for (const following of followed) await this.#resume(following);
  }

  /** The rows as a new run gives them; why there are none. */
  #fresh({ sql, parameters }: Statement): string[] | { readonly type: "failed" } {
    try {
      const statement = this.#reader.prepare(sql).raw().safeIntegers();
      return (statement.all(bound(parameters)) as unknown[][]).map(cellsOf);
    } catch {
      return nobody;
    }
  }

  async #check(): Promise<void> {
    await this.#settle();
    for (const follower of this.#tableFollowers) follower.check();
    for (const following of this.#following) {
      const { statement, ordered, client, live } = following;
      const what = `${JSON.stringify(statement)}${ordered ? " in order" : ""}`;
      if (client.problem !== null) throw new Error(`${client.problem}: ${what}`);
      const fresh = this.#fresh(statement);
      if (client.ended !== null) {
        const isRight =
          "type" in fresh ||
          following.wasBroken === true ||
          /columns of the query/.test(client.ended.message);
        if (!isRight) throw new Error(`ended, and can be run: ${what}: ${client.ended.stack}`);
        live?.stop();
        this.#following = this.#following.filter((one) => one !== following);
        continue;
      }
      if ("type" in fresh) throw new Error(`cannot be run, and was not ended: ${what}`);
      following.wasBroken = false;
      this.compared++;
      if (fresh.length > 0) this.filled++;
      this.changes += client.change ?? 0;
      const told = client.rows.map(({ cells }) => cells);
      // SQL promises no order without ORDER BY, nor among rows that tie in it.
      const hasNoTies = following.keys === this.#keysIn(statement);
      const isSorted = ordered && hasNoTies && /ORDER BY/.test(statement.sql);
      const [a, b] = isSorted ? [told, fresh] : [told.toSorted(), fresh.toSorted()];
      if (a.join("\n") === b.join("\n")) continue;
      throw new Error(`${what}\nhas   ${a.join(" ")}\nnot   ${b.join(" ")}`);
    }
  }

  /** Until everything is looked at and told. */
  async #settle(): Promise<void> {
    const untilMs = performance.now() + settleMs;
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      const all = new Map((await this.#live.list()).map((one) => [one.id, one]));
      const isSettled = this.#following.every(({ client, live }) => {
        if (client.ended !== null || client.problem !== null) return true;
        const info = all.get(live?.id ?? "");
        return info?.lagSeconds === 0 && info.change === client.change;
      });
      if (isSettled) {
        for (const { asks } of all.values()) if (asks === "keys") this.byKeys++;
        return;
      }
      if (performance.now() > untilMs) throw new Error("some client is not told all");
    }
  }
}
