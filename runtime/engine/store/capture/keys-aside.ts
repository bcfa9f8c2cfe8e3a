/**
 * Handles INSERTs into tables that have "aside rows", which a merge keeps in a separate table, as after a UNIQUE conflict. SQLite
 * cannot see that an aside row has a new row's key, so TEMP triggers check for it and apply the conflict clause. They exist only
 * while the table has aside rows. An upsert runs on the aside rows first (`aside-statement.ts`), then skips those keys in the
 * table itself.
 */
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { OpError } from "../../../../core/crdt/op-values.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { storedSchema } from "../file/stored-statements.ts";
import {
  type InsertConflict,
  insertConflict,
  type OnConflict,
} from "../../../base/sqlite/text/insert-conflict.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineWrite } from "../../../../core/sql/outline-write.ts";
import { readTrigger } from "../../../base/sqlite/text/trigger-text.ts";
import { isRefusedSql } from "../tables/reasons.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";
import type { UniqueIndex } from "../tables/unique-index.ts";
import { readKey } from "./row-changes.ts";
import type { TriggerFrames } from "./trigger-frames.ts";

const aborts: InsertConflict = { or: "abort", upserts: false, ignores: false, ignoresFor: [] };
/** Stands for any table: no real table has an empty name. */
export const anyTable = "";
const kinds = ["key", "value", "upsert"] as const;

export class KeysAside {
  readonly #db: Db;
  readonly #frames: TriggerFrames;
  /** Tables that have the triggers, by their numbers. */
  readonly #plans = new Map<number, TablePlan>();
  /** The conflict clauses of INSERTs in user triggers, by case-folded target table. */
  #inTriggers: ReadonlyMap<string, InsertConflict> = new Map();
  /** The table that the current statement writes directly, case-folded. */
  #table: string | null = null;
  #conflict = aborts;
  /** The aside rows that the current upsert has matched. */
  readonly #found = new Set<string>();

