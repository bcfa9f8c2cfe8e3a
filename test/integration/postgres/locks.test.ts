/** The sessions of one node wait for each other's locks as in PostgreSQL. */
import pg from "pg";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { sharedCluster } from "./shared-cluster.ts";

const { cluster, ports } = await sharedCluster(
  2,
  false,
  "CREATE VIEW balances AS SELECT id, balance FROM accounts;",
);

/** Gives the last statement's rows as text, or the SQLSTATE. */
async function session(first = "") {
  const client = new pg.Client({ host: "127.0.0.1", port: ports.plain, user: "app" });
  await client.connect();
  onTestFinished(() => client.end());
  await client.query(first);
  const ask = (text: string, ...values: unknown[]): Promise<string> =>
    client.query({ text, values, rowMode: "array" }).then(
      (results) => [results].flat().at(-1)?.rows.join(" ") ?? "",
      (error: pg.DatabaseError) => `ERROR ${error.code}`,
    );
  return Object.assign(ask, { end: () => client.end() });
}

const impatient = "SET lock_timeout = 1";
const locked = "ERROR 55P03";
const upsert = "INSERT INTO accounts VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET balance =";
const add = (id: number): string =>
  `UPDATE accounts SET balance = balance + 1 WHERE id = ${id} RETURNING balance`;

beforeEach(async () => {
  await session(`DELETE FROM accounts; DELETE FROM books; DELETE FROM authors; DELETE FROM kv;
    INSERT INTO accounts (id) VALUES (1), (2), (3); INSERT INTO authors (id, name) VALUES (1, 'Ann')`);
});

test("an advisory lock is counted, outlasts a rollback, and ends with its session", async () => {
  const [a, b] = [await session("BEGIN"), await session()];
  expect(await a("SELECT pg_advisory_lock($1), pg_try_advisory_lock($1)", 7)).toBe(",true");
  expect(await a("ROLLBACK; SELECT pg_advisory_unlock(7)")).toBe("true");
  expect(
    await b("SELECT pg_try_advisory_lock(7), pg_advisory_unlock(7), pg_try_advisory_lock(0, 7)"),
  ).toBe("false,false,true");
  const waiting = b("SELECT pg_advisory_lock(7)");
  await a.end();
  expect(await waiting).toBe("");
  await b("DISCARD ALL");
  expect(await (await session())("SELECT pg_try_advisory_lock(7)")).toBe("true");
});

test("a transaction's advisory locks end with it, or with their savepoint", async () => {
  const [a, b] = [await session("BEGIN"), await session(impatient)];
  await a("SELECT pg_advisory_xact_lock_shared(1); SAVEPOINT s; SELECT pg_advisory_xact_lock(2)");
  const tries =
    "SELECT pg_try_advisory_xact_lock_shared(1), pg_try_advisory_xact_lock(1), pg_try_advisory_xact_lock(2)";
  expect(await b("SELECT pg_advisory_lock(2)")).toBe(locked);
  expect(await b(tries)).toBe("true,false,false");
  await a("ROLLBACK TO s");
  expect(await b(tries)).toBe("true,false,true");
  await a("COMMIT");
  expect(await b(tries)).toBe("true,true,true");
});

test.each([
  "SELECT pg_try_advisory_lock(77)",
  "WITH t AS (SELECT pg_try_advisory_lock(78)) SELECT * FROM t",
])("a conflict does not fail the statement that takes an advisory lock: %s", async (take) => {
  const a = await session("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM accounts");
  await session(add(1));
  expect([await a(take), await a(add(2))]).toEqual(["true", "ERROR 40001"]);
});

const shortWait = "set_config('lock_timeout', '7', true)";

