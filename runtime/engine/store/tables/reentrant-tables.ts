/**
 * Finds tables in which a statement may change a row again while it is still changing it. SQLite runs foreign-key
 * actions and BEFORE triggers inside the change of a row, and reports that change only afterwards. So the last change
 * to a row may be reported first. For these tables the row itself is read after the transaction (`row-changes.ts`).
 */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { nameOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineTrigger } from "../../../../core/sql/outline-create.ts";
import type { Db } from "../../../base/sqlite/db.ts";

/** For each table, the tables that a change to it may change in turn; by case-folded name. */
type Effects = Map<string, Set<string>>;

/** The case-folded names of the reentrant tables. */
export function reentrantTables(db: Db): ReadonlySet<string> {
  const within: Effects = new Map();
  const all: Effects = new Map();
  const add = (effects: Effects, from: string, to: string) =>
    getOrAdd(effects, from, () => new Set()).add(to);
  for (const [parent, child] of actionsOf(db)) {
    add(within, parent, child);
    add(all, parent, child);
  }
  for (const { table, names, isBefore } of triggersOf(db)) {
    for (const name of names) {
      if (isBefore) add(within, table, name);
      add(all, table, name);
    }
  }
  const reentrant = new Set<string>();
  for (const [table, effects] of within) if (reaches(all, effects, table)) reentrant.add(table);
  return reentrant;
}

/** Case-folded names of the tables and views whose changes may fire schema triggers, directly or through foreign-key actions. */
export function tablesFiringTriggers(db: Db): ReadonlySet<string> {
  const stirring = new Set(triggersOf(db).map(({ table }) => table));
  const actions = actionsOf(db);
  for (let size = -1; size !== stirring.size; ) {
    size = stirring.size;
    for (const [parent, child] of actions) if (stirring.has(child)) stirring.add(parent);
  }
  return stirring;
}

/** For each table or view, those that its triggers and foreign-key actions may change. */
export function effectsIn(db: Db): ReadonlyMap<string, readonly string[]> {
  const fired = triggersOf(db).flatMap(({ table, names }) =>
    names.map((to) => [table, to] as const),
  );
  const pairs = Map.groupBy([...actionsOf(db), ...fired], ([from]) => from);
  return new Map(Array.from(pairs, ([from, all]) => [from, all.map(([, to]) => to)]));
}

function reaches(all: Effects, from: ReadonlySet<string>, table: string): boolean {
  const seen = new Set(from);
  for (const name of seen) for (const next of all.get(name) ?? []) seen.add(next);
  return seen.has(table);
}

/** Foreign keys that change rows when the row that they refer to changes. */
export function actionsOf(db: Db): (readonly [parent: string, child: string])[] {
  // pragma_table_list would compile every view, and that of conflicts reads all tables.
  const rows = db
    .prepare(
      `SELECT DISTINCT f."table", l.name FROM main.sqlite_schema AS l, pragma_foreign_key_list(l.name) AS f
       WHERE l.type = 'table' AND (l.sql LIKE '%references%cascade%' OR l.sql LIKE '%references%set%')
         AND NOT (f.on_update IN ('NO ACTION', 'RESTRICT') AND f.on_delete IN ('NO ACTION', 'RESTRICT'))`,
    )
    .raw()
    .all() as [string, string][];
  return rows.map(([parent, child]) => [foldCase(parent), foldCase(child)]);
}

interface TriggerEffects {
  readonly table: string;
  readonly names: readonly string[];
  readonly isBefore: boolean;
}

function triggersOf(db: Db): TriggerEffects[] {
  const hasTriggers = db.prepare("SELECT 1 FROM patina_object WHERE kind = 'trigger'").get();
  if (hasTriggers === undefined) return [];
  const objects = db
    .prepare(
      "SELECT kind, name, iif(kind = 'trigger', sql, '') AS sql FROM patina_object WHERE kind <> 'index'",
    )
    .all() as {
    readonly kind: string;
    readonly name: string;
    readonly sql: string;
  }[];
  const known = new Set(objects.map(({ name }) => foldCase(name)));
  return objects
    .filter(({ kind }) => kind === "trigger")
    .map(({ sql }) => {
      const { table, timing, statements } = outlineTrigger(wordsOf(sql));
      const names = statements.flat().map((token) => foldCase(nameOf(token) ?? ""));
      return {
        table: foldCase(table),
        names: names.filter((name) => known.has(name)),
        isBefore: timing === "BEFORE",
      };
    });
}
