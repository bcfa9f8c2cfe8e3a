/** An undo restores everything or nothing: on nodes that were behind, and for local tables. */
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { installSnapshot } from "../../../../../../runtime/engine/writer/rebuild/install-snapshot.ts";
import { testFolder } from "../../../../../support/folders.ts";
import { ask, fullState, sql, sync } from "../stores.ts";
import { undoNext } from "../../../../../support/undo-next.ts";

const destructive = { destructive: true };
const z = "CREATE TABLE z (id INTEGER PRIMARY KEY);";
const t = "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT, w TEXT);";
const apply = (node: NodeStore, text: string) =>
  node.changeSchema([{ name: "s.sql", text: z + text }], destructive);

/** Nodes a, b and c with this schema. */
function cluster(text: string): [NodeStore, NodeStore, NodeStore] {
  const nodes = ["a", "b", "c"].map((name) => {
    const options = { path: ":memory:", actor: actorId(name.repeat(32)), name, schema: [] };
    const node = new NodeStore(options, () => {});
    onTestFinished(() => node.sqlite.close());
    return node;
  }) as [NodeStore, NodeStore, NodeStore];
  apply(nodes[0], text);
  meet(...nodes);
  return nodes;
}

function meet(...nodes: NodeStore[]): void {
  do {
    for (const from of nodes)
      for (const to of nodes) if (from !== to) sync(from.sqlite, to.sqlite, Date.now());
  } while (nodes.flatMap((node) => node.carry()).length > 0);
}

/** The rows of `t`, which are the same on all nodes. */
function rowsOn(...nodes: NodeStore[]): unknown {
  meet(...nodes);
  const { sqlite: first } = nodes[0] as NodeStore;
  for (const { sqlite } of nodes)
    expect([fullState(sqlite), sqlite.check()]).toEqual([fullState(first), []]);
  return ask(first, "SELECT * FROM t ORDER BY id");
}

describe.each([
  ["a table", ""],
  ["a column", t.replace(", w TEXT", "")],
  ["a key", "CREATE TABLE t (id INTEGER, v TEXT NOT NULL PRIMARY KEY, w TEXT);"],
])("the undo of %s", (_, next) => {
  test.each(["nothing", "markers"])(
    "SC17: is refused on a node that got %s for some rows",
    (got) => {
      const [a, b, c] = cluster(t);
      sql(b.sqlite, "INSERT INTO t VALUES (1, 'v', 'old')");
      meet(a, b, c);
      sql(b.sqlite, "UPDATE t SET w = 'new'");
      meet(a, b);
      const chunks = apply(a, next).versions.flatMap((version) => version.chunks);
      const markers = got === "markers" ? [{ actor: b.sqlite.actor, from: 2, to: 2 }] : [];
      c.sqlite.receive(Date.now(), chunks, markers);
      meet(a, b, c);
      const before = c.sqlite.holdings();
      expect(() => undoNext(c, destructive)).toThrow(/rows of table t .* with id a{20} \(a\); /);
      expect(c.sqlite.holdings()).toEqual(before);
      undoNext(b, destructive);
      expect(rowsOn(a, b, c)).toEqual([[1, "v", "new"]]);
    },
  );

  test.each(["its actor", "a node that has more"])(
    "SC18: by %s restores writes that had not reached the actor",
    (who) => {
      const [a, b, c] = cluster(t);
      sql(a.sqlite, "INSERT INTO t VALUES (1, 'a', ''), (2, 'b', ''), (3, 'c', '')");
      meet(a, b, c);
      sql(b.sqlite, "UPDATE t SET w = 'of b' WHERE id = 1", "DELETE FROM t WHERE id = 2");
      sql(
        c.sqlite,
        "INSERT INTO t VALUES (4, 'd', 'of c')",
        "UPDATE t SET w = 'of c' WHERE id = 3",
      );
      apply(a, next);
      meet(a, b, c);
      const node = who === "its actor" ? a : b;
      undoNext(node, destructive);
      sql(node.sqlite, "UPDATE t SET w = 'since' WHERE id = 3");
      expect(rowsOn(a, b, c)).toEqual([
        [1, "a", "of b"],
        [3, "c", "since"],
        [4, "d", "of c"],
      ]);
      for (const { sqlite } of [a, b, c]) {
        sqlite.schemaChanges.undoing.discardOldUndo(Date.now());
        expect(ask(sqlite, "SELECT 1 FROM sqlite_schema WHERE name GLOB 'patina_undone*'")).toEqual(
          [],
        );
      }
    },
  );
});

