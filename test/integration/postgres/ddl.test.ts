/** DDL over the connection, against the rest of a cluster. `npm run search:ddl` compares its forms with PostgreSQL. */
import { appendFileSync } from "node:fs";
import Database from "better-sqlite3";
import type pg from "pg";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { listeningCluster } from "./listening-cluster.ts";
import { PatinaClient } from "../../../runtime/client/client.ts";

const { cluster, connect } = await listeningCluster(`
  CREATE TABLE filed (id INTEGER PRIMARY KEY, n INTEGER /* patina: counter */ NOT NULL DEFAULT 0, v TEXT UNIQUE);
  CREATE TABLE near /* patina: regional */ (id INTEGER PRIMARY KEY, v TEXT)`);
const http = new PatinaClient({ address: cluster.node(0).api });
afterAll(() => {
  http.close();
  return cluster.dispose();
});
let [db, far] = [await connect(0), await connect(1)];

const rows = async (text: string, client = db) =>
  (await client.query({ text, rowMode: "array" })).rows.map((row) => row.map(String).join());
const codeOf = (sql: string, client = db) =>
  client.query(sql).then(
    () => "ok",
    (error: pg.DatabaseError) => error.code,
  );
async function expectEverywhere(sql: string, expected: string[]): Promise<void> {
  await cluster.agree();
  for (const client of [db, far])
    await expect.poll(() => rows(sql, client), { timeout: 60_000 }).toEqual(expected);
}

test("a comment that would have a meaning in a schema file is refused", async () => {
  for (const sql of [
    "CREATE TABLE hits (id int PRIMARY KEY, n int /* patina: counter */)",
    "-- it's a cache\nCREATE TABLE hits /*  patina:  local */ (id int PRIMARY KEY)",
    "CREATE TABLE hits -- patina: regional\n(id int PRIMARY KEY)",
  ])
    await expect(db.query(sql)).rejects.toMatchObject({
      code: "0A000",
      hint: expect.stringContaining("patina schema apply"),
    });
  await db.query(
    "BEGIN; CREATE TABLE hits (note text /* for people */ DEFAULT '-- patina: local'); ROLLBACK",
  );
});

test("a transaction uses the tables that it changes, and others see nothing before its commit", async () => {
  const other = await connect(0);
  await db.query("BEGIN; CREATE TABLE a (id serial PRIMARY KEY, name text, fax text)");
  await db.query("INSERT INTO a (name, fax) VALUES ($1, '1')", ["Ada"]);
  await db.query(
    "ALTER TABLE a ADD low text; UPDATE a SET low = lower(name); ALTER TABLE a ALTER low SET NOT NULL",
  );
  expect(await codeOf("TABLE a", other)).toBe("42P01");
  await other.query("INSERT INTO filed (id, v) VALUES (1, 'x')");
  expect(
    await codeOf("SAVEPOINT s; ALTER TABLE a DROP name; INSERT INTO a (fax) VALUES ('2')"),
  ).toBe("23502");
  await db.query({ name: "back", text: "ROLLBACK TO s" });
  await db.query({
    name: "ddl",
    text: "ALTER TABLE a DROP fax, ADD fax int, ADD tag uuid NOT NULL DEFAULT gen_random_uuid()",
  });
  await db.query(
    "ALTER TABLE a RENAME TO b; CREATE TABLE a (x int); INSERT INTO a VALUES (1), (1); COMMIT",
  );
  await expectEverywhere("SELECT name, low, fax, length(tag::text) FROM b", ["Ada,ada,null,36"]);
  await expectEverywhere("TABLE a", ["1", "1"]);
  expect(await rows("SELECT nextval('a_id_seq') > id FROM b")).toEqual(["true"]);
});

