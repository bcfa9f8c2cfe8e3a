/** Foreign keys: the row that a value refers to, and the rows that a delete reaches. */
import type { Value } from "../../../core/crdt/value.ts";
import { literalText } from "../../../runtime/client/wire/row-writer.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import type { Rows, Statement } from "../follow.ts";
import { count } from "../format.ts";
import type { Table } from "../session.ts";
import { type Filter, keyOf, type TableRow } from "./page-query.ts";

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
): Filter[] | null {
  const values = columns.map(
    (column) => row.cells[table.columns.findIndex(({ name }) => name === column)]?.value ?? null,
  );
  if (values.includes(null)) return null;
  return values.map((value, i) => [
    to[i] as string,
    "=",
    typeof value === "string" ? value : literalText(value),
  ]);
}

/** What becomes of a row that refers to a deleted one. If it does so twice, the earlier entry counts. */
const fates = [
  [/CASCADE/, "will be deleted with it"],
  [/NO ACTION|RESTRICT/, "would be left without a parent, which prevents the delete"],
  [/SET NULL/, "will have a reference set to NULL"],
  [/SET DEFAULT/, "will have a reference set to its default"],
] as const;

/** Counts the rows that deleting one reaches, each once, also through cycles. Null if no table refers to this one. */
export function reachQuery(
  tables: readonly Table[],
  start: Table,
  key: readonly Value[],
): Statement | null {
  const numberOf = ({ name }: Table): number => tables.findIndex((one) => one.name === name);
  const slots = Array.from(
    { length: Math.max(...tables.map((one) => keyOf(one).length)) },
    (_, i) => `k${i}`,
  );
  const padded = (terms: readonly string[]): string =>
    slots.map((_, i) => `+${terms[i] ?? "NULL"} COLLATE BINARY`).join();
  const steps: string[] = [];
  const parents = new Map([[start.name, start]]);
  // A map goes on with what is added meanwhile.
  for (const parent of parents.values())
    for (const child of tables)
      for (const { table, columns, to, on_delete } of child.references) {
        if (table !== parent.name) continue;
        const fate = fates.findIndex(([actions]) => actions.test(on_delete));
        if (fate === 0) parents.set(child.name, child);
        const joins = [
          ...keyOf(parent).map((name, i) => `p.${quoteName(name)} = r.k${i}`),
          ...columns.map((name, i) => `p.${quoteName(to[i] as string)} = c.${quoteName(name)}`),
        ];
        steps.push(`SELECT ${numberOf(child)}, ${fate}, ${padded(keyOf(child).map((name) => `c.${quoteName(name)}`))}
          FROM reached AS r CROSS JOIN main.${quoteName(table)} AS p CROSS JOIN main.${quoteName(child.name)} AS c
          WHERE r.t = ${numberOf(parent)} AND r.fate <= 0 AND ${joins.join(" AND ")}`);
      }
  if (steps.length === 0) return null;
  // The row itself has the fate -1.
  const first = `SELECT ${numberOf(start)}, -1, ${padded(key.map(() => "?"))}`;
  const sql = `WITH RECURSIVE reached (t, fate, ${slots.join()}) AS (${[first, ...steps].join(" UNION ")})
    SELECT t, fate, count(*) FROM (SELECT t, min(fate) AS fate FROM reached GROUP BY t, ${slots.join()})
    WHERE fate >= 0 GROUP BY fate, t ORDER BY fate, t`;
  return [sql, key];
}

/** The result of `reachQuery` as sentences. */
export function reachLines(tables: readonly Table[], rows: Rows): string[] {
  return rows.map(
    ([t, fate, n]) =>
      `${count(Number(n), "row")} of ${tables[Number(t)]?.name} ${fates[Number(fate)]?.[1]}.`,
  );
}
