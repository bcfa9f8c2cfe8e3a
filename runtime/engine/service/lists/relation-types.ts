/** Finds which columns of tables and views hold text and which hold bytes, to tell whether a parameter like `[1,2]` is a BLOB. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { storedObjects } from "../../../../core/schema/schema-source.ts";
import { outlineTable } from "../../../../core/sql/outline-table.ts";
import { nameOf, type Tokens, wordsOf } from "../../../../core/sql/token-lists.ts";

/** Text includes JSON. A number or a date is `unknown`: a list of numbers has no meaning there. */
export type ListType = "text" | "blob" | "unknown";

export interface Relation {
  /** By folded name. */
  readonly columns: ReadonlyMap<string, ListType>;
  /** The columns that an INSERT without a list fills, in order. */
  readonly filled: readonly string[];
}

/** By folded name. */
export type Relations = ReadonlyMap<string, Relation>;

/** Corrosion's clients look up a node by its id, which they send as a list. */
const corrosionViews: Relations = new Map([
  ["crsql_db_versions", { columns: new Map([["site_id", "blob"]]), filled: [] }],
  ["__corro_bookkeeping_gaps", { columns: new Map([["actor_id", "blob"]]), filled: [] }],
]);

/** @param declared a type's name; "" for a column without one */
export function listTypeOf(declared: string): ListType {
  if (/CHAR|CLOB|TEXT|JSON/i.test(declared)) return "text";
  return /BLOB|BINARY|BYTEA|UUID|^ANY$|^$/i.test(declared) ? "blob" : "unknown";
}

/** The type that both agree on. */
export function agreed(known: ListType | undefined, type: ListType): ListType {
  return known === undefined || known === type ? type : "unknown";
}

/** @param statements the node's CREATE statements */
export function relationsIn(statements: readonly string[]): Relations {
  const relations = new Map(corrosionViews);
  const objects = storedObjects(statements);
  for (const { kind, name, sql } of objects)
    if (kind === "table") relations.set(foldCase(name), tableOf(wordsOf(sql)));
  // A view's column is taken for the column of that name in the relations that the view reads.
  for (const { kind, name, tokens } of objects)
    if (kind === "view")
      relations.set(foldCase(name), { columns: columnsNamedIn(tokens, relations), filled: [] });
  return relations;
}

/** The columns of all relations that the tokens name. */
export function columnsNamedIn(tokens: Tokens, relations: Relations): Map<string, ListType> {
  const columns = new Map<string, ListType>();
  for (const name of new Set(tokens.map(foldedName)))
    for (const [column, type] of relations.get(name)?.columns ?? [])
      columns.set(column, agreed(columns.get(column), type));
  return columns;
}

export function foldedName(token: Tokens[number] | undefined): string {
  return foldCase(nameOf(token) ?? "");
}

function tableOf(tokens: Tokens): Relation {
  const columns = new Map<string, ListType>();
  const filled: string[] = [];
  for (const { column, type, clauses } of outlineTable(tokens).definitions) {
    if (column === null) continue;
    columns.set(foldCase(column), listTypeOf(type.map(foldedName).join(" ")));
    if (!clauses.some(({ kind }) => kind === "AS")) filled.push(foldCase(column));
  }
  return { columns, filled };
}
