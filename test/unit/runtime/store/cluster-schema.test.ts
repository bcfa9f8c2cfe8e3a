/** The schema as replicated data: it is changed on one node, and the others follow. */
import { describe, expect, test } from "vitest";
import { actorId } from "../../../../core/base/ids.ts";
import type { Chunk, Op } from "../../../../core/node/store.ts";
import type { SqliteStore } from "../../../../runtime/store/sqlite-store.ts";
import { MemoryStore } from "../../../../sim/store/memory-store.ts";
import { storedStatements } from "../../../../runtime/store/file/stored-statements.ts";
import { NodeStore } from "../../../../runtime/writer/node-store.ts";
import { ask, fullState, sql, storeMaker, t0 } from "./stores.ts";

const kv = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)";
const wide = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT, w INTEGER DEFAULT 7)";

describe("the cluster's schema", () => {
  const open = storeMaker();
  const change = (store: SqliteStore, ...schema: string[]): readonly Chunk[] => {
    const outcome = store.changeSchema(t0, schema);
    if (outcome.type === "failed") throw new Error(outcome.error);
    return outcome.chunks;
  };
  const insert = (store: SqliteStore, ...ops: Op[]): readonly Chunk[] => {
    const outcome = store.commit(t0 + 5, ops);
    if (outcome.type === "failed") throw new Error(outcome.error);
    return outcome.chunks;
  };

  test("SC02: an empty node has all of it from the first who applied it", () => {
    const [a, b] = [open("a", []), open("b", [])];
    const schema = [
      wide,
      "CREATE INDEX by_w ON kv (w)",
      "CREATE VIEW big AS SELECT * FROM kv WHERE w > 5",
      "CREATE TABLE seen /* patina: local */ (at INTEGER)",
      "CREATE TRIGGER g AFTER INSERT ON kv BEGIN INSERT INTO seen VALUES (1); END",
    ];
    const chunks = change(a, ...schema);
    b.receive(t0, chunks, []);
    expect(schemaOf(b)).toEqual(schemaOf(a));
    b.receive(t0, insert(a, ["insert", "kv", { k: "x", v: "y" }]), []);
    expect([...b.rows("kv")]).toEqual([["x", "y", 7]]);
    expect(b.summary()).toEqual(a.summary());
    expect(b.check()).toEqual([]);
  });

  test("SC02: nodes with files of their own follow, and what waited for a column is applied", () => {
    const [a, b] = [open("a", [kv]), open("b", [kv])];
    const first = change(a, wide);
    const second = insert(a, ["insert", "kv", { k: "x", w: 3 }]);
    const memory = new MemoryStore({ actor: actorId("c".repeat(32)), schema: [kv] });
    for (const store of [b, memory]) {
      expect(store.receive(t0, second, []).versions[0]?.type).toBe("quarantined");
      const { versions, late } = store.receive(t0, first, []);
      expect(versions).toMatchObject([1, 2].map((version) => ({ type: "applied", version })));
      expect(late).toMatchObject([{ type: "applied", version: 3 }]);
    }
    expect([...b.rows("kv")]).toEqual([["x", null, 3]]);
    expect(b.summary()).toEqual(a.summary());
    expect(b.tables).toEqual(a.tables);
    expect(sql(b, "INSERT INTO kv (k) VALUES ('z')")).toHaveLength(1);
  });

  test("SC01: what two change at once is in the schema of both", () => {
    const [a, b] = [open("a", [kv]), open("b", [kv])];
    const one = change(a, wide, "CREATE INDEX by_v ON kv (v)");
    const two = change(
      b,
      "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT, x TEXT, CHECK (x <> ''))",
      "CREATE TABLE other (id INTEGER PRIMARY KEY)",
    );
    a.receive(t0, two, []);
    b.receive(t0, one, []);
    expect(schemaOf(a).toSorted()).toEqual(schemaOf(b).toSorted());
    expect(a.tables).toEqual(b.tables);
    expect(a.tables.map(({ name }) => name)).toEqual(["kv", "other"]);
    expect(a.tables[0]?.columns.map(({ name }) => name)).toEqual(["k", "v", "w", "x"]);
  });

  test("SC01: applied again it writes nothing", () => {
    const a = open("a", [kv]);
    expect(change(a, wide)).toHaveLength(2);
    expect(change(a, wide)).toEqual([]);
  });

  test("SC03: the cluster's word goes before a file's, and where it has none the file's holds", () => {
    const a = open("a", [kv]);
    const b = open("b", [
      { name: "b.sql", text: `${kv}; CREATE TABLE mine (id INTEGER PRIMARY KEY)` },
    ]);
    b.receive(t0, change(a, wide, "CREATE INDEX by_w ON kv (w)"), []);
    expect(schemaOf(b)).toEqual(
      expect.arrayContaining([
        "CREATE TABLE mine (id INTEGER PRIMARY KEY)",
        "CREATE INDEX by_w ON kv (w)",
      ]),
    );
    const files = [
      kv.replace("v TEXT", "v INTEGER, x TEXT"),
      "CREATE VIEW by_w AS SELECT 1 AS one",
    ];
    b.migrate(t0, files);
    expect(b.tables.map(({ name }) => name)).toEqual(["kv", "mine"]);
    expect(b.tables[0]).toEqual(a.tables[0]);
    expect(b.cluster.unlike).toEqual([
      { what: "column v of kv is «TEXT» in the cluster and «INTEGER» in the files", asks: true },
      { what: "column x of kv is in the files alone", asks: true },
      { what: "the files lack column w of kv", asks: false },
      { what: "the files lack index by_w", asks: false },
    ]);
  });

  test("SC04: of a table and a view that take one name at once the view is left out everywhere, and told", () => {
    const [a, b] = [open("a", [kv]), open("b", [kv])];
    const one = change(a, kv, "CREATE TABLE one (id INTEGER PRIMARY KEY)");
    const two = change(b, kv, "CREATE VIEW one AS SELECT * FROM kv");
    a.receive(t0, two, []);
    b.receive(t0, one, []);
    for (const store of [a, b]) {
      expect(store.tables.map(({ name }) => name)).toEqual(["kv", "one"]);
      expect(store.cluster.left).toEqual(["view one: its name is taken; give it another"]);
    }
    // It is there as soon as it can be.
    b.receive(
      t0,
      change(
        a,
        kv,
        "CREATE TABLE one (id INTEGER PRIMARY KEY)",
        "CREATE VIEW two AS SELECT * FROM kv",
      ),
      [],
    );
    expect(b.cluster.left).toEqual([]);
  });
});