test.each([
  ["ALTER TABLE a ADD UNIQUE (x)", "23505"],
  ["ALTER TABLE a ADD y int NOT NULL", "23502"],
  ["ALTER TABLE a ADD CHECK (x BETWEEN 2 AND 3)", "23514"],
  ["ALTER TABLE a ADD y int DEFAULT -1 REFERENCES b", "23503"],
  [
    "CREATE TABLE c (b int REFERENCES b DEFERRABLE INITIALLY DEFERRED); INSERT INTO c VALUES (-1)",
    "23503",
  ],
  ["ALTER TABLE b ALTER name TYPE varchar(2)", "22001"],
  ["ALTER TABLE b ALTER name TYPE int", "42804"],
  ["CREATE VIEW v AS SELECT * FROM b; ALTER TABLE b DROP name", "2BP01"],
  ["CREATE UNIQUE INDEX ON b USING gin (name)", "0A000"],
  ["ALTER TABLE b ALTER name TYPE text USING low, ALTER low TYPE text USING name", "0A000"],
  ["CREATE TABLE c (j jsonb); CREATE UNIQUE INDEX ON c ((j ->> 'a'))", "0A000"],
  ["CREATE TABLE c (a timestamp, b timestamp CHECK (b > a + '1 day'))", "0A000"],
  ["CREATE TABLE c (price money)", "0A000"],
  ["ALTER TABLE near ALTER v TYPE int USING v::int", "0A000"],
])("%s fails with %s, and changes nothing", async (sql, code) => {
  const before = await http.schema();
  expect(await codeOf(`DELETE FROM filed; ${sql}`)).toBe(code);
  expect(await http.schema()).toEqual(before);
  expect(await rows("SELECT v FROM filed")).toEqual(["x"]);
});

test("foreign keys act in a migration, and types, keys, enums and sequences change with their rows", async () => {
  await db.query(`CREATE TYPE mood AS ENUM ('ok'); CREATE SEQUENCE s START 5`);
  await db.query(`CREATE TABLE p (id int PRIMARY KEY, m mood DEFAULT 'ok', n int DEFAULT nextval('s'));
    CREATE TABLE c (p int REFERENCES p ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED, v text);
    INSERT INTO c VALUES (1, '01'), (2, '02'); INSERT INTO p VALUES (1), (2); DELETE FROM p WHERE id = 1;
    ALTER TABLE c ALTER v TYPE int USING v::int * 2, ADD PRIMARY KEY (p); ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'`);
  await expectEverywhere("SELECT c.*, m, n >= 5 FROM c, p", ["2,4,fine,true"]);
});

test("a conversion may give a key or a unique column the former value of another row", async () => {
  await db.query(`CREATE TABLE zips (zip serial PRIMARY KEY, v int UNIQUE, w int); CREATE UNIQUE INDEX ON zips ((w + 1));
    CREATE TABLE homes (zip int REFERENCES zips ON UPDATE CASCADE);
    INSERT INTO zips VALUES (1, 1, 1), (100, 100, 100); INSERT INTO homes VALUES (100)`);
  for (const column of ["zip", "v", "w"]) {
    await db.query(`ALTER TABLE zips ALTER ${column} TYPE bigint USING ${column} * 100`);
    expect(await codeOf(`ALTER TABLE zips ALTER ${column} TYPE int USING 100`)).toBe("23505");
  }
  await expectEverywhere("TABLE homes", ["100"]);
  expect(await codeOf("ALTER TABLE zips ALTER zip TYPE int USING zip + 1")).toBe("23503");
  await db.query(
    "DROP TABLE homes; ALTER TABLE zips ALTER zip DROP DEFAULT, ALTER zip TYPE text USING lpad(zip::text, 5, '0')",
  );
  await expectEverywhere("TABLE zips ORDER BY v", ["00100,100,100", "10000,10000,10000"]);
  for (const row of ["'00100', 0, 0", "'', 100, 0", "'', 0, 100"])
    expect(await codeOf(`INSERT INTO zips VALUES (${row})`, far)).toBe("23505");
});

