/** Full-text search and boxes in space: each node's own indexes over replicated rows. */
import { describe, expect, test } from "vitest";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { ask, sql, storeMaker, sync, t0, trySql } from "../stores.ts";

const docs = "CREATE TABLE docs (id INTEGER PRIMARY KEY, title TEXT, body TEXT)";
const search =
  "CREATE VIRTUAL TABLE docs_fts USING fts5(title, body, content='docs', content_rowid='id')";
/** As FTS5's page has them, and half the programs that use it. */
const triggers = [
  `CREATE TRIGGER docs_ai AFTER INSERT ON docs BEGIN
     INSERT INTO docs_fts(rowid, title, body) VALUES (new.id, new.title, new.body);
   END`,
  `CREATE TRIGGER docs_ad AFTER DELETE ON docs BEGIN
     INSERT INTO docs_fts(docs_fts, rowid, title, body) VALUES ('delete', old.id, old.title, old.body);
   END`,
  `CREATE TRIGGER docs_au AFTER UPDATE ON docs BEGIN
     INSERT INTO docs_fts(docs_fts, rowid, title, body) VALUES ('delete', old.id, old.title, old.body);
     INSERT INTO docs_fts(rowid, title, body) VALUES (new.id, new.title, new.body);
   END`,
];
const usual = [docs, search, ...triggers];

function found(store: SqliteStore, word: string, table = "docs_fts"): unknown {
  return ask(
    store,
    `SELECT title FROM ${table} WHERE ${table} MATCH '${word}' ORDER BY title`,
  ).flat();
}

/** FTS5 compares each word with the rows that there are. */
function expectSound(store: SqliteStore, table = "docs_fts"): void {
  sql(store, `INSERT INTO ${table}(${table}, rank) VALUES ('integrity-check', 1)`);
}

