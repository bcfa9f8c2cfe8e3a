/**
 * Generates the keys that an INSERT omits, in tables with an INTEGER PRIMARY KEY. SQLite would take the largest key plus one, and
 * so would every other node at the same moment. Instead each node starts each table at a random key and counts up, so its keys
 * rise as people expect. Two nodes collide only if one starts inside a *run* (range of consecutive keys) that the other has not
 * sent yet. If a thousand nodes each insert a thousand rows into an empty table at once, the chance is one in two million.
 *
 * A copy of the file would continue at the same key, so each open skips ahead by a random distance.
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { quoteText } from "../../../../core/sql/quoting.ts";
import { createHash } from "node:crypto";
import { assert } from "../../../../core/base/assert.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { maxRangeKey } from "../clocks/clock-ranges.ts";
import type { Db, StatementCache } from "../../../base/sqlite/db.ts";
import type { TablePlan } from "./table-plan.ts";

/** Generated keys are above those that users choose by hand, and small enough for JavaScript numbers and our clocks. */
const minKey = 2 ** 48;
const maxKey = maxRangeKey;
/**
 * The size of the range from which a table's first key is drawn. That leaves enough keys above it for 200,000 opens.
 */
const firstRoom = 2 ** 51;
const nextRoom = 2 ** 34;
/** If fewer keys than this are free before the next existing row, counting restarts at another key. */
const minFree = 2 ** 16;

export const keyTableSql =
  "CREATE TABLE IF NOT EXISTS patina_key (n INTEGER PRIMARY KEY, next INTEGER NOT NULL)";

/** The SQL expression for the next key of a table. */
export function nextKeySql(table: string): string {
  return `patina_next_key(${quoteText(table)})`;
}

interface Run {
  readonly plan: TablePlan;
  next: number;
  /** The first key at or above `next` that is already in use. */
  end: number;
  /** `patina_key` reserves all keys below this; 0 if it must be written again. */
  saved: number;
}

/** Generated keys, by table, in the order in which a statement took them. */
export type GeneratedKeys = readonly (readonly [table: string, keys: readonly number[]])[];

/** Records the keys of a statement, and hands out the same ones when it runs again. */
export class KeyTape {
  readonly #tables = new Map<string, { readonly keys: number[]; used: number }>();
  /** Whether the statement took more keys than the tape had. */
  hasGrown = false;

  constructor(recorded: GeneratedKeys) {
    for (const [table, keys] of recorded) this.#tables.set(table, { keys: [...keys], used: 0 });
  }

  get keys(): GeneratedKeys {
    return [...this.#tables].map(([table, { keys }]) => [table, keys]);
  }

  next(table: string, generate: () => number): number {
    const track = this.#tables.get(table) ?? { keys: [], used: 0 };
    this.#tables.set(table, track);
    if (track.used === track.keys.length) {
      track.keys.push(generate());
      this.hasGrown = true;
    }
    return track.keys[track.used++] as number;
  }
}

export class KeyRuns {
  readonly #statements: StatementCache;
  /** The random seed, which is different each time the file is opened. */
  #seed: string;
  /** The key runs, by case-folded table name. */
  readonly #runs = new Map<string, Run>();
  /** Runs saved in a transaction that has not committed yet. */
  readonly #uncommitted = new Set<Run>();
  /** For each table, a key above all keys in `KeyTape`s. Their transactions are open, so the file may not show them. */
  readonly #taped = new Map<string, number>();
  /** The tape of the running statement; null if its keys need not repeat. */
  tape: KeyTape | null = null;

  constructor(db: Db, statements: StatementCache, seed: string) {
    this.#statements = statements;
    this.#seed = seed;
    db.function("patina_next_key", { deterministic: false }, (table: unknown) => {
      const run = this.#runs.get(foldCase(String(table)));
      assert(run !== undefined, "keys are searched before the result is read");
      return BigInt(this.#next(run));
    });
  }

  /** Drops all runs, because the tables may have changed. */
  discard(): void {
    this.#runs.clear();
    this.#uncommitted.clear();
  }

  /** Reseeds when the file continues under a new identity: the file it was copied from may still be in use. */
  renew(seed: string): void {
    this.#seed = seed;
    this.discard();
  }

  /** Finds free keys. Call inside a transaction, before each statement that may need keys for the table. */
  look(plan: TablePlan): void {
    const table = foldCase(plan.schema.name);
    const run = getOrAdd(this.#runs, table, () => {
      return { plan, next: this.#begin(plan), end: 0, saved: 0 };
    });
    run.end = this.#firstTaken(run);
    while (run.end - run.next < minFree) {
      run.next = this.#skipAhead(plan, run.end);
      run.end = this.#firstTaken(run);
    }
  }

  /** Call inside the transaction, after its last statement. */
  save(): void {
    for (const run of this.#runs.values()) {
      if (run.next <= run.saved) continue;
      run.saved = run.next + this.#statements.thresholds.keysAhead;
      this.#uncommitted.add(run);
      this.#statements.get("REPLACE INTO patina_key VALUES (?, ?)").run(run.plan.n, run.saved);
    }
  }

  committed(): void {
    // Clearing allocates, even if there is nothing to clear.
    if (this.#uncommitted.size > 0) this.#uncommitted.clear();
  }

  /** Call after a rollback, which may have undone what `save` wrote. */
  failed(): void {
    for (const run of this.#uncommitted) run.saved = 0;
    this.#uncommitted.clear();
  }

  /** The next key of a table. Call `look` first. */
  take({ schema }: TablePlan): number {
    return this.#next(this.#runs.get(foldCase(schema.name)) as Run);
  }

  #next(run: Run): number {
    if (this.tape === null) return this.#generate(run);
    const table = foldCase(run.plan.schema.name);
    return this.tape.next(table, () => {
      const key = this.#generate(run);
      this.#taped.set(table, run.next);
      return key;
    });
  }

  #generate(run: Run): number {
    // A statement that takes over 65,536 keys may reach existing rows, and the table cannot be queried while it runs.
    if (run.next >= run.end) {
      run.next = this.#skipAhead(run.plan, run.end);
      run.end = maxKey;
    }
    return run.next++;
  }

  #begin(plan: TablePlan): number {
    const saved = this.#statements.pluck("SELECT next FROM patina_key WHERE n = ?").get(plan.n);
    const used = Math.max(Number(saved ?? 0), this.#taped.get(foldCase(plan.schema.name)) ?? 0);
    if (used > 0) return this.#skipAhead(plan, used);
    return minKey + this.#random(plan, 0, firstRoom);
  }

  #skipAhead(plan: TablePlan, from: number): number {
    const next = from + 1 + this.#random(plan, from, nextRoom);
    if (next < maxKey - minFree) return next;
    return minKey + this.#random(plan, next, firstRoom);
  }

  /** A number in [0, `limit`), different for each `from`. `limit` is a power of two up to 2^51. */
  #random(plan: TablePlan, from: number, limit: number): number {
    const hash = createHash("sha256").update(`${this.#seed} ${from} ${plan.schema.name}`).digest();
    return Number(hash.readBigUInt64LE() % BigInt(limit));
  }

  #firstTaken({ plan, next }: Run): number {
    const sql = plan.sql("first key from", () => {
      return `SELECT ${plan.keyNames[0]} FROM ${plan.table} WHERE ${plan.keyNames[0]} >= ? ORDER BY 1 LIMIT 1`;
    });
    const taken = this.#statements.pluck(sql).get(next) as number | undefined;
    return Math.min(taken ?? maxKey, maxKey);
  }
}
