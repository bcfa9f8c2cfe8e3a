/** What a revert does with each kind of table, and when it refuses. */
import { expect, onTestFinished, test, vi } from "vitest";
import { installPolicies } from "../../../../core/crdt/custom-policy.ts";
import { RevertCluster, type RevertNode } from "../../../support/revert-cluster.ts";

function start(schema: string, regions: readonly string[] = ["", ""]) {
  const cluster = new RevertCluster(schema, regions);
  onTestFinished(() => cluster[Symbol.dispose]());
  const [a, b] = cluster.nodes as [RevertNode, RevertNode];
  return { cluster, a, b };
}

const simple =
  "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0)";
const all = "SELECT * FROM t ORDER BY id";
const reasons = ({ kept }: { kept: readonly { reason: string }[] }) =>
  kept.map(({ reason }) => reason);

test("UN02: a later write is listed and stays, also if it assigned the same value", async () => {
  const { a, b } = start(simple);
  a.write("app", "INSERT INTO t (id, v) VALUES (1, 'one'), (2, 'two'), (3, 'three')");
  const bad = a.write("bad", "UPDATE t SET v = 'bad'");
  const later = b.write("app", "UPDATE t SET v = 'bad' WHERE id = 2");
  const deleting = b.write("app", "DELETE FROM t WHERE id = 3");
  expect(await b.revert([bad])).toMatchObject({
    selected: [{ node: "a", transactions: 1 }],
    tables: [{ table: "t", updated: 1, kept: 2 }],
    changes: [{ type: "update", key: { id: 1 }, old: { v: "bad" }, new: { v: "one" } }],
    kept: [
      { key: { id: 2 }, column: "v", reason: "changed since", by: later },
      { key: { id: 3 }, column: null, reason: "deleted since", by: deleting },
    ],
    written: ["a:3"],
  });
  expect(b.rows("SELECT v FROM t ORDER BY id").flat()).toEqual(["one", "bad"]);
});

test("UN01: a value that was reverted does not return when the write after it is reverted", async () => {
  const { a, b } = start(simple);
  a.write("app", "INSERT INTO t (id, v) VALUES (1, 'good')");
  const first = a.write("bad", "UPDATE t SET v = 'first'");
  await a.revert([first]);
  await a.revert([b.write("bad", "UPDATE t SET v = 'second'")]);
  expect(a.rows(all)).toEqual([[1, "good", 0]]);
});

test.each([
  ["UPDATE t SET v = 'first' WHERE id = 1", "UPDATE t SET v = 'second' WHERE id = 2"],
  ["UPDATE t SET v = 'first'", "UPDATE t SET n = n + 5"],
  ["UPDATE t SET n = n + 5", "UPDATE t SET v = 'second', n = n + 1"],
  ["DELETE FROM t WHERE id = 1", "UPDATE t SET v = 'second'"],
  ["INSERT INTO t (id) VALUES (3)", "DELETE FROM t"],
])("UN10: undoing a revert leaves what an earlier one has undone: %s; %s", async (one, two) => {
  const { a, b } = start(simple);
  a.write("app", "INSERT INTO t (id, v) VALUES (1, 'one'), (2, 'two')");
  const good = a.rows(all);
  a.write("bad", one);
  await a.revert({ token: "bad" });
  b.write("bad", two);
  const before = a.rows(all);
  const { written } = await a.revert({ token: "bad" });
  expect(b.rows(all)).toEqual(good);
  const undo = await b.revert(written);
  expect(b.rows(all)).toEqual(before);
  await a.revert(undo.written);
  expect(b.rows(all)).toEqual(good);
});

test("UN10: so it does if the two have reverted different rows of one transaction", async () => {
  const { a } = start("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT UNIQUE)");
  a.write("app", "INSERT INTO t VALUES (1, 'one'), (2, 'two')");
  const bad = a.write("bad", "UPDATE t SET v = 'bad' || id");
  a.write("app", "INSERT INTO t VALUES (3, 'two')");
  await a.revert([bad]);
  a.write("app", "DELETE FROM t WHERE id = 3");
  const { written } = await a.revert([bad]);
  expect(a.rows(all).flat()).toEqual([1, "one", 2, "two"]);
  await a.revert(written);
  expect(a.rows(all).flat()).toEqual([1, "one", 2, "bad2"]);
});

