/**
 * An expression means the same in a schema as in a query, or is refused. Each one here is tried in a query and in every
 * place of a schema, on a real node and in PostgreSQL.
 */
import { PGlite } from "@electric-sql/pglite";
import { citext } from "@electric-sql/pglite/contrib/citext";
import pg from "pg";
import { afterAll, expect, test } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { message, query, WireClient } from "../../support/pg-wire-client.ts";
import { sharedCluster } from "./shared-cluster.ts";

const { cluster, ports } = await sharedCluster(
  1,
  false,
  `CREATE TABLE filed (id INTEGER PRIMARY KEY, name TEXT, n NUMERIC, quarter NUMERIC AS (n / 4),
    at TIMESTAMP DEFAULT CURRENT_TIMESTAMP, utc TIMESTAMP DEFAULT (datetime('now')));
  CREATE UNIQUE INDEX filed_name ON filed (lower(name));
  CREATE VIEW today AS SELECT id FROM filed WHERE date(at) = CURRENT_DATE;
  CREATE TABLE touched (id INTEGER PRIMARY KEY, at TIMESTAMP);
  CREATE TRIGGER touch AFTER INSERT ON touched BEGIN UPDATE touched SET at = CURRENT_TIMESTAMP WHERE id = new.id; END;
  CREATE TABLE zoned (id INTEGER PRIMARY KEY, at TIMESTAMPTZ);
  CREATE TRIGGER zone AFTER INSERT ON zoned BEGIN UPDATE zoned SET at = CURRENT_TIMESTAMP WHERE id = new.id; END;`,
);
const postgres = await PGlite.create({ extensions: { citext } });
await postgres.exec("CREATE EXTENSION citext");
const node = new pg.Client({ host: "127.0.0.1", port: ports.plain, user: "app" });
await node.connect();
const http = new PatinaClient({ address: cluster.node(0).api });
afterAll(() => {
  http.close();
  return Promise.all([postgres.close(), node.end()]);
});

/** Gives the rows of all the statements, or the SQLSTATE. */
type Server = (sql: string) => Promise<string>;

const answer = (results: Promise<{ rows: object[] }[]>): Promise<string> =>
  results.then(
    (all) => all.flatMap(({ rows }) => rows.map((row) => Object.values(row).join())).join(" "),
    (error: pg.DatabaseError) => `error ${error.code}`,
  );
const ours: Server = (sql) => answer(node.query(sql).then((result) => [result].flat()));
const theirs: Server = (sql) => answer(postgres.exec(sql));

const refused = "error 0A000";
/** One of these two is always on another day than UTC. */
const zones = ["UTC", "Pacific/Kiritimati", "Pacific/Pago_Pago"];
const inEachZone = (sql: string): string[] => zones.map((one) => `SET TIME ZONE '${one}'; ${sql}`);

/**
 * Runs a definition, and then statements that use it, on both servers.
 * @returns false if the node refuses the definition
 */
async function expectSame(definition: string, statements: readonly string[]): Promise<boolean> {
  const reset = "SET TIME ZONE 'UTC'; DROP VIEW IF EXISTS w, v; DROP TABLE IF EXISTS t";
  for (const server of [ours, theirs]) expect(await server(reset)).toBe("");
  const outcome = await ours(definition);
  if (outcome === refused) return false;
  expect([outcome, await theirs(definition)], definition).toEqual(["", ""]);
  for (const sql of statements)
    expect.soft(await ours(sql), `${definition}; ${sql}`).toBe(await theirs(sql));
  return true;
}

const values: Readonly<Record<string, readonly string[]>> = {
  int2: ["7", "200", "-32768"],
  int4: ["-7", "46341", "2147483647", "-2147483648"],
  int8: ["7", "3000000000", "9223372036854775807"],
  "numeric(6, 2)": ["10", "-1.25", "9999.99"],
  text: ["'émile'", "'Émile'", "'ÉMILE'", "'emile'", "'иван'", "'Иван'"],
  citext: ["'émile'", "'ÉMILE'", "'Emile'", "'emile'"],
  timestamp: ["'2024-01-01 00:30'", "'2024-01-01 12:00'", "'2023-12-31 20:00'"],
  timestamptz: ["'2024-01-01 00:30Z'", "'2024-01-01 12:00Z'", "'2023-12-31 20:00Z'"],
};