  constructor(db: Db, frames: TriggerFrames) {
    this.#db = db;
    this.#frames = frames;
    const options = { varargs: true, deterministic: false, safeIntegers: true };
    const define = (name: string, tell: (plan: TablePlan, key: readonly unknown[]) => boolean) => {
      db.function(name, options, (n: unknown, ...key: unknown[]) => {
        return tell(this.#plans.get(Number(n)) as TablePlan, key) ? 1 : 0;
      });
    };
    define("patina_finds_aside", (plan, key) => this.#found.add(nameOf(plan, key)) !== undefined);
    define("patina_passes_key", (plan, key) => this.#skipsKey(plan, key));
    // An upsert may have changed the aside row's key by now.
    define("patina_found_aside", (plan, key) => {
      return this.#found.size > 0 && this.#found.has(nameOf(plan, key));
    });
    define("patina_passes_value", (plan, [i]) => {
      const { ignores, ignoresFor } = this.#conflictOf(plan);
      return ignores || isSameColumns(plainUniquesOf(plan)[Number(i)]?.columns ?? [], ignoresFor);
    });
  }

  /** Call before each statement. @param table the table that it writes, case-folded */
  begin(table: string | null, conflict: InsertConflict = aborts): void {
    this.#table = table;
    this.#conflict = conflict;
    if (this.#found.size > 0) this.#found.clear();
  }

  /** Keeps the triggers on exactly these tables, the ones with aside rows. Call between transactions. */
  follow(plans: readonly TablePlan[]): void {
    if (plans.length === this.#plans.size && plans.every((plan) => this.#has(plan))) return;
    for (const plan of this.#plans.values()) if (!plans.includes(plan)) this.#drop(plan);
    for (const plan of plans) {
      if (this.#has(plan)) continue;
      // A rolled-back schema change may have restored the old triggers.
      this.#drop(plan);
      for (const sql of triggersOf(plan)) this.#db.exec(sql);
      this.#plans.set(plan.n, plan);
    }
    this.#inTriggers = conflictsInTriggers(this.#db);
  }

  #has(plan: TablePlan): boolean {
    return this.#plans.get(plan.n) === plan;
  }

  #drop(plan: TablePlan): void {
    for (const kind of kinds)
      this.#db.exec(`DROP TRIGGER IF EXISTS temp.${triggerName(plan, kind)}`);
    this.#plans.delete(plan.n);
  }

  /**
   * Checks a new row's key against the aside rows.
   * @returns whether to skip the new row
   * @throws if its key is taken
   */
  #skipsKey(plan: TablePlan, key: readonly unknown[]): boolean {
    const { or, upserts, ignores, ignoresFor } = this.#conflictOf(plan);
    if (ignores || (this.#isDirectInsert(plan) && this.#found.has(nameOf(plan, key)))) return true;
    if (or === "replace" && !upserts) return false;
    const names = plan.rules.keyColumns.map(({ name }) => name);
    if (isSameColumns(names, ignoresFor)) return true;
    throw takenAside(plan, names, "PRIMARYKEY");
  }

  /**
   * The conflict action that the last statement applies to new rows of a table.
   * @param own the statement's own OR clause
   */
  orOf({ schema }: TablePlan, own: OnConflict): OnConflict {
    const name = foldCase(schema.name);
    if (own !== "abort" || name === this.#table || this.#table === anyTable) return own;
    const { or, ignores } = this.#inTriggers.get(name) ?? aborts;
    return ignores ? "ignore" : or;
  }

  /** Whether the statement itself is inserting, rather than a trigger. */
  #isDirectInsert({ schema }: TablePlan): boolean {
    if (this.#frames.inTrigger) return false;
    return this.#table === anyTable || foldCase(schema.name) === this.#table;
  }

  #conflictOf(plan: TablePlan): InsertConflict {
    if (this.#isDirectInsert(plan)) return this.#conflict;
    // A statement's OR clause also applies to the triggers that it fires.
    const { or } = this.#conflict;
    if (or !== "abort") return { ...aborts, or, ignores: or === "ignore" };
    return this.#inTriggers.get(foldCase(plan.schema.name)) ?? aborts;
  }
}

/** The error for a conflict with an aside row. @param columns the columns in which the two rows are equal. */
export function takenAside(
  { schema }: TablePlan,
  columns: readonly string[],
  kind: "PRIMARYKEY" | "UNIQUE",
): OpError {
  const names = columns.map((name) => `${schema.name}.${name}`).join(", ");
  return new OpError(
    `SQLITE_CONSTRAINT_${kind}`,
    `UNIQUE constraint failed: ${names}`,
    "a row that stands aside has this key: find it with SELECT * FROM patina_conflicts, then UPDATE or DELETE it",
  );
}

function nameOf(plan: TablePlan, key: readonly unknown[]): string {
  return `${plan.n} ${encodeKeyText(readKey(plan, key, 0, true))}`;
}

/** Whether the columns are the same. @param folded case-folded column names, in any order */
function isSameColumns(names: readonly string[], folded: readonly string[]): boolean {
  return names.length === folded.length && names.every((name) => folded.includes(foldCase(name)));
}

function plainUniquesOf({ uniques }: TablePlan): readonly UniqueIndex[] {
  return uniques.filter(({ workedOut }) => !workedOut);
}

function triggerName({ n }: TablePlan, kind: (typeof kinds)[number]): string {
  return `patina_aside_${kind}_${n}`;
}

function triggersOf(plan: TablePlan): string[] {
  const { n, keyNames } = plan;
  const aside = `main.${quoteName(asideNameOf(plan.schema.name))}`;
  const key = keyNames.map((name) => `NEW.${name}`).join(", ");
  const has = (same: readonly string[]) =>
    `EXISTS (SELECT 1 FROM ${aside} AS o WHERE ${same.join(" AND ")})`;
  const hasKey = has(keyNames.map((name) => `o.${name} = NEW.${name}`));
  const make = (kind: (typeof kinds)[number], table: string, when: string, what: string) =>
    `CREATE TEMP TRIGGER ${triggerName(plan, kind)} BEFORE INSERT ON ${table} ` +
    `WHEN patina_captures()${when} BEGIN SELECT CASE ${what} THEN RAISE(IGNORE) END; END`;
  const made = [
    make(
      "key",
      `main.${plan.table}`,
      ` AND (${hasKey} OR patina_found_aside(${n}, ${key}))`,
      `patina_passes_key(${n}, ${key}) WHEN 1`,
    ),
    make(
      "upsert",
      aside,
      "",
      `WHEN NOT ${hasKey} THEN RAISE(IGNORE) WHEN NOT patina_finds_aside(${n}, ${key})`,
    ),
  ];
  const plain = plainUniquesOf(plan);
  if (plain.length === 0) return made;
  const isRefused = isRefusedSql(
    plan,
    keyNames.map((name) => `o.${name}`),
  );
  const passes = plain.map(({ columns, collations }, at) => {
    const hasValues = has([
      ...columns.map((name, i) => {
        const column = quoteName(name);
        return `o.${column} = NEW.${column} COLLATE ${quoteName(collations[i] ?? "BINARY")}`;
      }),
      `NOT ${isRefused}`,
    ]);
    return `(${hasValues} AND patina_passes_value(${n}, ${at}))`;
  });
  return [...made, make("value", `main.${plan.table}`, "", `WHEN ${passes.join(" OR ")}`)];
}

/** If trigger statements on one table have different conflict clauses, a conflict aborts. */
function conflictsInTriggers(db: Db): ReadonlyMap<string, InsertConflict> {
  const found = new Map<string, InsertConflict>();
  for (const object of storedSchema(db)) {
    const text = object.kind === "trigger" ? readTrigger(object) : null;
    for (const { sql, writes } of text?.statements ?? []) {
      const write = outlineWrite(wordsOf(sql));
      if (writes === null || write?.verb !== "INSERT") continue;
      const own = insertConflict(write);
      const other = found.get(writes) ?? own;
      found.set(writes, JSON.stringify(own) === JSON.stringify(other) ? own : aborts);
    }
  }
  return found;
}
