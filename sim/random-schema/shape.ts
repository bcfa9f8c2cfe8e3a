/** Describes the tables and other objects of a random schema, so that the generators can write SQL that fits them. */
import type { ColumnTraits } from "./values.ts";

export interface ColumnShape extends ColumnTraits {
  /** The column's name as written in SQL, quoted if necessary. */
  readonly name: string;
  /** The column's definition, including its name. */
  readonly sql: string;
  readonly isKey: boolean;
  readonly isGenerated: boolean;
  /** NOT NULL without a default: every INSERT has to name it. */
  readonly isRequired: boolean;
  /** Whether the column is an INTEGER PRIMARY KEY. */
  readonly isRowid?: boolean;
  readonly isCounter?: boolean;
  /** The table and the column that it refers to. */
  readonly parent?: { readonly table: string; readonly key: string };
}

export interface TableShape {
  readonly name: string;
  /** The name that it had before a rename. */
  readonly was?: string;
  readonly isLocal: boolean;
  readonly columns: readonly ColumnShape[];
  /** Table constraints after the columns: PRIMARY KEY, UNIQUE, CHECK and FOREIGN KEY. */
  readonly constraints: readonly string[];
  /** What follows the closing parenthesis. */
  readonly options: string;
}

/** An object that depends on a table and can be dropped and recreated: an index, a view or a trigger. */
export interface ObjectShape {
  readonly name: string;
  readonly sql: string;
  /** For a view that accepts inserts: its columns. */
  readonly insertable: readonly ColumnShape[] | null;
  /** For a UNIQUE index: its table and its ON CONFLICT target. */
  readonly unique?: { readonly table: string; readonly target: string };
  /** For a virtual table and its triggers: the table that it indexes. */
  readonly searches?: string;
  /** For a delete trigger that inserts a row: the table that it inserts into. */
  readonly bornOfDelete?: string;
}

export interface SchemaShape {
  readonly tables: readonly TableShape[];
  readonly objects: readonly ObjectShape[];
}

/** One definition per line, because shrinking removes whole lines. */
export function tableSql(table: TableShape): string {
  const { name, was, isLocal, columns, constraints, options } = table;
  const former = was === undefined ? "" : ` /* patina: was ${was} */`;
  const mark = former + (isLocal ? " /* patina: local */" : "");
  const definitions = [...columns.map(({ sql }) => sql), ...constraints];
  return `CREATE TABLE ${name}${mark} (\n  ${definitions.join(",\n  ")}\n)${options}`;
}

/** The schema as a list of files. */
export function schemaSql({ tables, objects }: SchemaShape): string[] {
  return [...tables.map(tableSql), ...objects.map(({ sql }) => sql)];
}

export function hasReference({ columns, constraints }: TableShape): boolean {
  return (
    columns.some(({ parent }) => parent !== undefined) ||
    constraints.some((constraint) => constraint.startsWith("FOREIGN KEY"))
  );
}

export function keyOf(table: TableShape): ColumnShape[] {
  return table.columns.filter(({ isKey }) => isKey);
}

export function storedOf(table: TableShape): ColumnShape[] {
  return table.columns.filter(({ isGenerated }) => !isGenerated);
}

/** An item of SET. A counter gets the value by an increment, which plain SQLite can run too. */
export function assignment(table: TableShape, column: ColumnShape, value: string): string {
  const old = `${table.name}.${column.name}`;
  return `${column.name} = ${column.isCounter === true ? `${old} + ((${value}) - ${old})` : value}`;
}
