/** Finds the differences between two schemas. Nodes whose schemas differ can hold the same writes but show different rows. */
import {
  type ColumnSchema,
  type ConstraintSchema,
  type TableSchema,
  declaredPolicy,
} from "../crdt/schema.ts";
import { foldCase, parseTable } from "./parse-schema.ts";
import { quoteText } from "../sql/quoting.ts";
import { oneLine } from "../sql/sql-tokens.ts";
import { isReal, type Value, valuesEqual } from "../crdt/value.ts";

export interface SchemaDifference {
  readonly table: string;
  /** The column that differs; null if the difference concerns the table as a whole. */
  readonly column: string | null;
  /** What differs: "type", "default", "NOT NULL", "merge policy", "primary key", "constraint", … */
  readonly what: string;
  /** The setting on each side; null if that side lacks it. */
  readonly here: string | null;
  readonly there: string | null;
  /** Whether no reload can turn one schema into the other. Tables only grow, so the files were never the same. */
  readonly lasting: boolean;
}

/** Lists the differences by table and column, in the order of this node's schema. */
export function schemaDifferences(
  here: readonly TableSchema[],
  there: readonly TableSchema[],
): SchemaDifference[] {
  const differences: SchemaDifference[] = [];
  const own = new Set(here.map(({ name }) => name));
  const theirs = Map.groupBy(there, ({ name }) => name);
  for (const table of here) {
    const other = theirs.get(table.name)?.[0];
    if (other === undefined) differences.push(only(table.name, null, "table", "here"));
    else if (other !== table) differences.push(...tableDifferences(table, other));
  }
  for (const { name } of there) {
    if (!own.has(name)) {
      differences.push(only(name, null, "table", "there"));
    }
  }
  return differences;
}

/** The differences by which the same writes give other values. Types and constraints may differ in no more than their spelling. */
export function contradictions(
  here: readonly TableSchema[],
  there: readonly TableSchema[],
): SchemaDifference[] {
  const all = schemaDifferences(here, there);
  const lasting = all.filter((difference) =>
    difference.what === "type"
      ? affinityIn(here, difference) !== affinityIn(there, difference)
      : difference.lasting && !["constraint", "WITHOUT ROWID"].includes(difference.what),
  );
  return [...respelledNames(all), ...lasting];
}

/** SQLite ignores the letter case of a name, but versions do not. So neither node could ever apply the other's writes. */
function respelledNames(all: readonly SchemaDifference[]): SchemaDifference[] {
  const missing = all.filter(({ what }) => what === "table" || what === "column");
  const nameOf = ({ table, column }: SchemaDifference): string => column ?? table;
  const byName = Map.groupBy(missing, ({ table, column }) =>
    foldCase(JSON.stringify([table, column])),
  );
  return [...byName.values()].flatMap((both) => {
    const own = both.find(({ there }) => there === null);
    const other = both.find(({ here }) => here === null);
    if (own === undefined || other === undefined) return [];
    return { ...own, what: "name", here: nameOf(own), there: nameOf(other), lasting: true };
  });
}

/** Whether the first difference lies within the table or column of the second. */
export function isPartOf(part: SchemaDifference, whole: SchemaDifference): boolean {
  if (foldCase(part.table) !== foldCase(whole.table)) return false;
  return whole.column === null || foldCase(part.column ?? "") === foldCase(whole.column);
}

function affinityIn(tables: readonly TableSchema[], { table, column }: SchemaDifference) {
  const columns = tables.find(({ name }) => name === table)?.columns;
  return columns?.find(({ name }) => name === column)?.affinity;
}

/** Parses each statement separately, so that one that this release cannot read does not hide the others. */
export function tablesOf(statements: readonly string[]): TableSchema[] {
  return statements.flatMap((sql) => {
    const parsed = parseTable(sql);
    return parsed.ok ? parsed.tables : [];
  });
}

function only(
  table: string,
  column: string | null,
  what: string,
  where: "here" | "there",
): SchemaDifference {
  const is = (side: string): string | null => (side === where ? "declared" : null);
  return { table, column, what, here: is("here"), there: is("there"), lasting: false };
}