test("UN05: a deleted row returns with the writes that were on their way, and no trigger fires", async () => {
  const { cluster, a, b } = start(`${simple}; CREATE TABLE log (id INTEGER PRIMARY KEY, what TEXT);
    CREATE TRIGGER added AFTER INSERT ON t BEGIN INSERT INTO log VALUES (NULL, 'added'); END;
    CREATE TRIGGER gone AFTER DELETE ON t BEGIN INSERT INTO log VALUES (NULL, 'gone'); END;`);
  a.write("app", "INSERT INTO t VALUES (1, 'one', 10)");
  b.write("app", "UPDATE t SET n = n + 1");
  b.tryWrite("app", "UPDATE t SET n = n + 2");
  const bad = a.tryWrite("bad", "DELETE FROM t")?.id as string;
  b.tryWrite("app", "UPDATE t SET n = n + 4, v = 'late'");
  cluster.sync();
  await a.revert([bad]);
  expect(b.rows(all)).toEqual([[1, "late", 17]]);
  expect(b.rows("SELECT what FROM log")).toEqual([["added"]]);
});

test("UN06: an increment that a later reset has cancelled is not taken back", async () => {
  const { a, b } = start(simple);
  a.write("app", "INSERT INTO t VALUES (1, NULL, 10)");
  const bad = a.write("bad", "UPDATE t SET n = n + 500");
  b.write("app", "UPDATE t SET n = counter_reset(3)");
  expect(reasons(await a.revert([bad]))).toEqual(["reset since"]);
  expect(a.rows(all)).toEqual([[1, null, 3]]);
});

test.each([
  ["both", 100],
  ["the later", 5],
])("UN06: of two concurrent resets, reverting %s gives %i", async (which, expected) => {
  const { cluster, a, b } = start(simple);
  a.write("app", "INSERT INTO t VALUES (1, NULL, 60)");
  b.write("app", "UPDATE t SET n = n + 40");
  const first = a.tryWrite("bad", "UPDATE t SET n = counter_reset(5)")?.id as string;
  const second = b.tryWrite("bad", "UPDATE t SET n = counter_reset(7)")?.id as string;
  cluster.sync();
  expect(a.rows(all)).toEqual([[1, null, 7]]);
  const { written } = await a.revert(which === "both" ? [first, second] : [second]);
  expect(b.rows(all)).toEqual([[1, null, expected]]);
  await a.revert(written);
  expect(b.rows(all)).toEqual([[1, null, 7]]);
});

test.each([false, true])(
  "UN09: a period in which a removed host wrote is refused (purged: %s)",
  async (isPurged) => {
    const { cluster, a, b } = start(simple);
    a.write("app", "INSERT INTO t (id, v) VALUES (1, 'one'), (2, 'two')");
    b.write("bad", "UPDATE t SET v = 'bad' WHERE id = 2");
    const afterMs = Date.now() + 1;
    a.write("bad", "UPDATE t SET v = 'bad' WHERE id = 1");
    if (isPurged) {
      const stable = [{ actor: b.store.actor, from: 1, to: 1 }];
      a.store.keepCollection({
        era: 2,
        stable,
        members: [],
        free: true,
        agreed: null,
        erases: true,
      });
      while (a.store.forgetDead(1000));
      expect(a.store.engine.timestamps.isEmpty).toBe(false);
    }
    cluster.remove(b);
    await expect(a.revert({ token: "bad" })).rejects.toThrow(/incomplete: a node that was removed/);
    const plan = await a.revert({ token: "bad" }, { applies: false, allowsIncomplete: true });
    expect(plan.tables).toMatchObject([{ updated: 1 }]);
    await a.revert({ token: "bad", sinceMs: afterMs });
    expect(a.rows("SELECT v FROM t ORDER BY id").flat()).toEqual(["one", "bad"]);
  },
);

test.each([
  "UPDATE t SET v = 'bad', n = n + 5",
  "DELETE FROM t",
  "REPLACE INTO t VALUES (1, 'bad', 0)",
])(
  "UN01: a row that was brought back is no void insert once its delete is long past: %s",
  async (sql) => {
    const { a, b } = start(simple);
    a.write("app", "INSERT INTO t VALUES (1, 'good', 3)");
    const deleting = a.write("bad", "DELETE FROM t");
    vi.setSystemTime(Date.now() + 50_000);
    await a.revert([deleting]);
    vi.setSystemTime(Date.now() + 50_000);
    await a.revert([b.write("bad", sql)]);
    expect(b.rows(all)).toEqual([[1, "good", 3]]);
  },
);

