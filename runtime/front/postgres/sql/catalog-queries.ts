/** Recognizes queries of the system catalogs, and answers those that drivers send on connecting. */
import type { Node, RangeVar, TypeName } from "libpg-query";
import { quoteText } from "../../../../core/sql/quoting.ts";
import { isEnum } from "../../../base/sqlite/pg-values/enums.ts";
import { withArrays } from "../types/enums.ts";
import { type PgType, types } from "../types/types.ts";
import { advisoryFunctions } from "./locking.ts";
import type { Relations } from "./relations.ts";
import type { CatalogQuery, Query } from "./statement.ts";
import { as, builtInName, unsupported, walk } from "./tree.ts";
import { pgType } from "./typed.ts";

const catalogFunctions =
  /^(pg_get_(?!serial_sequence)\w+|pg_\w+_is_visible|pg_encoding_to_char|to_reg\w+|format_type|\w+_description|has_\w+_privilege|current_schemas|information_schema\..*)$/;

/** @throws PgError if the query mixes the system catalogs with a write or a user's table, whose rows are not available there */
export function isCatalogQuery(tree: Node, relations: Relations): boolean {
  const tables: RangeVar[] = [];
  const common = new Set<unknown>();
  let [calls, writes] = [false, !("SelectStmt" in tree)];
  walk(tree, (key, value) => {
    if (key === "RangeVar" || key === "relation") tables.push(value as RangeVar);
    else if (key === "ctename") common.add(value);
    else if (key === "funcname") {
      const name = builtInName(value as Node[]);
      calls ||= catalogFunctions.test(name);
      writes ||= /^(next|curr|last|set)val$/.test(name) || advisoryFunctions.test(name);
    } else if (key === "typeName")
      calls ||= /^(reg|oid$)/.test(builtInName((value as TypeName).names));
    else writes ||= /^(Insert|Update|Delete|Merge)Stmt$|^intoClause$/.test(key);
  });
  const isSystem = ({ schemaname, relname = "" }: RangeVar): boolean =>
    schemaname === undefined
      ? relname.startsWith("pg_") && !relations.has(relname) && !common.has(relname)
      : schemaname === "pg_catalog" || schemaname === "information_schema";
  const others = tables.filter(
    (table) => !isSystem(table) && (table.schemaname || !common.has(table.relname)),
  );
  if (!tables.some(isSystem)) return calls && !writes && others.length === 0;
  if (!writes && others.length === 0) return true;
  throw unsupported(
    "using the system catalogs in a write or together with other tables",
    "Query them separately.",
  );
}

/** These keywords would read the clock of the catalog's own transaction. @throws PgError */
export function refuseTimeKeywords(tree: Node): void {
  walk(tree, (key, value) => {
    const name = key === "op" && /^SVFOP_(\w*(?:DATE|TIME(?:STAMP)?))/.exec(value as string)?.[1];
    if (name) throw unsupported(`${name} in a query of the system catalogs`, "Use now().");
  });
}

/** Whether the query has the form `SELECT … FROM pg_database WHERE datname = …`. */
export function seeksDatabase(tree: Node): boolean {
  const { fromClause = [], whereClause } = as(tree, "SelectStmt") ?? {};
  const { kind, name, lexpr, rexpr } = as(whereClause, "A_Expr") ?? {};
  const isName = (node: Node | undefined): boolean =>
    as(as(node, "ColumnRef")?.fields?.at(-1), "String")?.sval === "datname";
  return (
    fromClause.length === 1 &&
    as(fromClause[0], "RangeVar")?.relname === "pg_database" &&
    kind === "AEXPR_OP" &&
    builtInName(name) === "=" &&
    isName(lexpr) !== isName(rexpr)
  );
}

/**
 * Tools connect to a maintenance database to ask whether their own exists. If told that it does not, they would try to
 * create it. If told that it does, a test runner would take the node's only database for its scratch database, and empty
 * it. So they get an error, as from a server on which they may not list databases.
 * @throws PgError
 */
export function refuseToDenyDatabase(query: CatalogQuery, connectedTo: string): void {
  if (!query.seeksDatabase || !/^(postgres|template1)$/.test(connectedTo)) return;
  throw unsupported(
    "looking up another database",
    "A node has one database, under any name. Connect to it without creating it.",
  );
}

