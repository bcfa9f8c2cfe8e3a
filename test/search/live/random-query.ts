/** Random queries of every shape that people subscribe to, over the tables and views of a random schema. */
import { anyCondition, anyExpression } from "../../../sim/random-schema/expressions.ts";
import type { Draw } from "../../../sim/random-schema/draw.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { Statement } from "../../../runtime/engine/service/node-service.ts";
import { ParameterBinder } from "../../../runtime/engine/service/parameter-binder.ts";
import { keyOf, type SchemaShape, type TableShape } from "../../../sim/random-schema/shape.ts";
import { anyValue, keyValue } from "../../../sim/random-schema/values.ts";

type Make = (draw: Draw, schema: SchemaShape) => string;

const namesOf = ({ columns }: TableShape): string[] => columns.map(({ name }) => name);
const under = (alias: string, table: TableShape): string[] => {
  return namesOf(table).map((name) => `${alias}.${name}`);
};

/** A comparison with one value, as most have. */
function keyed(draw: Draw, table: TableShape, alias = ""): string {
  const column = draw.chance(50) ? draw.one(keyOf(table)) : draw.one(table.columns);
  const value = column.isKey ? keyValue(draw, column) : anyValue(draw, column);
  const name = alias === "" ? column.name : `${alias}.${column.name}`;
  return `${name} ${draw.one(["=", "=", "=", "==", "IS", "<", "<>"])} ${value}`;
}

function where(draw: Draw, table: TableShape, names: readonly string[], alias = ""): string {
  const kind = draw.between(0, 9);
  if (kind < 2) return "";
  if (kind < 5) return ` WHERE ${keyed(draw, table, alias)}`;
  if (kind < 7) return ` WHERE ${anyCondition(draw, names)}`;
  const both = [keyed(draw, table, alias), `(${anyCondition(draw, names)})`];
  return ` WHERE ${both.join(draw.one([" AND ", " AND ", " OR "]))}`;
}

function list(draw: Draw, names: readonly string[]): string {
  if (draw.chance(25)) return "*";
  const chosen = draw.some(names, 50);
  const shown = chosen.length > 0 ? chosen : [draw.one(names)];
  if (draw.chance(25)) shown.push(`${anyExpression(draw, names)} AS made`);
  return shown.join(", ");
}

const plain: Make = (draw, { tables }) => {
  const table = draw.one(tables);
  const names = namesOf(table);
  const alias = draw.one(["", "", " AS t", " t"]);
  // Of rows that are equal in it nobody can say which comes first.
  const keys = keyOf(table).map(({ name }) => name);
  const by = draw.one([draw.one(names), draw.one(names), anyExpression(draw, names)]);
  const sorted = [by + draw.one(["", " DESC", " ASC"]), ...keys].join(", ");
  const order = draw.chance(30) ? ` ORDER BY ${sorted}` : "";
  return `SELECT ${list(draw, names)} FROM ${table.name}${alias}${where(draw, table, names)}${order}`;
};

const join: Make = (draw, { tables }) => {
  const [one, two] = [draw.one(tables), draw.one(tables)];
  const names = [...under("p", one), ...under("q", two)];
  const how = draw.one(["JOIN", "JOIN", "JOIN", "INNER JOIN", "CROSS JOIN", ",", "LEFT JOIN"]);
  const other = draw.chance(15) ? draw.one(["RIGHT JOIN", "FULL JOIN", "LEFT OUTER JOIN"]) : how;
  const on = `${draw.one(under("p", one))} = ${draw.one(under("q", two))}`;
  const from = `${one.name} AS p ${other} ${two.name} AS q`;
  const more = where(draw, one, names, "p");
  if (other !== ",") return `SELECT ${list(draw, names)} FROM ${from} ON ${on}${more}`;
  const also = more === "" ? "" : ` AND (${more.slice(" WHERE ".length)})`;
  return `SELECT ${list(draw, names)} FROM ${from} WHERE ${on}${also}`;
};

/** By columns of the same name. */
const natural: Make = (draw, { tables }) => {
  const [one, two] = [draw.one(tables), draw.one(tables)];
  if (one === two) return `SELECT count(*) FROM ${one.name} a, ${two.name} b WHERE a.id < b.id`;
  const how = draw.one(["NATURAL JOIN", "JOIN", "LEFT JOIN"]);
  const using = how === "NATURAL JOIN" ? "" : " USING (id)";
  return `SELECT ${draw.one(["*", "id"])} FROM ${one.name} ${how} ${two.name}${using}`;
};

