/** The schema as replicated data: it is changed on one node, and the others follow. */
import { describe, expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import type { Chunk, Op } from "../../../../../../core/node/store.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { MemoryStore } from "../../../../../../sim/store/memory-store.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { ask, sql, storeMaker, t0 } from "../stores.ts";
import { kv, schemaOf, wide } from "../cluster-schemas.ts";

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

  test("SC02: an empty node gets the whole schema from the node that first applied it", () => {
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

  test("SC01: concurrent changes on two nodes appear in the schema of both", () => {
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

  test("SC03: the cluster's definition overrides a file's, and the file's applies where the cluster has none", () => {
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
      { what: "column x of kv is only in the files", asks: true },
      { what: "the files lack column w of kv", asks: false },
      { what: "the files lack index by_w", asks: false },
    ]);
  });

  test("SC04: if a table and a view take one name concurrently, the view is left out everywhere and reported", () => {
    const [a, b] = [open("a", [kv]), open("b", [kv])];
    const one = change(a, kv, "CREATE TABLE one (id INTEGER PRIMARY KEY)");
    const two = change(b, kv, "CREATE VIEW one AS SELECT * FROM kv");
    a.receive(t0, two, []);
    b.receive(t0, one, []);
    for (const store of [a, b]) {
      expect(store.tables.map(({ name }) => name)).toEqual(["kv", "one"]);
      expect(store.cluster.left).toEqual(["view one: its name is already in use; rename it"]);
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

describe("a plan", () => {
  test("SC06: leaves the list of conflicts where it was", () => {
    const actor = actorId("a".repeat(32));
    const node = new NodeStore({ path: ":memory:", actor, schema: [kv] }, () => {});
    const text = "CREATE TABLE pair /* patina: was kv */ (k TEXT NOT NULL PRIMARY KEY, v TEXT)";
    node.changeSchema([{ name: "s.sql", text }]);
    expect(ask(node.sqlite, "SELECT * FROM patina_conflicts")).toEqual([]);
    node.sqlite.close();
  });

  test("SC06: reports renames", () => {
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
        /dropped: column kv.v: 1 value; column kv.w: 2 values; put them back, or drop them with --allow-destructive$/,
      );
      expect(node.changeSchema(bad, { destructive: true }).news).toEqual(steps);
      const child = "CREATE TABLE child (id INTEGER PRIMARY KEY, k TEXT REFERENCES kv)";
      node.changeSchema([
        { name: "s.sql", text: `CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY); ${child}` },
      ]);
      const orphan = [{ name: "s.sql", text: child }];
      expect(() => node.changeSchema(orphan, { destructive: true })).toThrow(
        /child cannot accept any rows.* kv/,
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
        /kv.n: 2 values replaced, .* kv: 1 row set aside .* --allow-destructive$/,
      );
      node.changeSchema(number, { destructive: true });
      expect(ask(node.sqlite, "SELECT * FROM kv")).toEqual([["a", 7]]);
      expect([node.sqlite.conflicts().length, node.sqlite.check()]).toEqual([1, []]);
    } finally {
      node.sqlite.close();
    }
  });
});
