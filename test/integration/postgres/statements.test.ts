/** Cursors, TRUNCATE, EXPLAIN, SET CONSTRAINTS and the details of errors, on a real node. */
import { expect, test } from "vitest";
import { sessionsOn } from "./sessions.ts";
import { sharedCluster } from "./shared-cluster.ts";

const schema = `
CREATE TABLE teams (id INTEGER PRIMARY KEY, captain INTEGER REFERENCES players);
CREATE TABLE players (id INTEGER PRIMARY KEY, team INTEGER REFERENCES teams);
CREATE TABLE seats (id INTEGER PRIMARY KEY, "Hall" VARCHAR(9), day DATE, UNIQUE ("Hall", day));
CREATE TABLE audited (id INTEGER PRIMARY KEY);
CREATE TRIGGER audit AFTER DELETE ON audited BEGIN INSERT INTO kv (k) VALUES (old.id); END;`;
const shared = await sharedCluster(1, true, schema);
const { connect, expectAnswers, loginWith } = sessionsOn(shared);

const nine = "FOR SELECT generate_series(1, 9)";

test("a cursor moves forward, and ends with its transaction or savepoint", () =>
  expectAnswers(`
    DECLARE c CURSOR ${nine} => 25P01
    BEGIN; DECLARE c NO SCROLL CURSOR ${nine}; FETCH 2 c => 1 2
    MOVE c; FETCH RELATIVE 2 c => 5
    FETCH ABSOLUTE 7 c => 7
    SAVEPOINT s; DECLARE d CURSOR ${nine}; FETCH PRIOR c => 0A000
    ROLLBACK TO s; FETCH d => 34000
    ROLLBACK TO s; DECLARE c CURSOR ${nine} => 42P03
    ROLLBACK TO s; FETCH ALL c => 8 9
    FETCH c
    COMMIT; FETCH c => 34000`));

test("a cursor WITH HOLD outlives a commit and later rollbacks, and keeps its rows", () =>
  expectAnswers(`
    BEGIN; DECLARE c CURSOR WITH HOLD ${nine}; ROLLBACK; FETCH c => 34000
    INSERT INTO accounts (id) SELECT generate_series(1, 3000); DECLARE own CURSOR WITH HOLD FOR SELECT count(*) FROM accounts
    DECLARE c CURSOR WITH HOLD FOR SELECT id, repeat('x', 500) FROM accounts ORDER BY id
    DECLARE long CURSOR WITH HOLD FOR SELECT length('${"x".repeat(70_000)}')
    TRUNCATE accounts
    SELECT 1 / count(*) FROM accounts => 22012
    MOVE 2999 c; FETCH ALL c => 3000,${"x".repeat(500)}
    FETCH own => 3000
    FETCH long => 70000
    CLOSE c; FETCH c => 34000
    DISCARD ALL
    FETCH own => 34000`));

test("a cursor that has failed does not seem to have ended", () =>
  expectAnswers(`
    DECLARE c CURSOR WITH HOLD FOR SELECT 1 / (20000 - g), repeat('x', 200) FROM generate_series(1, 20000) g
    MOVE ALL c => 22012
    FETCH c => 22012`));

test("cursors read no further than needed, and a session can keep 16", async () => {
  const { ask } = await connect();
  const declare = (i: number) =>
    ask(`DECLARE c${i} CURSOR WITH HOLD FOR SELECT generate_series(1, $1::int8)`, 1e15);
  for (let i = 0; i < 16; i++) expect(await declare(i)).toBe("");
  expect(await declare(16)).toBe("54000");
  expect(await ask("FETCH 2 c0")).toBe("1 2");
  await ask("CLOSE c0");
  expect(await declare(16)).toBe("");
});

test("TRUNCATE follows foreign keys only with CASCADE, and can be rolled back", () =>
  expectAnswers(`
    INSERT INTO teams VALUES (1, NULL); INSERT INTO players VALUES (1, 1); UPDATE teams SET captain = 1
    TRUNCATE teams => 0A000
    BEGIN; TRUNCATE teams, public.players
    SELECT count(*) FROM teams => 0
    ROLLBACK; SELECT count(*) FROM players => 1
    BEGIN; TRUNCATE teams RESTART IDENTITY CASCADE
    COMMIT; SELECT count(*) FROM players => 0
    TRUNCATE audited => 0A000
    TRUNCATE nothing_here => 42P01
    BEGIN READ ONLY; TRUNCATE kv => 25006`));

