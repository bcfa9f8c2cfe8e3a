/** Follows foreign keys for the console: finds the row that a value refers to, and counts the rows that a delete would affect. */
import type { Value } from "../../../core/crdt/value.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { SchemaObject } from "../../../core/schema/schema-source.ts";
import { outlineTrigger } from "../../../core/sql/outline-create.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import type { Rows, Statement } from "../follow.ts";
import { count } from "../format.ts";
import type { Table } from "../session.ts";
import { type Filter, filterText } from "./filters.ts";
import { asideOf, keyOf, type TableRow } from "./page-query.ts";

export type Reference = Table["references"][number];

/** The column's foreign key; of several, the one with the fewest columns. */
export function referenceOf({ references }: Table, column: string): Reference | undefined {
  const found = references.filter(({ columns }) => columns.includes(column));
  return found.sort((a, b) => a.columns.length - b.columns.length)[0];
}

/** Such as "customers (id)". */
export function targetText({ table, to }: Reference): string {
  return `${table} (${to.join(", ")})`;
}

/** Selects the parent row. Null if a value is NULL, so that there is none. */
export function parentFilters(
  table: Table,
  row: TableRow,
  { columns, to }: Reference,
  parent: Table | undefined,
): Filter[] | null {
  const values = columns.map(
    (column) => row.cells[table.columns.findIndex(({ name }) => name === column)]?.value ?? null,
  );
  if (values.includes(null)) return null;
  return to.map((name, i) => {
    const declared = parent?.columns.find((column) => column.name === name)?.type ?? "";
    return [name, "=", filterText(values[i] as NonNullable<Value>, declared)];
  });
}

/** What each ON DELETE action does to a referring row. A `fate` is an index here; if several apply, the lowest counts. */
const fates = [
  [/CASCADE/, "will be deleted with it"],
  [/NO ACTION|RESTRICT/, "would be left without a parent, which prevents the delete"],
  [/SET NULL/, "will have a reference set to NULL"],
  [/SET DEFAULT/, "will have a reference set to its default"],
] as const;

/** The tables that hold a table's rows. Foreign keys also apply to rows that stand aside (are kept out by a conflict). */
function placesOf(table: Table): Table[] {
  return table.aside > 0 ? [table, asideOf(table)] : [table];
}

const qualified = ({ name }: Table): string => `main.${quoteName(name)}`;
const terms = (alias: string, names: readonly string[]): string[] =>
  names.map((name) => `${alias}.${quoteName(name)}`);
const equal = (left: readonly string[], right: readonly string[]): string =>
  left.map((term, i) => `${term} = ${right[i]}`).join(" AND ");

/** The conditions under which deleting `p`, a row of `place`, acts on the child `c`. */
function actsOn(parent: Table, place: Table, { columns, to }: Reference): string[] {
  const refers = equal(terms("p", to), terms("c", columns));
  if (place === parent) return [refers];
  // A row that stands aside may share a UNIQUE value with another row, to which the children then belong.
  const isItself = equal(terms("o", keyOf(parent)), terms("p", keyOf(parent)));
  const isRival = `${equal(terms("o", to), terms("p", to))} AND NOT (${isItself})`;
  const noRivalIn = (other: Table): string =>
    `NOT EXISTS (SELECT 1 FROM ${qualified(other)} AS o WHERE ${isRival})`;
  return [refers, ...placesOf(parent).map(noRivalIn)];
}

/** Counts the rows that deleting one reaches, each once, also through cycles. Null if no table refers to this one. */
export function reachQuery(
  tables: readonly Table[],
  tableName: string,
  key: readonly Value[],
): Statement | null {
  const start = tables.find(({ name }) => name === tableName);
  if (start === undefined) return null;
  const numberOf = ({ name }: Table): number => tables.findIndex((one) => one.name === name);
  const slots = Array.from(
    { length: Math.max(...tables.map((one) => keyOf(one).length)) },
    (_, i) => `k${i}`,
  );
  const padded = (values: readonly string[]): string =>
    slots.map((_, i) => `+${values[i] ?? "NULL"} COLLATE BINARY`).join();
  const steps: string[] = [];
  const parents = new Map([[start.name, start]]);
  // Iterating over a Map also visits the entries that are added during the loop.
  for (const parent of parents.values())
    for (const child of tables)
      for (const reference of child.references) {
        if (reference.table !== parent.name) continue;
        const fate = fates.findIndex(([actions]) => actions.test(reference.on_delete));
        if (fate === 0) parents.set(child.name, child);
        const isReached = equal(terms("p", keyOf(parent)), terms("r", slots));
        for (const from of placesOf(parent))
          for (const into of placesOf(child))
            steps.push(`SELECT ${numberOf(child)}, ${fate}, ${Number(into !== child)}, ${padded(terms("c", keyOf(child)))}
              FROM reached AS r CROSS JOIN ${qualified(from)} AS p CROSS JOIN ${qualified(into)} AS c
              WHERE r.t = ${numberOf(parent)} AND r.fate <= 0 AND ${[isReached, ...actsOn(parent, from, reference)].join(" AND ")}`);
      }
  if (steps.length === 0) return null;
  // The row itself has the fate -1.
  const first = `SELECT ${numberOf(start)}, -1, 0, ${padded(key.map(() => "?"))}`;
  const sql = `WITH RECURSIVE reached (t, fate, aside, ${slots.join()}) AS (${[first, ...steps].join(" UNION ")})
    SELECT t, fate, count(*), sum(aside)
    FROM (SELECT t, min(fate) AS fate, max(aside) AS aside FROM reached GROUP BY t, ${slots.join()})
    WHERE fate >= 0 GROUP BY fate, t ORDER BY fate, t`;
  return [sql, key];
}

/** The result of `reachQuery` as sentences. */
export function reachLines(tables: readonly Table[], rows: Rows): string[] {
  return rows.map(([t, fate, n, aside]) => {
    const hidden =
      aside === 0 ? "" : ` Of those, ${count(Number(aside), "stands", "stand")} aside.`;
    return `${count(Number(n), "row")} of ${tables[Number(t)]?.name} ${fates[Number(fate)]?.[1]}.${hidden}`;
  });
}

/** Names the triggers that the delete may fire, since their effects cannot be counted. @param rows of `reachQuery` */
export function triggerLines(
  objects: readonly SchemaObject[],
  tables: readonly Table[],
  tableName: string,
  rows: Rows,
): string[] {
  const events = new Set([`DELETE ${foldCase(tableName)}`]);
  for (const [t, fate] of rows)
    events.add(`${fate === 0 ? "DELETE" : "UPDATE"} ${foldCase(tables[Number(t)]?.name ?? "")}`);
  return objects.flatMap(({ kind, name, tokens }) => {
    if (kind !== "trigger") return [];
    const { event, table } = outlineTrigger(tokens);
    return events.has(`${event} ${foldCase(table)}`)
      ? `The trigger ${name} on ${table} may change or delete further rows.`
      : [];
  });
}
