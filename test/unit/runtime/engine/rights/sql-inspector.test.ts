/**
 * What a statement is said to read, against what its actor knows that it reads and against what the
 * store's own SQLite opens for it: common tables, views and aliases that are called as other tables.
 */
import Database from "better-sqlite3";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  type Inspection,
  SqlInspector,
} from "../../../../../runtime/engine/rights/sql-inspector.ts";
import { withoutJsonb } from "../../../../../runtime/engine/rights/stand-ins.ts";

const tables = ["a", "b", "c"];
const schema = [
  ...tables.map((name) => `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, v TEXT)`),
  "CREATE INDEX b_v ON b (v)",
  "CREATE VIEW of_a AS SELECT id, v FROM a",
  "CREATE VIEW over AS SELECT count(*) AS id, max(v) AS v FROM of_a",
  "CREATE VIEW shadow AS WITH a (id, v) AS (SELECT id, v FROM c) SELECT id, v FROM a",
];
const ofViews: Readonly<Record<string, readonly string[]>> = {
  of_a: ["a"],
  over: ["a"],
  shadow: ["c"],
};

function inspected(sql: string, statements: readonly string[] = schema): Inspection {
  const inspector = new SqlInspector(() => statements);
  try {
    return inspector.inspect(sql);
  } finally {
    inspector.close();
  }
}

describe("common tables are seen through", () => {
  const days = "WITH RECURSIVE k (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM k WHERE x < 5)";
  test.each([
    [`${days} SELECT count(*) FROM k`, []],
    [`${days} INSERT INTO a (v) SELECT 'new' FROM k`, []],
    [`EXPLAIN ${days} SELECT count(*) FROM k`, []],
    [`${days.replaceAll("k", "b")} SELECT count(*) FROM b`, []],
    [`${days.replaceAll("k", "b")} SELECT count(*) FROM b, main.b AS c`, ["b"]],
    [`${days} SELECT count(*) FROM k, b`, ["b"]],
    [`${days} SELECT count(*) FROM pragma_table_info('b')`, ["pragma_table_info"]],
    [`${days} SELECT count(*) FROM sqlite_schema`, ["sqlite_schema"]],
    ["SELECT count(*) FROM b", ["b"]],
    ["SELECT count(*) FROM a AS b", ["a"]],
  ])("%s", (sql, reads) => {
    expect(inspected(sql)).toMatchObject({ type: "statement", reads });
  });
});

describe("in place of a temporary table", () => {
  test.each(["CREATE TEMP TABLE t (x)", "/* a */ create\n temporary view t AS SELECT 1"])(
    "%s is refused with what to write",
    (sql) => {
      expect(inspected(sql)).toMatchObject({
        type: "refused",
        hint: expect.stringMatching(/WITH t AS/),
      });
    },
  );

  test("a common table expression works with SELECT, INSERT, UPDATE and DELETE", () => {
    const rows = `WITH t (id, v) AS MATERIALIZED (SELECT value ->> 0, value ->> 1 FROM json_each('[[1,"x"],[2,"y"]]'))`;
    const database = new Database(":memory:");
    for (const sql of schema) database.exec(sql);
    for (const rest of [
      "INSERT INTO a SELECT id, v FROM t",
      "UPDATE a SET v = t.v || '!' FROM t WHERE a.id = t.id",
      "DELETE FROM a WHERE id IN (SELECT id FROM t WHERE v = 'y')",
    ]) {
      expect(inspected(`${rows} ${rest}`)).toMatchObject({ type: "statement", writes: ["a"] });
      database.exec(`${rows} ${rest}`);
    }
    expect(
      database.prepare(`${rows} SELECT a.v, t.v FROM a JOIN t USING (id)`).raw().all(),
    ).toEqual([["x!", "x"]]);
    database.close();
  });
});