/** The type of `x`, an expression and its type, and the places that refuse it. */
test.each([
  ["int2", "x * x", "int4", ""],
  ["int2", "x * 2", "int2", ""],
  ["int4", "x * x", "int8", ""],
  ["int4", "(x + 1) - 2", "int8", ""],
  ["int4", "-x", "int8", ""],
  ["int4", "abs(x)", "int8", ""],
  ["int4", "x / 4 + x % 4", "int4", ""],
  ["int4", "x::int8 * x", "int8", ""],
  ["int4", "x / 2 + true::int4", "int8", ""],
  ["int4", "x / 2 + 0.6::int4::int8 + 2.5::float8::int4", "int8", ""],
  ["int4", "(x > 0)::int4", "text", ""],
  ["int4", "x / 3::float8", "float8", ""],
  ["int8", "x + 1", "int8", ""],
  ["int8", "x::int4", "int8", ""],
  ["numeric(6, 2)", "x * 2", "numeric(6, 2)", ""],
  ["numeric(6, 2)", "(x * 10)::int2", "int4", ""],
  ["numeric(6, 2)", "x / 4", "numeric(9, 4)", "check generated index view"],
  ["text", "x = lower(x)", "bool", "index view"],
  ["text", "upper(x) = x", "bool", "index view"],
  ["text", "lower(x)", "text", "check generated view"],
  ["text", "upper(trim(x))", "text", "check generated view"],
  ["text", "lower(x) || 'a'", "text", "check generated index view"],
  ["text", "x LIKE 'é%'", "bool", "view"],
  ["citext", "x", "text", ""],
  ["citext", "x = 'Émile'", "bool", "view"],
  ["citext", "x NOT IN ('ÉMILE', 'a')", "bool", "view"],
  ["citext", "x LIKE 'É%'", "bool", "view"],
  ["timestamptz", "x::date", "date", "check generated index view"],
  ["timestamptz", "x::timestamp", "timestamp", "check generated index view"],
  ["timestamptz", "x > '2024-01-01'::timestamp", "bool", "check generated index"],
  ["timestamptz", "x::date = '2024-01-01'", "bool", "check generated index view"],
  ["timestamptz", "(x AT TIME ZONE 'UTC')::date", "date", "view"],
  ["timestamptz", "x AT TIME ZONE 'UTC'", "timestamp", "view"],
  ["timestamp", "x > '2024-01-01 00:00Z'::timestamptz", "bool", "check generated index"],
  ["timestamp", "x::date", "date", "view"],
  ["timestamp", "x > '2024-01-01 05:30'::date::timestamp", "bool", ""],
])("with x of type %s, %s is the same everywhere", async (type, expression, result, refusals) => {
  const rows = [...(values[type] ?? []), "NULL"];
  const table = (more = ""): string => `CREATE TABLE t (id int PRIMARY KEY, x ${type}${more})`;
  const inserts = rows.map((value, id) => `INSERT INTO t (id, x) VALUES (${id}, ${value})`);
  const selects = (what: string, from: string): string[] =>
    rows.flatMap((_, id) => {
      const sql = `SELECT (${what})::${result}::text FROM ${from} WHERE id = ${id}`;
      return type.startsWith("time") ? inEachZone(sql) : sql;
    });
  const condition = result === "bool" ? expression : `(${expression}) IS NOT NULL`;
  const places = {
    query: [table(), selects(expression, "t")],
    check: [table(`, CHECK (${condition})`), []],
    generated: [
      table(`, y ${result} GENERATED ALWAYS AS (${expression}) STORED`),
      selects("y", "t"),
    ],
    index: [`${table()}; CREATE UNIQUE INDEX i ON t ((${expression}))`, []],
    view: [`${table()}; CREATE VIEW v AS SELECT id, ${expression} AS y FROM t`, selects("y", "v")],
  } as const;
  const refusing: string[] = [];
  for (const [place, [definition, reads]] of Object.entries(places))
    if (!(await expectSame(definition, [...inserts, ...reads]))) refusing.push(place);
  expect(refusing.join(" ")).toBe(refusals);
});