const nested: Make = (draw, { tables }) => {
  const [one, two] = [draw.one(tables), draw.one(tables)];
  const inner = `SELECT ${draw.one(under("q", two))} FROM ${two.name} AS q`;
  const on = `${draw.one(under("q", two))} = ${draw.one(under("p", one))}`;
  const column = draw.one(under("p", one));
  const head = `SELECT ${list(draw, under("p", one))} FROM ${one.name} AS p WHERE`;
  return draw.one([
    `${head} EXISTS (${inner} WHERE ${on})`,
    `${head} NOT EXISTS (${inner} WHERE ${on})`,
    `${head} ${column} IN (${inner})`,
    `${head} ${column} NOT IN (${inner} WHERE ${on})`,
    `${head} ${column} > (SELECT max(${draw.one(under("q", two))}) FROM ${two.name} AS q)`,
    `SELECT ${column}, (SELECT count(*) FROM ${two.name} AS q WHERE ${on}) FROM ${one.name} AS p`,
    `SELECT s.* FROM (SELECT ${list(draw, under("p", one))} FROM ${one.name} AS p) AS s`,
  ]);
};

const grouped: Make = (draw, { tables }) => {
  const table = draw.one(tables);
  const names = namesOf(table);
  const [group, other] = [draw.one(names), draw.one(names)];
  const sums = draw.one([
    "count(*)",
    `count(${other}), min(${other})`,
    `max(${other})`,
    `count(DISTINCT ${other})`,
    `total(length(${other}))`,
    `count(*) FILTER (WHERE ${anyCondition(draw, names)})`,
  ]);
  if (draw.chance(30)) return `SELECT ${sums} FROM ${table.name}${where(draw, table, names)}`;
  const having = draw.chance(25) ? " HAVING count(*) > 1" : "";
  return `SELECT ${group}, ${sums} FROM ${table.name} GROUP BY ${group}${having}`;
};

/** Outer joins, groups and subqueries within each other, as views have them. */
export const layered: Make = (draw, { tables }) => {
  const [one, two, three] = [draw.one(tables), draw.one(tables), draw.one(tables)];
  const [p, q, r] = [under("p", one), under("q", two), under("r", three)];
  const counted = `(SELECT count(*) FROM ${three.name} AS r WHERE ${draw.one(r)} = ${draw.one([...p, ...q])})`;
  const guarded = `CASE WHEN ${keyed(draw, two, "q")} THEN ${counted} END`;
  const how = draw.one(["LEFT JOIN", "LEFT JOIN", "JOIN"]);
  const on = `${draw.one(q)} ${draw.one(["= #", "= #", "IN (#, 1, '')"]).replace("#", draw.one(p))}`;
  const inner = `SELECT ${draw.one(p)} AS a, ${draw.one(q)} AS b, ${draw.one([counted, guarded, draw.one(p)])} AS c
    FROM ${one.name} AS p ${how} ${two.name} AS q ON ${on}`;
  const [name, other] = [draw.one(["a", "b"]), draw.one(["a", "b", "c"])];
  const groups = `SELECT ${name} AS g, count(${other}) AS n FROM v GROUP BY ${name}`;
  const outer = draw.one([
    "SELECT * FROM v",
    `SELECT * FROM v WHERE ${name} = ${keyValue(draw, draw.one(one.columns))}`,
    `SELECT count(*) FROM v WHERE a = ${keyValue(draw, draw.one(one.columns))}`,
    `SELECT count(*), count(${other}) FROM v GROUP BY ${name}`,
    `SELECT ${draw.one(r)}, v.* FROM ${three.name} AS r ${how} v ON ${name} = ${draw.one(r)}`,
    `SELECT ${draw.one(r)}, n FROM ${three.name} AS r ${how} (${groups}) ON g = ${draw.one(r)}`,
  ]);
  return `WITH v AS (${inner}) ${outer}`;
};

const combined: Make = (draw, { tables }) => {
  const [one, two] = [draw.one(tables), draw.one(tables)];
  const [a, b] = [draw.one(namesOf(one)), draw.one(namesOf(two))];
  const how = draw.one(["UNION", "UNION ALL", "EXCEPT", "INTERSECT"]);
  return draw.one([
    `SELECT ${a} FROM ${one.name} ${how} SELECT ${b} FROM ${two.name}`,
    `SELECT DISTINCT ${a} FROM ${one.name}`,
    `WITH c (v) AS (SELECT ${a} FROM ${one.name}) SELECT v, ${b} FROM c JOIN ${two.name} ON v = ${b}`,
    `WITH RECURSIVE r (v, n) AS (SELECT ${a}, 0 FROM ${one.name} UNION SELECT v, n + 1 FROM r WHERE n < 2) SELECT * FROM r`,
    `WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 4) SELECT i, ${a} FROM n LEFT JOIN ${one.name} ON ${a} = i`,
  ]);
};

