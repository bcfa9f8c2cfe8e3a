/** Checks that a schema change loses nothing: it may add tables, and columns after or between the old ones. */
import { oneLine } from "../sql/sql-tokens.ts";
import { type ColumnSchema, idOf, mergeAlike, type TableSchema } from "../crdt/schema.ts";

const otherwise =
  "restore the definition, or add a column with another name and copy the values with an UPDATE";

function policyText({ policy, customPolicy }: ColumnSchema): string {
  return customPolicy ?? (policy === "lww" ? "the last write" : policy.toUpperCase());
}

/**
 * Why `next` cannot follow `now`, in one line; null when it can.
 * @param mayAddNotNull the caller checks the rows for NULL
 */
export function schemaChange(
  now: readonly TableSchema[],
  next: readonly TableSchema[],
  mayAddNotNull = false,
): string | null {
  for (const table of now) {
    const after = next.find((other) => idOf(other) === idOf(table));
    if (after === undefined) return `table ${table.name} is missing from the schema; put it back`;
    const why = tableChange(table, after, mayAddNotNull);
    if (why !== null) return why;
  }
  return null;
}

function tableChange(now: TableSchema, next: TableSchema, mayAddNotNull: boolean): string | null {
  if (now.regional !== next.regional) {
    const [was, mend] =
      now.regional === true
        ? ["is regional", "restore the comment"]
        : ["is not regional", "remove the comment"];
    return `table ${now.name} ${was} and this cannot be changed; ${mend}, or create a table with another name and copy the rows`;
  }
  const keys = [now, next].map((table) =>
    table.keyColumns.map((i) => idOf(table.columns[i] as ColumnSchema)).join(", "),
  );
  if (keys[0] !== keys[1]) {
    return `table ${now.name}: the primary key was (${keys[0]}) and cannot become (${keys[1]})`;
  }
  for (const column of now.columns) {
    const after = next.columns.find((other) => idOf(other) === idOf(column));
    const where = `column ${column.name} of ${now.name}`;
    if (after === undefined) return `${where} is missing from the schema; put it back`;
    if (after.affinity !== column.affinity) {
      return `${where} was ${column.affinity} and cannot become ${after.affinity}; ${otherwise}`;
    }
    if (!mergeAlike(column, after)) {
      return `${where} merges by ${policyText(column)} and cannot merge by ${policyText(after)}; ${otherwise}`;
    }
    if (after.notNull && !column.notNull && !mayAddNotNull)
      return `${where} may already contain NULL; remove NOT NULL`;
  }
  for (const one of next.columns) {
    const { name, notNull, hasDefault, defaultExpression } = one;
    if (now.columns.some((column) => idOf(column) === idOf(one)) || !notNull || hasDefault)
      continue;
    const what = `column ${name} of ${now.name} is new and NOT NULL`;
    return defaultExpression === undefined
      ? `${what}, so existing rows need a value; add a literal DEFAULT, or remove NOT NULL`
      : `${what}, but DEFAULT ${oneLine(defaultExpression)} would not give existing rows the same value on all nodes; use a literal`;
  }
  return null;
}