describe("virtual tables count as indexes for writers, and as tables for readers", () => {
  const statements = [
    ...schema,
    "CREATE VIRTUAL TABLE a_fts USING fts5(v, content='a', content_rowid='id')",
    "CREATE TRIGGER a_i AFTER INSERT ON a BEGIN INSERT INTO a_fts(rowid, v) VALUES (new.id, new.v); END",
    `CREATE TRIGGER a_u AFTER UPDATE ON a BEGIN
       INSERT INTO a_fts(a_fts, rowid, v) VALUES ('delete', old.id, old.v);
       INSERT INTO b (v) VALUES (new.v);
     END`,
  ];
  test.each([
    ["INSERT INTO a (v) VALUES ('x')", [], ["a"]],
    ["UPDATE a SET v = 'x'", ["a"], ["a", "b"]],
    ["SELECT v, bm25(a_fts) FROM a_fts WHERE a_fts MATCH 'x' ORDER BY rank", ["a_fts"], []],
    ["WITH k AS (SELECT 1) SELECT * FROM a_fts('x'), k", ["a_fts"], []],
    ["INSERT INTO a_fts(a_fts) VALUES ('rebuild')", [], ["a_fts"]],
  ])("%s", (sql, reads, writes) => {
    expect(inspected(sql, statements)).toMatchObject({ type: "statement", reads, writes });
  });
});

describe("no table is hidden from the inspector", () => {
  const statements = [
    ...schema,
    "CREATE VIRTUAL TABLE words USING fts5(v, content='c', content_rowid='id')",
    "CREATE VIRTUAL TABLE boxes USING rtree(id, low, high)",
    "CREATE VIEW joined AS SELECT v FROM (SELECT NULL AS v) FULL JOIN words USING (v)",
    "CREATE TRIGGER fills AFTER INSERT ON c BEGIN INSERT INTO boxes VALUES (new.id, 0, 1); END",
    "CREATE TABLE json_tree (id INTEGER PRIMARY KEY, v)",
    "CREATE TABLE child (id INTEGER PRIMARY KEY, up REFERENCES b (id) ON DELETE CASCADE)",
    "CREATE TRIGGER copies AFTER DELETE ON child BEGIN INSERT INTO a (v) SELECT v FROM c; END",
    "CREATE VIEW entry AS SELECT 1 AS id",
    "CREATE TRIGGER enters INSTEAD OF INSERT ON entry BEGIN INSERT INTO boxes VALUES (new.id, 0, 1); END",
  ];
  const hidden = (table: string, column = "v"): string =>
    `SELECT ${column} FROM (SELECT NULL AS ${column}) FULL JOIN ${table} USING (${column})`;
  const half = Array.from(
    { length: 4 },
    () => `(SELECT 1 FROM a WHERE 1 IN (${"id,".repeat(900)}1))`,
  );
  test.each([
    [hidden("words"), ["words"], []],
    [hidden("boxes", "id"), ["boxes"], []],
    [hidden("sqlite_schema", "name"), ["sqlite_schema"], []],
    [hidden("sqlite_temp_schema", "name"), ["sqlite_schema"], []],
    [hidden("pragma_table_list", "name"), ["pragma_table_list"], []],
    [hidden("dbstat", "name"), ["dbstat"], []],
    [hidden("json_each('[1]')", "value"), [], []],
    ["SELECT count(*) FROM a NATURAL JOIN words", ["words", "a"], []],
    ["SELECT v FROM joined", ["words"], []],
    [`; ${hidden("b")}`, ["b"], []],
    [`/* */ EXPLAIN QUERY PLAN ${hidden("b")}`, ["b"], []],
    [`${hidden("b")} WHERE ${half.join(" AND ")}`, ["a", "b"], []],
    ["WITH fills AS (SELECT v FROM b) SELECT v FROM fills", ["b"], []],
    [
      "WITH patina_search_insert_x AS (SELECT v FROM b) SELECT * FROM patina_search_insert_x",
      ["b"],
      [],
    ],
    ["SELECT * FROM json_tree", ["json_tree"], []],
    [`UPDATE a SET v = (${hidden("main.'a'")})`, ["a"], ["a"]],
    [`UPDATE a SET v = (${hidden("b")})`, ["b"], ["a"]],
    [
      `INSERT INTO a VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET v = (${hidden("a")})`,
      ["a"],
      ["a"],
    ],
    ["DELETE FROM b", ["c"], ["a", "b", "child"]],
    ["INSERT INTO entry VALUES (1)", [], ["boxes"]],
    ["PRAGMA foreign_key_check", ["sqlite_schema", "pragma_foreign_key_check"], []],
    ["SELECT rtreecheck('boxes')", ["pragma_integrity_check"], []],
  ])("case %#", (sql, reads, writes) => {
    const found = inspected(sql, statements);
    expect(found).toMatchObject({ type: "statement" });
    if (found.type !== "statement") return;
    expect([found.reads.toSorted(), found.writes.toSorted()]).toEqual([reads.toSorted(), writes]);
  });
});