describe("a new name", () => {
  const open = storeMaker();
  const before = [
    "CREATE TABLE users (id INTEGER PRIMARY KEY, mail TEXT UNIQUE, n INTEGER COUNTER NOT NULL DEFAULT 0, CHECK (mail <> ''))",
    "CREATE TABLE orders (id INTEGER PRIMARY KEY, who INTEGER REFERENCES users (id), what TEXT)",
    "CREATE INDEX by_mail ON users (lower(mail))",
    "CREATE VIEW mails AS SELECT mail FROM users",
    "CREATE VIRTUAL TABLE found USING fts5(mail, content='users', content_rowid='id')",
    "CREATE TABLE log /* patina: local */ (mail TEXT)",
    "CREATE TRIGGER g AFTER INSERT ON users BEGIN INSERT INTO log VALUES (new.mail); END",
  ];
  const after = [
    "CREATE TABLE people /* patina: was users */ (id INTEGER PRIMARY KEY, address /* patina: was mail */ TEXT UNIQUE, n INTEGER COUNTER NOT NULL DEFAULT 0, CHECK (address <> ''))",
    "CREATE TABLE orders (id INTEGER PRIMARY KEY, who INTEGER REFERENCES people (id), what TEXT)",
    "CREATE INDEX by_mail ON people (lower(address))",
    "CREATE VIEW mails AS SELECT address FROM people",
    "CREATE VIRTUAL TABLE found USING fts5(address, content='people', content_rowid='id')",
    "CREATE TABLE log /* patina: local */ (mail TEXT)",
    "CREATE TRIGGER g AFTER INSERT ON people BEGIN INSERT INTO log VALUES (new.address); END",
  ];
  const apply = (store: SqliteStore, schema: readonly string[]): readonly Chunk[] => {
    const outcome = store.changeSchema(t0, schema);
    if (outcome.type === "failed") throw new Error(outcome.error);
    return outcome.chunks;
  };

  test("SC06: a table and a column keep their rows and merges, and what others write under the old names arrives", () => {
    const [a, b, c] = [open("a", []), open("b", []), open("c", [])];
    const first = apply(a, before);
    for (const store of [b, c]) store.receive(t0, first, []);
    const rowsBefore = sql(
      a,
      "INSERT INTO users VALUES (1, 'ann', 1), (2, 'bob', 1)",
      "INSERT INTO orders VALUES (1, 1, 'tea')",
    );
    for (const store of [b, c]) store.receive(t0, rowsBefore, []);

    const renamed = apply(a, after);
    expect(renamed.reduce((bytes, { payload }) => bytes + payload.length, 0)).toBeLessThan(1024);
    const late = sql(
      c,
      "UPDATE users SET mail = 'cyd' WHERE id = 2",
      "UPDATE users SET n = n + 5 WHERE id = 1",
    );
    const meanwhile = sql(
      a,
      "UPDATE people SET n = n + 2 WHERE id = 1",
      "INSERT INTO people VALUES (3, 'dan', 0)",
    );
    a.receive(t0, late, []);
    b.receive(t0, [...meanwhile, ...renamed, ...late], []);
    c.receive(t0, [...renamed, ...meanwhile], []);
    const summary = a.summary();
    for (const store of [a, b, c]) {
      expect([...store.rows("people")]).toEqual([
        [1, "ann", 8],
        [2, "cyd", 1],
        [3, "dan", 0],
      ]);
      expect(store.summary()).toEqual(summary);
      expect(store.tables).toEqual(a.tables);
      expect([store.cluster.left, store.conflicts(), store.check()]).toEqual([[], [], []]);
      expect(ask(store, "SELECT rowid FROM found('cyd')")).toEqual([[2]]);
      expect(ask(store, "SELECT address FROM mails ORDER BY 1")).toEqual([
        ["ann"],
        ["cyd"],
        ["dan"],
      ]);
      expect(store.engine.db.pragma("integrity_check", { simple: true })).toBe("ok");
      sql(store, "UPDATE people SET address = 'eve' WHERE id = 3");
    }
    // The name is free for another table, which is another one for all.
    const again = apply(a, [...after, "CREATE TABLE users (id INTEGER PRIMARY KEY, age INTEGER)"]);
    b.receive(t0, [...again, ...sql(a, "INSERT INTO users VALUES (7, 70)")], []);
    expect([...b.rows("users")]).toEqual([[7, 70]]);
    expect(apply(a, schemaOf(a))).toEqual([]);
    expect(schemaOf(b).toSorted()).toEqual(schemaOf(a).toSorted());
  });
});