const clocks = [
  ["timestamp", "now()"],
  ["timestamp(3)", "CURRENT_TIMESTAMP"],
  ["timestamp", "LOCALTIMESTAMP + interval '1 month'"],
  ["timestamp", "now() AT TIME ZONE 'utc'"],
  ["timestamp", "timezone('UTC', now() - interval '1 day')"],
  ["timestamp", "coalesce(NULL, now())"],
  ["timestamp", "'2024-01-01 00:00Z'::timestamptz"],
  ["timestamptz", "now()"],
  ["timestamptz", "CURRENT_DATE + 1"],
  ["timestamptz", "now() AT TIME ZONE 'utc'"],
  ["timestamptz", "'2024-01-01'::date"],
  ["date", "CURRENT_DATE"],
  ["date", "now()"],
  ["date", "now()::date - 7"],
  ["time", "LOCALTIME"],
  ["time", "CURRENT_TIME"],
];
const clockTable = `CREATE TABLE t (id int, ${clocks.map(([type, sql], i) => `c${i} ${type} DEFAULT (${sql})`).join()})`;
const isAsInQuery = clocks.map(([type, sql], i) => `bool_and(c${i} = (${sql})::${type}) AS c${i}`);

test("a default takes the time and zone of the session that writes", async () => {
  const check = `SELECT ${isAsInQuery.join()} FROM t; DELETE FROM t`;
  const writes = [
    "INSERT INTO t DEFAULT VALUES",
    "INSERT INTO t (id) VALUES (1), (2)",
    "INSERT INTO t (id, c0) VALUES (1, DEFAULT), (2, now())",
    "INSERT INTO t (id) SELECT generate_series(1, 3)",
    "INSERT INTO t (c0) VALUES (NULL); UPDATE t SET c0 = DEFAULT",
  ];
  const changes = [
    "ALTER TABLE t ALTER c0 SET DEFAULT now() AT TIME ZONE 'utc'",
    "INSERT INTO t DEFAULT VALUES RETURNING c0 = now() AT TIME ZONE 'utc'",
    "ALTER TABLE t ALTER c0 SET DEFAULT now(), ALTER c7 TYPE date",
    "ALTER TABLE t RENAME c0 TO made",
    "INSERT INTO t DEFAULT VALUES RETURNING made = localtimestamp AS a, c7 = current_date AS b",
    "ALTER TABLE t ADD added timestamp DEFAULT now(); SELECT added = localtimestamp FROM t",
  ];
  const statements = writes.flatMap((write) => inEachZone(`${write}; ${check}`));
  expect(await expectSame(clockTable, [...statements, ...changes])).toBe(true);
});

test("COPY takes defaults as INSERT does, and HTTP takes them in UTC", async () => {
  await expectSame(clockTable, []);
  const client = await WireClient.open(`127.0.0.1:${ports.plain}`, "TimeZone", "Asia/Tokyo");
  await client.ask("BEGIN");
  await client.send(
    query("COPY t (id) FROM STDIN"),
    message("d", Buffer.from("1\n2\n")),
    message("c"),
  );
  expect(await client.ask(`SELECT ${isAsInQuery.join()} FROM t; ROLLBACK`)).toContain(
    `row ${clocks.map(() => "t").join()}`,
  );
  await http.execute("INSERT INTO t (id) VALUES (1)");
  expect(await cluster.node(0).rows("SELECT c0 = c7, c0 = c3 FROM t")).toEqual([[1, 1]]);
});

