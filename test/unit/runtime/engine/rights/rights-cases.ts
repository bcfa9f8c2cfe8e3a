/**
 * Random schemas, rights and statements for `leaks.test.ts`. Every table and view has the columns `id` and `v`, so any
 * of them can be joined with any other. Names are chosen to be mistaken for something else.
 */
import fc from "fast-check";
import { quoteName } from "../../../../../core/sql/quoting.ts";

type Draw = <T>(list: readonly T[]) => T;

const tableNames = ["a", "b", "Ämter", "ämter", "json_each", "pragma_notes", "dbstat", "main"];
const blanks = ["", "", "", "", ";", "/* with */ ", "-- x\n; ", "\ufeff"];

export interface RightsCase {
  readonly schema: readonly string[];
  readonly tables: readonly string[];
  readonly read: readonly string[];
  readonly write: readonly string[];
  /** The tables whose values the token may not read, not even through a virtual table. */
  readonly secret: readonly string[];
  /** The tables whose keys show through constraints and the count of changed rows. */
  readonly withKnownKeys: readonly string[];
  readonly queries: readonly string[];
  readonly writes: readonly string[];
}

class Statements {
  readonly #draw: Draw;
  /** What FROM may name. Each has `v`; `id` is not certain. */
  readonly sources: string[];
  /** Names for CTEs. */
  readonly names: string[];

  constructor(draw: Draw, tables: readonly string[]) {
    this.#draw = draw;
    this.sources = [...tables];
    this.names = ["k", ...tables];
  }

  #name(name: string): string {
    const upper = name.replace(/[a-z]/g, (letter) => letter.toUpperCase());
    return this.#draw([name, name, quoteName(upper), `[${name}]`, `'${name}'`, `main.${name}`]);
  }

  #source(depth: number): string {
    const draw = this.#draw;
    const kind = draw(["name", "name", "name", "name", "query", "other"]);
    if (kind === "query" && depth > 0) return `(${this.query(depth - 1)})`;
    if (kind !== "other") return this.#name(draw(this.sources));
    return draw([`(${draw(this.sources)})`, "(SELECT value AS v FROM json_tree('[\"same\"]'))"]);
  }

  /** A query with one column, `v`. */
  query(depth: number): string {
    const draw = this.#draw;
    const source = (): string => this.#source(depth);
    const inner = (): string => this.query(Math.max(depth - 1, 0));
    const value = draw([
      "v",
      "v",
      "count(*)",
      "max(v)",
      "json_extract('{}', v)",
      "median(length(v))",
    ]);
    const join = draw(["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "FULL JOIN"]);
    const left = (): string => draw([source(), "(SELECT NULL AS v)", "(SELECT 'one' AS v)"]);
    const flat = [
      () => `SELECT ${value} AS v FROM ${source()}`,
      () => `SELECT ${value} AS v FROM ${left()} AS x ${join} ${source()} AS y USING (v)`,
      () => `SELECT ${value} AS v FROM ${left()} AS x NATURAL ${join} ${source()} AS y`,
      () => `SELECT count(*) AS v FROM ${source()} AS x, ${source()} AS y USING (v)`,
      () => `SELECT count(*) AS v FROM ${source()} WHERE EXISTS (SELECT 1 FROM ${source()})`,
    ];
    const name = draw(this.names);
    const nested = [
      () => `WITH ${name} AS ${draw(["", "MATERIALIZED"])} (${inner()}) SELECT v FROM ${name}`,
      () => `SELECT v FROM (${inner()}) UNION ALL SELECT v FROM (${inner()})`,
      () => `SELECT v FROM ${source()} WHERE v ${draw(["IN", "NOT IN"])} (${inner()})`,
      () => `SELECT (${inner()}) AS v`,
      () => `SELECT name AS v FROM (SELECT NULL AS name) ${join} ${draw(catalogs)} USING (name)`,
    ];
    return draw(depth > 0 ? [...flat, ...nested] : flat)();
  }

  write(target: string): string {
    const value = `(${this.query(1)})`;
    const returning = this.#draw(["", "", ` RETURNING ${value}`, " RETURNING v"]);
    const statement = this.#draw([
      `INSERT INTO ${target} (id, v) SELECT 9, v FROM ${value} LIMIT 1`,
      `REPLACE INTO ${target} (id, v) VALUES (1, ${value})`,
      `INSERT INTO ${target} (id, v) VALUES (1, 'x') ON CONFLICT (id) DO UPDATE SET v = ${value}`,
      `UPDATE ${target} SET v = ${value}`,
      `UPDATE ${target} SET v = q.v FROM ${value} AS q`,
      `UPDATE ${target} SET v = 'x'`,
      `DELETE FROM ${target} WHERE EXISTS ${value}`,
      `DELETE FROM ${target}`,
    ]);
    return statement + returning;
  }
}

