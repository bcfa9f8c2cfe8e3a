/** COMMIT stores what a statement wrote when its client ran it, and checks all results that the client has seen. */
import { expect, onTestFinished, test } from "vitest";
import { sql } from "../store/stores.ts";
import { commit, endOf, run, shown, WriterInProcess } from "./writer-in-process.ts";

const schema = `
  CREATE TABLE source (id INTEGER PRIMARY KEY, n INTEGER);
  CREATE TABLE t (k TEXT PRIMARY KEY, a INTEGER, b INTEGER, v DEFAULT (randomblob(4)),
    hits INTEGER COUNTER NOT NULL DEFAULT 0, CHECK (a = b));
  CREATE TABLE child (id INTEGER PRIMARY KEY, k TEXT REFERENCES t ON DELETE CASCADE);
  CREATE TABLE audited (id INTEGER PRIMARY KEY, n INTEGER);
  CREATE TABLE audit (id INTEGER PRIMARY KEY, n REAL);
  CREATE TRIGGER audits AFTER UPDATE ON audited BEGIN INSERT INTO audit (n) VALUES (NEW.n); END;
  CREATE TRIGGER sums AFTER DELETE ON child BEGIN INSERT INTO audit (n) SELECT sum(n) FROM source; END;
  CREATE VIEW least AS SELECT min(n) AS n FROM source;
  CREATE TABLE own /* patina: local */ (id INTEGER PRIMARY KEY, n INTEGER);`;
const least = "(SELECT n FROM least)";
const lowers = "INSERT INTO source VALUES (2, 1)";

async function filled(keptFrom = 16): Promise<WriterInProcess> {
  const writer = new WriterInProcess(schema, { keptFrom });
  onTestFinished(() => writer.close());
  await commit(
    writer.begin(),
    "INSERT INTO source VALUES (1, 5)",
    "INSERT INTO t (k, a, b) VALUES ('x', 1, 1), ('y', 5, 5), ('z', 9, 9)",
    "INSERT INTO child (k) VALUES ('x'), ('y')",
    "INSERT INTO audited VALUES (1, 0)",
  );
  return writer;
}

test.each([
  "INSERT INTO t (k, a) SELECT id, n FROM source ORDER BY n LIMIT 1",
  `INSERT INTO t (k, v, hits) VALUES ('new', 1.0 * ${least}, 9007199254740993)`,
  `REPLACE INTO t (k, a) VALUES ('z', ${least})`,
  "WITH s AS (SELECT n FROM least) UPDATE t SET a = n, b = n, hits = hits + n FROM s",
  `UPDATE t SET k = ${least}, v = 1 WHERE k = 'z'`,
  `UPDATE audited SET n = ${least}`,
  "DELETE FROM t WHERE a IN least",
  "DELETE FROM t WHERE k = 'x'",
])("a change of the rows that it read does not change what is written: %s", async (write) => {
  const writer = await filled();
  const open = writer.begin();
  const queries = [
    "SELECT k, a, b, quote(v), quote(hits) FROM t ORDER BY k",
    "SELECT * FROM child, audited",
    "SELECT id, quote(n) FROM audit",
  ];
  await shown(open, write);
  const seen = [];
  for (const query of queries) seen.push(await shown(open, query));
  await commit(writer.begin(), lowers);
  writer.restart();
  expect(await commit(open)).toBe("ok");
  expect(queries.map((query) => writer.rows(query))).toEqual(seen);
  expect(writer.store.sqlite.check()).toEqual([]);
});

test.each([
  `INSERT INTO own (n) VALUES (${least})`,
  `INSERT INTO t (k, a, v) VALUES ('large', ${least}, zeroblob(2000000))`,
])("changes that are not kept are compared: %s", async (write) => {
  for (const [other, end] of [
    ["INSERT INTO own (n) VALUES (0)", "ok"],
    [lowers, "conflict"],
  ] as const) {
    const writer = await filled();
    const open = writer.begin();
    await shown(open, write);
    await commit(writer.begin(), other);
    expect(await commit(open)).toBe(end);
  }
});

test.each([
  ["DELETE FROM own WHERE n < 5", "UPDATE own SET n = 10 - n", "conflict"],
  ["UPDATE own SET n = 0 WHERE n < 5", "UPDATE own SET n = 10 - n", "conflict"],
  ["DELETE FROM own WHERE n < 5", "UPDATE own SET n = n + 1", "ok"],
  ["UPDATE own SET n = n + 1 WHERE id = 1", "UPDATE own SET n = n + 1", "ok"],
])("in a local table, %s keeps to its rows after %s: %s", async (write, other, end) => {
  const writer = await filled();
  await commit(writer.begin(), "INSERT INTO own VALUES (1, 1), (2, 9)");
  const open = writer.begin();
  await shown(open, write);
  writer.store.groups.endRehearsal();
  sql(writer.store.sqlite, other);
  expect(await commit(open)).toBe(end);
});

test.each([
  ["UPDATE audited SET n = n + 1", "UPDATE audited SET n = 7", "ok"],
  [`UPDATE t SET hits = hits + ${least}`, "UPDATE t SET hits = counter_reset(7)", "ok"],
  [
    `UPDATE t SET hits = hits + ${least}`,
    `UPDATE t SET hits = counter_reset(7); ${lowers}`,
    "conflict",
  ],
  [`UPDATE t SET v = ${least}; UPDATE source SET n = 0`, "UPDATE source SET n = 6", "conflict"],
])("%s, after %s without locks: %s", async (writes, others, end) => {
  const writer = await filled();
  const open = writer.begin();
  await shown(open, ...writes.split(";"));
  for (const other of others.split(";")) sql(writer.store.sqlite, other);
  expect(await commit(open)).toBe(end);
});

test.each([
  ["serializable", 0, "SELECT n, (SELECT count(*) FROM audit) FROM source"],
  ["repeatable read", 16, "UPDATE source SET n = n + 1 RETURNING n"],
  ["serializable", 16, "UPDATE t SET a = (SELECT n FROM source) WHERE k = 'x'"],
  ["serializable", 0, "UPDATE t SET v = json(iif((SELECT n FROM source) = 5, '{', '1'))"],
  ["read committed", 0, "SELECT n FROM source"],
] as const)(
  "%s (kept from %i) checks an undone result or error: %s",
  async (level, keptFrom, read) => {
    for (const end of ["ok", "conflict"]) {
      const writer = await filled(keptFrom);
      const open = writer.begin(level);
      await shown(open, "UPDATE source SET n = n + 1", "UPDATE source SET n = n - 1");
      const outer = open.savepoint();
      await shown(open, "UPDATE audited SET n = 1");
      const inner = open.savepoint();
      await run(open, read);
      open.rollbackTo(inner);
      open.rollbackTo(outer);
      expect(await shown(open, "SELECT n FROM audited")).toEqual([[0]]);
      expect(endOf(await run(writer.begin(), "DELETE FROM audited"))).toBe("ok");
      writer.store.groups.endRehearsal();
      if (end === "conflict") sql(writer.store.sqlite, "UPDATE source SET n = 1");
      expect([await commit(open), writer.rows("SELECT * FROM audit")]).toEqual([end, []]);
    }
  },
);
