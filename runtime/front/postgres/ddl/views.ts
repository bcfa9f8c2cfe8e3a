/** Translates PostgreSQL's CREATE VIEW to SQLite's SQL. The view must be a single SELECT over tables and earlier views. */
import type * as Pg from "libpg-query";
import { as, only, open, strings, unsupported } from "../sql/tree.ts";
import { identifier } from "./column-types.ts";
import type { Definitions } from "./definitions.ts";
import { comparable, type Scope, translate } from "./expressions.ts";
import type { Term } from "./term.ts";
import { inUtcMark } from "./times.ts";
import { convertsZone, withoutGuards } from "../marked-expressions.ts";

/** The columns of each table and view. */
export type Relations = Map<string, Scope["columns"]>;

/** Adds the view to `relations`. @param names those of its columns, unless the query gives them all @throws PgError */
export function viewText(
  dump: Definitions,
  relations: Relations,
  view: Pg.ViewStmt,
  names: readonly string[] = [],
): string {
  const columns = new Map<string, Term>();
  const of = (node: Pg.Node | undefined): Term => translate({ dump, place: "view", columns }, node);
  const source = (node: Pg.Node | undefined): string => {
    const join = as(node, "JoinExpr");
    if (join !== undefined) {
      const { jointype = "", larg, rarg, quals } = only(join, "jointype larg rarg quals");
      const [left, right] = [
        source(larg),
        as(rarg, "JoinExpr") ? `(${source(rarg)})` : source(rarg),
      ];
      return `${left}\n  ${jointype.replace("JOIN_", "")} JOIN ${right} ON ${quals ? of(quals).sql : "true"}`;
    }
    const relation = open(node, "RangeVar", "schemaname relname inh relpersistence alias");
    const name = dump.nameOf(relation);
    const { aliasname: alias = name } = only(relation.alias ?? {}, "aliasname");
    const known = relations.get(name);
    if (known === undefined) throw unsupported(`reading ${name}`);
    for (const [column, term] of known) {
      const qualified = { ...term, sql: `${identifier(alias)}.${term.sql}` };
      columns.set(column, qualified).set(`${alias}.${column}`, qualified);
    }
    return identifier(name) + (alias === name ? "" : ` AS ${identifier(alias)}`);
  };
  const clauses =
    "targetList fromClause whereClause groupClause havingClause sortClause limitCount";
  if (as(view.query, "SelectStmt")?.op !== "SETOP_NONE")
    throw unsupported("UNION, INTERSECT or EXCEPT in a view");
  const select = open(view.query, "SelectStmt", `${clauses} limitOption op`);
  if (select.limitOption === "LIMIT_OPTION_WITH_TIES") throw unsupported("WITH TIES");
  const from = select.fromClause?.map(source);
  const targets = (select.targetList ?? [])
    .flatMap((node) => {
      const { name, val } = open(node, "ResTarget", "name val");
      const fields = as(val, "ColumnRef")?.fields;
      if (as(fields?.at(-1), "A_Star")) {
        const prefix = strings(fields?.slice(0, -1))
          .map((table) => `${table}.`)
          .join("");
        return [...columns].flatMap(([key, term]) =>
          key.includes(".") && key.startsWith(prefix)
            ? { ...term, name: key.slice(key.indexOf(".") + 1), isComputed: false }
            : [],
        );
      }
      const column = strings(fields).at(-1);
      return { ...of(val), name: name ?? column ?? "?column?", isComputed: column === undefined };
    })
    .map((target, i) => ({ ...target, name: names[i] ?? target.name }));
  const target = (node: Pg.Node | undefined): Term | undefined =>
    targets.find(({ name }) => name === strings(as(node, "ColumnRef")?.fields).join("."));
  for (const one of targets) if (!columns.has(one.name)) columns.set(one.name, one);
  const parts = {
    SELECT: targets.map(({ sql, name, family, isComputed }) => {
      // The query translator would take a result such as `1.0 * a / 3` for a numeric, and show fewer digits.
      const needsCast = isComputed && family === "float8";
      return `${needsCast ? `CAST(${sql} AS FLOAT)` : sql} AS ${identifier(name)}`;
    }),
    FROM: from,
    WHERE: select.whereClause && [of(select.whereClause).sql],
    "GROUP BY": select.groupClause?.map((node) => groupKey(of(node))),
    HAVING: select.havingClause && [of(select.havingClause).sql],
    "ORDER BY": select.sortClause?.map((one) => {
      const {
        node,
        sortby_dir: way,
        sortby_nulls: nulls = "",
      } = open(one, "SortBy", "node sortby_dir sortby_nulls");
      const [order, usual] = way === "SORTBY_DESC" ? ["DESC", "FIRST"] : ["ASC", "LAST"];
      return `${comparable(target(node) ?? of(node), true)} ${order} NULLS ${/FIRST|LAST/.exec(nulls)?.[0] ?? usual}`;
    }),
    LIMIT: select.limitCount && [of(select.limitCount).sql],
  };
  const query = Object.entries(parts)
    .flatMap(([word, items]) => (items ? `${word} ${items.join(", ")}` : []))
    .join("\n");
  // The query translator infers the type of a computed column only in a view that is valid in both dialects.
  const isSqliteOnly = / GLOB |'now'|\b(?:instr|printf|substr|json_\w+)\(|\bx'/.test(
    withoutGuards(query),
  );
  const untyped = targets.find(
    ({ isComputed, family, literal, sql }) =>
      isComputed &&
      !/^(?:text|unknown)$/.test(family) &&
      (isSqliteOnly ||
        (family === "timestamp" && (convertsZone(sql) || sql.includes(inUtcMark))) ||
        (literal !== undefined && !/^(?:int|numeric|bool)$/.test(family))),
  );
  if (untyped !== undefined)
    throw unsupported(`computing the column ${untyped.name} in this query`);
  const shown = targets.map(
    ({ name, family, scale, isLocal, ignoresCase, bits }): [string, Term] => [
      name,
      { sql: identifier(name), family, scale, isLocal, ignoresCase, bits },
    ],
  );
  relations.set(dump.nameOf(view.view), new Map(shown));
  return `CREATE VIEW ${identifier(dump.nameOf(view.view))} AS\n${query}`;
}

function groupKey(term: Term): string {
  if (!term.ignoresCase) return comparable(term, false);
  throw unsupported("GROUP BY a citext in a view", "Cast it to text, or group in the query.");
}