test.each([
  `WITH t AS (SELECT ${shortWait} AS v) SELECT pg_advisory_lock(5) FROM t`,
  `WITH t AS (SELECT ${shortWait}), u AS (SELECT pg_advisory_lock(5) FROM t) SELECT 1 FROM u, t`,
  `SELECT pg_advisory_lock(5) FROM (SELECT ${shortWait}) t`,
  `SELECT pg_advisory_lock(5) FROM ${shortWait}`,
  `SELECT ${shortWait}, pg_advisory_lock(5)`,
])("a lock waits for the timeout that its statement sets, and is taken once: %s", async (take) => {
  const [a, b] = [await session("SELECT pg_advisory_lock(5)"), await session()];
  expect(await b(take)).toBe(locked);
  await a("SELECT pg_advisory_unlock(5)");
  expect(await b(take)).not.toMatch(/ERROR/);
  expect(await b("SELECT pg_advisory_unlock(5), pg_advisory_unlock(5)")).toBe("true,false");
  expect(await b("SHOW lock_timeout")).toBe("0");
});

test.each(["1", "pg_advisory_xact_lock(6)"])(
  "the calls in FROM come before those of the select list, beside %s",
  async (other) => {
    const a = await session("SET a.b = 'first'");
    const set = (value: string) => `current_setting('a.b'), set_config('a.b', '${value}', false)`;
    const answer = await a(
      `SELECT t.*, ${set("third")}, ${other} FROM (SELECT ${set("second")}) t`,
    );
    expect(answer).toMatch(/^first,second,second,third,/);
    expect(await a("SHOW a.b")).toBe("third");
  },
);

test("hashtext() gives PostgreSQL's keys, and EXPLAIN takes no lock", async () => {
  const [a, b] = [await session(), await session()];
  const sum =
    "SELECT sum(hashtext(left('é, and names of every length', i))) FROM generate_series(0, 28) i";
  expect(await a(sum)).toBe("1604639137");
  const take = "SELECT pg_try_advisory_lock(hashtext($1))";
  await b(`EXPLAIN ${take}`, "nightly");
  expect([await a(take, "nightly"), await b(take, "nightly")]).toEqual(["true", "false"]);
});

test.each([
  "SELECT pg_try_advisory_lock(id) FROM accounts",
  "SELECT CASE WHEN false THEN pg_try_advisory_lock(1) END",
  "SELECT id FROM accounts OFFSET 1 FOR UPDATE SKIP LOCKED",
])("refused: %s", async (text) => {
  expect(await (await session())(text)).toBe("ERROR 0A000");
});

test.each([
  ["SELECT 1 FROM accounts WHERE id = 1 FOR UPDATE", add(1), add(2)],
  ["SELECT 1 FROM accounts ORDER BY balance, id DESC LIMIT 1 FOR UPDATE", add(3), add(1)],
  ["SELECT 1 FROM accounts FOR SHARE", "DELETE FROM accounts", "SELECT FROM accounts FOR SHARE"],
  ["UPDATE accounts SET balance = 0 WHERE id < 9", add(1), "INSERT INTO accounts VALUES (4, 4)"],
  ["UPDATE accounts SET balance = balance", add(1), "INSERT INTO accounts VALUES (4, 4)"],
  [`${upsert} accounts.balance`, add(1), add(2)],
  [`${upsert} 5 WHERE false`, add(1), add(2)],
  ["DELETE FROM accounts WHERE id > 2 OR id = 1", add(3), "INSERT INTO accounts VALUES (4, 4)"],
  ["INSERT INTO kv VALUES ('a')", "INSERT INTO kv VALUES ('a')", "INSERT INTO kv VALUES ('b')"],
  [
    "INSERT INTO books VALUES (1, 1, '')",
    "DELETE FROM authors",
    "UPDATE authors SET active = false",
  ],
])("%s holds up %s, but not %s", async (held, waits, passes) => {
  const [a, b] = [await session(`BEGIN; ${held}`), await session(impatient)];
  expect(await b(waits)).toBe(locked);
  expect(await b(passes)).not.toMatch(/ERROR/);
  expect(await a("INSERT INTO kv VALUES ('last'); COMMIT")).toBe("");
  expect(await b(waits)).not.toBe(locked);
});