const catalogs = ["sqlite_schema", "sqlite_master", "pragma_table_list", "pragma_table_info('c')"];

/** A virtual table over the rows of `table`, with the triggers that fill it. */
function searchTable(draw: Draw, name: string, table: string): readonly string[] {
  const [module, fill] = draw([
    [`fts5(v, content='${table}', content_rowid='id')`, null],
    ["fts5(v)", "(rowid, v) VALUES (new.id, new.v)"],
    ["fts4(v)", "(rowid, v) VALUES (new.id, new.v)"],
    ["rtree(id, low, high, +v)", "VALUES (new.id, 0, 1, new.v)"],
  ]);
  const create = `CREATE VIRTUAL TABLE ${name} USING ${module}`;
  if (fill === null) return [create];
  const [add, remove] = [
    `INSERT INTO ${name} ${fill};`,
    `DELETE FROM ${name} WHERE rowid = old.id;`,
  ];
  const bodies = Object.entries({ INSERT: add, DELETE: remove, UPDATE: `${remove} ${add}` });
  const trigger = ([event, body]: [string, string]): string =>
    `CREATE TRIGGER ${name}_${event} AFTER ${event} ON ${table} BEGIN ${body} END`;
  return [create, ...bodies.map(trigger)];
}

function caseOf(draw: Draw, count: number): RightsCase {
  const some = (names: readonly string[]): string[] => names.filter(() => draw([true, false]));
  const others = new Set([1, 2, 3].map(() => draw(tableNames)));
  const plain = [...others, "log"];
  const tables = [...plain, "child"];
  const parent = draw(plain.slice(0, -1));
  const schema = plain.map((name) => {
    const local = name !== parent && draw([true, false, false]) ? "/* patina: local */" : "";
    const rowid = draw(["", "", "WITHOUT ROWID"]);
    return `CREATE TABLE ${name} ${local} (id INTEGER PRIMARY KEY NOT NULL, v TEXT) ${rowid}`;
  });
  const action = draw(["CASCADE", "SET NULL"]);
  schema.push(
    `CREATE TABLE child (id INTEGER PRIMARY KEY NOT NULL, v TEXT, up INTEGER DEFAULT 1 REFERENCES ${parent} (id) ON DELETE ${action})`,
    ...some(tables).map((name, i) => `CREATE INDEX index_${i} ON ${name} (v)`),
  );
  const searched = new Map(["search", "other_search"].map((name) => [name, draw(tables)]));
  for (const [name, table] of searched) schema.push(...searchTable(draw, name, table));
  const statements = new Statements(draw, tables);
  statements.sources.push(...searched.keys());
  statements.names.push("search_insert", "patina_search_insert_search");
  for (const view of some(["w1", "w2"])) {
    schema.push(`CREATE VIEW ${view} AS ${statements.query(0)}`);
    statements.sources.push(view);
  }
  // Not on INSERT: filling the tables must not copy values.
  for (const [i, table] of some(["child", draw([...others])]).entries()) {
    const copy = `REPLACE INTO log VALUES (${20 + i}, (${statements.query(0)}));`;
    const event = draw(["UPDATE", "DELETE"]);
    schema.push(`CREATE TRIGGER logs_${i} AFTER ${event} ON ${table} BEGIN ${copy} END`);
  }
  const read = some([...tables, ...searched.keys()]);
  const write = tables.filter(() => draw([true, true, false]));
  const shown = new Set(read.map((name) => searched.get(name) ?? name));
  const times = (make: () => string): string[] => Array.from({ length: count }, make);
  return {
    schema,
    tables,
    read,
    write,
    secret: tables.filter((name) => !shown.has(name)),
    withKnownKeys: [...write, parent, "child"],
    queries: times(() => draw(blanks) + statements.query(2)),
    writes: times(() => draw(blanks) + statements.write(draw(tables))),
  };
}

/** @param count the number of queries, and of writes, for each schema. */
export function rightsCases(count: number): fc.Arbitrary<RightsCase> {
  return fc.noShrink(fc.noBias(fc.infiniteStream(fc.nat(1 << 16)))).map((numbers) => {
    const draw: Draw = (list) =>
      list[(numbers.next().value as number) % list.length] as (typeof list)[number];
    return caseOf(draw, count);
  });
}