describe("what is taken away", () => {
  const open = storeMaker();
  const before = [
    "CREATE TABLE users (id INTEGER PRIMARY KEY, mail TEXT UNIQUE, n INTEGER COUNTER NOT NULL DEFAULT 0, age INTEGER CHECK (age > 0))",
    "CREATE TABLE tag (name TEXT NOT NULL PRIMARY KEY, note TEXT, color TEXT)",
    "CREATE TABLE old (id INTEGER PRIMARY KEY, v TEXT)",
    "CREATE INDEX by_age ON users (age)",
    "CREATE VIEW ages AS SELECT age FROM users",
  ];
  const after = [
    "CREATE TABLE users (id INTEGER PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0, age INTEGER CHECK (age > 0))",
    "CREATE TABLE tag (name TEXT NOT NULL PRIMARY KEY, color TEXT)",
    "CREATE INDEX by_age ON users (age)",
    "CREATE VIEW ages AS SELECT age FROM users",
  ];
  const apply = (store: SqliteStore, schema: readonly string[]): readonly Chunk[] => {
    const outcome = store.changeSchema(t0, schema, { mayDrop: () => true });
    if (outcome.type === "failed") throw new Error(outcome.error);
    return outcome.chunks;
  };

  test("SC07: writes to dropped tables and columns count nowhere, whenever they come", () => {
    const [a, b, c] = [open("a", []), open("b", []), open("c", [])];
    const log = [
      ...apply(a, before),
      ...sql(
        a,
        "INSERT INTO users VALUES (1, 'ann', 1, 20), (2, 'bob', 1, 30)",
        "INSERT INTO tag VALUES ('x', 'why', 'red'), ('y', 'so', NULL)",
        "INSERT INTO old VALUES (1, 'gone')",
      ),
      ...sql(a, "UPDATE users SET n = n + 3, mail = 'amy' WHERE id = 1"),
    ];
    for (const store of [b, c]) store.receive(t0, log, []);
    const dropped = apply(a, after);
    const late = [
      ...sql(c, "INSERT INTO old VALUES (2, 'late')", "UPDATE users SET mail = 'cyd' WHERE id = 2"),
      ...sql(
        c,
        "UPDATE tag SET note = 'late' WHERE name = 'x'",
        "INSERT INTO users VALUES (3, 'dan', 0, 40)",
      ),
      ...sql(c, "DELETE FROM tag WHERE name = 'y'"),
    ];
    const meanwhile = sql(a, "UPDATE users SET n = n + 1, age = 21 WHERE id = 1");
    a.receive(t0, late, []);
    b.receive(t0, [...meanwhile, ...dropped, ...late], []);
    c.receive(t0, [...dropped, ...meanwhile], []);
    const fresh = open("d", []);
    fresh.receive(t0, [...log, ...late, ...meanwhile, ...dropped].toReversed(), []);
    for (const store of [a, b, c, fresh]) {
      expect(store.tables.map(({ name }) => name)).toEqual(["tag", "users"]);
      expect([...store.rows("users")]).toEqual([
        [1, 5, 21],
        [2, 1, 30],
        [3, 0, 40],
      ]);
      expect([...store.rows("tag")]).toEqual([["x", "red"]]);
      expect([store.check(), store.cluster.left, store.conflicts()]).toEqual([[], [], []]);
      expect(store.counts().quarantined).toBe(0);
      expect(fullState(store)).toEqual(fullState(a));
    }
    // The name is free, and a column of it another one.
    const again = apply(a, [
      ...after.with(
        1,
        "CREATE TABLE tag (name TEXT NOT NULL PRIMARY KEY, color TEXT, note INTEGER)",
      ),
      before[2] as string,
    ]);
    b.receive(
      t0,
      [...again, ...sql(a, "INSERT INTO old VALUES (9, 'new')", "UPDATE tag SET note = 5")],
      [],
    );
    expect([[...b.rows("old")], [...b.rows("tag")]]).toEqual([[[9, "new"]], [["x", "red", 5]]]);
    expect(fullState(b)).toEqual(fullState(a));
    a.checkpoint();
    expect(a.check()).toEqual([]);
  });
});

