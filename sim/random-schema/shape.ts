/** What the generators know of the tables that they made. */
import type { Taking } from "./values.ts";

export interface ColumnShape extends Taking {
  /** As it stands in SQL, quoted where it must be. */
  readonly name: string;
  /** Its definition, name included. */
  readonly sql: string;
  readonly isKey: boolean;
  readonly isGenerated: boolean;
  /** NOT NULL without a default: every INSERT has to name it. */
  readonly isRequired: boolean;
  /** An INTEGER PRIMARY KEY. */
  readonly isRowid?: boolean;
  /** The table and the column that it refers to. */
  readonly parent?: { readonly table: string; readonly key: string };
}

export interface TableShape {
  readonly name: string;
  /** The name that it had before a rename. */
  readonly was?: string;
  readonly isLocal: boolean;
  readonly columns: readonly ColumnShape[];
  /** PRIMARY KEY, UNIQUE, CHECK and FOREIGN KEY behind the columns. */
  readonly constraints: readonly string[];
  /** What follows the closing parenthesis. */
  readonly options: string;
}

/** Something that hangs on a table and may be dropped and made anew: an index, a view, a trigger. */
export interface ObjectShape {
  readonly name: string;
  readonly sql: string;
  /** Of a view that takes inserts: its columns. */
  readonly insertable: readonly ColumnShape[] | null;
  /** Of a UNIQUE index: its table, and what stands behind ON CONFLICT for it. */
  readonly unique?: { readonly table: string; readonly target: string };
  /** Of a virtual table and its triggers: the table whose rows it finds. */
  readonly searches?: string;
  /** Of a trigger that inserts a row where another is deleted: the table of the new one. */
  readonly bornOfDelete?: string;
}

export interface SchemaShape {
  readonly tables: readonly TableShape[];
  readonly objects: readonly ObjectShape[];
}

/** One definition a line, which is what shrinking takes away. */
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
