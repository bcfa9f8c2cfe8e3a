/** Changes of the schema on nodes that are apart, began with files, or are gone; and what an undo restores afterwards. */
import { expect, onTestFinished, test, vi } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { findUnseen } from "../../../../../../core/rejoin/unseen.ts";
import { writeUnseen } from "../../../../../../core/rejoin/write-unseen.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { ask, fullState, sql, sync } from "../stores.ts";
import { undoNext } from "../../../../../support/undo-next.ts";

const destructive = { destructive: true };
const files = (text: string) => [{ name: "s.sql", text }];
const apply = (node: NodeStore, text: string) => node.changeSchema(files(text), destructive);
const z = "CREATE TABLE z (id INTEGER PRIMARY KEY);";

function open(letter: string, text = ""): NodeStore {
  const actor = actorId(letter.repeat(32));
  const node = new NodeStore({ path: ":memory:", actor, schema: files(text) }, () => {});
  onTestFinished(() => node.sqlite.close());
  return node;
}

/** Exchanges everything. @returns the rows of `t`, which are the same on all nodes */
function meet(...nodes: NodeStore[]): unknown {
  do {
    for (const from of nodes)
      for (const to of nodes) if (from !== to) sync(from.sqlite, to.sqlite, Date.now());
  } while (nodes.flatMap((node) => node.carry()).length > 0);
  const { sqlite: first } = nodes[0] as NodeStore;
  for (const { sqlite } of nodes)
    expect([fullState(sqlite), sqlite.check()]).toEqual([fullState(first), []]);
  return ask(first, "SELECT * FROM t ORDER BY id");
}

const t = "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT, w TEXT);";
const changed =
  "CREATE TABLE t (id INTEGER PRIMARY KEY, x /* patina: was v */ TEXT, w INTEGER); CREATE TABLE f /* patina: was e */ (id INTEGER PRIMARY KEY);";
const fromFiles = `${t} CREATE TABLE e (id INTEGER PRIMARY KEY); CREATE INDEX by_w ON t (w);`;
const namesOn = ({ sqlite }: NodeStore) =>
  ask(
    sqlite,
    `SELECT s.name, (SELECT group_concat(name || ' ' || type) FROM pragma_table_info(s.name)) FROM sqlite_schema AS s
     WHERE name IN ('t', 'e', 'f', 'z', 'by_w') ORDER BY 1`,
  );
const both = [
  ["f", "id INTEGER"],
  ["t", "id INTEGER,x TEXT,w INTEGER"],
  ["z", "id INTEGER"],
];

test.each(["before", "after"])(
  "SC14: a change reverts nothing that it does not touch, in tables created from files %s the first one",
  (when) => {
    const [a, b] = [open("a"), open("b")];
    const p = when === "after" ? "CREATE TABLE p (id INTEGER PRIMARY KEY);" : "";
    apply(a, p);
    sync(a.sqlite, b.sqlite);
    for (const node of [a, b]) node.migrate(files(p + fromFiles));
    apply(a, p + changed);
    apply(b, p + fromFiles.replace("ON t (w)", "ON t(w)") + z);
    meet(a, b);
    expect([a, b].map(namesOn)).toEqual([both, both]);
  },
);

test("SC14, CT06: nor does it take back the change of a node that was left behind", () => {
  const [a, b] = [open("a", fromFiles), open("b", fromFiles)];
  apply(a, changed);
  apply(b, fromFiles + z);
  b.sqlite.renew(actorId("c".repeat(32)));
  expect(writeUnseen(findUnseen(a.sqlite, b.sqlite, Date.now())).leftOut).toEqual([]);
  expect(namesOn(b)).toEqual(both);
});

const narrow = t.replace(", w TEXT", "");

function collect(...nodes: NodeStore[]): void {
  for (const { sqlite } of nodes) {
    const stable = sqlite.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
    const era = sqlite.collection.era + 1;
    sqlite.keepCollection({ era, stable, members: [], free: true, erases: true, agreed: null });
    while (sqlite.forgetDead(100));
  }
}

test.each([
  ["the same node", 0, false, false],
  ["another node", 1, false, false],
  ["another node, after the tombstone was purged", 1, true, false],
  ["another node, before the table was dropped and brought back", 1, false, true],
])("SC08: a row reinserted by %s gets no value from the deleted one", (_, who, forgets, drops) => {
  const [a, b] = [open("a", t), open("b", t)];
  const writer = ([a, b][who] as NodeStore).sqlite;
  sql(a.sqlite, "INSERT INTO t VALUES (1, 'ann', 'of ann'), (2, '', ''), (3, 'di', 'of di')");
  sql(a.sqlite, "DELETE FROM t WHERE id = 2");
  sql(a.sqlite, "INSERT INTO t VALUES (2, 'cy', 'of cy')");
  meet(a, b);
  apply(a, narrow);
  meet(a, b);
  sql(writer, "DELETE FROM t WHERE id = 1", "UPDATE t SET v = upper(v)");
  meet(a, b);
  if (forgets) collect(a, b);
  sql(writer, "INSERT INTO t VALUES (1, 'bob')");
  meet(a, b);
  if (drops) {
    apply(a, z);
    undoNext(a, destructive);
    sql(a.sqlite, "DELETE FROM t WHERE id = 3");
    meet(a, b);
    collect(a, b);
    sql(a.sqlite, "INSERT INTO t VALUES (3, 'DI')");
  }
  undoNext(a);
  expect(meet(a, b)).toEqual([
    [1, "bob", null],
    [2, "CY", "of cy"],
    [3, "DI", drops ? null : "of di"],
  ]);
});