test.each(["DELETE FROM t", "UPDATE t SET v = 'bad', n = n + 1"])(
  "UN01: a second accident is reverted when the history shows only part of the first: %s",
  async (sql) => {
    const { a, b } = start(simple);
    a.write("app", "INSERT INTO t VALUES (1, NULL, 3)");
    const first = a.write("bad", sql);
    vi.setSystemTime(Date.now() + 25_000);
    const second = a.write("bad", "REPLACE INTO t VALUES (1, NULL, 0)");
    vi.setSystemTime(Date.now() + 25_000);
    await a.revert([first, second]);
    vi.setSystemTime(Date.now() + 30_000);
    await a.revert([b.write("bad", "DELETE FROM t")]);
    expect(b.rows(all)).toEqual([[1, null, 3]]);
  },
);

test.each(["a young history", "an absent member"])(
  "UN03: a good write between two bad ones comes back despite %s",
  async (circumstance) => {
    const { cluster, a, b } = start(simple, ["", "", ""]);
    a.write("app", "INSERT INTO t (id, v) VALUES (1, 'first')");
    vi.setSystemTime(Date.now() + 1000);
    if (circumstance === "an absent member") cluster.cutOff = cluster.nodes[2] as RevertNode;
    else for (const { store } of cluster.nodes) store.engine.history?.files.erase();
    const first = a.write("bad", "UPDATE t SET v = 'bad'");
    b.tryWrite("app", "UPDATE t SET v = 'good'");
    const second = a.write("bad", "UPDATE t SET v = 'worse'");
    await a.revert([first, second]);
    expect(b.rows("SELECT v FROM t")).toEqual([["good"]]);
  },
);

test("UN06: an upsert that inserted is taken back from a row that has to stay", async () => {
  const { a, b } = start(simple);
  const upsert = "INSERT INTO t (id, n) VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = n + 1";
  a.write("bad", upsert);
  b.write("app", upsert);
  b.write("bad", upsert);
  await a.revert({ token: "bad" });
  expect(b.rows(all)).toEqual([[1, null, 1]]);
});

test("UN06: a node that has a new actor lists its earlier increments, since it cannot tell what it has taken back", async () => {
  const { a } = start(simple);
  a.write("app", "INSERT INTO t VALUES (1, 'good', 0)");
  const bad = a.write("bad", "UPDATE t SET v = 'bad', n = n + 5");
  a.store.renew("f".repeat(32) as typeof a.store.actor);
  expect(reasons(await a.revert([bad]))).toEqual([expect.stringContaining("restored or rebuilt")]);
  expect(a.rows(all)).toEqual([[1, "good", 5]]);
});

test("UN04: a row stays as it is if restoring it would break a constraint", async () => {
  const { a, b } =
    start(`CREATE TABLE users (id INTEGER PRIMARY KEY, mail TEXT UNIQUE, lo, hi, CHECK (lo < hi));
    CREATE TABLE posts (id INTEGER PRIMARY KEY, user INTEGER REFERENCES users ON DELETE CASCADE)`);
  a.write(
    "app",
    "INSERT INTO users VALUES (1, 'ann', 1, 2), (2, 'bob', 5, 6)",
    "INSERT INTO posts VALUES (1, 1)",
  );
  const bad = a.write(
    "bad",
    "DELETE FROM users WHERE id = 1",
    "UPDATE users SET lo = 0",
    "INSERT INTO users (id) VALUES (3)",
  );
  b.write(
    "app",
    "INSERT INTO users (id, mail) VALUES (4, 'ann')",
    "UPDATE users SET hi = 1 WHERE id = 2",
    "INSERT INTO posts VALUES (2, 3)",
  );
  const answer = await a.revert([bad]);
  expect(reasons(answer)).toEqual([
    "the row of users that it would refer to is gone",
    "UNIQUE constraint failed: users.mail",
    "CHECK constraint failed: lo < hi",
    "rows of posts refer to it",
  ]);
  expect(answer.written).toEqual([]);
  expect(a.tryWrite("app", "UPDATE users SET lo = 9 WHERE id = 2")).toBeNull();
});

test("UN04: a row whose key was changed is never there twice, or not at all", async () => {
  const { a, b } = start(simple);
  a.write("app", "INSERT INTO t (id, v) VALUES (1, 'one'), (2, 'two'), (3, 'three')");
  const bad = a.write("bad", "UPDATE t SET id = id + 10");
  b.write(
    "app",
    "UPDATE t SET v = 'later' WHERE id = 11",
    "INSERT INTO t (id, v) VALUES (2, 'new')",
  );
  await a.revert([bad]);
  expect(b.rows("SELECT id, v FROM t ORDER BY id")).toEqual([
    [2, "new"],
    [3, "three"],
    [11, "later"],
    [12, "two"],
  ]);
});