describe("search tables", () => {
  const open = storeMaker();

  test.each([
    ["with the usual triggers", usual],
    ["without any trigger", [docs, search]],
    [
      "declared before their rows, with IF NOT EXISTS",
      [search.replace("TABLE", "TABLE IF NOT EXISTS"), docs, ...triggers],
    ],
  ])("BK36: %s, find merged rows, and none that a merge deleted", (_how, schema) => {
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO docs VALUES (1, 'one', 'red fox'), (2, 'two', 'blue fox')");
    sync(a, b);
    expect(found(b, "fox")).toEqual(["one", "two"]);
    sql(a, "UPDATE docs SET body = 'red hen' WHERE id = 1", "DELETE FROM docs WHERE id = 2");
    sql(a, "INSERT OR REPLACE INTO docs VALUES (3, 'three', 'owl')");
    sql(a, "INSERT OR REPLACE INTO docs VALUES (3, 'three', 'hen')");
    sync(a, b);
    for (const store of [a, b]) {
      expect([found(store, "fox"), found(store, "hen"), found(store, "owl")]).toEqual([
        [],
        ["one", "three"],
        [],
      ]);
      expectSound(store);
    }
  });

  test("BK36: one that is added or changed is filled with the existing rows", () => {
    const store = open("a", [docs]);
    sql(store, "INSERT INTO docs VALUES (1, 'one', 'running foxes'), (2, 'two', NULL)");
    store.migrate(t0, usual);
    expect(found(store, "foxes")).toEqual(["one"]);
    expect(found(store, "run")).toEqual([]);
    store.migrate(t0, [
      docs,
      search.replace("'id'", "'id', tokenize = 'porter unicode61'"),
      ...triggers,
    ]);
    expect(found(store, "run")).toEqual(["one"]);
    expectSound(store);
    store.migrate(t0, [docs]);
    expect(ask(store, "SELECT name FROM sqlite_schema WHERE name LIKE 'docs_fts%'")).toEqual([]);
    sql(store, "DELETE FROM docs");
  });

  test("BK36: one that is omitted is dropped, and other triggers of its table stay", () => {
    const other = "CREATE TRIGGER no AFTER UPDATE ON docs BEGIN SELECT RAISE(IGNORE); END";
    const store = open("a", [docs, search, other]);
    sql(store, "INSERT INTO docs VALUES (1, 'one', 'two')");
    store.migrate(t0, [docs, other]);
    sql(store, "INSERT INTO docs VALUES (2, 'two', 'three')", "DELETE FROM docs WHERE id = 1");
    store.migrate(t0, [docs, search, other]);
    expect(found(store, "two")).toEqual(["two"]);
    expectSound(store);
  });

  test("BK36: a trigger's other statements run only on the writing node", () => {
    const schema = [
      "CREATE TABLE docs (id TEXT NOT NULL PRIMARY KEY, title TEXT, changes INTEGER COUNTER NOT NULL DEFAULT 0)",
      "CREATE VIRTUAL TABLE docs_fts USING fts5(title)",
      `CREATE TRIGGER IF NOT EXISTS docs_i AFTER INSERT ON docs FOR EACH ROW WHEN new.title <> 'draft' BEGIN
         INSERT INTO docs_fts(rowid, title) VALUES (new.rowid, CASE new.title WHEN 'x' THEN 'y' ELSE new.title END);
       END`,
      `CREATE TRIGGER docs_u AFTER UPDATE OF title ON docs BEGIN
         UPDATE docs SET changes = changes + 1 WHERE id = new.id;
         UPDATE docs_fts SET title = new.title WHERE rowid = new.rowid;
       END`,
    ];
    const [a, b] = [open("a", schema), open("b", schema)];
    sql(a, "INSERT INTO docs(id, title) VALUES ('a', 'draft'), ('b', 'fox'), ('c', 'x')");
    sync(a, b);
    sql(b, "UPDATE docs SET title = title || ' two'");
    sync(b, a);
    for (const store of [a, b]) {
      expect(ask(store, "SELECT id, title, changes FROM docs ORDER BY id")).toEqual([
        ["a", "draft two", 1],
        ["b", "fox two", 1],
        ["c", "x two", 1],
      ]);
      expect(ask(store, "SELECT title FROM docs_fts ORDER BY rowid")).toEqual([
        ["fox two"],
        ["x two"],
      ]);
    }
    // Left out, it does neither any more.
    a.migrate(t0, schema.slice(0, 3));
    sql(a, "UPDATE docs SET title = 'z'");
    expect(ask(a, "SELECT DISTINCT changes FROM docs")).toEqual([[1]]);
    expect(ask(a, "SELECT title FROM docs_fts ORDER BY rowid")).toEqual([["fox two"], ["x two"]]);
  });

  test("BK36: a row that a virtual table does not take is merged all the same", () => {
    const places = "CREATE TABLE places (id INTEGER PRIMARY KEY, name TEXT, low REAL, high REAL)";
    const schema = [
      places,
      "CREATE VIRTUAL TABLE boxes USING rtree(id, low, high)",
      "CREATE TRIGGER places_i AFTER INSERT ON places BEGIN INSERT INTO boxes VALUES (new.id, new.low, new.high); END",
      "CREATE TRIGGER places_u AFTER UPDATE ON places BEGIN UPDATE boxes SET low = new.low, high = new.high WHERE id = new.id; END",
      "CREATE TRIGGER places_d AFTER DELETE ON places BEGIN DELETE FROM boxes WHERE id = old.id; END",
    ];
    const [plain, a] = [open("a", [places]), open("b", schema)];
    const boxes = () =>
      ask(
        a,
        "SELECT group_concat(id || ':' || CAST(low AS INT) || '-' || CAST(high AS INT), ' ' ORDER BY id) FROM boxes",
      )[0]?.[0];
    sql(a, "INSERT INTO places VALUES (9, 'here', 1, 2)");
    expect(trySql(a, "INSERT INTO places VALUES (8, 'wrong', 2, 1)")).toMatchObject({
      type: "failed",
    });
    sql(plain, "INSERT INTO places VALUES (1, 'a', 1, 2), (2, 'b', 4, 3), (3, 'c', 5, 6)");
    sync(plain, a);
    expect(ask(a, "SELECT count(*) FROM places")).toEqual([[4]]);
    expect(boxes()).toBe("1:1-2 3:5-6 9:1-2");
    sql(
      plain,
      "UPDATE places SET low = 9, high = 8 WHERE id = 1",
      "UPDATE places SET low = 3, high = 4 WHERE id = 2",
    );
    sync(plain, a);
    expect(boxes()).toBe("2:3-4 3:5-6 9:1-2");
    expect(a.conflicts()).toEqual([]);
    // One that somebody has written into by hand.
    sql(a, "INSERT INTO boxes VALUES (7, 1, 1)");
    sql(plain, "INSERT INTO places VALUES (7, 'd', 7, 8)");
    sync(plain, a);
    expect(boxes()).toBe("2:3-4 3:5-6 7:7-8 9:1-2");
    expect(a.check()).toEqual([]);
  });

  test("BK36: one that nothing fills is refused, with a suggestion", () => {
    const refused = (...schema: string[]): string => {
      try {
        open("a", schema);
        return "";
      } catch (error) {
        return (error as Error).message;
      }
    };
    const notes = "CREATE VIRTUAL TABLE notes USING fts5(text)";
    expect(refused(notes)).toMatch(
      /virtual table notes: rows written to it would not be replicated; .* triggers/,
    );
    expect(refused(search)).toMatch(/its content docs is not a table in the schema/);
    expect(refused("CREATE VIRTUAL TABLE x USING csv(filename='/etc/passwd')")).toMatch(
      /no such module: csv; use one of fts5/,
    );
    expect(refused(docs, search.replace("title, body", "title, text"))).toMatch(/text/);
    const store = open("b", [notes.replace("notes", "notes /* patina: local */")]);
    sql(store, "INSERT INTO notes VALUES ('fox')");
    expect(() => store.migrate(t0, [docs])).toThrow(
      /table notes is missing from the schema; put it back/,
    );
    expect(ask(store, "SELECT * FROM notes('fox')")).toEqual([["fox"]]);
  });
});