describe("functions that the SQLite of Node.js may lack need no further rights", () => {
  test.each([
    "SELECT soundex(v) FROM a",
    "SELECT median(id), percentile(id, 5), percentile_cont(id, 0.5) OVER () FROM a",
    "SELECT json_array_insert(v, '$[0]', 1) FROM a",
    "SELECT jsonb_each.value FROM a, jsonb_each(v)",
    "SELECT x.value FROM a, JSONB_TREE(v) AS x, json_each(v) AS y USING (key)",
    "SELECT * FROM listed",
  ])("%s", (sql) => {
    const view = "CREATE VIEW listed AS SELECT median(value) FROM a, jsonb_each(v)";
    expect(inspected(sql, [...schema, view])).toMatchObject({ type: "statement", reads: ["a"] });
  });

  test("jsonb_each is replaced unless that could change what a qualified column means", () => {
    const mixed = "SELECT (SELECT json_each.value FROM jsonb_each('[]')) FROM b AS json_each";
    expect(withoutJsonb(mixed)).toBe(mixed);
    expect(withoutJsonb("SELECT jsonb_each.key FROM JSONB_each(?)")).toBe(
      "SELECT json_each.key FROM JSON_each(?)",
    );
  });
});

/** SQL with two columns, id and v, and the tables that it reads. */
interface Part {
  readonly sql: string;
  readonly reads: ReadonlySet<string>;
}
/** Common tables that are in sight, by name. */
type Scope = ReadonlyMap<string, ReadonlySet<string>>;
/** Draws from a list. */
type Draw = <T>(list: readonly T[]) => T;

const names = [...tables, "k", "of_a"];

function source(draw: Draw, scope: Scope, hidden: readonly string[], depth: number): Part {
  const kind = draw(["name", "name", "name", "main", "subquery"]);
  if (kind === "subquery" && depth > 0) {
    const { sql, reads } = query(draw, scope, hidden, depth - 1);
    return { sql: `(${sql})`, reads };
  }
  if (kind === "main") {
    const table = draw(tables);
    return { sql: `main.${table}`, reads: new Set([table]) };
  }
  const seen = [...tables, ...Object.keys(ofViews), ...scope.keys()];
  const name = draw(seen.filter((one) => !hidden.includes(one)));
  return { sql: name, reads: scope.get(name) ?? new Set(ofViews[name] ?? [name]) };
}

