/** Changes of the schema that copy rows: another key, another merge policy, another default, undo. */
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import type { Chunk } from "../../../../../../core/node/store.ts";
import { findUnseen } from "../../../../../../core/rejoin/unseen.ts";
import { writeUnseen } from "../../../../../../core/rejoin/write-unseen.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { testFolder } from "../../../../../support/folders.ts";
import { ask, fullState, sql, sync } from "../stores.ts";
import { deliver } from "../../../../../contract/actors.ts";
import { undoNext } from "../../../../../support/undo-next.ts";

const destructive = { destructive: true };
const files = (text: string) => [{ name: "s.sql", text }];
const apply = (node: NodeStore, text: string) => node.changeSchema(files(text), destructive);
const keyed = (key: string, more = "v TEXT") =>
  `CREATE TABLE t (id INTEGER NOT NULL, k TEXT NOT NULL, ${more}, PRIMARY KEY (${key}));`;
const counter = "n INTEGER COUNTER NOT NULL DEFAULT 0";

function open(letter: string, path = ":memory:"): NodeStore {
  const actor = actorId(letter.repeat(32));
  const node = new NodeStore({ path, actor, schema: null, synchronous: "off" }, () => {});
  onTestFinished(() => node.sqlite.close());
  return node;
}

/** Two nodes with this schema and these rows. `meet` exchanges all, and gives what a query finds on both. */
function pair(schema: string, statements: string[], b = open("b")) {
  const a = open("a");
  const meet = (query = "SELECT * FROM t ORDER BY id") => {
    do {
      sync(a.sqlite, b.sqlite, Date.now());
      sync(b.sqlite, a.sqlite, Date.now());
    } while ([...a.carry(), ...b.carry()].length > 0);
    expect(fullState(b.sqlite)).toEqual(fullState(a.sqlite));
    expect([...a.sqlite.check(), ...b.sqlite.check()]).toEqual([]);
    expect(ask(b.sqlite, query)).toEqual(ask(a.sqlite, query));
    return ask(a.sqlite, query);
  };
  apply(a, schema);
  sql(a.sqlite, ...statements);
  meet("SELECT 1");
  return { a, b, meet };
}

test("SC12: no trigger fires for a copied row, and none keeps it out", () => {
  const account = "CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER);";
  const triggers = `
    CREATE TRIGGER pay AFTER INSERT ON t BEGIN UPDATE account SET balance = balance - 30; END;
    CREATE TRIGGER guard BEFORE INSERT ON t WHEN (SELECT balance FROM account) < 50
      BEGIN SELECT RAISE(ABORT, 'too poor'); END;`;
  const { a, b, meet } = pair(account + keyed("id") + triggers, [
    "INSERT INTO account VALUES (1, 100)",
    "INSERT INTO t VALUES (1, 'a', 'x'), (2, 'b', 'y')",
  ]);
  const state = "SELECT balance, (SELECT count(*) FROM t) FROM account";
  sql(b.sqlite, "UPDATE account SET balance = 70", "INSERT INTO t VALUES (3, 'c', 'late')");
  apply(a, account + keyed("k") + triggers);
  expect(meet(state)).toEqual([[40, 3]]);
  apply(a, account);
  meet("SELECT 1");
  undoNext(b);
  expect(meet(state)).toEqual([[40, 3]]);
});

test("SC12: a full-text index has each copied row once", () => {
  const search = `CREATE VIRTUAL TABLE words USING fts5 (v, content = 't');
    CREATE TRIGGER add_words AFTER INSERT ON t BEGIN INSERT INTO words (rowid, v) VALUES (new.rowid, new.v); END;
    CREATE TRIGGER drop_words AFTER DELETE ON t BEGIN
      INSERT INTO words (words, rowid, v) VALUES ('delete', old.rowid, old.v); END;`;
  const { a, meet } = pair(keyed("id") + search, [
    "INSERT INTO t VALUES (2, 'a', 'red'), (7, 'b', 'blue')",
  ]);
  apply(a, keyed("k") + search);
  expect(meet("SELECT k FROM words('red') JOIN t ON t.rowid = words.rowid")).toEqual([["a"]]);
});