test("a renamed label is renamed wherever it is a label, and nowhere else", async () => {
  await db.query(`CREATE TYPE phase AS ENUM ('on', 'off'); CREATE TABLE phases (s phase PRIMARY KEY);
    CREATE TABLE notes (s text DEFAULT 'on' CHECK (s = 'on'));
    CREATE TABLE jobs (n int, s phase DEFAULT 'on' REFERENCES phases, past phase[] DEFAULT '{off,on,NULL}',
      runs bool GENERATED ALWAYS AS ('on' = s) STORED CHECK (runs), CHECK (s NOT IN ('off', 'on') OR n > 0));
    CREATE UNIQUE INDEX ON jobs (n) WHERE s = 'on';
    CREATE VIEW running AS SELECT n, j.s FROM jobs j, notes WHERE j.s = 'on' AND notes.s = 'on';
    CREATE VIEW outermost AS SELECT n FROM running WHERE s = 'on';
    INSERT INTO phases VALUES ('on'); INSERT INTO notes DEFAULT VALUES; INSERT INTO jobs VALUES (1)`);
  await db.query(
    "ALTER TYPE phase RENAME TO stage; ALTER TYPE stage RENAME VALUE 'on' TO 'at work'",
  );
  await db.query("INSERT INTO jobs VALUES (2)");
  const row = 'at work,{off,"at work",NULL},true';
  await expectEverywhere("SELECT s, past::text, runs FROM jobs JOIN outermost USING (n)", [
    row,
    row,
  ]);
  expect(await codeOf("INSERT INTO jobs VALUES (1)")).toBe("23505");
  expect(await codeOf("INSERT INTO jobs VALUES (0)")).toBe("23514");
  const unclear = "CREATE VIEW unclear AS SELECT n FROM jobs WHERE coalesce(s, 'off') = s";
  expect(await codeOf(`${unclear}; ALTER TYPE stage RENAME VALUE 'off' TO 'idle'`)).toBe("0A000");
});

test("an index that SQLite cannot build keeps its name, and goes with its column", async () => {
  await db.query(`CREATE EXTENSION pg_trgm; CREATE TABLE docs (j jsonb, t text);
    CREATE INDEX d1 ON docs USING gin (j jsonb_path_ops); CREATE INDEX d2 ON docs USING gist (t gist_trgm_ops);
    CREATE INDEX d3 ON docs USING gin (to_tsvector('english', t)); CREATE INDEX d4 ON docs ((j ->> 'a'))`);
  await db.query("ALTER INDEX d1 RENAME TO d0; DROP INDEX d4; ALTER TABLE docs DROP t");
  expect(await rows("SELECT indexdef FROM pg_indexes WHERE tablename = 'docs'")).toEqual([
    "CREATE INDEX d0 ON public.docs USING gin (j jsonb_path_ops)",
  ]);
  expect(await codeOf("CREATE INDEX ON docs USING gin (missing)")).toBe("42703");
});

test("a type change rebuilds its table once if the old type can hold the new values", async () => {
  await db.query("CREATE TABLE codes (id int PRIMARY KEY, v text)");
  await db.query("INSERT INTO codes VALUES (1, '7'), (2, '010'), (3, NULL)");
  // A rebuilt table gets the next free number.
  const file = new Database(cluster.plan(0).dbPath, { readonly: true });
  onTestFinished(() => void file.close());
  const numberOf = () =>
    file.prepare("SELECT n FROM patina_object WHERE name = 'codes'").pluck().get() as number;
  const changes = [
    ["int USING v::int", 2, "7 10"],
    ["numeric(5, 2) USING v / 4.0", 1, "1.75 2.50"],
    ["int USING v * 100", 1, "175 250"],
    ["numeric", 1, "175 250"],
    ["text USING CASE WHEN v > 200 THEN v ELSE v + 1 END", 2, "176 250"],
  ] as const;
  for (const [change, rebuilds, values] of changes) {
    const before = numberOf();
    await db.query(`ALTER TABLE codes ALTER v TYPE ${change}`);
    expect([change, numberOf() - before]).toEqual([change, rebuilds]);
    await expectEverywhere("SELECT v FROM codes ORDER BY id", [...values.split(" "), "null"]);
  }
});