test("a view takes the time and zone of the session that reads it", async () => {
  const definition = `CREATE TABLE t (id int, at timestamp, instant timestamptz, day date);
    CREATE VIEW v AS SELECT id, day FROM t
      WHERE at > now() - interval '1 hour' AND at <= now() AND instant::date = CURRENT_DATE;
    CREATE VIEW w AS SELECT v.id FROM v JOIN v AS u ON u.id = v.id WHERE v.day = CURRENT_DATE`;
  const sql = `INSERT INTO t VALUES (1, now(), now(), now()), (2, now() - interval '2 hours', now(), now());
    SELECT id FROM v; SELECT count(*) FROM w WHERE id IN (SELECT id FROM v); DELETE FROM t`;
  expect(await expectSame(definition, inEachZone(sql))).toBe(true);
});

test.each([
  "x text); CREATE UNIQUE INDEX i ON t (lower(x)",
  "x text); CREATE UNIQUE INDEX i ON t (team, lower(x)) WHERE (id < 90",
  "x text); CREATE UNIQUE INDEX i ON t (upper(x) DESC, team",
  "x citext UNIQUE",
  "x citext, UNIQUE (team, x)",
])("every write keeps (%s) unique in all letters", async (rest) => {
  const long = "Ёж".repeat(80);
  const insert = (rows: string): string => `INSERT INTO t (id, x) VALUES ${rows}`;
  const isAccepted = await expectSame(
    `CREATE TABLE t (id int PRIMARY KEY, team int DEFAULT 1, ${rest})`,
    [
      insert(`(1, 'Иван Ёлкин'), (2, 'Иван'), (3, '${long}Я'), (4, ''), (5, NULL), (6, 'Kim')`),
      ...["иван ёЛКИН", "иван ёлкина", "ИВАН", `${long}я`, `${long}ю`, "KIM"].map((x, i) =>
        insert(`(1${i}, '${x}')`),
      ),
      insert("(20, 'Ö'), (21, 'ö')"),
      insert("(99, 'иваН')"),
      "INSERT INTO t VALUES (22, 2, 'иван')",
      "UPDATE t SET team = 1 WHERE id = 22",
      "UPDATE t SET id = 23 WHERE id = 99",
      "UPDATE t SET x = 'ИВАН' WHERE id = 1",
      "UPDATE t SET x = 'ИВАН' WHERE id = 2",
      `${insert("(1, 'a')")} ON CONFLICT (id) DO UPDATE SET x = 'иван'`,
      "SELECT id, x FROM t ORDER BY id",
    ],
  );
  expect(isAccepted).toBe(true);
  const overHttp = http.execute(insert("(30, 'ИВАН ЁЛКИН')"));
  await expect(overHttp).rejects.toThrow("UNIQUE constraint failed");
});

test.each([
  ["citext", "x"],
  ["text", "team, lower(x)"],
])("ON CONFLICT finds a %s in another case by (%s)", async (type, terms) => {
  const definition = `CREATE TABLE t (id int PRIMARY KEY, team int DEFAULT 1, x ${type}, n int DEFAULT 0);
    CREATE UNIQUE INDEX i ON t (${terms}); INSERT INTO t (id, x) VALUES (1, 'Émile')`;
  const statements = [
    "INSERT INTO t (id, x) VALUES (2, 'éMILE'), (3, 'Öz') ON CONFLICT DO NOTHING",
    `INSERT INTO t (id, x) VALUES (4, 'öz') ON CONFLICT (${terms}) DO UPDATE SET n = t.n + excluded.id`,
    "INSERT INTO t (id, x) VALUES (1, 'émile') ON CONFLICT (id) DO UPDATE SET x = excluded.x",
    "SELECT * FROM t ORDER BY id",
  ];
  expect(await expectSame(definition, statements)).toBe(true);
});