const row = (...values: readonly (string | number | null)[]): string =>
  `(${values.map((value) => (typeof value === "string" ? quoteText(value) : String(value))).join(", ")})`;

function answer(columns: string, sql: string, parameters: readonly PgType[] = []): Query {
  return {
    kind: "query",
    verb: "SELECT",
    parameters,
    columns: columns.split(" ").map((column) => {
      const [name = "", type = ""] = column.split(":");
      return { name, type: pgType(type) };
    }),
    table: null,
    locks: [],
    bind: (values) => ({ sql, parameters: values }),
  };
}

/** postgres.js asks for the array type of every type. */
function arrayTypes(all: readonly PgType[]): Query {
  const rows = all.flatMap(({ oid, array }) => (array === null ? [] : [row(oid, array.oid)]));
  return answer("oid:oid typarray:oid", `SELECT * FROM (VALUES ${rows.join(", ")}) ORDER BY 1`);
}

const typname = ({ name, sqlName, element }: PgType): string =>
  element === null ? (isEnum(name) ? sqlName : name) : `_${typname(element)}`;

/** psycopg asks for a type by name; SQLAlchemy has it ask for hstore. */
function typeByName(all: readonly PgType[], declared: PgType | undefined): Query {
  const rows = all.map((type) =>
    row(typname(type), type.oid, type.array?.oid ?? 0, type.sqlName, ","),
  );
  const sql = `SELECT * FROM (VALUES ${rows.join(", ")}) WHERE ? IN (column1, column4)`;
  return answer("name:name oid:oid array_oid:oid regtype:text delimiter:char", sql, [
    declared ?? types.text,
  ]);
}

/** asyncpg asks for array types by oid, and gets their element types first. */
function typeTree(all: readonly PgType[]): Query {
  const describe = (type: PgType, depth: number, asked: PgType): string => {
    const { oid, element } = type;
    const schema = isEnum((element ?? type).name) ? "public" : "pg_catalog";
    const kind = isEnum(type.name) ? "e" : "b";
    const about = [oid, schema, typname(type), kind, null, element?.oid ?? 0, element && ","];
    return row(...about, null, null, null, depth, "-", element?.sqlName ?? "-", "-", asked.oid);
  };
  const rows = all.flatMap((type) => [
    describe(type, 0, type),
    ...(type.element ? [describe(type.element, 1, type)] : []),
  ]);
  const columns =
    "oid:oid ns:name name:name kind:char basetype:oid elemtype:oid elemdelim:char range_subtype:oid attrtypoids:oid[] attrnames:text[] depth:int4 basetype_name:text elemtype_name:text range_subtype_name:text";
  const list = columns.split(" ").map((_, i) => `column${i + 1}`);
  const sql = `SELECT DISTINCT ${list.join(", ")} FROM (VALUES ${rows.join(", ")}) WHERE column15 IN (SELECT value FROM json_each(?)) ORDER BY column11 DESC`;
  return answer(columns, sql, [types["oid[]"]]);
}

/**
 * Answers drivers' lookups of types, which need no right and must not start the process for the system catalogs. @returns null for
 * any other query
 */
export function typeLookup(
  text: string,
  declared: PgType | undefined,
  enums: readonly PgType[],
): Query | null {
  const all = [...Object.values(types), ...withArrays(enums)];
  const words = text.trim().replace(/\s+/g, " ").toLowerCase();
  const arrays =
    "select b.oid, b.typarray from pg_catalog.pg_type a left join pg_catalog.pg_type b on b.oid = a.typelem where a.typcategory = 'a' group by b.oid, b.typarray order by b.oid";
  const byName =
    "select typname as name, oid, typarray as array_oid, oid::regtype::text as regtype, typdelim as delimiter from pg_type t where t.oid = to_regtype($1) order by t.oid";
  if (words === arrays) return arrayTypes(all);
  if (words === byName) return typeByName(all, declared);
  const isTree =
    words.startsWith("with recursive typeinfo_tree(") &&
    words.includes("as range_subtype_name from typeinfo_tree");
  return isTree ? typeTree(all) : null;
}