function select(draw: Draw, scope: Scope, hidden: readonly string[], depth: number): Part {
  const reads = new Set<string>();
  const add = (part: Part): string => {
    for (const table of part.reads) reads.add(table);
    return part.sql;
  };
  const first = draw(names);
  const second = draw(names.filter((name) => name !== first));
  const columns = draw([
    `${first}.id, ${first}.v`,
    "count(*) AS id, 'x' AS v",
    "1 AS id, 'x' AS v",
    `max(${first}.id) AS id, ${first}.v`,
  ]);
  let sql = `SELECT ${columns} FROM ${add(source(draw, scope, hidden, depth))} AS ${first}`;
  if (draw([true, false, false])) {
    const joined = `${add(source(draw, scope, hidden, depth))} AS ${second}`;
    sql += draw([` JOIN ${joined}`, ` JOIN ${joined} USING (v)`, ` NATURAL JOIN ${joined}`]);
  }
  if (depth > 0 && draw([true, false])) {
    const inner = add(query(draw, scope, hidden, depth - 1));
    sql += draw([
      ` WHERE EXISTS (${inner})`,
      ` WHERE ${first}.id IN (SELECT id FROM (${inner}))`,
      ` WHERE (SELECT count(*) FROM (${inner})) > 1`,
    ]);
  }
  return { sql, reads };
}

function query(draw: Draw, scope: Scope, hidden: readonly string[], depth: number): Part {
  if (depth === 0 || draw([true, false])) return select(draw, scope, hidden, depth);
  const inner = new Map(scope);
  const common: string[] = [];
  const taken = draw([["a"], ["b"], ["k"], ["a", "b"], ["b", "k"], ["k", "c"]]);
  taken.forEach((name, i) => {
    // What a common table is called means itself or a later one in there, not what is outside.
    const unseen = [...hidden.filter((one) => !inner.has(one)), ...taken.slice(i)];
    const body = query(draw, inner, unseen, depth - 1);
    const recursive = draw([true, false]);
    const more = recursive ? ` UNION ALL SELECT id + 1, v FROM ${name} WHERE id < 5` : "";
    const how = draw(["AS", "AS", "AS MATERIALIZED"]);
    common.push(`${name} (id, v) ${how} (SELECT * FROM (${body.sql})${more})`);
    inner.set(name, body.reads);
  });
  const seen = hidden.filter((name) => !taken.includes(name));
  const { sql, reads } = select(draw, inner, seen, depth);
  return { sql: `WITH RECURSIVE ${common.join(", ")} ${sql}`, reads };
}

const statement = fc.infiniteStream(fc.nat(1 << 16)).map((numbers): Part & { writes: string[] } => {
  const draw: Draw = (list) => {
    const at = (numbers.next().value as number) % list.length;
    return list[at] as (typeof list)[number];
  };
  const { sql, reads } = query(draw, new Map(), [], 2);
  const target = draw(tables);
  const written = { reads: new Set([...reads, target]), writes: [target] };
  return draw([
    { sql, reads, writes: [] },
    { sql, reads, writes: [] },
    { sql: `INSERT INTO ${target} (v) SELECT v FROM (${sql})`, ...written },
    { sql: `INSERT INTO ${target} (v) SELECT 'x' FROM (${sql})`, ...written },
    { sql: `DELETE FROM ${target} WHERE EXISTS (${sql})`, ...written },
    { sql: `UPDATE ${target} SET v = (SELECT count(*) FROM (${sql}))`, ...written },
  ]);
});

test("no table is missed that is read, and none is named that is not", () => {
  const inspector = new SqlInspector(() => schema);
  const store = new Database(":memory:");
  for (const one of schema) store.exec(one);
  const roots = new Map(
    store.prepare("SELECT rootpage, tbl_name FROM sqlite_schema").raw().all() as [number, string][],
  );
  fc.assert(
    fc.property(statement, ({ sql, reads, writes }) => {
      const found = inspector.inspect(sql);
      expect(found, sql).toMatchObject({ type: "statement", writes });
      if (found.type !== "statement") return;
      for (const table of found.reads) expect([...reads], sql).toContain(table);
      const program = store.prepare(`EXPLAIN ${sql}`).all() as { opcode: string; p2: number }[];
      for (const { opcode, p2 } of program) {
        if (opcode === "OpenRead") expect(found.reads.concat(writes), sql).toContain(roots.get(p2));
      }
    }),
    { numRuns: 800 },
  );
  store.close();
  inspector.close();
});