test("SC08: rows that got a default in place of NULL have NULL again", () => {
  const [a, b] = cluster(t.replace(", w TEXT", ""));
  sql(a.sqlite, "INSERT INTO t VALUES (1, 'v')");
  apply(a, t);
  apply(a, t.replace("w TEXT", "w TEXT NOT NULL DEFAULT 'x'"));
  sql(a.sqlite, "INSERT INTO t (id) VALUES (2)");
  undoNext(a);
  expect(rowsOn(a, b)).toEqual([
    [1, "v", null],
    [2, null, "x"],
  ]);
});

test.each(["purging before", "purging after", "a drop and its undo"])(
  "SC08: values that another type has converted come back despite %s",
  (what) => {
    const [a, b] = cluster(t);
    const collect = (): void => {
      for (const { sqlite } of [a, b]) {
        const stable = sqlite.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
        sqlite.keepCollection({
          era: 1,
          stable,
          members: [],
          free: true,
          erases: true,
          agreed: null,
        });
        while (sqlite.forgetDead(100));
      }
    };
    // Small versions are packed, and keep their content.
    sql(a.sqlite, ["INSERT INTO t VALUES (1, '007', ?), (2, '08', '')", "w".repeat(100_000)]);
    sql(a.sqlite, "UPDATE t SET w = ''");
    meet(a, b);
    if (what === "purging before") collect();
    apply(a, t.replace("v TEXT", "v INTEGER"));
    sql(a.sqlite, "UPDATE t SET v = 9 WHERE id = 2");
    meet(a, b);
    if (what === "purging after") collect();
    if (what === "a drop and its undo") {
      apply(a, "");
      undoNext(a);
      meet(a, b);
    }
    undoNext(b);
    expect(rowsOn(a, b)).toEqual([
      [1, "007", ""],
      [2, "9", ""],
    ]);
  },
);

test("SC17: an operator can settle for the rows that a node has", () => {
  const [a, b] = cluster(t);
  sql(a.sqlite, "INSERT INTO t VALUES (1, '', '')");
  meet(a, b);
  sql(a.sqlite, "INSERT INTO t VALUES (2, '', '')");
  b.sqlite.receive(Date.now(), apply(a, "").versions[0]?.chunks ?? [], []);
  expect(() => undoNext(b)).toThrow("--allow-incomplete");
  undoNext(b, { incomplete: true });
  expect(rowsOn(b)).toEqual([[1, "", ""]]);
});

test("SC17: a node that never had the dropped table does not undo the change before instead", () => {
  const [a, b] = cluster("");
  a.migrate([{ name: "s.sql", text: z + t }]);
  apply(a, "");
  meet(a, b);
  expect(() => undoNext(b, destructive)).toThrow("may lack rows of table t");
});

test("SC18: a node that gets the change and its undo together restores its own writes", () => {
  const [a, b] = cluster(t);
  sql(b.sqlite, "INSERT INTO t VALUES (1, 'v', 'w')");
  apply(a, "");
  undoNext(a);
  expect(rowsOn(a, b)).toEqual([[1, "v", "w"]]);
});

