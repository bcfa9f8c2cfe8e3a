/**
 * A few stores with small thresholds, through a random history of bulk writes, merges, purging, schema changes and
 * restarts. The model is plain SQLite, which runs the same statements.
 */
import { deepStrictEqual, ok } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { actorId } from "../../../core/base/ids.ts";
import { type Rng, shuffle } from "../../../core/base/rng.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { drawThresholds, usualThresholds } from "../../../runtime/base/process/thresholds.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { Draw } from "../../../sim/random-schema/draw.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { definitionOf, drawTables, drawWrites, type Table, type Write } from "./bulk-writes.ts";
import type { VersionRange } from "../../../core/node/store.ts";

/** Runs one history. @returns null if all went well; otherwise what went wrong, and the steps up to there */
export function tryHistory(seed: string, steps = 60): string | null {
  const world = new StoreWorld(createRng(seed));
  try {
    world.start();
    for (let i = 0; i < steps; i++) world.step();
    world.finish();
    return null;
  } catch (error) {
    return `${world.story.join("\n")}\n${seed}: ${(error as Error).stack}`;
  } finally {
    world.dispose();
  }
}

class StoreWorld {
  readonly story: string[] = [];
  readonly #rng: Rng;
  readonly #draw: Draw;
  readonly #sizes: Rng;
  readonly #folder = mkdtempSync(join(tmpdir(), "patina-sizes-"));
  readonly #model = new Database(":memory:");
  readonly #tables: Table[];
  readonly #stores: SqliteStore[] = [];
  #wallMs = 1_780_000_000_000;
  #era = 0;

  constructor(rng: Rng) {
    this.#rng = rng.fork("steps");
    this.#draw = new Draw(this.#rng);
    this.#sizes = rng.fork("thresholds");
    this.#tables = drawTables(this.#draw);
  }