test("a column ignores case for as long as its type is citext", async () => {
  await db.query(`CREATE TABLE mails (m citext UNIQUE, o citext DEFAULT 'A' CHECK (o LIKE 'a%'));
    INSERT INTO mails VALUES ('Ada')`);
  const tests = "SELECT m = 'ada', m LIKE 'a%', m ~ '^a', m::text = 'ada' FROM (TABLE mails) t";
  await expectEverywhere(tests, ["true,true,true,false"]);
  await db.query("ALTER TABLE mails ALTER m TYPE text");
  await expectEverywhere(tests, ["false,false,false,false"]);
  const back = "ALTER TABLE mails ALTER m TYPE citext USING m::citext";
  expect(await codeOf(`INSERT INTO mails VALUES ('ADA'); ${back}`)).toBe("23505");
  await db.query(back);
  await expectEverywhere(tests, ["true,true,true,false"]);
});

test.each([
  ["jsonb", "[1]", "[1.0]"],
  ["interval", "1 day", "24:00:00"],
])("a unique index on %s refuses %s beside %s, however they meet", async (type, one, other) => {
  const start = `BEGIN; CREATE TABLE pairs (id int PRIMARY KEY, owner int, v ${type}, w ${type}, t text);
    INSERT INTO pairs VALUES (1, 1, '${one}', NULL, '${one}'), (2, 2, '${other}', NULL, '${other}')`;
  const byOwner = "ALTER TABLE pairs ADD UNIQUE (owner, v)";
  const upsert = `INSERT INTO pairs (id, owner, v) VALUES (1, 1, '${other}') ON CONFLICT (id) DO UPDATE`;
  for (const [statements, code] of [
    ["CREATE UNIQUE INDEX ON pairs (v)", "23505"],
    ["ALTER TABLE pairs ADD UNIQUE (v)", "23505"],
    [`${byOwner}; ALTER TABLE pairs ALTER v TYPE text USING 'word'`, "ok"],
    [
      `ALTER TABLE pairs ADD UNIQUE (t); ALTER TABLE pairs ALTER t TYPE ${type} USING t::${type}`,
      "23505",
    ],
    ["ALTER TABLE pairs ADD UNIQUE (w); UPDATE pairs SET w = v", "23505"],
    [`${byOwner}; UPDATE pairs SET owner = 1`, "23505"],
    [`${byOwner}; UPDATE pairs SET owner = owner + 2`, "ok"],
    [`${byOwner}; ${upsert} SET owner = 2`, "23505"],
    [
      `CREATE UNIQUE INDEX ON pairs (v) WHERE owner > 1; INSERT INTO pairs VALUES (3, 3, '${one}')`,
      "23505",
    ],
    [
      `CREATE UNIQUE INDEX ON pairs (v) WHERE owner > 1; INSERT INTO pairs VALUES (3, 1, '${one}')`,
      "ok",
    ],
  ]) {
    await db.query(start);
    expect(await codeOf(String(statements)), statements).toBe(code);
    await db.query("ROLLBACK");
  }
  await db.query(`${start}; ${byOwner}`);
  const updated = await rows(`${upsert} SET v = excluded.v RETURNING v::text`);
  await db.query("ROLLBACK");
  expect(updated).toEqual([other]);
});

test("a set operation ignores case only if both sides are citext", async () => {
  const count = (query: string) => rows(`SELECT count(*) FROM (${query}) t`);
  expect(await count("SELECT 'a'::text UNION SELECT 'A'::citext")).toEqual(["2"]);
  expect(await count("SELECT 'A'::citext UNION SELECT 'a'::text")).toEqual(["2"]);
  expect(await count("SELECT 'A'::citext EXCEPT SELECT 'a'::text")).toEqual(["1"]);
  expect(await count("SELECT 'é' UNION SELECT 'É'::citext")).toEqual(["1"]);
  expect(await count("SELECT 'É'::citext INTERSECT SELECT 'é'")).toEqual(["1"]);
});

test("counter_reset works over both listeners", async () => {
  await http.execute(["UPDATE filed SET n = counter_reset(?)", [7]]);
  await expectEverywhere("SELECT n FROM filed", ["7"]);
  await db.query("BEGIN");
  await db.query("UPDATE filed SET n = counter_reset($1)", [0]);
  await db.query("COMMIT");
  await expectEverywhere("SELECT n FROM filed", ["0"]);
  expect(await codeOf("UPDATE filed SET n = counter_reset(1) + 1")).toBe("0A000");
  await expect(db.query("UPDATE filed SET v = counter_reset('')")).rejects.toThrow("a counter");
});