test("SC12: the same change on both sides of a partition counts no value twice, and a delete ends its own side's copy", () => {
  for (const key of ["id", "k"]) {
    const next = keyed(key, `v TEXT, ${counter}`);
    const { a, b, meet } = pair(keyed("id", "v TEXT, n INTEGER"), [
      "INSERT INTO t VALUES (1, 'a', 'old', 1000), (2, 'b', 'old', 0)",
    ]);
    sql(a.sqlite, "INSERT INTO t VALUES (3, 'c', 'short-lived', 0)");
    apply(a, next);
    sql(a.sqlite, "UPDATE t SET n = n + 1, v = 'new'", "DELETE FROM t WHERE id > 1");
    apply(b, next);
    sql(b.sqlite, "UPDATE t SET n = n + 10");
    expect(meet()).toEqual([[1, "a", "new", 1011], ...(key === "k" ? [[2, "b", "old", 10]] : [])]);
    sql(a.sqlite, "DELETE FROM t");
    expect(meet()).toEqual([]);
  }
});

test.each([0, 1])(
  "SC12: a recreated column counts once in a row with two generations, and outlasts either (%i)",
  (deleter) => {
    const plain = keyed("id", "n INTEGER");
    const { a, b, meet } = pair(plain, []);
    const third = open("c");
    const inserter = [a, b][deleter] as NodeStore;
    for (const { sqlite } of [a, b]) sql(sqlite, "INSERT INTO t VALUES (1, 'a', 7)");
    sync(inserter.sqlite, third.sqlite);
    meet();
    apply(a, keyed("id", counter));
    expect(meet()).toEqual([[1, "a", 7]]);
    sql(third.sqlite, "DELETE FROM t");
    sync(third.sqlite, a.sqlite);
    expect(meet()).toEqual([[1, "a", 7]]);
  },
);

test("SC12: a new key and a filled column make one generation of each row", () => {
  const { a, meet } = pair(keyed("id"), ["INSERT INTO t VALUES (1, 'a', 'x')"]);
  apply(a, keyed("k", "v TEXT, w INTEGER NOT NULL DEFAULT (abs(-4))"));
  expect(meet()).toEqual([[1, "a", "x", 4]]);
});

test("SC11: a late write waits for the copy of its row by a node that has changed the key again", () => {
  const { a, b, meet } = pair(keyed("id"), []);
  const [c, d] = [open("c"), open("d")];
  const hand = (from: NodeStore, to: NodeStore) => {
    sync(from.sqlite, to.sqlite, Date.now());
    to.carry();
  };
  hand(a, c);
  sql(c.sqlite, "INSERT INTO t VALUES (1, 'a', 'x')");
  hand(c, d);
  sql(d.sqlite, "UPDATE t SET v = 'later'");
  apply(a, keyed("k"));
  meet();
  apply(b, keyed("k, id"));
  for (const [from, to] of [
    [a, c],
    [c, a],
    [b, a],
    [a, d],
    [d, a],
  ] as const)
    hand(from, to);
  expect(meet()).toEqual([[1, "a", "later"]]);
});

test("SC15: a row that is both copied and adopted counts once, and one delete ends it", () => {
  const { a, b, meet } = pair(keyed("id", counter), []);
  apply(a, keyed("k", counter));
  sql(b.sqlite, "INSERT INTO t VALUES (1, 'a', 5)");
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    sync(from.sqlite, to.sqlite, Date.now());
    to.carry();
  }
  b.adoptRows();
  for (const { sqlite } of [a, b]) sql(sqlite, "UPDATE t SET n = n + 1");
  expect(meet()).toEqual([[1, "a", 7]]);
  sql(b.sqlite, "DELETE FROM t");
  expect(meet()).toEqual([]);
});

test("SC08, SC12: an undo on both sides of a partition restores a counter once, to its old value", () => {
  const { a, b, meet } = pair(keyed("id", `${counter}, v TEXT`), [
    "INSERT INTO t VALUES (1, 'a', 1000, 'x')",
  ]);
  apply(a, keyed("id"));
  meet();
  for (const node of [a, b]) undoNext(node);
  expect(meet()).toEqual([[1, "a", 1000, "x"]]);
});

test("SC08, SC12: a table that both sides of a partition restore has the writes of both, once", () => {
  const { a, b, meet } = pair(keyed("id", counter), ["INSERT INTO t VALUES (1, 'a', 1000)"]);
  apply(a, "");
  meet("SELECT 1");
  for (const node of [a, b]) {
    undoNext(node);
    sql(node.sqlite, "UPDATE t SET n = n + 1");
  }
  expect(meet()).toEqual([[1, "a", 1002]]);
});

test("SC08: rows that stood aside are counted, and come back", () => {
  const unique = `${keyed("id")} CREATE UNIQUE INDEX one ON t (v);`;
  const other = "CREATE TABLE other (id INTEGER PRIMARY KEY)";
  const { a, meet } = pair(keyed("id"), ["INSERT INTO t VALUES (1, 'a', 'x'), (2, 'b', 'x')"]);
  apply(a, unique);
  expect(a.planSchema(files(other)).loses).toEqual(["table t: 2 rows"]);
  apply(a, other);
  undoNext(a, destructive);
  apply(a, keyed("id"));
  expect(meet()).toHaveLength(2);
});