test("citext is equal in all letters wherever a query compares it", async () => {
  const queries = [
    ...[
      "x = 'émile'",
      "'ÉMILE' <> x",
      "x IN ('émile', 'ÖZ', NULL)",
      "x = ANY ('{öz}')",
      "x = NULL",
    ].flatMap((condition) => [
      `SELECT id FROM t WHERE ${condition} ORDER BY id`,
      `SELECT ${condition} FROM t ORDER BY id`,
    ]),
    "SELECT count(*) FROM t a JOIN t b ON a.x = b.x",
    "SELECT count(*) FROM t WHERE x IN (SELECT x FROM t WHERE id = 1)",
    "SELECT count(*) FROM t GROUP BY x ORDER BY 1",
    "SELECT count(DISTINCT x) FROM t",
    "SELECT count(*) FROM (SELECT DISTINCT x FROM t) d",
    "SELECT count(*) FROM (SELECT x FROM t UNION SELECT x FROM t) u",
    "UPDATE t SET id = id + 10 WHERE x = 'éMILE'; DELETE FROM t WHERE x = 'öz'; SELECT id FROM t ORDER BY id",
    "CREATE UNIQUE INDEX u ON t (x)",
    "CREATE UNIQUE INDEX u ON t (lower(x))",
  ];
  const definition = `CREATE TABLE t (id int PRIMARY KEY, x citext); CREATE INDEX i ON t (x);
    INSERT INTO t VALUES (1, 'Émile'), (2, 'émile'), (3, 'Öz'), (4, 'emile'), (5, NULL)`;
  expect(await expectSame(definition, queries)).toBe(true);
  for (const condition of ["x = 'é'", "x IN ('é', 'a')", "x = ANY ('{é}')"])
    expect(await ours(`EXPLAIN SELECT * FROM t WHERE ${condition}`)).not.toMatch(
      /SCAN (t|#found)\b/,
    );
});

test("an expression is citext wherever it is in PostgreSQL", async () => {
  const expressions = [
    "coalesce(x, 'É')",
    "coalesce(x, 'É'::text)",
    "CASE WHEN id > 0 THEN x END",
    "CASE WHEN id > 0 THEN x ELSE id::text END",
    "nullif(x, 'a')",
    "greatest(x, 'a')",
    "least(x::text::citext, 'ü')",
    "x::text::citext",
    "x::text::citext || ''",
    "(SELECT x FROM t u WHERE u.id = t.id)",
    "(SELECT max(x) FROM t u WHERE u.id = t.id)",
    "(SELECT min(coalesce(x, '')) FROM t u WHERE u.id IN (t.id, 6))",
    "lag(x) OVER (ORDER BY id)",
    "(ARRAY[x])[1]",
    "(SELECT array_agg(x) FROM t u WHERE u.id = t.id)[1]",
    "(ARRAY(SELECT x FROM t u WHERE u.id = t.id))[1]",
    "(SELECT e FROM unnest(ARRAY[x]) e)",
    "(SELECT column1 FROM (VALUES ('Émile'::citext)) l)",
    "(WITH RECURSIVE r (c) AS (SELECT 'Émile'::citext UNION ALL SELECT c FROM r WHERE false) SELECT c FROM r)",
  ];
  const queries = expressions.flatMap((sql) => {
    const from = `FROM (SELECT id, ${sql} AS e FROM t) s`;
    return [
      `SELECT (${sql}) = 'éMILE' AS a, (${sql}) = 'EMILE' AS b, (${sql}) < 'F' AS c FROM t ORDER BY id`,
      `SELECT count(DISTINCT e) ${from}`,
      `SELECT id ${from} WHERE id > 2 ORDER BY e, id`,
    ];
  });
  const definition = `CREATE TABLE t (id int PRIMARY KEY, x citext);
    INSERT INTO t VALUES (1, 'Émile'), (2, 'émile'), (3, 'Zoe'), (4, 'emile'), (5, NULL), (6, 'yann')`;
  expect(await expectSame(definition, queries)).toBe(true);
});

test.each([
  ["citext", "Émile", "éMILE", "Öz"],
  ["jsonb", "[1.0]", "[1]", "[2]"],
  ["interval", "1 day", "24:00:00", "2 days"],
])("arrays of %s compare by their elements' values", async (type, stored, equal, other) => {
  const array = (...items: string[]) => `'{${items.map((item) => `"${item}"`).join()}}'`;
  const insert = (id: number, value: string) => `INSERT INTO t VALUES (${id}, ${value})`;
  const conditions = [
    ...["=", "<>", "<", "@>", "<@", "&&"].map((operator) => `x ${operator} ${array(equal)}`),
    `x @> ARRAY['${equal}']::${type}[]`,
    `x && ${array(equal)}::${type}[]`,
    `'${equal}' = ANY (x)`,
    `x[1] = '${equal}'`,
    `array_position(x, '${equal}')`,
    `cardinality(array_remove(x, '${equal}'))`,
    `array_append(x, '${stored}') @> ${array(equal)}`,
  ];
  const isAccepted = await expectSame(`CREATE TABLE t (id int PRIMARY KEY, x ${type}[])`, [
    `${insert(1, array(stored))}, (2, ${array(equal)}), (3, ${array(other, stored)}), (4, NULL), (5, '{}')`,
    ...conditions.map((sql) => `SELECT ${sql} FROM t ORDER BY id`),
    "SELECT count(DISTINCT x) FROM t",
    "SELECT count(*) FROM (SELECT DISTINCT x FROM t) d",
    "SELECT count(*) FROM t GROUP BY x ORDER BY 1",
    "CREATE UNIQUE INDEX u ON t (x)",
    "DELETE FROM t WHERE id = 2",
    "CREATE UNIQUE INDEX u ON t (x)",
    `SELECT id FROM t WHERE x = ${array(equal)}`,
    insert(6, array(equal)),
    `${insert(7, array(equal))} ON CONFLICT DO NOTHING`,
    `${insert(8, array(stored, other))}, (9, ${array(equal, other)})`,
    `UPDATE t SET x = ${array(equal)} WHERE id = 3`,
    `UPDATE t SET x = ${array(equal)} WHERE id = 1`,
    "SELECT id, x::text FROM t ORDER BY id",
  ]);
  expect(isAccepted).toBe(true);
});

test.each([
  ["interval", "1 day", "24 hours", "2 days", "48 hours"],
  ["jsonb", "[1]", "[1.0]", "2.00", "2"],
  ["interval[]", "{1 day}", "{24 hours}", "{2 days}", "{48 hours}"],
  ["jsonb[]", "{1}", "{1.0}", "{2.00}", "{2}"],
  ["citext", "Émile", "éMILE", "b", "B"],
  ["citext[]", "{a}", "{A}", "{B}", "{b}"],
])("DO UPDATE gets a conflicting %s as it was sent", async (type, a, equalA, b, equalB) => {
  for (const key of ["x", "team, x"]) {
    const definition = `CREATE TABLE t (id serial PRIMARY KEY, team int DEFAULT 1, x ${type}, seen text, UNIQUE (${key}));
      INSERT INTO t (x) VALUES ('${a}'), ('${b}')`;
    const update = `ON CONFLICT (${key}) DO UPDATE SET`;
    const statements = [
      `INSERT INTO t (x) VALUES ('${equalA}') ${update} seen = excluded.x::text`,
      `INSERT INTO t (team, x) VALUES (1, '${equalA}'), (1, '${b}'), (2, NULL) ${update} x = excluded.x RETURNING x::text`,
      `WITH w (x) AS (VALUES ('${a}'::${type}), ('${equalB}')) INSERT INTO t (team, x) SELECT 1, x FROM w ${update} x = excluded.x`,
      `INSERT INTO t (x) VALUES ('${a}'), ('${b}') ${update} seen = 'other' WHERE excluded.x::text <> t.x::text`,
      `INSERT INTO t (x) VALUES ('${a}'), ('${equalA}') ${update} x = excluded.x`,
      `INSERT INTO t (x, seen) VALUES ('${b}', 'no'), ('${equalB}', 'yes') ${update} x = excluded.x WHERE excluded.seen = 'yes'`,
      `DELETE FROM t; INSERT INTO t (x) VALUES ('${a}'), ('${equalA}') ${update} seen = 'twice'`,
      `ALTER TABLE t ALTER x SET DEFAULT '${equalA}'; INSERT INTO t (x) VALUES ('${a}')`,
      "INSERT INTO t (seen) VALUES ('by default')",
      `INSERT INTO t (seen) SELECT 'by default' ${update} x = excluded.x, seen = excluded.seen`,
    ].flatMap((sql) => [sql, "SELECT team, x::text, seen FROM t ORDER BY id"]);
    expect(await expectSame(definition, statements)).toBe(true);
  }
});

test.each([
  ["int DEFAULT 1", "error 21000"],
  ["int", "2"],
  ["serial", "2"],
  ["uuid DEFAULT gen_random_uuid()", "2"],
])("an upsert that omits the key's column of %s gives %s for equal rows", async (type, result) => {
  const definition = `CREATE TABLE t (id int PRIMARY KEY, team ${type}, x int, n int, UNIQUE (team, x))`;
  expect(await expectSame(definition, [])).toBe(true);
  for (const guard of ["", "WHERE excluded.id > 0"]) {
    const sql = `DELETE FROM t; INSERT INTO t (id, x) VALUES (1, 7), (2, 7)
      ON CONFLICT (team, x) DO UPDATE SET n = 1 ${guard}; SELECT count(*) FROM t`;
    expect([await ours(sql), await theirs(sql)]).toEqual([result, result]);
  }
});

test("strpos, replace and split_part of a citext ignore case", async () => {
  const calls = ["'é'", "'É'::citext", "'é'::text", "''", "'.'", "NULL"].flatMap((part) => [
    `strpos(x, ${part})`,
    `replace(x, ${part}, '$&')`,
    ...[2, 9].map((n) => `quote_literal(split_part(x, ${part}, ${n}))`),
  ]);
  const definition = `CREATE TABLE t (id int PRIMARY KEY, x citext); INSERT INTO t VALUES (1, 'aÉbéc')`;
  const queries = calls.map((call) => `SELECT ${call} FROM t`);
  expect(await expectSame(definition, queries)).toBe(true);
  expect(await ours("CREATE VIEW v AS SELECT strpos(x, 'é') FROM t")).toBe(refused);
});

test("an array of text can become one of citext, and go back", async () => {
  const search = "SELECT id FROM t WHERE 'éMILE' = ANY (x) AND x @> '{ÉMILE}'";
  const definition = `CREATE TABLE t (id int PRIMARY KEY, x text[]); INSERT INTO t VALUES (1, '{Émile}')`;
  const statements = ["citext", "text"].flatMap((type) => [
    `ALTER TABLE t ALTER COLUMN x TYPE ${type}[]`,
    search,
  ]);
  expect(await expectSame(definition, statements)).toBe(true);
});

test("a schema file's expressions have one value, or are refused outside UTC", async () => {
  for (const [sql, expected] of [
    ["SET TIME ZONE 'Asia/Tokyo'", ""],
    ["INSERT INTO filed (name, n) VALUES ('Émile', 10) RETURNING at = localtimestamp", "true"],
    ["SELECT round(extract(epoch FROM at - utc) / 3600) AS hours, quarter FROM filed", "9,2"],
    ["INSERT INTO filed (name) VALUES ('émile')", "error 23505"],
    ["SELECT * FROM today", refused],
    ["INSERT INTO touched (id) VALUES (1)", refused],
    ["INSERT INTO zoned (id) VALUES (1)", ""],
    [
      "SET TIME ZONE 'UTC'; INSERT INTO touched (id) VALUES (1); SELECT * FROM today WHERE false",
      "",
    ],
  ] as const)
    expect(await ours(sql), sql).toBe(expected);
  expect(await cluster.node(0).rows("SELECT quarter FROM filed")).toEqual([[2]]);
  // To SQLite's own lower(), these differ. The rows stay writable.
  await http.execute("INSERT INTO filed (name) VALUES ('émile')");
  expect(await ours("UPDATE filed SET n = 1, name = name")).toBe("");
});