describe("what two do at once, and cannot be had together", () => {
  const open = storeMaker();
  const applyAt = (ms: number, store: SqliteStore, ...schema: string[]): readonly Chunk[] => {
    const outcome = store.changeSchema(ms, schema, { mayDrop: () => true });
    if (outcome.type === "failed") throw new Error(outcome.error);
    return outcome.chunks;
  };
  const apply = (store: SqliteStore, ...schema: string[]): readonly Chunk[] =>
    applyAt(t0, store, ...schema);

  test("SC07: hashes are equal in whatever order the columns of a row are dropped", () => {
    const table = (columns: string): string => `CREATE TABLE t (id INTEGER PRIMARY KEY${columns})`;
    const [a, b, c] = [open("a", []), open("b", []), open("c", [])];
    const change = (store: SqliteStore, columns: string): readonly Chunk[] => {
      const outcome = store.changeSchema(t0, [table(columns)], { mayDrop: () => true });
      return outcome.type === "committed" ? outcome.chunks : [];
    };
    const first = [...change(a, ""), ...sql(a, "INSERT INTO t VALUES (1), (2)")];
    c.receive(t0, first, []);
    const more = [...change(a, ", x, y"), ...sql(a, "UPDATE t SET x = 1 WHERE id = 1")];
    more.push(...sql(a, "UPDATE t SET y = 1 WHERE id = 1"));
    b.receive(t0, [...first, ...more], []);
    more.push(...change(a, ", x"), ...change(b, ", y"));
    // The third never has either column.
    for (const store of [a, b, c]) store.receive(t0, more, []);
    for (const store of [a, b, c]) {
      expect([...store.rows("t")]).toEqual([[1], [2]]);
      expect([store.summary(), store.check()]).toEqual([a.summary(), []]);
    }
  });

  test("SC07: a table that one side drops is dropped, though another makes one of its name at the same time", () => {
    const [a, b, c] = [open("a", [kv]), open("b", [kv]), open("c", [kv])];
    const item = "CREATE TABLE item (id INTEGER PRIMARY KEY, v TEXT)";
    const log = [
      ...apply(a, kv, item),
      ...sql(a, "INSERT INTO item VALUES (1, 'a')"),
      ...apply(a, kv),
      ...applyAt(t0 + 1000, b, kv, item),
      ...sql(b, "INSERT INTO item VALUES (2, 'b')"),
    ];
    for (const store of [a, b]) store.receive(t0, log, []);
    c.receive(t0, log.toReversed(), []);
    for (const store of [a, b, c]) {
      expect(store.tables.map(({ name }) => name)).toEqual(["kv"]);
      expect(fullState(store)).toEqual(fullState(a));
    }
    const again = [...apply(b, kv, item), ...sql(b, "INSERT INTO item VALUES (3, 'c')")];
    a.receive(t0, again, []);
    expect([...a.rows("item")]).toEqual([[3, "c"]]);
  });

  test.each([
    {
      what: "one table under two types of a key",
      schemas: ["(id INTEGER PRIMARY KEY, v TEXT)", "(id TEXT NOT NULL PRIMARY KEY, v TEXT)"],
      rows: ["(1, 'a'), (2, 'b')", "('x', 'c'), ('1', 'd')"],
      left: [
        ["1", "d"],
        ["2", "b"],
        ["x", "c"],
      ],
    },
    {
      what: "one column that counts, and does not",
      schemas: [
        "(id INTEGER PRIMARY KEY, v INTEGER, w TEXT)",
        "(id INTEGER PRIMARY KEY, v INTEGER COUNTER NOT NULL DEFAULT 0, w TEXT)",
      ],
      rows: ["(1, 5, 'a'), (2, NULL, 'b')", "(3, 7, 'c')"],
      left: [
        [1, 15, "a"],
        [2, 10, "b"],
        [3, 17, "c"],
      ],
    },
    {
      what: "one table under two keys",
      schemas: ["(id INTEGER PRIMARY KEY, v TEXT)", "(v TEXT NOT NULL PRIMARY KEY, id INTEGER)"],
      rows: ["(1, 'a')", "('b', 2)"],
      left: [["b", 2]],
    },
  ])("SC01: $what, made at once: the later word counts everywhere", ({ schemas, rows, left }) => {
    const [a, b, c] = [open("a", [kv]), open("b", [kv]), open("c", [kv])];
    const logs = [a, b].map((store, i) => [
      ...apply(store, kv, `CREATE TABLE t ${schemas[i]}`),
      ...sql(store, `INSERT INTO t VALUES ${rows[i]}`),
      ...sql(store, `INSERT INTO kv VALUES ('${i}', 'v')`),
    ]);
    a.receive(t0, logs[1] ?? [], []);
    b.receive(t0, logs[0] ?? [], []);
    const counts = left.length === 3 && left[0]?.length === 3;
    const more = counts ? sql(a, "UPDATE t SET v = v + 10") : [];
    for (const store of [b, c]) store.receive(t0, [...logs.flat(), ...more], []);
    for (const store of [a, b, c]) {
      expect([...store.rows("t")]).toEqual(left);
      expect([store.cluster.left, store.check()]).toEqual([[], []]);
      expect(store.summary()).toEqual(a.summary());
    }
  });

  test("SC06: a name is free for another as soon as its table, column or index is dropped", () => {
    const [a, b] = [open("a", []), open("b", [])];
    const log = [
      ...apply(
        a,
        "CREATE TABLE item (id INTEGER PRIMARY KEY, x TEXT, y TEXT)",
        "CREATE TABLE other (id INTEGER PRIMARY KEY)",
        "CREATE TABLE third (id INTEGER PRIMARY KEY)",
        "CREATE INDEX by_x ON item (x)",
      ),
      ...sql(a, "INSERT INTO item VALUES (1, 'x', 'y')", "INSERT INTO other VALUES (2)"),
      ...sql(a, "INSERT INTO third VALUES (3)"),
    ];
    b.receive(t0, log, []);
    const next = apply(
      a,
      "CREATE TABLE item (id INTEGER PRIMARY KEY, x /* patina: was y */ TEXT)",
      "CREATE TABLE other /* patina: was third */ (id INTEGER PRIMARY KEY)",
      "CREATE INDEX by_x ON item (x)",
    );
    b.receive(t0, next, []);
    const last = apply(
      a,
      "CREATE TABLE by_x /* patina: was item */ (id INTEGER PRIMARY KEY, x /* patina: was y */ TEXT)",
      "CREATE TABLE other /* patina: was third */ (id INTEGER PRIMARY KEY)",
    );
    b.receive(t0, last, []);
    for (const store of [a, b]) {
      expect([ask(store, "SELECT * FROM by_x"), ask(store, "SELECT * FROM other")]).toEqual([
        [[1, "y"]],
        [[3]],
      ]);
      expect([store.cluster.left, store.check()]).toEqual([[], []]);
      expect(fullState(store)).toEqual(fullState(a));
    }
  });

  test("SC09: what a type has made of a value is forgotten with it: all nodes read again what was written", () => {
    const [a, b, c] = [open("a", []), open("b", []), open("c", [])];
    const typed = (type: string): string => `CREATE TABLE t (id INTEGER PRIMARY KEY, v ${type})`;
    const values = "(1, '007'), (2, '1e3'), (3, 'x'), (4, NULL), (5, '0.10'), (6, x'00')";
    const many =
      "WITH RECURSIVE c(x) AS (SELECT 10 UNION ALL SELECT x + 1 FROM c WHERE x < 9000) INSERT INTO t SELECT x, printf('%05d', x) FROM c";
    const steps = [
      () => apply(a, typed("TEXT")),
      () => sql(a, `INSERT INTO t VALUES ${values}`, many),
      () => apply(a, typed("INTEGER")),
      () => sql(a, "INSERT INTO t VALUES (7, 7), (8, '08')", "UPDATE t SET v = 5 WHERE id = 5"),
      () => apply(a, typed("BLOB")),
      () => sql(a, "UPDATE t SET v = '09' WHERE id = 8"),
      () => apply(a, typed("TEXT")),
    ].map((step) => {
      const chunks = step();
      b.receive(t0, chunks, []);
      return chunks;
    });
    c.receive(t0, steps.flat().toReversed(), []);
    for (const store of [a, b, c]) {
      expect(ask(store, "SELECT v FROM t WHERE id < 11").flat()).toEqual([
        "007",
        "1e3",
        "x",
        null,
        "5",
        Uint8Array.of(0),
        "7",
        "09",
        "00010",
      ]);
      expect(ask(store, "SELECT count(*) FROM t WHERE v GLOB '0????'")).toEqual([[8991]]);
      expect([store.check(), store.counts().quarantined]).toEqual([[], 0]);
      expect(fullState(store)).toEqual(fullState(a));
    }
  });

  test("SC07: a NULL that meets a new NOT NULL stands aside everywhere, and keeps nothing else waiting", () => {
    const [a, b, c] = [open("a", []), open("b", []), open("c", [])];
    const first = apply(a, kv);
    b.receive(t0, first, []);
    const strict = apply(a, "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL)");
    const late = sql(b, "INSERT INTO kv VALUES ('x', NULL), ('y', 'why')");
    a.receive(t0, late, []);
    b.receive(t0, strict, []);
    c.receive(t0, [...late, ...strict, ...first], []);
    for (const store of [a, b, c]) {
      expect(ask(store, "SELECT * FROM kv")).toEqual([["y", "why"]]);
      expect(ask(store, "SELECT k FROM patina_aside_kv")).toEqual([["x"]]);
      expect([store.counts().quarantined, store.check()]).toEqual([0, []]);
      expect(fullState(store)).toEqual(fullState(a));
    }
  });
});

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
      expect(() => a.undoSchema(destructive)).toThrow("there is no change to take back");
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
      expect(() => b.undoSchema()).toThrow(/column persons.extra: 1 value; .* --allow-destructive/);
      const { news, versions } = b.undoSchema(destructive);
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
      b.undoSchema(destructive);
      expect(b.sqlite.tables).toEqual([]);
    });
  });

  test("SC08: goes back one change after another, also to values that another type has made others", () => {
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
      send(b, a.undoSchema(destructive).versions);
      send(a, b.undoSchema(destructive).versions);
      expect(ask(a.sqlite, "SELECT * FROM t")).toEqual([
        [1, 7, "a"],
        [2, 9, "b"],
      ]);
      send(a, b.undoSchema(destructive).versions);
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

  test("SC08: what two have asked for at once is taken back at once", () => {
    withTwo((a, b, send) => {
      const wider = kv.replace("v TEXT", "v TEXT, w TEXT");
      const files = (text: string): { name: string; text: string }[] => [{ name: "s.sql", text }];
      send(b, a.changeSchema(files(kv)).versions);
      const [one, two] = [a, b].map((node) => node.changeSchema(files(wider)).versions);
      send(a, two ?? []);
      send(b, one ?? []);
      send(b, a.undoSchema(destructive).versions);
      for (const { sqlite } of [a, b]) expect(sqlite.tables[0]?.columns).toHaveLength(2);
      send(a, b.undoSchema(destructive).versions);
      expect(a.sqlite.tables).toEqual([]);
    });
  });

  test("SC08: what was dropped takes room for seven days, and no longer than until it is back", () => {
    withTwo((a, b, send) => {
      const kept = ({ sqlite }: NodeStore): unknown =>
        ask(sqlite, "SELECT count(*) FROM sqlite_schema WHERE name LIKE 'patina_undone%'")[0]?.[0];
      send(b, a.changeSchema([{ name: "s.sql", text: before }]).versions);
      send(b, a.changeSchema([{ name: "s.sql", text: after }], destructive).versions);
      expect([kept(a), kept(b)]).toEqual([2, 2]);
      send(b, a.undoSchema(destructive).versions);
      b.sqlite.schemaChanges.forgetOldUndo(Date.now());
      expect([kept(a), kept(b)]).toEqual([0, 0]);
      send(b, a.changeSchema([{ name: "s.sql", text: after }], destructive).versions);
      for (const node of [a, b]) {
        const { schemaChanges } = node.sqlite;
        schemaChanges.forgetOldUndo(Date.now() + 6 * days);
        expect(schemaChanges.undoable(Date.now())).toHaveProperty("record");
        schemaChanges.forgetOldUndo(Date.now() + 8 * days);
        expect([schemaChanges.undoable(Date.now() + 8 * days), kept(node)]).toEqual([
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

  test("SC10: a table under another key, and a column that merges otherwise, keep their rows on all nodes", () => {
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
        /^s\.sql:1: table people: \(address\) does not tell its rows apart/,
      );
      send([{ chunks: sql(a.sqlite, "DELETE FROM people WHERE id = 3") }]);
      const { steps, loses, anew } = a.planSchema(files(byMail, counting));
      expect(steps).toEqual([
        "renamed: 1 column (people.mail is address)",
        "changed: 3 columns (people.id, people.address, hit.n)",
      ]);
      expect([loses, anew.toSorted()]).toEqual([[], ["hit", "people"]]);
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
      expect(() => b.undoSchema()).toThrow(
        /what was written to column hit.n since .*; what was written to table people since|table people since .*column hit.n/,
      );
      const back = b.undoSchema({ destructive: true });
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
      node.undoSchema({ destructive: true });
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

describe("a full disk", () => {
  const open = storeMaker();
  const before = "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT, w TEXT)";
  const after = "CREATE TABLE t (id INTEGER PRIMARY KEY, w TEXT)";

  test("SC02: amid a change leaves the schema as it was, and the change comes when there is room", () => {
    const [a, b] = [open("a", [before]), open("b", [before])];
    const log = [
      ...(a.changeSchema(t0, [before]) as { chunks: readonly Chunk[] }).chunks,
      ...sql(
        a,
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 5000) INSERT INTO t SELECT x, hex(randomblob(20)), 'w' || x FROM c",
      ),
    ];
    b.receive(t0, log, []);
    const fill = ({ engine: { db } }: SqliteStore): void => {
      db.pragma(`max_page_count = ${(db.pragma("page_count", { simple: true }) as number) + 4}`);
    };
    const empty = ({ engine: { db } }: SqliteStore): unknown =>
      db.pragma("max_page_count = 1000000");
    const mayDrop = (): boolean => true;
    fill(a);
    // There is room for the rows that say so, which go to the others, but not for rewriting the table.
    expect(a.changeSchema(t0, [after], { mayDrop }).type).toBe("committed");
    expect(a.schemaChanges.isUnfinished).toBe(true);
    empty(a);
    expect(a.check()).toEqual([]);
    expect(a.tables[0]?.columns).toHaveLength(3);
    a.schemaChanges.finish(t0);
    expect(a.schemaChanges.isUnfinished).toBe(false);
    const chunks = a.serve([{ actor: a.actor, from: 4, to: 4 }], 1e9).chunks;
    fill(b);
    expect(() => b.receive(t0, chunks, [])).toThrow(/full/);
    expect([...b.rows("t")]).toHaveLength(5000);
    expect(b.tables[0]?.columns).toHaveLength(3);
    empty(b);
    b.receive(t0, chunks, []);
    for (const store of [a, b]) {
      expect(schemaOf(store)).toEqual([
        after.replace("(", "(\n  ").replace(", w", ",\n  w").replace(/\)$/, "\n)"),
      ]);
      expect([...store.rows("t")]).toHaveLength(5000);
      expect(store.check()).toEqual([]);
    }
    expect(fullState(b)).toEqual(fullState(a));
  });
});

describe("a full disk, and a table that goes to make room", () => {
  const open = storeMaker();

  test("SC08: it goes, and cannot be brought back from there", () => {
    const store = open("a", []);
    store.changeSchema(t0, [kv, "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)"]);
    sql(
      store,
      "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 5000) INSERT INTO t SELECT x, hex(randomblob(20)) FROM c",
    );
    const { db } = store.engine;
    const pages = db.pragma("page_count", { simple: true }) as number;
    db.pragma(`max_page_count = ${pages + 16}`);
    store.changeSchema(t0 + 5, [kv], { mayDrop: () => true });
    expect(store.tables.map(({ name }) => name)).toEqual(["kv"]);
    expect(store.schemaChanges.undoable(t0 + 9)).toEqual({ why: "elsewhere" });
    expect(store.check()).toEqual([]);
  });
});

function schemaOf(store: SqliteStore): string[] {
  return storedStatements(store.engine.db);
}

describe("a plan", () => {
  test("SC06: leaves the list of conflicts where it was", () => {
    const actor = actorId("a".repeat(32));
    const node = new NodeStore({ path: ":memory:", actor, schema: [kv] }, () => {});
    const text = "CREATE TABLE pair /* patina: was kv */ (k TEXT NOT NULL PRIMARY KEY, v TEXT)";
    node.changeSchema([{ name: "s.sql", text }]);
    expect(ask(node.sqlite, "SELECT * FROM patina_conflicts")).toEqual([]);
    node.sqlite.close();
  });

  test("SC06: says what is called otherwise", () => {
    const actor = actorId("a".repeat(32));
    const node = new NodeStore({ path: ":memory:", actor, schema: [kv] }, () => {});
    const text =
      "CREATE TABLE pair /* patina: was kv */ (k TEXT NOT NULL PRIMARY KEY, value /* patina: was v */ TEXT, w)";
    expect(node.planSchema([{ name: "s.sql", text }]).steps).toEqual([
      "added: 1 column (pair.w)",
      "renamed: 1 table (kv is pair), 1 column (pair.v is value)",
    ]);
    node.sqlite.close();
  });

  test("SC05: is refused where the schema has changed since, and changes nothing by itself", () => {
    const actor = actorId("a".repeat(32));
    const node = new NodeStore({ path: ":memory:", actor, schema: [kv] }, () => {});
    try {
      const next = [{ name: "s.sql", text: wide }];
      const plan = node.planSchema(next);
      expect(plan).toMatchObject({ steps: ["added: 1 column (kv.w)"], touched: ["kv"] });
      expect(node.planSchema(next)).toEqual(plan);
      expect(() => node.changeSchema(next, { state: "0123" })).toThrow(
        /^the plan was made for schema 0123, .* make a new plan/,
      );
      expect(node.changeSchema(next, plan).news).toEqual(plan.steps);
      expect(() => node.changeSchema(next, plan)).toThrow("make a new plan");
      expect(node.planSchema(next).steps).toEqual([]);
      const bad = [{ name: "s.sql", text: "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY)" }];
      const broken = [
        { name: "s.sql", text: "\nCREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY,\n v" },
      ];
      expect(() => node.changeSchema(broken)).toThrow(/^s\.sql:3: expected .* found the end$/);
      sql(node.sqlite, "INSERT INTO kv VALUES ('a', 'b', 1), ('c', NULL, 2)");
      const { steps, loses } = node.planSchema(bad);
      expect(steps).toEqual(["dropped: 2 columns (kv.v, kv.w)"]);
      expect(loses).toEqual(["column kv.v: 1 value", "column kv.w: 2 values"]);
      expect(() => node.changeSchema(bad)).toThrow(
        /dropped: column kv.v: 1 value; column kv.w: 2 values; put it back, or drop it with --allow-destructive$/,
      );
      expect(node.changeSchema(bad, { destructive: true }).news).toEqual(steps);
      const child = "CREATE TABLE child (id INTEGER PRIMARY KEY, k TEXT REFERENCES kv)";
      node.changeSchema([
        { name: "s.sql", text: `CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY); ${child}` },
      ]);
      const orphan = [{ name: "s.sql", text: child }];
      expect(() => node.changeSchema(orphan, { destructive: true })).toThrow(
        /child can take no row.* kv/,
      );
      node.changeSchema(bad, { destructive: true });
      const other = [
        { name: "s.sql", text: "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, n TEXT)" },
      ];
      node.changeSchema(other);
      sql(node.sqlite, "UPDATE kv SET n = '007'");
      const number = [
        {
          name: "s.sql",
          text: "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, n INTEGER UNIQUE NOT NULL DEFAULT 1)",
        },
      ];
      expect(() => node.changeSchema(number)).toThrow(
        /cannot become .* or make the table anew with --allow-destructive$/,
      );
      node.changeSchema(number, { destructive: true });
      expect(ask(node.sqlite, "SELECT * FROM kv")).toEqual([["a", 7]]);
      expect([node.sqlite.conflicts().length, node.sqlite.check()]).toEqual([1, []]);
    } finally {
      node.sqlite.close();
    }
  });
});