  start(): void {
    const schema = this.#tables.map(definitionOf);
    this.story.push(...schema);
    this.#model.exec(schema.join(";"));
    for (let n = this.#draw.between(2, 3); n > 0; n--) this.#open(this.#stores.length, schema);
  }

  #open(n: number, schema: string[] | null): void {
    const thresholds = drawThresholds(this.#sizes);
    const chunkBytes = this.#sizes.below(2) === 0 ? 60 : 8192;
    const small = Object.entries(thresholds).filter(([name, value]) => {
      return value !== usualThresholds[name as keyof typeof thresholds];
    });
    this.story.push(`${n} opens with ${JSON.stringify(Object.fromEntries(small))}`);
    const store = new SqliteStore({
      path: join(this.#folder, `${n}.db`),
      actor: actorId(String(n + 1).repeat(32)),
      schema,
      synchronous: "off",
      lock: false,
      thresholds,
      chunkBytes,
    });
    this.#stores[n] = store;
    store.onChanges(() => {});
  }

  step(): void {
    const draw = this.#draw;
    const n = draw.between(0, this.#stores.length - 1);
    const store = this.#stores[n] as SqliteStore;
    const kinds = [
      ["write", 20],
      ["race", 2],
      ["receive", 3],
      ["collect", 3],
      ["forget", 6],
      ["checkpoint", 2],
      ["close", 1],
      ["kill", 1],
      ["alter", 1],
      ["check", 1],
    ] as const;
    const kind = draw.one(kinds.flatMap(([name, weight]) => Array<typeof name>(weight).fill(name)));
    this.story.push(`${n}: ${kind}`);
    switch (kind) {
      case "write":
        this.#catchUp(store);
        this.#write(store, true);
        this.#compare(store);
        if (draw.chance(85)) return;
        store.abandon();
        return this.#open(n, null);
      case "race":
        return this.#race();
      case "receive":
        return this.#pull(draw.one(this.#stores), store);
      case "collect":
        return this.#beginEra();
      case "forget":
        for (let slices = draw.one([1, 3, 200]); slices > 0; slices--)
          if (!store.forgetDead(draw.one([1, 4, 100]))) break;
        return;
      case "checkpoint":
        return store.checkpoint();
      case "close":
        store.close();
        return this.#open(n, null);
      case "kill":
        store.abandon();
        return this.#open(n, null);
      case "alter":
        return this.#alter(store);
      case "check":
        return deepStrictEqual(store.check(), []);
    }
  }

  /** Writes in one transaction, in one for each statement, or as a group. @param modelled whether the model follows */
  #write(store: SqliteStore, modelled: boolean): void {
    const writes = drawWrites(this.#draw, this.#draw.one(this.#tables));
    const how = this.#draw.one(["together", "each", "group"]);
    this.story.push(`  ${how} ${JSON.stringify(writes)}`);
    const transactions = how === "together" ? [writes] : writes.map((write) => [write]);
    const bodies = transactions.map((statements): Parameters<SqliteStore["transact"]>[1] => {
      return (transaction) => statements.forEach(([sql, ...given]) => transaction.run(sql, given));
    });
    // All may agree within a run of transactions, which then share a span of which only a part is stable.
    const eraAt = this.#draw.between(0, 2 * bodies.length);
    let stable = null as readonly VersionRange[] | null;
    const outcomes =
      how === "group"
        ? store.commitGroup(this.#wallMs++, bodies)
        : bodies.map((body, i) => {
            if (modelled && i === eraAt) stable = this.#agree();
            return store.transact(this.#wallMs++, body);
          });
    if (stable !== null) this.#beginEra(stable);
    outcomes.forEach((outcome, i) => {
      if (outcome.type === "threw") throw outcome.error;
      if (modelled) deepStrictEqual(outcome.type, this.#inModel(transactions[i] as Write[]));
    });
  }

  #inModel(statements: readonly Write[]): "committed" | "failed" {
    const model = this.#model;
    try {
      model.transaction(() => {
        for (const [sql, ...given] of statements) model.prepare(sql).run(given);
      })();
      return "committed";
    } catch (error) {
      if (!String((error as { code?: string }).code).startsWith("SQLITE_CONSTRAINT")) throw error;
      return "failed";
    }
  }

  /** All write at once. The model cannot tell who wins: the stores must agree, and it continues from there. */
  #race(): void {
    for (const store of this.#stores) this.#write(store, false);
    this.#converge();
    for (const { name } of this.#tables) {
      this.#model.exec(`DELETE FROM ${name}`);
      for (const row of this.#rowsOf(this.#stores[0] as SqliteStore, name))
        this.#model.prepare(`INSERT INTO ${name} VALUES (${row.map(() => "?").join()})`).run(row);
    }
  }

  /** Adds a column, or changes a type, which rewrites the table. All values of `v` are texts, and stay as they are. */
  #alter(store: SqliteStore): void {
    this.#converge();
    const table = this.#draw.one(this.#tables);
    if (this.#draw.chance(50)) table.type = table.type === "TEXT" ? "BLOB" : "TEXT";
    else this.#model.exec(`ALTER TABLE ${table.name} ADD c${table.added++} DEFAULT 7`);
    this.story.push(`  ${definitionOf(table)}`);
    const schema = this.#tables.map(definitionOf);
    const outcome = store.changeSchema(this.#wallMs++, schema, { mayDrop: () => true });
    deepStrictEqual(outcome.type, "committed");
    this.#converge();
    for (const one of this.#stores) this.#compare(one);
  }

  /** Brings `to` the versions that it lacks, in any order and in one or several merges. */
  #pull(from: SqliteStore, to: SqliteStore): void {
    const heads = new Map(to.holdings().map(({ actor, head }) => [actor, head]));
    const wants = from
      .holdings()
      .map(({ actor, head }) => ({ actor, from: (heads.get(actor) ?? 0) + 1, to: head }))
      .filter((want) => want.from <= want.to);
    if (wants.length === 0) return;
    const { overwritten, ...served } = from.serve(wants, Number.MAX_SAFE_INTEGER);
    const chunks = [...served.chunks];
    const order = this.#draw.one(["served", "written", "shuffled"]);
    if (order === "written") chunks.sort((a, b) => a.hlc.ms - b.hlc.ms || a.version - b.version);
    if (order === "shuffled") shuffle(chunks, this.#rng);
    const size = this.#draw.one([1, 7, 1000, 1000]);
    for (let at = 0; at < chunks.length; at += size)
      to.receive(this.#wallMs, chunks.slice(at, at + size), []);
    to.receive(this.#wallMs, [], overwritten);
  }

  #catchUp(store: SqliteStore): void {
    for (const other of this.#stores) this.#pull(other, store);
  }

  #converge(): void {
    for (const store of this.#stores) this.#catchUp(store);
    const [first, ...others] = this.#stores as [SqliteStore, ...SqliteStore[]];
    for (const other of others) {
      for (const { name } of this.#tables)
        deepStrictEqual(this.#rowsOf(other, name), this.#rowsOf(first, name));
      deepStrictEqual(other.tableDigests(), first.tableDigests());
    }
  }

  /** The versions that all hold. */
  #agree(): readonly VersionRange[] {
    this.#converge();
    const holdings = (this.#stores[0] as SqliteStore).holdings();
    return holdings.map(({ actor, head }) => ({ actor, from: 1, to: head }));
  }

  /** Each store drops the tombstones later, at its own pace, while writes go on. */
  #beginEra(stable = this.#agree()): void {
    const era = ++this.#era;
    this.story.push(`  era ${era} begins`);
    for (const store of this.#stores) {
      store.keepCollection({ era, stable, members: [], free: true, agreed: null, erases: true });
    }
  }

  #rowsOf({ engine }: Pick<SqliteStore, "engine">, table: string, db = engine.db): Value[][] {
    return db.prepare(`SELECT * FROM ${table} ORDER BY 1, 2`).raw().all() as Value[][];
  }

  #compare(store: SqliteStore): void {
    for (const { name } of this.#tables)
      deepStrictEqual(this.#rowsOf(store, name), this.#rowsOf(store, name, this.#model));
  }

  /** After a last purge round nothing is left of deleted rows. */
  finish(): void {
    this.story.push("a last round");
    this.#beginEra();
    for (const store of this.#stores) {
      while (store.forgetDead(5));
      this.#compare(store);
      deepStrictEqual(store.check(), []);
      deepStrictEqual(store.counts().tombstones, 0);
      const spans = store.engine.db.prepare("SELECT count(*) FROM patina_span").pluck().get();
      ok((spans as number) <= store.counts().rows, "every span has a row");
    }
  }

  dispose(): void {
    for (const store of this.#stores) store.abandon();
    this.#model.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