test("UN04: MAX and MIN cannot go back in a living row, and are listed; a deleted row returns with them", async () => {
  const { a } = start(
    "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT, hi INTEGER MAX, lo INTEGER MIN)",
  );
  a.write("app", "INSERT INTO t VALUES (1, 'one', 5, 5), (2, 'two', 5, 5)");
  a.write("bad", "UPDATE t SET v = 'bad', hi = 9, lo = 1");
  a.write("bad", "DELETE FROM t WHERE id = 2");
  const { kept } = await a.revert({ token: "bad" });
  expect(kept).toMatchObject(["hi", "lo"].map((column) => ({ column, reason: /merge policy/ })));
  expect(a.rows(all)).toEqual([
    [1, "one", 9, 1],
    [2, "two", 5, 5],
  ]);
});

test("UN04: a custom policy's value stays in a living row, and a deleted row returns with the good writes", async () => {
  const join = (x: string, y: string) => [...new Set((x + y).split(""))].sort().join("");
  installPolicies({ letters: { join, version: "1" } });
  onTestFinished(() => installPolicies({}));
  const { a, b } = start(
    "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT /* patina: merge letters */)",
  );
  a.write("app", "INSERT INTO t VALUES (1, 'a'), (2, 'a'), (3, NULL)");
  a.write("bad", "UPDATE t SET v = 'x' WHERE id < 3");
  a.write("bad", "DELETE FROM t WHERE id > 1");
  expect(reasons(await a.revert({ token: "bad" }))).toEqual([expect.stringContaining("policy")]);
  expect(b.rows(all)).toEqual([
    [1, "ax"],
    [2, "a"],
    [3, null],
  ]);
});

test("UN08: a reset is brought back although one that changed nothing has followed it", async () => {
  const { a } = start(simple);
  a.write("app", "INSERT INTO t VALUES (1, NULL, 100)");
  const bad = [1, 2].map(() => a.write("bad", "UPDATE t SET n = counter_reset(1)"));
  const again = await a.revert((await a.revert(bad)).written);
  expect(a.rows(all)).toEqual([[1, null, 1]]);
  await a.revert(again.written);
  expect(a.rows(all)).toEqual([[1, null, 100]]);
});

test("UN02: in a table of whole rows, a later update keeps the whole row", async () => {
  const { a, b } = start("CREATE TABLE t /* patina: whole rows */ (id INTEGER PRIMARY KEY, v, w)");
  a.write("app", "INSERT INTO t VALUES (1, 'v', 'w'), (2, 'v', 'w')");
  const bad = a.write("bad", "UPDATE t SET v = 'bad'");
  b.write("app", "UPDATE t SET w = 'later' WHERE id = 2");
  await a.revert([bad]);
  expect(b.rows(all)).toEqual([
    [1, "v", "w"],
    [2, "bad", "later"],
  ]);
});

test("UN09: rows of a regional table are reverted only in their region", async () => {
  const regional = simple.replace("t (", "t /* patina: regional */ (");
  const { a, b } = start(regional, ["eu", "us"]);
  a.write("app", "INSERT INTO t VALUES (1, 'good', 0)");
  const bad = a.write("bad", "UPDATE t SET v = 'bad', n = n + 1");
  await expect(b.revert([bad])).rejects.toThrow("wrote to the tables of region eu");
  expect((await b.revert({ token: "bad" })).notes).toEqual([
    "1 transaction of a wrote to the tables of region eu; run the command there too",
  ]);
  const { written } = await a.revert([bad]);
  expect(a.rows(all)).toEqual([[1, "good", 0]]);
  await a.revert(written);
  expect(a.rows(all)).toEqual([[1, "bad", 1]]);
});

