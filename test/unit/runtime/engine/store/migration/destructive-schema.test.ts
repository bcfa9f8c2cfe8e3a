/** Changes of the cluster's schema that take something away, also at the same time or on a full disk. */
import { describe, expect, test } from "vitest";
import type { Chunk } from "../../../../../../core/node/store.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { ask, fullState, sql, storeMaker, t0 } from "../stores.ts";
import { kv, schemaOf } from "../cluster-schemas.ts";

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

  test("SC07: writes to dropped tables and columns are ignored everywhere, whenever they arrive", () => {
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
  ])(
    "SC01: $what, made concurrently: the later change wins everywhere",
    ({ schemas, rows, left }) => {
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
    },
  );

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

  test("SC09: a type's conversion is undone with the type: all nodes reread the original values", () => {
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

  test("SC07: a NULL that meets a new NOT NULL stands aside everywhere, and blocks nothing else", () => {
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
    expect(a.schemaChanges.own.isUnfinished).toBe(true);
    empty(a);
    expect(a.check()).toEqual([]);
    expect(a.tables[0]?.columns).toHaveLength(3);
    a.schemaChanges.own.finish(t0);
    expect(a.schemaChanges.own.isUnfinished).toBe(false);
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
    expect(store.schemaChanges.undoing.undoable(t0 + 9)).toEqual({ why: "elsewhere", ask: null });
    expect(store.check()).toEqual([]);
  });
});
