/** Changes of the cluster's schema that are taken back, and tables that begin anew. */
import { describe, expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import type { Chunk } from "../../../../../../core/node/store.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { ask, fullState, sql, t0 } from "../stores.ts";
import { kv } from "../cluster-schemas.ts";
import { undoNext } from "../../../../../support/undo-next.ts";

describe("taking back the last change", () => {
  const before = `CREATE TABLE people /* patina: was users */ (id INTEGER PRIMARY KEY, mail TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0);
CREATE TABLE tag (name TEXT NOT NULL PRIMARY KEY, color BLOB); CREATE INDEX by_mail ON people (mail)`;
  const after =
    "CREATE TABLE persons /* patina: was people */ (id INTEGER PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0, extra TEXT)";
  const days = 86_400_000;
  const destructive = { destructive: true };

  /** Two nodes that have the same; what `send` is given reaches the other. */
  const withTwo = (
    work: (
      a: NodeStore,
      b: NodeStore,
      send: (to: NodeStore, versions: readonly { readonly chunks: readonly Chunk[] }[]) => void,
    ) => void,
  ): void => {
    const [a, b] = ["a", "b"].map((letter) => {
      const actor = actorId(letter.repeat(32));
      return new NodeStore({ path: ":memory:", actor, schema: [] }, () => {});
    }) as [NodeStore, NodeStore];
    try {
      work(a, b, ({ sqlite }, versions) => {
        const chunks = versions.flatMap((version) => version.chunks);
        sqlite.receive(t0, chunks, []);
      });
    } finally {
      for (const { sqlite } of [a, b]) sqlite.close();
    }
  };

  test("SC08: brings back names, columns and tables with their rows, on all nodes, from any of them", () => {
    withTwo((a, b, send) => {
      expect(() => undoNext(a, destructive)).toThrow("no schema change to undo");
      send(b, a.changeSchema([{ name: "s.sql", text: before }]).versions);
      const rows = sql(
        a.sqlite,
        "INSERT INTO people VALUES (1, 'ann', 2), (2, NULL, 0)",
        "INSERT INTO tag VALUES ('x', x'00ff'), ('y', 12345678901234567)",
      );
      send(b, [{ chunks: rows }]);
      send(b, a.changeSchema([{ name: "s.sql", text: after }], destructive).versions);
      const later = sql(
        a.sqlite,
        "UPDATE persons SET n = n + 1, extra = 'e' WHERE id = 1",
        "INSERT INTO persons (id) VALUES (3)",
      );
      send(b, [{ chunks: later }]);
      expect(() => undoNext(b)).toThrow(/column persons.extra: 1 value; .* --allow-destructive/);
      const { news, versions } = undoNext(b, destructive);
      expect(news[0]).toMatch(/^added: /);
      send(a, versions);
      for (const { sqlite } of [a, b]) {
        expect(ask(sqlite, "SELECT id, mail, n FROM people")).toEqual([
          [1, "ann", 3],
          [2, null, 0],
          [3, null, 0],
        ]);
        expect(ask(sqlite, "SELECT name, hex(color) FROM tag")).toEqual([
          ["x", "00FF"],
          ["y", "3132333435363738393031323334353637"],
        ]);
        expect([sqlite.check(), sqlite.cluster.left]).toEqual([[], []]);
      }
      expect(fullState(b.sqlite)).toEqual(fullState(a.sqlite));
      // What is before that is the first change of all.
      undoNext(b, destructive);
      expect(b.sqlite.tables).toEqual([]);
    });
  });

  test("SC08: undoes one change after another, and restores values that a type change converted", () => {
    withTwo((a, b, send) => {
      const table = (columns: string): { name: string; text: string }[] => [
        { name: "s.sql", text: `CREATE TABLE t (id INTEGER PRIMARY KEY, ${columns})` },
      ];
      send(b, a.changeSchema(table("code TEXT, note TEXT")).versions);
      send(b, [{ chunks: sql(a.sqlite, "INSERT INTO t VALUES (1, '007', 'a'), (2, '08', 'b')") }]);
      send(b, a.changeSchema(table("code INTEGER, note TEXT"), destructive).versions);
      send(b, a.changeSchema(table("code INTEGER"), destructive).versions);
      // Another change, made at the other node: it stays when the one before is taken back.
      send(a, b.changeSchema(table("code INTEGER, more TEXT")).versions);
      send(a, [{ chunks: sql(b.sqlite, "UPDATE t SET code = 9 WHERE id = 2") }]);
      expect(ask(a.sqlite, "SELECT * FROM t")).toEqual([
        [1, 7, null],
        [2, 9, null],
      ]);
      send(b, undoNext(a, destructive).versions);
      send(a, undoNext(b, destructive).versions);
      expect(ask(a.sqlite, "SELECT * FROM t")).toEqual([
        [1, 7, "a"],
        [2, 9, "b"],
      ]);
      send(a, undoNext(b, destructive).versions);
      for (const { sqlite } of [a, b]) {
        expect(ask(sqlite, "SELECT id, code, note FROM t")).toEqual([
          [1, "007", "a"],
          [2, "9", "b"],
        ]);
        expect([sqlite.check(), sqlite.cluster.left]).toEqual([[], []]);
      }
      expect(fullState(b.sqlite)).toEqual(fullState(a.sqlite));
    });
  });

  test.each([
    ["whole rows", kv, kv.replace("kv", "kv /* patina: whole rows */")],
    ["a comment", "CREATE VIEW v AS SELECT 1", "CREATE VIEW v AS SELECT /* the value */ 1"],
  ])("SC08: a change of only %s is undone by itself", (_, first, second) => {
    withTwo((a) => {
      for (const one of [first, second]) a.changeSchema([{ name: "s.sql", text: one }]);
      a.undoSchema();
      expect(a.schema().statements).toEqual([expect.not.stringMatching(/whole rows|the value/)]);
    });
  });

  test("SC08: a repeated undo changes nothing, on any node, and says how to name the next change", () => {
    withTwo((a, b, send) => {
      const indexes = ["", "CREATE INDEX one ON kv (v)", "CREATE INDEX two ON kv (v)"];
      for (const index of indexes)
        send(b, a.changeSchema([{ name: "s.sql", text: `${kv}; ${index}` }]).versions);
      const { news, versions } = a.undoSchema();
      expect(news).toContainEqual(expect.stringMatching(/^undid change a{8}\/\d+$/));
      send(b, versions);
      for (const node of [a, b])
        expect(() => node.undoSchema(destructive)).toThrow(/already undone; .* --change a{8}\//);
      expect(b.schema().statements).toHaveLength(2);
      undoNext(b);
      expect(b.schema().statements).toHaveLength(1);
    });
  });

  test("SC08: the same change made concurrently on two nodes is undone in one step", () => {
    withTwo((a, b, send) => {
      const wider = kv.replace("v TEXT", "v TEXT, w TEXT");
      const files = (text: string): { name: string; text: string }[] => [{ name: "s.sql", text }];
      send(b, a.changeSchema(files(kv)).versions);
      const [one, two] = [a, b].map((node) => node.changeSchema(files(wider)).versions);
      send(a, two ?? []);
      send(b, one ?? []);
      send(b, undoNext(a, destructive).versions);
      for (const { sqlite } of [a, b]) expect(sqlite.tables[0]?.columns).toHaveLength(2);
      send(a, undoNext(b, destructive).versions);
      expect(a.sqlite.tables).toEqual([]);
    });
  });

  test("SC08: dropped data is kept for seven days, or until it is restored", () => {
    withTwo((a, b, send) => {
      const kept = ({ sqlite }: NodeStore): unknown =>
        ask(sqlite, "SELECT count(*) FROM sqlite_schema WHERE name LIKE 'patina_undone%'")[0]?.[0];
      send(b, a.changeSchema([{ name: "s.sql", text: before }]).versions);
      send(b, a.changeSchema([{ name: "s.sql", text: after }], destructive).versions);
      expect([kept(a), kept(b)]).toEqual([2, 2]);
      send(b, undoNext(a, destructive).versions);
      b.sqlite.schemaChanges.undoing.discardOldUndo(Date.now());
      expect([kept(a), kept(b)]).toEqual([0, 0]);
      send(b, a.changeSchema([{ name: "s.sql", text: after }], destructive).versions);
      for (const node of [a, b]) {
        const { schemaChanges } = node.sqlite;
        schemaChanges.undoing.discardOldUndo(Date.now() + 6 * days);
        expect(schemaChanges.undoing.undoable(Date.now())).toHaveProperty("record");
        schemaChanges.undoing.discardOldUndo(Date.now() + 8 * days);
        expect([schemaChanges.undoing.undoable(Date.now() + 8 * days), kept(node)]).toEqual([
          { why: "none" },
          0,
        ]);
      }
    });
  });
});

describe("what begins anew", () => {
  const open = (letter: string): NodeStore => {
    const actor = actorId(letter.repeat(32));
    return new NodeStore({ path: ":memory:", actor, schema: [] }, () => {});
  };
  const files = (...schema: string[]): { name: string; text: string }[] => [
    { name: "s.sql", text: schema.join("; ") },
  ];

  test("SC10: a table with a new key and a column with a new merge policy keep their rows on all nodes", () => {
    const [a, b] = [open("a"), open("b")];
    try {
      const send = (versions: readonly { readonly chunks: readonly Chunk[] }[]): void => {
        for (const { chunks } of versions) b.sqlite.receive(t0, chunks, []);
      };
      const people = "CREATE TABLE people (id INTEGER PRIMARY KEY, mail TEXT, n INTEGER)";
      const hit = "CREATE TABLE hit (page TEXT NOT NULL PRIMARY KEY, n INTEGER, note TEXT)";
      send(a.changeSchema(files(people, hit)).versions);
      const rows = sql(
        a.sqlite,
        "INSERT INTO people VALUES (1, 'ann', 5), (2, 'bob', NULL), (3, 'ann', 7)",
        "INSERT INTO hit VALUES ('/', 41, 'x'), ('/a', NULL, 'y')",
      );
      send([{ chunks: rows }]);
      const byMail = people
        .replace("INTEGER PRIMARY KEY", "INTEGER")
        .replace("mail TEXT", "address /* patina: was mail */ TEXT NOT NULL PRIMARY KEY");
      const counting = hit.replace("n INTEGER", "n INTEGER COUNTER NOT NULL DEFAULT 0");
      expect(() => a.planSchema(files(byMail, hit))).toThrow(
        /^s\.sql:1: table people: \(address\) is not unique/,
      );
      send([{ chunks: sql(a.sqlite, "DELETE FROM people WHERE id = 3") }]);
      const { steps, loses, rewrites } = a.planSchema(files(byMail, counting));
      expect(steps).toEqual([
        "renamed: 1 column (people.mail is address)",
        "changed: 3 columns (people.id, people.address, hit.n)",
      ]);
      expect([loses, rewrites.toSorted()]).toEqual([
        ["column hit.n: 1 value replaced, such as NULL by 0"],
        ["hit", "people"],
      ]);
      expect(() => a.changeSchema(files(byMail, counting))).toThrow("--allow-destructive");
      const changed = a.changeSchema(files(byMail, counting), { destructive: true });
      expect(changed.news).toEqual(steps);
      send(changed.versions);
      const [one, two] = [a, b].map(({ sqlite }) =>
        sql(sqlite, "UPDATE hit SET n = n + 1 WHERE page = '/'"),
      );
      a.sqlite.receive(t0, two as readonly Chunk[], []);
      b.sqlite.receive(t0, one as readonly Chunk[], []);
      for (const { sqlite } of [a, b]) {
        expect(ask(sqlite, "SELECT id, address, n FROM people ORDER BY id")).toEqual([
          [1, "ann", 5],
          [2, "bob", null],
        ]);
        expect(ask(sqlite, "SELECT * FROM hit ORDER BY page")).toEqual([
          ["/", 43, "x"],
          ["/a", 0, "y"],
        ]);
        expect([sqlite.check(), sqlite.cluster.left, sqlite.conflicts()]).toEqual([[], [], []]);
      }
      expect(fullState(b.sqlite)).toEqual(fullState(a.sqlite));
      // Taken back, they have the rows of before.
      expect(() => undoNext(b)).toThrow(
        /writes to column hit.n since .*; writes to table people since|table people since .*column hit.n/,
      );
      const back = undoNext(b, { destructive: true });
      for (const { chunks } of back.versions) a.sqlite.receive(t0, chunks, []);
      for (const { sqlite } of [a, b]) {
        expect(ask(sqlite, "SELECT * FROM people")).toEqual([
          [1, "ann", 5],
          [2, "bob", null],
        ]);
        expect(ask(sqlite, "SELECT * FROM hit ORDER BY page")).toEqual([
          ["/", 41, "x"],
          ["/a", null, "y"],
        ]);
      }
      expect(fullState(b.sqlite)).toEqual(fullState(a.sqlite));
    } finally {
      for (const { sqlite } of [a, b]) sqlite.close();
    }
  });

  test("SC10: a row without a place in the new table stands aside", () => {
    const node = open("a");
    try {
      node.changeSchema(files("CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT, b TEXT)"));
      sql(node.sqlite, "INSERT INTO t VALUES (1, 'a', 'x'), (2, 'b', 'x'), (3, 'c', 'y')");
      const next = files("CREATE TABLE t (id INTEGER, a TEXT NOT NULL PRIMARY KEY, b TEXT UNIQUE)");
      const { news } = node.changeSchema(next, { destructive: true });
      expect(news.at(-1)).toBe("t: 1 row stands aside (patina_conflicts)");
      expect(ask(node.sqlite, "SELECT b FROM t ORDER BY b")).toEqual([["x"], ["y"]]);
      undoNext(node, { destructive: true });
      expect(ask(node.sqlite, "SELECT count(*) FROM t")).toEqual([[3]]);
      expect(node.sqlite.check()).toEqual([]);
    } finally {
      node.sqlite.close();
    }
  });

  test("SC07: in a STRICT table, too, a column gets another type, and what does not fit stands aside", () => {
    const [a, b] = [open("a"), open("b")];
    try {
      const table = (type: string): { name: string; text: string }[] =>
        files(`CREATE TABLE t (id INTEGER PRIMARY KEY, v ${type}) STRICT`);
      const first = a.changeSchema(table("TEXT")).versions.flatMap(({ chunks }) => chunks);
      const rows = sql(a.sqlite, "INSERT INTO t VALUES (1, '07'), (2, 'x'), (3, NULL)");
      b.sqlite.receive(t0, [...first, ...rows], []);
      const { versions } = a.changeSchema(table("INTEGER"), { destructive: true });
      const late = sql(b.sqlite, "INSERT INTO t VALUES (4, 'y'), (5, '5')");
      const chunks = versions.flatMap((version) => version.chunks);
      a.sqlite.receive(t0, late, []);
      b.sqlite.receive(t0, chunks, []);
      for (const { sqlite } of [a, b]) {
        expect(ask(sqlite, "SELECT * FROM t")).toEqual([
          [1, 7],
          [3, null],
          [5, 5],
        ]);
        expect(ask(sqlite, "SELECT id FROM patina_aside_t")).toEqual([[2], [4]]);
        expect([sqlite.check(), sqlite.counts().quarantined]).toEqual([[], 0]);
      }
      expect(fullState(b.sqlite)).toEqual(fullState(a.sqlite));
    } finally {
      for (const { sqlite } of [a, b]) sqlite.close();
    }
  });
});