test("constants in defaults and checks are read in the session's time zone", async () => {
  await db.query(`BEGIN; SET LOCAL TimeZone = 'Europe/Paris';
    CREATE TABLE times (zoned timestamptz DEFAULT '2020-01-01' CHECK (zoned = '2020-01-01'),
      plain timestamp DEFAULT '2020-01-01' CHECK (plain IN ('2020-01-01')));
    INSERT INTO times DEFAULT VALUES`);
  const stored = await rows("SELECT zoned::text, plain::text FROM times");
  await db.query("ROLLBACK");
  expect(stored).toEqual(["2020-01-01 00:00:00+01,2020-01-01 00:00:00"]);
});

test("a default of now() becomes CURRENT_DATE when its column becomes a date", async () => {
  await db.query(
    "CREATE TABLE days (d timestamptz DEFAULT now()); ALTER TABLE days ALTER d TYPE date",
  );
  expect(JSON.stringify(await http.schema())).toContain(
    "DATE DEFAULT (/* PostgreSQL: now() */ CURRENT_DATE)",
  );
});

test("a delete in a migration cascades through all levels of a tree", async () => {
  await db.query(`CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree ON DELETE CASCADE);
    INSERT INTO tree VALUES (2, 1), (1, NULL), (3, 2), (4, 3), (5, NULL); ALTER TABLE tree ADD x int; DELETE FROM tree WHERE id = 1`);
  await expectEverywhere("SELECT id FROM tree", ["5"]);
});

test("a migration outlives the writer, and a live query sees only its commit", async () => {
  const stop = new AbortController();
  const live = http.subscribe("SELECT count(*) AS n FROM c", [], { signal: stop.signal });
  const seen: string[] = [];
  const reading = (async () => {
    for await (const event of live) seen.push(JSON.stringify(event));
  })();
  await expect.poll(() => seen.length, { timeout: 60_000 }).toBeGreaterThan(0);
  await db.query(
    "BEGIN; ALTER TABLE c DROP v, DROP CONSTRAINT c_p_fkey; INSERT INTO c SELECT generate_series FROM generate_series(3, 778); SAVEPOINT s",
  );
  // A timeout kills the writer.
  const endless = "SELECT count(*) FROM generate_series(1, 2000000000)";
  expect(await codeOf(`SET LOCAL statement_timeout = 100; ${endless}`)).toBe("57014");
  expect(seen.join()).not.toMatch(/[[:]777[\]}]/);
  await db.query("ROLLBACK TO s; COMMIT");
  await expect.poll(() => seen.join(), { timeout: 60_000 }).toMatch(/[[:]777[\]}]/);
  stop.abort();
  await reading.catch(() => {});
});

test("listeners hear of a migration's rows, and undo brings back what it dropped", async () => {
  const heard: unknown[] = [];
  await (await connect(0))
    .on("notification", ({ payload }) => heard.push(payload))
    .query("LISTEN filed");
  await db.query(
    "BEGIN; ALTER TABLE filed ADD gone int; INSERT INTO filed (id) VALUES (9); ALTER TABLE a ADD y int; ROLLBACK",
  );
  await db.query(
    "ALTER TABLE filed ADD w int; UPDATE filed SET w = 1, n = n + 2; ALTER TABLE near ADD w int; ALTER TABLE b DROP name",
  );
  await expect.poll(() => heard, { timeout: 60_000 }).toEqual(['{"type":"update","key":[1]}']);
  await http.undoSchema();
  await expectEverywhere("SELECT name, n FROM b, filed", ["Ada,2"]);
});

test("a migration sets no row aside, even if it brings as many back", async () => {
  await db.query("CREATE TABLE twins (id int PRIMARY KEY, x int, y int)");
  await db.query("INSERT INTO twins VALUES (1, 1, 1), (2, 1, 2), (3, 3, 3), (4, 4, 3)");
  const text = [...(await http.schema()), "CREATE UNIQUE INDEX by_x ON twins (x)"].join(";\n");
  await http.applySchema([{ name: "schema.sql", text }], { allowDestructive: true });
  expect(await codeOf("DROP INDEX by_x; CREATE UNIQUE INDEX by_y ON twins (y)")).toMatch(/^23/);
  await db.query("ALTER TABLE twins ADD z int");
  expect(await rows("SELECT id FROM twins ORDER BY id")).toEqual(["1", "3", "4"]);
  await db.query("DROP TABLE twins");
});