test("EXPLAIN names tables and indexes, and runs nothing", async () => {
  const { ask } = await connect();
  expect(await ask("EXPLAIN SELECT * FROM authors a WHERE name = $1", "x")).toMatch(
    /^SEARCH authors a USING INDEX/,
  );
  await ask("INSERT INTO kv VALUES ('kept', '')");
  expect(await ask("EXPLAIN (COSTS OFF) DELETE FROM kv WHERE v = ''")).toMatch(/^SCAN kv/);
  expect(await ask("EXPLAIN INSERT INTO accounts (balance) VALUES (1)")).toBe("Result");
  expect(await ask("BEGIN; DELETE FROM seats; EXPLAIN UPDATE kv SET v = 'x'")).toMatch(/^SCAN kv/);
  expect(await ask("COMMIT; SELECT k FROM kv WHERE v = ''")).toBe("kept");
});

test("SET CONSTRAINTS ALL IMMEDIATE checks the deferred foreign keys", () =>
  expectAnswers(`
    BEGIN; INSERT INTO books VALUES (1, 77, ''), (2, NULL, ''); SAVEPOINT s
    SET CONSTRAINTS ALL IMMEDIATE => 23503
    ROLLBACK TO s; INSERT INTO authors VALUES (77, 'late'); SET CONSTRAINTS ALL IMMEDIATE
    SAVEPOINT s; DELETE FROM authors => 23503
    ROLLBACK TO s; SET CONSTRAINTS ALL DEFERRED; DELETE FROM books; COMMIT`));

test("a foreign key that is set IMMEDIATE by name is checked after each write", () =>
  expectAnswers(`
    BEGIN; SAVEPOINT s; SET CONSTRAINTS nothing IMMEDIATE => 42704
    ROLLBACK TO s; SET CONSTRAINTS books_pkey DEFERRED => 42809
    ROLLBACK TO s; SET CONSTRAINTS books_author_id_fkey IMMEDIATE; INSERT INTO books VALUES (1, NULL, '')
    UPDATE books SET author_id = 78 => 23503
    ROLLBACK TO s; SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS books_author_id_fkey DEFERRED
    INSERT INTO books VALUES (1, 78, '')
    SET CONSTRAINTS books_author_id_fkey IMMEDIATE => 23503
    ROLLBACK`));

test("a unique violation has the key's values where the statement gives them", async () => {
  const { ask, detail } = await connect();
  const key = `Key ("Hall", day)=(A, 2024-01-02) already exists.`;
  const unknown = "Key (Hall, day) already exists.";
  await ask("INSERT INTO seats VALUES (1, 'A', '2024-01-02'), (2, 'B', '2024-01-02')");
  expect(await detail("INSERT INTO seats VALUES (3, $1, $2)", "A", "2024-01-02")).toBe(key);
  expect(await detail(`UPDATE seats SET "Hall" = 'A', day = '2024-01-02' WHERE id = 2`)).toBe(key);
  expect(
    await detail(
      "INSERT INTO seats VALUES (3); INSERT INTO seats VALUES (2); INSERT INTO seats VALUES (4)",
    ),
  ).toBe("Key (id)=(2) already exists.");
  expect(
    await detail("INSERT INTO seats VALUES (3, 'C', '2024-01-02'), (4, 'A', '2024-01-02')"),
  ).toBe(key);
  await ask("BEGIN; INSERT INTO seats VALUES (7)");
  expect(await detail("INSERT INTO seats SELECT generate_series(5, 9) RETURNING id")).toBe(
    "Key (id)=(7) already exists.",
  );
  expect(await ask("COMMIT; SELECT max(id) FROM seats")).toBe("2");
  expect(
    await detail(
      `INSERT INTO seats VALUES (2, 'A', '2030-01-01') ON CONFLICT (id) DO UPDATE SET "Hall" = excluded."Hall"`,
    ),
  ).toBe(unknown);
});

