/**
 * Erases outdated values from the rows that are saved for undoing a schema change. A change that recreates a table or a column
 * saves the old one, and copies the rows. Later deletes and updates reach only the copies. So a purge repeats them on the saved
 * rows, and an undo then does not discard them.
 */
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import type { SchemaStep } from "../../../../core/schema/schema-history.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { Engine } from "../database/engine.ts";
import { type Lost, type UndoRecord, UndoRecords } from "../migration/schema-undo.ts";
import { replicatedIn } from "../schema/rebuilt.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";
import type { Erasing } from "./free-space.ts";

/** The quoted names of a column in the saved rows, and in the table. */
type Pair = readonly [saved: string, now: string];

interface Recreated {
  readonly plan: TablePlan;
  /** The saved columns that the table still has, except counters, which the change may have started from zero. */
  readonly pairs: readonly Pair[];
  readonly oldKey: readonly Pair[];
  readonly newKey: readonly Pair[];
  /** Whether the change has also dropped some of the saved columns. */
  readonly hasDropped: boolean;
}

/** Matches the saved columns in `lost` to the table that replaced them. Null if none did, or if no key can match their rows. */
export function recreatedFrom(
  engine: Engine,
  steps: readonly SchemaStep[],
  record: UndoRecord,
  lost: Lost,
): Recreated | null {
  const was = replicatedIn(record.before).find(({ name }) => name === lost.table) as TableSchema;
  const step = steps.find(({ id }) => id === record.id);
  const successor = step?.anew.find(({ from }) => from === idOf(was));
  const plan = successor && engine.byId.get(successor.to);
  if (successor === undefined || plan === undefined) return null;
  const ids = new Map(successor.columns);
  const saved = was.columns.filter(({ name }) => [...lost.keys, ...lost.columns].includes(name));
  const found = saved.flatMap((column) => {
    const id = ids.get(idOf(column)) ?? (lost.whole ? null : idOf(column));
    const now = plan.schema.columns.find((one) => idOf(one) === id);
    return now === undefined ? [] : { column, now };
  });
  const pairs = found
    .filter(({ now }) => now.policy !== "counter")
    .map(({ column, now }): Pair => [quoteName(column.name), quoteName(now.name)]);
  const oldKey = pairs.filter(([name]) => lost.keys.map(quoteName).includes(name));
  const newKey = pairs.filter(([, name]) => plan.keyNames.includes(name));
  if (oldKey.length < lost.keys.length || newKey.length < plan.keyNames.length) return null;
  return { plan, pairs, oldKey, newKey, hasDropped: found.length < saved.length };
}

export function* followRecreatedRows(engine: Engine, steps: readonly SchemaStep[]): Erasing {
  const undo = new UndoRecords(engine);
  for (const record of undo.withLostRows()) {
    for (const lost of record.lost) {
      const recreated = recreatedFrom(engine, steps, record, lost);
      if (recreated !== null) yield* follow(engine, undo.lostRows(record, lost), recreated);
    }
  }
}

function* follow(engine: Engine, copy: string, recreated: Recreated): Erasing {
  const { db, thresholds } = engine;
  const { plan, pairs, oldKey, newKey } = recreated;
  const table = quoteName(plan.schema.name);
  // The unary plus lets the column convert the saved value, as it did when the row was copied.
  const same = (some: readonly Pair[]): string =>
    some.map(([saved, now]) => `here.${now} IS +${copy}.${saved}`).join(" AND ");
  const stays = (pair: Pair): string =>
    `(${copy}.${pair[0]} IS NULL OR ${same([pair])} COLLATE BINARY)`;
  const assignments = pairs.map(
    (pair) => `${pair[0]} = iif(${stays(pair)}, ${copy}.${pair[0]}, here.${pair[1]})`,
  );
  const update = (where: string): string =>
    `UPDATE ${copy} SET ${assignments.join()} FROM ${table} AS here
      WHERE ${where} AND ${same(oldKey)} AND NOT (${pairs.map(stays).join(" AND ")})`;
  // A row whose new key is NULL, or is another row's, was dropped by the change itself.
  const isMissing = [
    ...newKey.map(([saved]) => `${saved} IS NOT NULL`),
    ...[plan.schema.name, asideNameOf(plan.schema.name)]
      .filter((name) => isTable(db, name))
      .map((name) => `NOT EXISTS (SELECT 1 FROM ${quoteName(name)} AS here WHERE ${same(newKey)})`),
  ].join(" AND ");

  const missing: unknown[] = [];
  const last = db.prepare(`SELECT max(_rowid_) FROM ${copy}`).pluck().get() as number;
  for (let from = 1; from <= last; from += thresholds.scanRows) {
    const batch = `${copy}._rowid_ BETWEEN ${from} AND ${from + thresholds.scanRows - 1}`;
    engine.inTransaction(() => db.exec(update(`${batch} AND ${same(newKey)}`)));
    const select = db.prepare(`SELECT _rowid_ FROM ${copy} WHERE ${batch} AND ${isMissing}`);
    missing.push(...select.pluck().all());
    yield null;
    // The table has been changed again, and its name may be another's.
    if (engine.byId.get(plan.id) !== plan) throw new Error("the schema has changed meanwhile");
  }
  if (missing.length === 0) return;
  // An update may have given them another new key. The old key may have no index, so all are looked for at once.
  const listed = `${copy}._rowid_ IN (SELECT value FROM json_each(?))`;
  engine.inTransaction(() => {
    db.prepare(update(listed)).run(JSON.stringify(missing));
    db.prepare(`DELETE FROM ${copy} WHERE ${listed} AND ${isMissing}`).run(JSON.stringify(missing));
  });
}