test("SC12: a copied row that SQLite refuses stands aside", () => {
  const { a, meet } = pair(keyed("id"), ["INSERT INTO t VALUES (1, 'a', NULL), (2, 'b', 'x')"]);
  apply(a, keyed("k", "v TEXT NOT NULL"));
  sql(a.sqlite, "INSERT INTO t VALUES (3, 'c', 'y')");
  expect(meet("SELECT id FROM t ORDER BY id")).toEqual([[2], [3]]);
  expect(meet("SELECT id FROM patina_aside_t")).toEqual([[1]]);
});

test("SC10: two different keys on both sides of a cut make two tables, and no row is lost", () => {
  const { a, b, meet } = pair(keyed("id"), ["INSERT INTO t VALUES (1, 'a', 'x')"]);
  apply(a, keyed("k"));
  apply(b, keyed("id, k"));
  sql(a.sqlite, "INSERT INTO t VALUES (2, 'b', 'x')");
  sql(b.sqlite, "INSERT INTO t VALUES (3, 'c', 'x')");
  expect(meet("SELECT id FROM t UNION ALL SELECT id FROM t_2 ORDER BY 1").flat()).toEqual([
    1, 1, 2, 3,
  ]);
  for (const node of [a, b]) expect(node.schemaTrouble().join()).toContain("it was renamed to t_2");
});

test.each([
  [keyed("k"), keyed("id, k")],
  [keyed("id, k"), "CREATE TABLE t (id INTEGER NOT NULL, k TEXT NOT NULL PRIMARY KEY, v TEXT);"],
  ["CREATE TABLE t (id INTEGER NOT NULL, k TEXT NOT NULL PRIMARY KEY, v TEXT);", keyed("id, k")],
])("SC01: a table created concurrently on two nodes ends up with one key: %s %s", (...tables) => {
  // Its name sorts before that of a table which is set aside.
  const [one = "", two = ""] = tables.map((text) => text.replace("TABLE t", "TABLE h"));
  const { a, b, meet } = pair(keyed("id"), []);
  apply(a, keyed("id") + one);
  apply(b, keyed("id") + two);
  for (const { sqlite } of [a, b]) sql(sqlite, "INSERT INTO h VALUES (1, 'a', 'x')");
  expect(meet("SELECT * FROM h")).toEqual([[1, "a", "x"]]);
});

test("SC11: columns that another node adds or renames meanwhile come along, with their values", () => {
  const { a, b, meet } = pair(keyed("id"), ["INSERT INTO t VALUES (1, 'a', 'x')"]);
  apply(a, keyed("k"));
  apply(b, keyed("id", "value /* patina: was v */ TEXT, w TEXT"));
  sql(b.sqlite, "UPDATE t SET w = 'one'", "INSERT INTO t VALUES (2, 'b', 'y', 'two')");
  expect(meet("SELECT value, w FROM t ORDER BY id")).toEqual([
    ["x", "one"],
    ["y", "two"],
  ]);
  apply(a, keyed("k", "v /* patina: was value */ TEXT"));
  expect(meet("SELECT v, * FROM t WHERE id = 1")).toEqual([["x", 1, "a", "x"]]);
});

test("SC12: a new default changes no existing row", () => {
  const { a, b, meet } = pair(keyed("id"), ["INSERT INTO t VALUES (1, 'a', 'x'), (2, 'b', 'x')"]);
  apply(a, keyed("id", "v TEXT, tier TEXT DEFAULT 'free'"));
  meet();
  sql(b.sqlite, "UPDATE t SET tier = 'team' WHERE id = 2");
  apply(a, keyed("id", "v TEXT, tier TEXT DEFAULT 'pro'"));
  sql(a.sqlite, "INSERT INTO t (id, k) VALUES (3, 'c')");
  expect(meet("SELECT tier FROM t ORDER BY id").flat()).toEqual(["free", "team", "pro"]);
});