test("the function of Sequelize's findOrCreate() catches a unique violation, and no other error", async () => {
  const { db, ask } = await connect();
  const call = async (value: string) => {
    const results = await db.query(
      `CREATE OR REPLACE FUNCTION pg_temp.testfunc(OUT response "kv", OUT sequelize_caught_exception text) RETURNS RECORD AS $func_1$ BEGIN INSERT INTO "kv" ("k") VALUES (${value}) RETURNING * INTO response; EXCEPTION WHEN unique_violation THEN GET STACKED DIAGNOSTICS sequelize_caught_exception = PG_EXCEPTION_DETAIL; END $func_1$ LANGUAGE plpgsql; SELECT (testfunc.response)."k", testfunc.sequelize_caught_exception FROM pg_temp.testfunc(); DROP FUNCTION IF EXISTS pg_temp.testfunc();`,
    );
    return [results].flat()[1]?.rows;
  };
  await ask("BEGIN");
  expect(await call("'once'")).toEqual([{ k: "once", sequelize_caught_exception: null }]);
  expect(await call("'once'")).toEqual([
    { k: null, sequelize_caught_exception: "Key (k)=(once) already exists." },
  ]);
  expect(await ask("COMMIT; BEGIN; SELECT k FROM kv WHERE k = 'once'")).toBe("once");
  await expect(call("NULL")).rejects.toMatchObject({ code: "23502" });
});

test("these statements need the rights of the queries that they run", async () => {
  const login = await loginWith("narrow", 'write = ["kv", "authors"]');
  const lines = `
    TRUNCATE authors CASCADE => 42501
    TRUNCATE audited => 42501
    BEGIN; LOCK kv; LOCK audited => 42501
    ROLLBACK
    EXPLAIN SELECT * FROM kv => 42501
    DECLARE c CURSOR WITH HOLD FOR SELECT * FROM kv => 42501
    TRUNCATE kv; INSERT INTO kv VALUES ('a')`;
  await expectAnswers(lines, login);
  expect(await (await connect(login)).detail("INSERT INTO kv VALUES ('a')")).toBe(
    "Key (k) already exists.",
  );
});

test("what SQLite or RE2 cannot do is refused", () =>
  expectAnswers(String.raw`
    SELECT 1 FROM kv HAVING true => 0A000
    SELECT jsonb_path_query_first('[]', '$.size()') => 0A000
    SELECT 'aa' ~ '^a+$' => true
    SELECT 'aa' ~ '(a)\1' => 0A000
    SELECT 'aa' ~ 'a(?=a)' => 0A000
    SELECT 'éa' ~ '\ya' => 0A000
    SELECT 'a' ~ '((a{255}){255}){255}' => 54000
    SELECT repeat('a', 1000000) ~ '.{200}b' => 54000`));

test("an advisory lock's key can be a table", async () => {
  const [a, b] = [await connect(), await connect()];
  await a.ask("SELECT pg_advisory_lock('seats'::regclass::int, 1)");
  const tryLock = (table: string) =>
    b.ask(`SELECT pg_try_advisory_lock('${table}'::regclass::oid::integer, 1)`);
  expect([await tryLock('public."seats"'), await tryLock("kv"), await tryLock("none")]).toEqual([
    "false",
    "true",
    "42P01",
  ]);
});

test("DO runs one DDL statement and ignores a duplicate, and nothing else", () => {
  const guarded = (sql: string) =>
    `DO $$ BEGIN ${sql}; EXCEPTION WHEN duplicate_object THEN null; END $$`;
  return expectAnswers(`
    BEGIN; ${guarded("CREATE TYPE hue AS ENUM ('red')")}; ${guarded("CREATE TYPE hue AS ENUM ('blue')")}
    SELECT 'blue'::hue => 22P02
    ROLLBACK; ${guarded("DROP TABLE nothing_here")} => 42P01
    ${guarded("DROP TABLE kv; DROP TABLE books")} => 0A000
    ${guarded("DELETE FROM kv")} => 0A000`);
});