test.each(["READ COMMITTED", "SERIALIZABLE"])(
  "rows drawn at random commit at %s",
  async (level) => {
    const a = await session("INSERT INTO accounts (id) SELECT generate_series(4, 200)");
    const draw =
      "SELECT id FROM accounts WHERE balance = 0 ORDER BY random() LIMIT 9 FOR UPDATE SKIP LOCKED";
    await a(`BEGIN ISOLATION LEVEL ${level}; ${draw}`);
    const ids = await a(
      `UPDATE accounts SET balance = 1 + floor(random() * 99) WHERE id IN (${draw}) RETURNING id, balance`,
    );
    if (level === "READ COMMITTED") await session(`DELETE FROM accounts WHERE id IN (${draw})`);
    expect(await a("COMMIT")).toBe("");
    const stored = await a("SELECT id, balance FROM accounts WHERE balance > 0");
    expect(stored.split(" ").sort()).toEqual(ids.split(" ").sort());
  },
);

test("NOWAIT fails on a held row, also after the writer has restarted, and statement_timeout ends a wait", async () => {
  const [a, b] = [await session(`BEGIN; ${add(1)}`), await session()];
  const nowait = "SELECT id FROM accounts FOR UPDATE NOWAIT";
  expect(await b(nowait)).toBe(locked);
  const endless = `WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i FROM r) INSERT INTO accounts (id) SELECT count(*) FROM r`;
  for (const text of [add(1), endless])
    expect(await b(`SET statement_timeout = 300; ${text}`)).toBe("ERROR 57014");
  expect([await b(nowait), await a("COMMIT"), await b(nowait)]).toEqual([locked, "", "1 2 3"]);
});

test("SKIP LOCKED gives each worker another job, which it keeps when an earlier one is free again", async () => {
  const next =
    "SELECT id FROM accounts WHERE balance = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED";
  const claim = `UPDATE accounts SET balance = 5 WHERE id IN (${next}) RETURNING id`;
  const [a, b, c] = [await session("BEGIN"), await session("BEGIN"), await session("BEGIN")];
  expect([await a(next), await b(next), await c(claim)]).toEqual(["1", "2", "3"]);
  expect(await (await session())(claim)).toBe("");
  await a("ROLLBACK");
  expect([await b(`${add(2)}; COMMIT`), await c("COMMIT")]).toEqual(["", ""]);
  expect(await a("SELECT balance FROM accounts ORDER BY id")).toBe("0 1 5");
});

test.each([add(2), "SELECT pg_advisory_xact_lock(2)"])(
  "a deadlock fails one of the two: %s",
  async (other) => {
    const [a, b] = [await session(`BEGIN; ${add(1)}`), await session(`BEGIN; ${other}`)];
    const ends = await Promise.all([a(other), b(add(1))]);
    expect(ends.filter((end) => end.startsWith("ERROR"))).toEqual(["ERROR 40P01"]);
  },
);

test.each([
  ["COMMIT", "ERROR 23505"],
  ["ROLLBACK", "Bo"],
])("a second insert of a unique value waits for the first's %s", async (end, expected) => {
  const insert = "INSERT INTO authors (name) VALUES ('Bo') RETURNING name";
  const [a, b] = [await session(`BEGIN; ${insert}`), await session("BEGIN")];
  const second = b(insert);
  expect(await (await session(impatient))(insert)).toBe(locked);
  expect([await a(end), await second]).toEqual(["", expected]);
});

test("ordinary transactions do not fail, beside each other and beside single statements", async () => {
  const work = [
    "INSERT INTO books (author_id, title) VALUES (1, '') RETURNING id",
    "SELECT count(*) FROM books",
    add(1),
    "SELECT sum(balance) FROM accounts",
  ];
  const balances = new Set<string>();
  // The last client's transactions are long enough to be kept open.
  const client = async (length: number): Promise<void> => {
    const ask = await session();
    for (let i = 1; i <= 20; i++) {
      if (length > 0 && (i - 1) % length === 0) await ask("BEGIN");
      for (const text of i % length === 0 ? [...work, "COMMIT"] : work) {
        const answer = await ask(text);
        expect(answer).not.toMatch(/ERROR/);
        if (text === add(1)) balances.add(answer);
      }
    }
  };
  await Promise.all([0, 1, 1, 2, 10].map(client));
  expect(balances.size).toBe(100);
  expect(await (await session())("SELECT count(*) FROM books")).toBe("100");
});