test("SC13: a reader sees all rows at every moment, in whatever order the versions come, and over a crash", () => {
  const folder = testFolder();
  const path = join(folder, "b.db");
  const fill = `WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 5000)
    INSERT INTO t SELECT x, 'k' || x, 'v' FROM c`;
  const { a, b } = pair(keyed("id"), [fill], open("b", path));
  const [first, ...rest] = apply(a, keyed("k")).versions.flatMap(({ chunks }) => chunks);
  for (const chunk of rest.toReversed()) deliver(b.sqlite, [chunk], {}, Date.now());
  b.sqlite.abandon();

  const { sqlite } = open("b", path);
  const reader = new Database(path, { readonly: true });
  const seen = new Set<unknown>();
  const { changes } = sqlite.engine;
  const committed = changes.committed.bind(changes);
  changes.committed = (id) => {
    seen.add(reader.prepare("SELECT count(*) FROM t").pluck().get());
    committed(id);
  };
  expect(sqlite.tables[0]?.keyColumns).toEqual([0]);
  deliver(sqlite, [first as Chunk], {}, Date.now());
  changes.committed = committed;
  reader.close();
  expect([...seen]).toEqual([5000]);
  expect(sqlite.summary()).toEqual(a.sqlite.summary());
  expect(sql(sqlite, "DELETE FROM t WHERE k = 'k1'")).toHaveLength(1);
});

test("SC13: if the disk fills at any point of a key change, no row is lost and the change is atomic", () => {
  const fill = `WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 300)
    INSERT INTO t SELECT x, 'k' || x, hex(randomblob(100)) FROM c`;
  const ends = new Set<string>();
  for (let room = 0; !ends.has("done"); room += 30) {
    const { a, meet } = pair(keyed("id"), [fill]);
    const { db } = a.sqlite.engine;
    const before = a.sqlite.holdings();
    db.pragma(`max_page_count = ${(db.pragma("page_count", { simple: true }) as number) + room}`);
    try {
      ends.add(
        apply(a, keyed("k")).news.join().includes("lacks the disk space") ? "unfinished" : "done",
      );
    } catch (error) {
      expect([String(error), a.sqlite.holdings()]).toEqual([
        expect.stringMatching(/full/i),
        before,
      ]);
      ends.add("refused");
    }
    db.pragma("max_page_count = 100000");
    sql(a.sqlite, "INSERT INTO t VALUES (0, 'meanwhile', '')");
    a.maintenance.run(Date.now(), false);
    expect(a.schemaTrouble()).toEqual([]);
    expect(meet("SELECT count(*) FROM t")).toEqual([[301]]);
  }
  expect(ends).toEqual(new Set(["refused", "unfinished", "done"]));
});

test("CT06: a key change by a node that was left behind is left out, and reverts no write of the others", () => {
  const other = "CREATE TABLE other (id INTEGER PRIMARY KEY);";
  const { a, b } = pair(keyed("id") + other, ["INSERT INTO t VALUES (1, 'a', 'x'), (2, 'b', 'x')"]);
  apply(b, keyed("k") + other);
  sql(b.sqlite, "INSERT INTO t VALUES (3, 'c', 'x')", "INSERT INTO other VALUES (1)");
  sql(a.sqlite, "DELETE FROM t WHERE id = 2", "UPDATE t SET v = 'new'");
  a.sqlite.renew(actorId("c".repeat(32)));
  const { leftOut } = writeUnseen(findUnseen(b.sqlite, a.sqlite, Date.now()));
  // They are listed by timestamp, and `sql` writes in the past, as if the clock had been set back.
  expect(leftOut.toSorted((x, y) => x.action.localeCompare(y.action))).toMatchObject([
    { action: "schema" },
    { table: "t", key: new Map([["k", "c"]]), action: "write", reason: "schema changed" },
  ]);
  expect(ask(a.sqlite, "SELECT * FROM t, other")).toEqual([[1, "a", "new", 1]]);
  expect(a.quarantined()).toEqual([]);
});

test("HL10: a left-behind node's new table gets the row that it wrote after its clock was set back", () => {
  const { a, b } = pair(keyed("id"), []);
  apply(b, `${keyed("id")} CREATE TABLE other (id INTEGER PRIMARY KEY);`);
  sql(b.sqlite, "INSERT INTO other VALUES (1)");
  a.sqlite.renew(actorId("c".repeat(32)));
  writeUnseen(findUnseen(b.sqlite, a.sqlite, Date.now()));
  expect([ask(a.sqlite, "SELECT * FROM other"), a.quarantined()]).toEqual([[[1]], []]);
});

test("CN01: the rows of a canary table are neither copied nor dropped", () => {
  const { a } = pair(keyed("id"), []);
  a.orderCanary({ order: "start", tables: ["t"], first: ["a"] });
  for (const next of [keyed("k"), keyed("id", "w TEXT")]) {
    expect(() => apply(a, next)).toThrow("patina canary stop t");
  }
  expect(apply(a, keyed("id", "v TEXT, w TEXT")).news).toEqual(["added: 1 column (t.w)"]);
});