const ranked: Make = (draw, { tables }) => {
  const table = draw.one(tables);
  const key = keyOf(table)
    .map(({ name }) => name)
    .join(", ");
  const shown = draw.one(namesOf(table));
  const limit = `LIMIT ${draw.between(0, 3)}${draw.chance(40) ? ` OFFSET ${draw.between(0, 2)}` : ""}`;
  return draw.one([
    `SELECT ${key}, ${shown} FROM ${table.name} ORDER BY ${shown}, ${key} ${limit}`,
    `SELECT ${key}, ${shown} FROM ${table.name} ORDER BY ${shown} DESC, ${key}`,
    `SELECT ${shown}, row_number() OVER (ORDER BY ${key}) FROM ${table.name}`,
    `SELECT ${key}, count(*) OVER (PARTITION BY ${shown}) AS n FROM ${table.name}`,
    `SELECT ${key}, lag(${shown}) OVER (ORDER BY ${key}) FROM ${table.name}`,
  ]);
};

/** Views, search tables, JSON. */
const others: Make = (draw, schema) => {
  const table = draw.one(schema.tables);
  const name = draw.one(namesOf(table));
  const made = schema.objects.filter(({ sql }) => /^CREATE (?:VIEW|VIRTUAL)/.test(sql));
  if (made.length > 0 && draw.chance(70)) return `SELECT * FROM ${draw.one(made).name}`;
  return draw.one([
    `SELECT ${name}, j.value FROM ${table.name}, json_each('[1,2]') AS j`,
    `SELECT json_array(${name}), json_object('v', typeof(${name})) FROM ${table.name}`,
    `SELECT json_group_array(id) FROM (SELECT id FROM ${table.name} ORDER BY id)`,
  ]);
};

/** What most programs follow. Changes find these by the value. */
const byValue: Make = (draw, { tables }) => {
  const table = draw.one(tables);
  const column = draw.one(table.columns);
  const shown = draw.chance(50) ? draw.one(namesOf(table)) : list(draw, namesOf(table));
  return `SELECT ${shown} FROM ${table.name} WHERE ${column.name} = ${keyValue(draw, column)}`;
};

const ofSchema: Make = (draw, { tables }) => {
  const { name } = draw.one(tables);
  return draw.one([
    "SELECT name, sql FROM sqlite_schema WHERE tbl_name NOT GLOB 'patina_*' AND name NOT GLOB 'sqlite_*' AND name NOT GLOB 'patina_*'",
    `PRAGMA table_info(${name})`,
    `SELECT name, type FROM pragma_table_xinfo('${name.replaceAll('"', "")}')`,
  ]);
};

/** By how often they are wanted. */
const shapes = new Map<Make, number>([
  [plain, 4],
  [byValue, 4],
  [ofSchema, 1],
  [join, 3],
  [natural, 1],
  [nested, 2],
  [grouped, 1],
  [combined, 1],
  [ranked, 2],
  [others, 1],
]);
const all = [...shapes].flatMap(([make, count]) => Array.from({ length: count }, () => make));

/** Some are no SQL, or fail for some rows. */
export function makeQuery(draw: Draw, schema: SchemaShape): string {
  return draw.one(all)(draw, schema);
}

/** As programs send it: some values stand beside the text. */
export function makeStatement(draw: Draw, schema: SchemaShape, make = makeQuery): Statement {
  const sql = make(draw, schema);
  if (draw.chance(60)) return { sql, parameters: [] };
  const parameters: Value[] = [];
  const sign = draw.one(["?", "?", "?1", "?1", ":p1"]);
  const text = sql.replace(/(?<== |IS )(-?\d+|'\w*')(?=$| (?:AND|OR|ORDER|LIMIT))/g, (literal) => {
    parameters.push(literal.startsWith("'") ? literal.slice(1, -1) : Number(literal));
    return sign.replace("1", String(parameters.length));
  });
  const named = Object.fromEntries(parameters.map((v, i) => [`:p${i + 1}`, v]));
  return new ParameterBinder().bind({
    sql: text,
    parameters: sign === ":p1" ? named : parameters,
  });
}
