/**
 * Handles stranded rows: writes that a schema change did not see (`late-rows.ts`), and that wait for the node which made the
 * change, although it is gone along with its copy of the former table. Any node can take them over when an operator asks. It
 * cannot merge them with that node's rows, so it compares them with the new table instead: a row that is missing there is copied
 * in full, and an existing one gets the cells that the sender wrote.
 */
import type { Row } from "../../../../core/crdt/row.ts";
import { schemaFromRows, type SchemaRow } from "../../../../core/schema/schema-rows.ts";
import { type ColumnSchema, idOf } from "../../../../core/crdt/schema.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Engine } from "../database/engine.ts";
import { fromSqlExact, toSqlExact } from "../../../base/sqlite/sql-value.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { asideNameOf } from "../tables/table-plan.ts";
import { keyOf, readRows, renamed, storedIn, type Values, valuesOf } from "./copy-writer.ts";
import type { LateChange, Target } from "./late-writer.ts";

/** The definition of a table with all columns that it ever had. Null if the cluster's schema has none. */
export function formerDefinition(rows: readonly SchemaRow[], id: string): string | null {
  const own = rows.flatMap((row) => {
    if (row.kind === "table" && row.id === id) return { ...row, gone: false };
    if (row.owner !== id) return [];
    const isDropped = row.kind === "column" && row.gone;
    // Rename a dropped column, since another column may have its name by now.
    return isDropped ? { ...row, name: `${row.id}~dropped`, gone: false } : row;
  });
  return schemaFromRows(own).objects[0]?.sql ?? null;
}

/** A late row as its sender had it. */
export interface StrandedRow {
  readonly row: Row;
  /** Whether the node that made the change had all of its generations. */
  readonly wasHad: boolean;
}

/** Compares stranded rows with the new table. @param rules the former table's merge rules @param sender the sending node's actors */
export function strandedChanges(
  engine: Engine,
  target: Target,
  rules: TableRules,
  rows: readonly StrandedRow[],
  sender: readonly string[],
): LateChange[] {
  const { plan, columns, formerKey } = target;
  const sent = rows.map(({ row }) => renamed(valuesOf(rules, row), columns));
  const byFormerKey = target.successors.length > 0 && formerKey.length === rules.keyColumns.length;
  const keys = byFormerKey ? keysByFormerKey(engine, target, sent) : [];
  return rows.map(({ row, wasHad }, i): LateChange => {
    const values = sent[i] as Values;
    const key = keys[i] ?? keyOf(plan.schema, values);
    const [there] = key === null ? [] : readRows(engine, plan, [key]);
    if (there?.alive !== true || keys[i] === null) {
      const after = row.alive ? values : null;
      // A node of 0.6.0 does not say whether the changing node had an unnamed generation, but sends one only if it missed no
      // purge.
      const isDeleted =
        row.inserter === undefined && there?.alive === false && there.causalLength > 0;
      return { before: after, after, isReborn: false, wasCopied: wasHad || isDeleted };
    }
    const before = valuesOf(plan.rules, there);
    if (!row.alive) return { before, after: null, isReborn: false, wasCopied: true };
    const naming = [...plan.rules.keyColumns.map(idOf), ...formerKey];
    const after = new Map(naming.map((id) => [id, before.get(id) ?? null]));
    for (const [at, column] of rules.dataColumns.entries()) {
      const id = columns.get(idOf(column));
      if (id === undefined) continue;
      const position = plan.rules.position(id);
      const isUnwritten = position !== undefined && there.origins[position] === null;
      // The sender's sum of a counter may lack what others added.
      const isSenders =
        sender.includes(row.origins[at]?.actor ?? "") && column.policy !== "counter";
      if (isUnwritten || isSenders || column.customPolicy !== undefined)
        after.set(id, row.values[at] as Value);
    }
    return { before: onlyIn(before, after), after, isReborn: false, wasCopied: true };
  });
}

function onlyIn(values: Values, others: Values): Values {
  return new Map([...values].filter(([id]) => others.has(id)));
}

/** The current key of each of these rows; null where the table lacks it. One scan, as no index has the former key. */
function keysByFormerKey(
  { db }: Engine,
  { plan, formerKey }: Target,
  rows: readonly Values[],
): (Value[] | null)[] {
  const { name: table, columns } = plan.schema;
  const former = formerKey.map((id) => columns.find((one) => idOf(one) === id) as ColumnSchema);
  const wanted = rows.map((row) => former.map((one) => storedIn(one, row.get(idOf(one)) ?? null)));
  const names = (list: readonly ColumnSchema[]) => list.map(({ name }) => quoteName(name)).join();
  const marks = wanted.map((key) => `(${key.map(() => "?").join()})`).join();
  const found = new Map<string, Value[]>();
  for (const from of [table, asideNameOf(table)].filter((name) => isTable(db, name))) {
    const select = `SELECT ${names([...former, ...plan.rules.keyColumns])} FROM ${quoteName(from)} WHERE (${names(former)}) IN (VALUES ${marks})`;
    const all = db.prepare(select).raw().safeIntegers().all(wanted.flat().map(toSqlExact));
    for (const row of all as unknown[][]) {
      const values = row.map(fromSqlExact);
      found.set(encodeKeyText(values.slice(0, former.length)), values.slice(former.length));
    }
  }
  return wanted.map((key) => found.get(encodeKeyText(key)) ?? null);
}