test("UN09: it refuses without the history, and says whose is missing", async () => {
  const { cluster, a, b } = start(
    `${simple}; CREATE TABLE s /* patina: no history */ (id INTEGER PRIMARY KEY)`,
  );
  const mixed = a.write("mixed", "INSERT INTO t (id) VALUES (9)", "INSERT INTO s VALUES (1)");
  await expect(a.revert([mixed])).rejects.toThrow(
    `a has not recorded all that ${mixed} wrote to table s`,
  );
  const secret = a.write("mixed", "DELETE FROM s");
  await expect(a.revert([secret])).rejects.toThrow(`the rows of ${secret} have no history`);
  await expect(a.revert(["a:99"])).rejects.toThrow("a:99 is not in the history of a");
  await expect(a.revert(["z:1"])).rejects.toThrow("no member is named z");
  await expect(a.revert(["a:2-1"])).rejects.toThrow("names no transaction");

  a.write("bad", "INSERT INTO t (id) VALUES (1)");
  const theirs = b.write("bad", "INSERT INTO t (id) VALUES (2)");
  cluster.cutOff = b;
  await expect(a.revert([theirs])).rejects.toThrow("b is down, and only it has the history");
  await expect(a.revert({ token: "bad" })).rejects.toThrow("the history is incomplete: b is down");
  const { notes } = await a.revert({ token: "bad" }, { allowsIncomplete: true });
  expect(notes).toEqual(["b is down", expect.stringContaining("are lost, unless they have")]);
  expect(a.rows("SELECT id FROM t").flat()).toEqual([2, 9]);

  b.store.engine.history?.files.erase();
  await expect(b.revert([theirs])).rejects.toThrow("is not in the history of b, which begins at");
});

test("it deletes no row that an absent member may have updated", async () => {
  const { cluster, a, b } = start(simple);
  const bad = a.write("bad", "INSERT INTO t (id, v) VALUES (1, 'bad'), (2, 'bad')");
  cluster.cutOff = b;
  b.write("app", "UPDATE t SET v = 'later' WHERE id = 1");
  for (const applies of [false, true])
    await expect(a.revert([bad], { applies })).rejects.toThrow("would be lost: b is down");
  const forced = await a.revert([bad], { applies: false, allowsIncomplete: true });
  expect(forced.notes).toEqual([expect.stringContaining("are lost, unless they have")]);
  cluster.cutOff = null;
  await a.revert([bad]);
  expect(a.rows(all)).toEqual([[1, "later", 0]]);
});

test("a node that is catching up after a restore counts as absent, since it cannot tell which of its writes are lost", async () => {
  const { a, b } = start(simple);
  b.write("bad", "INSERT INTO t (id) VALUES (1)");
  b.store.renew("f".repeat(32) as typeof b.store.actor);
  vi.spyOn(b.store.engine.actors, "find").mockReturnValue(undefined);
  b.unreadable = "the node has not joined yet";
  await expect(a.revert({ token: "bad" })).rejects.toThrow(/incomplete: b .*not joined yet/);
});

test("UN09: it follows a rename and an added column, and refuses after a change of a type or of the key", async () => {
  const { cluster, a } = start("CREATE TABLE t (id INTEGER NOT NULL PRIMARY KEY, v TEXT)");
  const change = (table: string): void => {
    a.send(a.store.changeSchema(Date.now(), [`CREATE TABLE ${table}`], { mayDrop: () => true }));
    cluster.sync();
  };
  a.write("app", "INSERT INTO t VALUES (1, '1'), (2, '2')");
  const [first, second] = [1, 2].map((id) => [a.write("bad", `DELETE FROM t WHERE id = ${id}`)]);
  change("t (id INTEGER NOT NULL PRIMARY KEY, w /* patina: was v */ TEXT, x DEFAULT 7)");
  await a.revert(first ?? []);
  expect(a.rows("SELECT id, w, x FROM t")).toEqual([[1, "1", 7]]);
  change("t (id INTEGER NOT NULL PRIMARY KEY, w INTEGER, x DEFAULT 7)");
  await expect(a.revert(second ?? [])).rejects.toThrow(
    "the schema has changed too much: column t.w",
  );
  change("t (id INTEGER NOT NULL, w INTEGER NOT NULL, x DEFAULT 7, PRIMARY KEY (w, id))");
  await expect(a.revert(second ?? [])).rejects.toThrow("table t was dropped, or got another key");
});

test("UN07: a transaction that fills several pages is reverted whole, and once", async () => {
  const { a, b } = start(simple);
  const numbers = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT 300)";
  a.write("app", `INSERT INTO t ${numbers} SELECT i, printf('%.9000c', 'x'), i FROM s`);
  a.write("bad", "DELETE FROM t");
  b.write("bad", "INSERT INTO t (id) VALUES (999)");
  const { tables, changes } = await b.revert({ token: "bad" }, { limit: 1000 });
  expect(tables).toMatchObject([{ inserted: 300, deleted: 1 }]);
  expect(changes.length).toBeLessThan(300);
  expect((await a.revert({ token: "bad" })).written).toEqual([]);
  expect(a.rows("SELECT count(*), sum(n), min(length(v)) FROM t")).toEqual([[300, 45_150, 9000]]);
});