function tableDifferences(one: TableSchema, two: TableSchema): SchemaDifference[] {
  const table = one.name;
  const found: SchemaDifference[] = [];
  const compare = (
    column: string | null,
    what: string,
    here: string | null,
    there: string | null,
    lasting = true,
  ): void => {
    if (here !== there) found.push({ table, column, what, here, there, lasting });
  };
  compare(null, "primary key", keyOf(one), keyOf(two));
  compare(null, "regional", yes(one.regional === true), yes(two.regional === true));
  compare(null, "whole rows", yes(one.wholeRows === true), yes(two.wholeRows === true), false);
  const [skips, otherSkips] = [one.skipUnchanged === true, two.skipUnchanged === true];
  compare(null, "skip unchanged", yes(skips), yes(otherSkips), false);
  compare(null, "no history", yes(one.noHistory === true), yes(two.noHistory === true), false);
  for (const column of one.columns) {
    const other = two.columns.find(({ name }) => name === column.name);
    if (other === undefined) {
      found.push(only(table, column.name, "column", "here"));
      continue;
    }
    const { name } = column;
    const isStored = column.affinity !== other.affinity || one.strict || isKey(one, column);
    compare(name, "type", typeOf(column), typeOf(other), isStored);
    compare(name, "merge policy", declaredPolicy(column), declaredPolicy(other));
    // A reload may change these as long as merges are not affected.
    const matters = !valuesEqual(column.defaultValue, other.defaultValue);
    compare(name, "NOT NULL", yes(column.notNull), yes(other.notNull), matters);
    compare(name, "default", defaultOf(column), defaultOf(other), matters);
  }
  for (const { name } of two.columns) {
    const known = one.columns.some((column) => column.name === name);
    if (!known) found.push(only(table, name, "column", "there"));
  }
  compare(null, "STRICT", yes(one.strict), yes(two.strict));
  compare(null, "WITHOUT ROWID", yes(one.withoutRowid), yes(two.withoutRowid));
  // An extra column on one side may bring constraints with it.
  const grown = found.some(({ what }) => what === "column");
  const [here, there] = [constraintsOf(one), constraintsOf(two)];
  for (const [key, { text, kind }] of here) {
    if (!there.has(key)) compare(null, "constraint", text, null, !grown && isFixed(kind));
  }
  for (const [key, { text, kind }] of there) {
    if (!here.has(key)) compare(null, "constraint", null, text, !grown && isFixed(kind));
  }
  return found;
}

/** Whether a reload cannot add or remove constraints of this kind. */
function isFixed(kind: ConstraintSchema["kind"]): boolean {
  return kind !== "generated" && kind !== "check";
}

function isKey({ columns, keyColumns }: TableSchema, column: ColumnSchema): boolean {
  return keyColumns.includes(columns.indexOf(column));
}

/** The table's constraints, keyed by their text with white space normalised. */
function constraintsOf({ constraints }: TableSchema): Map<string, ConstraintSchema> {
  return new Map(constraints.map((constraint) => [oneLine(constraint.text), constraint]));
}

function keyOf({ columns, keyColumns }: TableSchema): string {
  return keyColumns.map((i) => (columns[i] as ColumnSchema).name).join(", ");
}

function typeOf({ declaredType, affinity }: ColumnSchema): string {
  return declaredType === "" ? `none (${affinity})` : declaredType;
}

function yes(is: boolean): string | null {
  return is ? "declared" : null;
}

function defaultOf({ hasDefault, defaultValue, defaultExpression }: ColumnSchema): string | null {
  if (defaultExpression !== undefined) return oneLine(defaultExpression);
  return hasDefault ? literal(defaultValue) : null;
}

function literal(value: Value): string {
  if (value === null) return "NULL";
  if (typeof value === "string") return quoteText(value);
  if (value instanceof Uint8Array) return "a blob";
  return String(isReal(value) ? value.real : value);
}

/** For display: "t.zip: type TEXT here, INTEGER there". */
export function describeDifference(difference: SchemaDifference): string {
  const { table, column, what, here, there } = difference;
  const place = column === null ? table : `${table}.${column}`;
  if (here === "declared" || there === "declared") {
    return `${place}: ${what} only ${here === null ? "there" : "here"}`;
  }
  return `${place}: ${what} ${here ?? "none"} here, ${there ?? "none"} there`;
}