describe("what an undo changes", () => {
  const table = (columns: string) => `CREATE TABLE t (id INTEGER PRIMARY KEY, ${columns});`;

  test.each([
    ["INTEGER", "TEXT", "'01067'", "1 value replaced, such as '01067' by 1067"],
    ["REAL", "", "'1.10'", "1 value replaced, such as '1.10' by 1.1"],
    ["INTEGER", "TEXT", "'13'", null],
    ["TEXT", "", "13", null],
  ])(
    "SC20: back to %s from «%s», %s is counted only if it loses something",
    (was, is, value, line) => {
      const [a] = cluster(table(`v ${was}`));
      sql(a.sqlite, "INSERT INTO t VALUES (1, 12)");
      const had = rowsOn(a);
      apply(a, table(`v ${is}`));
      sql(a.sqlite, `INSERT INTO t VALUES (2, ${value})`);
      if (line !== null) expect(() => undoNext(a)).toThrow(`data: column t.v: ${line}; other`);
      undoNext(a, { destructive: line !== null });
      expect(ask(a.sqlite, "SELECT * FROM t WHERE id = 1")).toEqual(had);
    },
  );

  const random = "DEFAULT (hex(randomblob(8)))";
  const evaluated = "column t.w: 3 rows filled with its DEFAULT, evaluated now";
  const empty = "column t.w: 3 rows filled with '', because it is NOT NULL without a DEFAULT";
  const aside = "table t: 2 rows set aside (UNIQUE constraint failed: t.w)";
  test.each([
    ["", "NOT NULL UNIQUE", `${empty}; ${aside}`, [0]],
    ["", "UNIQUE DEFAULT 'x'", aside, [1]],
    ["", `NOT NULL UNIQUE ${random}`, evaluated, [16, 16, 16]],
    ["", random, evaluated, [16, 16, 16]],
    ["", "UNIQUE", null, [null, null, null]],
    ["/* patina: local */", "NOT NULL", empty, [0, 0, 0]],
    ["/* patina: local */", `NOT NULL UNIQUE ${random}`, evaluated, [16, 16, 16]],
    ["/* patina: local */", "NOT NULL DEFAULT x", null, [1, 1, 1]],
  ])("SC20: rows inserted into t %s get the default of «%s»", (kind, column, line, lengths) => {
    const withColumns = (columns: string) => table(columns).replace(" t ", ` t ${kind} `);
    const [a, b] = cluster(withColumns(`v, w TEXT ${column}`));
    sql(a.sqlite, "INSERT INTO t VALUES (1, 1, 'a'), (2, 2, 'b')");
    apply(a, withColumns("v"));
    undoNext(a);
    apply(a, withColumns("v"));
    sql(a.sqlite, "INSERT INTO t (id) VALUES (3), (4), (5)");
    if (line !== null) expect(() => undoNext(a)).toThrow(`data: ${line}; other`);
    undoNext(a, { destructive: line !== null });
    if (kind === "") rowsOn(a, b);
    const values = ask(a.sqlite, "SELECT iif(id < 3, w, length(w)) FROM t ORDER BY id");
    expect(values.flat()).toEqual(["a", "b", ...lengths]);
  });
});

