/** Helpers for PostgreSQL's parse trees (libpg-query). A node is `{ Kind: fields }`, and fields that are 0 or false are absent. */
import type { Node } from "libpg-query";
import { notSupported, PgError } from "../errors.ts";

/** A table, since searching the hundreds of kinds at each use takes the type checker seconds. */
type FieldsByKind = { [N in Node as keyof N]: N[keyof N] };
export type Kind = keyof FieldsByKind;
export type Fields<K extends Kind> = FieldsByKind[K];

export function kindOf(node: Node): Kind {
  return Object.keys(node)[0] as Kind;
}

/** The node's fields if it is of this kind. */
export function as<K extends Kind>(node: Node | undefined, kind: K): Fields<K> | undefined {
  return (node as Partial<Record<K, Fields<K>>> | undefined)?.[kind];
}

/** The fields of a node that must be of this kind and have only the listed fields. */
export function open<K extends Kind>(node: Node | undefined, kind: K, listed: string): Fields<K> {
  const fields = as(node, kind);
  if (fields === undefined) throw unsupportedSyntax(node === undefined ? kind : kindOf(node));
  return only(fields as Fields<K> & object, listed);
}

const isPosition = (field: string): boolean => /location$|list_(start|end)$/.test(field);

/** Refuses any field that is not listed, since ignoring it could change the statement's meaning. */
export function only<T extends object>(fields: T, listed: string): T {
  for (const field in fields) {
    if (!` ${listed} `.includes(` ${field} `) && !isPosition(field)) throw unsupportedSyntax(field);
  }
  return fields;
}

export function strings(nodes: readonly Node[] | undefined): string[] {
  return (nodes ?? []).map((node) => open(node, "String", "sval").sval ?? "");
}

/** The name of a function, operator or type, which may be qualified with pg_catalog. */
export function builtInName(nodes: readonly Node[] | undefined): string {
  const names = strings(nodes);
  return (names.length === 2 && names[0] === "pg_catalog" ? names.slice(1) : names).join(".");
}

/** The text of a constant, or of an option's argument. */
export function constantText(node: Node | undefined): string | undefined {
  const constant = as(node, "A_Const");
  const integer = constant?.ival ?? as(node, "Integer");
  const boolean = constant?.boolval ?? as(node, "Boolean");
  if (integer !== undefined) return String(integer.ival ?? 0);
  if (boolean !== undefined) return String(boolean.boolval ?? false);
  return (constant?.sval ?? as(node, "String"))?.sval ?? constant?.fval?.fval;
}

/** Equal for trees that differ only in their positions. */
export function shapeOf(tree: unknown): string {
  return JSON.stringify(tree, (key, value: unknown) => (isPosition(key) ? undefined : value));
}

/** An operator takes two levels, a subquery about eight. SQLite's own limit is 1,000 operators. */
const maxLevels = 600;

/** Calls `visit` for every field of every node. @throws PgError if the tree is too deep to translate */
export function walk(tree: unknown, visit: (key: string, value: unknown) => void, level = 0): void {
  if (typeof tree !== "object" || tree === null) return;
  if (level > maxLevels) throw tooDeep();
  if (Array.isArray(tree)) {
    for (const item of tree) walk(item, visit, level + 1);
    return;
  }
  for (const key in tree) {
    const value = (tree as Record<string, unknown>)[key];
    visit(key, value);
    walk(value, visit, level + 1);
  }
}

export function tooDeep(): PgError {
  return new PgError("54001", "the statement is nested too deeply", {
    hint: "Use IN or = ANY($1) for long lists, or split the statement.",
  });
}

export function unsupported(
  what: string,
  hint = "docs/reference/postgres-sql.md lists the SQL that is supported.",
): PgError {
  return notSupported(`${what} is not supported`, hint);
}

/** The names by which error messages call the nodes and fields that are most often refused. */
const syntax: Readonly<Record<string, string>> = {
  intoClause: "SELECT INTO",
  groupDistinct: "GROUP BY DISTINCT",
  GroupingSet: "GROUPING SETS, ROLLUP or CUBE",
  RowExpr: "a row constructor in this place",
  RangeTableSample: "TABLESAMPLE",
  over: "a window function in this place",
  agg_filter: "FILTER in this place",
  agg_distinct: "DISTINCT in this place",
  distinctClause: "DISTINCT in this place",
  withClause: "WITH in this place",
  SubLink: "a subquery in this place",
  RangeSubselect: "a subquery in this place",
  agg_within_group: "WITHIN GROUP",
  func_variadic: "VARIADIC",
  NamedArgExpr: "a named argument",
  search_clause: "SEARCH",
  cycle_clause: "CYCLE",
  coldeflist: "a column definition list",
  indirection: "assignment to a subscript or field",
  CurrentOfExpr: "WHERE CURRENT OF",
  InsertStmt: "INSERT inside another statement",
  UpdateStmt: "UPDATE inside another statement",
  DeleteStmt: "DELETE inside another statement",
};

export function unsupportedSyntax(name: string): PgError {
  return unsupported(syntax[name] ?? `this syntax (${name})`);
}