test("merges and other writes get past a long transaction that never pauses, and outlast its rollback", async () => {
  const [long, other] = [await session("BEGIN"), await session()];
  const insert = () => long("INSERT INTO books (title) VALUES (''); SELECT count(*) FROM kv");
  for (let i = 0; i < 50; i++) await insert();
  const writes = [0, 1].map((i) =>
    cluster.node(i).transact([`INSERT INTO kv VALUES ('${i}', '')`]),
  );
  for (let seen = ""; seen !== "2"; ) expect((seen = await insert())).not.toMatch(/ERROR/);
  await Promise.all([...writes, long("ROLLBACK")]);
  expect(await other("SELECT count(*), (SELECT count(*) FROM books) FROM kv")).toBe("2,0");
});

test("FOR UPDATE of a view is refused, since it would lock none of the tables' rows", async () => {
  const [a, b] = [await session(), await session(impatient)];
  for (const clause of ["FOR UPDATE", "FOR SHARE"])
    expect(await a(`SELECT balance FROM balances WHERE id = 1 ${clause}`)).toBe("ERROR 0A000");
  await a("BEGIN");
  const join = "SELECT v.balance FROM balances v JOIN accounts c USING (id) WHERE id = 1";
  expect([await a(`${join} FOR UPDATE OF c`), await b(add(1))]).toEqual(["0", locked]);
  await a("ROLLBACK");
});

test("FOR UPDATE of an outer join locks the rows of both sides", async () => {
  const [a, b] = [await session("BEGIN"), await session(impatient)];
  const join = "SELECT name FROM accounts c LEFT JOIN authors u ON u.id = c.id ORDER BY c.id";
  expect(await a(`${join} FOR UPDATE`)).toBe("Ann  ");
  expect(await b("DELETE FROM authors WHERE id = 1")).toBe(locked);
  expect([await a(add(1)), await a("COMMIT")]).toEqual(["1", ""]);
});

test("LOCK TABLE keeps writers out until its transaction or savepoint ends", async () => {
  const [a, b] = [await session(), await session(impatient)];
  expect(await a("LOCK accounts")).toBe("ERROR 25P01");
  await a("BEGIN; LOCK accounts IN EXCLUSIVE MODE; SAVEPOINT s; LOCK kv, authors");
  for (const write of [add(1), "INSERT INTO kv VALUES ('k')", "SELECT FROM authors FOR SHARE"])
    expect(await b(write)).toBe(locked);
  expect(await b("SELECT count(*) FROM accounts")).toBe("3");
  expect(await a("LOCK missing")).toBe("ERROR 42P01");
  expect(await b("INSERT INTO kv VALUES ('k')")).toBe("");
  const waiting = (await session())(add(1));
  expect(await a(`ROLLBACK TO s; ${add(1)}`)).toBe("1");
  expect(await a("COMMIT")).toBe("");
  expect(await waiting).toBe("2");
});

test("the modes of LOCK TABLE exclude each other and an open write", async () => {
  const [a, b] = [await session(), await session()];
  const modes = ["ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE", "SHARE", "SHARE ROW EXCLUSIVE"];
  const locks = modes.map((mode) => `LOCK accounts IN ${mode} MODE NOWAIT`);
  const conflicts: string[] = [];
  for (const held of [add(1), ...locks]) {
    await a(`BEGIN; ${held}`);
    let row = "";
    for (const wanted of locks) row += (await b(`BEGIN; ${wanted}`)) + (await b("ROLLBACK")) || ".";
    conflicts.push(row.replaceAll(locked, "x"));
    await a("ROLLBACK");
  }
  expect(conflicts).toEqual(["..xx", "..xx", ".xxx", "xx.x", "xxxx"]);
});

test("an UPDATE that returns a joined column locks its rows, and commits after other writes", async () => {
  const [a, b] = [await session("BEGIN"), await session(impatient)];
  const claim = `WITH free AS (SELECT * FROM accounts WHERE balance = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)
    UPDATE accounts SET balance = 1 FROM free WHERE free.id = accounts.id RETURNING free.*`;
  expect([await a(claim), await b(claim), await b(add(1))]).toEqual(["1,0", "2,0", locked]);
  expect(await a("COMMIT; SELECT balance FROM accounts ORDER BY id")).toBe("1 1 0");
});