describe("local tables", () => {
  const local = t.replace(" t ", " t /* patina: local */ ");

  test("SC08: a table that became local comes back with its rows", () => {
    const [a, b] = cluster(t);
    sql(a.sqlite, "INSERT INTO t VALUES (1, 'v', 'w')");
    apply(a, local);
    meet(a, b);
    sql(b.sqlite, "INSERT INTO t VALUES (2, '', '')");
    expect(apply(b, local).news).toEqual([]);
    expect(() => undoNext(b)).toThrow("table t: 1 row, and those of other nodes");
    undoNext(b, destructive);
    expect(rowsOn(a, b)).toEqual([[1, "v", "w"]]);
  });

  const search = "CREATE VIRTUAL TABLE t /* patina: local */ USING fts5 (id, v, w);";
  const keyless = local.replace(" PRIMARY KEY", "");
  const counting =
    "CREATE INDEX by_v ON t (v); CREATE TRIGGER counts AFTER INSERT ON t BEGIN INSERT INTO z VALUES (NULL); END;";
  test.each([
    ["a table", local + counting, "", null],
    ["a table that becomes replicated", local, t, []],
    ["a virtual table", search, "", null],
    ["a column", local + counting, local.replace(", w TEXT", "") + counting, [[7, "1"]]],
    ["a column of a table without a key", keyless, keyless.replace(", w TEXT", ""), [[7, "1"]]],
  ])("SC19: each node drops %s, and gets its own rows back", (_, before, after, left) => {
    const nodes = cluster(before);
    const [a, b, away] = nodes;
    for (const [i, { sqlite }] of nodes.entries())
      sql(sqlite, `INSERT INTO t VALUES (7, '${i}', x'0${i}')`);
    const rowsOf = ({ sqlite }: NodeStore) => ask(sqlite, "SELECT rowid, * FROM t");
    const had = nodes.map(rowsOf);
    meet(...nodes);
    const fired = ask(a.sqlite, "SELECT * FROM z");
    expect(() => a.changeSchema([{ name: "s.sql", text: z + after }])).toThrow(
      /: 1 (row|value), and those of other nodes; .* --allow-destructive$/,
    );
    apply(a, after);
    meet(a, b);
    if (left === null) expect(() => rowsOf(b)).toThrow("no such table");
    else expect(ask(b.sqlite, "SELECT * FROM t")).toEqual(left);
    undoNext(b, destructive);
    meet(a, b, away);
    expect(nodes.map(rowsOf)).toEqual(had);
    for (const { sqlite } of nodes) {
      sqlite.schemaChanges.undoing.discardOldUndo(Date.now());
      expect([sqlite.check(), sqlite.cluster.left]).toEqual([[], []]);
      expect(ask(sqlite, "SELECT * FROM z")).toEqual(fired);
      expect(ask(sqlite, "SELECT 1 FROM sqlite_schema WHERE name GLOB 'patina_undone*'")).toEqual(
        [],
      );
    }
  });

  test.each([
    ["no key", keyless],
    ["an INTEGER PRIMARY KEY", local],
    ["another key", local.replace("INTEGER", "INT")],
    ["no rowids", local.replace(";", " WITHOUT ROWID;")],
  ])("SC19: in a table with %s, saved values return to their own rows", (_, before) => {
    const folder = testFolder();
    const path = join(folder, "state.db");
    const open = () =>
      new NodeStore({ path, actor: actorId("d".repeat(32)), schema: [] }, () => {});
    const first = open();
    apply(first, before);
    const names = ["al", "ann", "cy", "di", "bob"];
    sql(
      first.sqlite,
      `INSERT INTO t VALUES ${names.map((v, i) => `(${i + 1}, '${v}', '${v}')`).join()}`,
    );
    const narrow = before.replace(", w TEXT", "");
    apply(first, narrow);
    sql(first.sqlite, "DELETE FROM t WHERE v = 'al'");
    apply(first, narrow.replace(" t ", " u /* patina: was t */ "));
    sql(first.sqlite, "DELETE FROM u WHERE v = 'di'", "INSERT INTO u VALUES (4, 'fay')");
    undoNext(first);
    first.sqlite.engine.db.exec("VACUUM");
    first.sqlite.close();
    const node = open();
    sql(node.sqlite, "DELETE FROM t WHERE v = 'bob'", "INSERT INTO t VALUES (5, 'eve')");
    sql(node.sqlite, "UPDATE t SET id = 9 WHERE v = 'cy'", "INSERT INTO t VALUES (3, 'gil')");
    undoNext(node);
    sql(node.sqlite, "DELETE FROM t WHERE v = 'gil' AND w IS NULL");
    const rows = ask(node.sqlite, "SELECT v, w FROM t ORDER BY v");
    const left = ask(node.sqlite, "SELECT 1 FROM sqlite_schema WHERE name GLOB 'patina_undone*'");
    node.sqlite.close();
    expect([rows.flat(), left]).toEqual([["ann", "ann", "cy", "cy", "eve", null, "fay", null], []]);
  });

  test("SC19: a UNIQUE column comes back on a node whose rows fit, and on others once they do", () => {
    const before = local.replace("w TEXT", "w TEXT NOT NULL UNIQUE");
    const [a, b] = cluster(`${before} CREATE TABLE o (id INTEGER PRIMARY KEY);`);
    sql(a.sqlite, "INSERT INTO o VALUES (1)");
    for (const { sqlite } of [a, b]) sql(sqlite, "INSERT INTO t VALUES (1, 'v', 'w')");
    apply(a, local.replace(", w TEXT", ""));
    meet(a, b);
    for (const { sqlite } of [a, b]) sql(sqlite, "INSERT INTO t VALUES (2, ''), (3, '')");
    const held = a.sqlite.holdings();
    expect(() => undoNext(a, destructive)).toThrow(/local table t .*UNIQUE .*; delete or correct/);
    expect(a.sqlite.holdings()).toEqual(held);
    sql(a.sqlite, "DELETE FROM t WHERE id > 1");
    undoNext(a);
    meet(a, b);
    expect(b.schemaTrouble().join()).toContain("UNIQUE constraint failed: t.w");
    b.sqlite.schemaChanges.undoing.discardOldUndo(Date.now());
    sql(b.sqlite, "DELETE FROM t WHERE id > 1");
    b.migrate([]);
    for (const { sqlite } of [a, b])
      expect(ask(sqlite, "SELECT * FROM t, o")).toEqual([[1, "v", "w", 1]]);
  });

  test.each([
    ["a UNIQUE index", `${local} CREATE UNIQUE INDEX one ON t (v);`],
    ["a CHECK", local.replace(");", ", CHECK (id < 2));")],
  ])("SC19: an undo is refused while rows break %s", (_, before) => {
    const [a] = cluster(before);
    apply(a, local);
    sql(a.sqlite, "INSERT INTO t VALUES (1, '', ''), (2, '', '')");
    expect(() => undoNext(a, destructive)).toThrow("do not fit its former definition");
  });

  const counted = local.replace("KEY", "KEY AUTOINCREMENT");
  test.each([
    ["the table", ""],
    ["a column", counted.replace(", w TEXT", "")],
  ])("SC19: the AUTOINCREMENT counter survives the drop of %s and its undo", (_, after) => {
    const [a] = cluster(counted);
    sql(a.sqlite, "INSERT INTO t (id) VALUES (50)", "DELETE FROM t");
    apply(a, after);
    undoNext(a);
    sql(a.sqlite, "INSERT INTO t DEFAULT VALUES");
    expect(ask(a.sqlite, "SELECT id FROM t")).toEqual([[51]]);
  });

  test("a refused change of type says that the table is local", () => {
    const [a] = cluster(local);
    expect(() => apply(a, local.replace("v TEXT", "v INTEGER"))).toThrow(
      "local tables are never rewritten",
    );
  });

  test.each(["had dropped it too", "was away"])(
    "SC19: a rebuilt node that %s gets its own rows back, not those of the snapshot",
    async (how) => {
      const folder = testFolder();
      const [path, snapshot] = [join(folder, "state.db"), join(folder, "snapshot.db")];
      const [a] = cluster(local);
      const open = () =>
        new NodeStore({ path, actor: actorId("d".repeat(32)), schema: [] }, () => {});
      const former = open();
      meet(a, former);
      sql(a.sqlite, "INSERT INTO t VALUES (1, 'of a', '')");
      sql(former.sqlite, "INSERT INTO t VALUES (2, 'own', '')");
      apply(a, "");
      if (how !== "was away") meet(a, former);
      former.sqlite.close();
      a.sqlite.file.backupTo(snapshot);
      await installSnapshot(path, snapshot, null);
      const rebuilt = open();
      undoNext(a);
      meet(a, rebuilt);
      const rows = ask(rebuilt.sqlite, "SELECT * FROM t");
      rebuilt.sqlite.close();
      expect(rows).toEqual([[2, "own", ""]]);
    },
  );

  test("SC19: a column and then the table come back, and a table that takes the name starts empty", () => {
    const [a, b] = cluster(local);
    sql(b.sqlite, "INSERT INTO t VALUES (1, 'v', 'w')");
    for (const next of [local.replace(", w TEXT", ""), "", local]) apply(a, next);
    meet(a, b);
    expect(ask(b.sqlite, "SELECT * FROM t")).toEqual([]);
    for (let i = 0; i < 3; i++) {
      undoNext(a, destructive);
      meet(a, b);
    }
    expect(ask(b.sqlite, "SELECT * FROM t")).toEqual([[1, "v", "w"]]);
  });
});