test("SC08: the first change can be undone only by a node that was up with the same tables", () => {
  const [a, b, empty] = [open("a", t), open("b", t), open("c")];
  sql(a.sqlite, "INSERT INTO t VALUES (1, 'ann', 'of ann')");
  meet(a, b);
  apply(a, narrow);
  vi.setSystemTime(Date.now() + 3);
  onTestFinished(() => void vi.useRealTimers());
  const later = open("d", t);
  meet(a, b, empty, later);
  for (const node of [empty, later])
    expect(() => undoNext(node, destructive)).toThrow(
      /^this node has no undo data .* ask the node/,
    );
  undoNext(b);
  expect(meet(a, b, empty, later)).toEqual([[1, "ann", "of ann"]]);
});

test("SC08: an undo drops no table without permission, even if it is empty here", () => {
  const a = open("a", t);
  apply(a, t + z);
  expect(() => undoNext(a)).toThrow(/z: 0 rows; other nodes may have more .* --allow-destr/);
});

const keyed = (key: string, n = "n INTEGER COUNTER NOT NULL DEFAULT 0") =>
  `CREATE TABLE t (id INTEGER NOT NULL, k TEXT NOT NULL, v TEXT, ${n}, PRIMARY KEY (${key}));`;

test.each(["the writer", "a new node"])(
  "SC15: rows that wait for a lost node are adopted by %s",
  (who) => {
    const [a, b, c] = [open("a", keyed("id")), open("b", keyed("id")), open("c", keyed("id"))];
    for (const [i, k] of ["a", "b", "c", "d", "e"].entries())
      sql(a.sqlite, ["INSERT INTO t VALUES (?, ?, 'old', 1)", i + 1, k]);
    meet(a, b, c);
    sql(a.sqlite, "UPDATE t SET n = n + 1", "UPDATE t SET v = 'maker' WHERE id = 2");
    apply(a, keyed("k"));
    meet(a, b);
    sql(b.sqlite, "UPDATE t SET n = n + 1", "DELETE FROM t WHERE id = 5");
    sql(
      c.sqlite,
      "UPDATE t SET v = 'late' WHERE id IN (1, 5)",
      "UPDATE t SET k = 'moved' WHERE id = 2",
      "DELETE FROM t WHERE id = 3",
      "INSERT INTO t VALUES (6, 'f', 'new', 7), (7, 'd', 'no place', 0)",
    );
    const fresh = open("d");
    meet(b, c, fresh);
    expect(c.schemaTrouble().join()).toMatch(/6 rows written .* patina schema adopt/);
    const node = who === "the writer" ? c : fresh;
    expect(node.adoptRows().news.join()).toMatch(/adopted 5 rows .*; 1 left out/);
    expect(meet(b, c, fresh)).toEqual([
      [1, "a", "late", 3],
      [2, "moved", "maker", 3],
      [4, "d", "old", 3],
      [6, "f", "new", 7],
    ]);
    expect([b.sqlite.schemaChanges.late.waiting(), b.adoptRows().news]).toEqual([[], []]);
  },
);

test("SC15: the values of a column with a new merge policy are adopted too", () => {
  const before = keyed("id", "n INTEGER");
  const [a, b] = [open("a", before), open("b", before)];
  sql(a.sqlite, "INSERT INTO t VALUES (1, 'a', '', 1)");
  meet(a, b);
  apply(a, keyed("id"));
  sql(b.sqlite, "UPDATE t SET n = 4", "INSERT INTO t VALUES (2, 'b', '', 5)");
  sync(a.sqlite, b.sqlite, Date.now());
  b.carry();
  b.adoptRows();
  expect(meet(a, b)).toEqual([
    [1, "a", "", 4],
    [2, "b", "", 5],
  ]);
});

test.each([
  ["merge policy", "id INTEGER PRIMARY KEY, v INTEGER MAX"],
  ["type of the key", "id TEXT NOT NULL PRIMARY KEY, v INTEGER"],
])("CT33: if two create a table with another %s, stripped rows are kept too", (_, columns) => {
  const [stripped, whole] = [true, false].map((strips) => {
    const [a, b] = [open("a"), open("b")];
    apply(a, "CREATE TABLE t (id INTEGER PRIMARY KEY, v INTEGER);");
    sql(a.sqlite, "INSERT INTO t VALUES (1, 10), (2, 20)");
    sql(a.sqlite, "UPDATE t SET v = 30 WHERE id = 2");
    apply(b, `CREATE TABLE t (${columns});`);
    if (strips) collect(a);
    sync(b.sqlite, a.sqlite, Date.now());
    expect(a.sqlite.check()).toEqual([]);
    return ask(a.sqlite, "SELECT *, (SELECT sql FROM sqlite_schema WHERE name = 't') FROM t");
  });
  expect(whole?.[1]).toEqual([
    expect.anything(),
    30,
    expect.stringContaining(columns.replace(", ", ",\n  ")),
  ]);
  expect(stripped).toEqual(whole);
});