test("migrations take turns on one node", async () => {
  await db.query("BEGIN; CREATE TABLE d (id int)");
  const second = codeOf("CREATE TABLE d (id int)", await connect(0));
  await db.query("COMMIT");
  expect(await second).toBe("42P07");
  await expectEverywhere("TABLE d", []);
});

test("nodes that were apart merge their migrations, no value is invented, and a crash keeps only what was committed", async () => {
  const twice =
    "SET patina.allow_absent = on; CREATE TABLE twice (id int PRIMARY KEY); INSERT INTO twice VALUES";
  await cluster.stop(1, "SIGKILL");
  await db.query(`${twice} (1); ALTER TABLE filed ADD ok boolean DEFAULT true NOT NULL; ALTER TABLE filed ALTER ok DROP DEFAULT;
    ALTER TABLE filed ALTER w SET NOT NULL`);
  expect(await codeOf("INSERT INTO filed (id, w) VALUES (3, 3)")).toBe("23502");
  await db.query("BEGIN; DELETE FROM twice; ALTER TABLE filed DROP ok; DROP TABLE a");
  await cluster.stop(0, "SIGKILL");
  await cluster.start(1);
  far = await connect(1);
  await far.query(`${twice} (2); INSERT INTO filed (id) VALUES (2)`);
  await cluster.start(0);
  db = await connect(0);
  await expectEverywhere("SELECT id, ok, w FROM filed JOIN twice USING (id) ORDER BY id", [
    "1,true,1",
    "2,true,null",
  ]);
  expect(await cluster.node(0).rows("SELECT * FROM patina_conflicts")).toHaveLength(1);
});

test("SC26: a write names its columns if the schema files have put a new one before others", async () => {
  const apply = async (columns: string) => {
    const others = (await http.schema()).filter((sql) => !sql.includes("shuffled"));
    const text = [...others, `CREATE TABLE shuffled (k INT PRIMARY KEY, ${columns})`].join(";\n");
    await http.applySchema([{ name: "schema.sql", text }]);
  };
  await apply("c TEXT");
  await apply("b TEXT, c TEXT");
  await db.query("ALTER TABLE shuffled RENAME k TO id; ALTER TABLE shuffled ADD d text");
  expect(await codeOf("INSERT INTO shuffled VALUES (1, 'b', 'c')")).toBe("42702");
  expect(await codeOf("COPY shuffled FROM STDIN")).toBe("42702");
  await db.query("INSERT INTO shuffled (id, b, c) VALUES (1, 'b', 'c')");
  await expectEverywhere("TABLE shuffled", ["1,c,b,null"]);
});

test("TU13: DDL and the declaration of a migration need an admin token", async () => {
  const { token, hash } = createToken();
  appendFileSync(
    cluster.plan(0).configFile,
    `[[api.tokens]]\nname = "app"\nhash = "${hash}"\nread = ["*"]\nwrite = ["*"]\n`,
  );
  await http.reload();
  expect(await codeOf("DROP TABLE a", await connect(0, token))).toBe("42501");

  const named = await connect(0, token, { user: "migrate" });
  expect(await codeOf("SET patina.migration = on", named)).toBe("42501");
  const write = "DELETE FROM filed WHERE id < 0";
  expect([await codeOf("TABLE filed", named), await codeOf(write, named)]).toEqual(["ok", "42501"]);
  expect(await codeOf(`SET patina.migration = off; ${write}; RESET patina.migration`, named)).toBe(
    "ok",
  );
  expect(await rows("SHOW patina.migration", named)).toEqual(["off"]);
  await expect(connect(0, token, { options: "-c patina.migration=on" })).rejects.toMatchObject({
    code: "42501",
    hint: expect.stringContaining("admin token"),
  });
});
