/** What `.schema` of the sqlite3 shell prints is a schema file, as far as its tables can be replicated. */
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import type { ActorId } from "../../../../../../core/base/ids.ts";
import { splitSchema } from "../../../../../../core/schema/schema-source.ts";
import { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";

const docs = "CREATE TABLE docs (id INTEGER PRIMARY KEY, title TEXT, body TEXT)";

/** As the shell does it: every object of the database, and a comment behind each virtual table. */
function shellSchema(statements: readonly string[]): string {
  const db = new Database(":memory:");
  for (const sql of statements) db.exec(sql);
  db.exec("ANALYZE");
  const all = db.prepare("SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL").pluck().all();
  db.close();
  return (all as string[])
    .map((sql) => (sql.startsWith("CREATE VIRTUAL") ? `${sql}\n/* found(title) */;` : `${sql};`))
    .join("\n");
}

describe("tables that SQLite makes by itself", () => {
  test.each([
    ["fts5(title, body, content='docs', content_rowid='id')"],
    ["fts5(title, body)"],
    ["fts5(title, body, content='')"],
    ['fts4(content="docs", title, body)'],
    ["fts4(title, body)"],
    ["fts3(title, body)"],
    ["rtree(id, x0, x1)"],
    ["rtree_i32(id, x0, x1)"],
    ["geopoly(kind)"],
  ])("%s: its shadow tables are left to it", (module) => {
    const fill =
      "CREATE TRIGGER fill AFTER INSERT ON docs BEGIN INSERT INTO Found(rowid) VALUES (new.id); END";
    const statements = [docs, `CREATE VIRTUAL TABLE Found USING ${module}`, fill];
    const text = shellSchema(
      module.includes("content='docs'") ? statements.slice(0, 2) : statements,
    );
    expect(text.match(/CREATE TABLE/g)?.length).toBeGreaterThan(2);
    const schema = [{ name: "schema.sql", text }];
    const actor = "a".repeat(32) as ActorId;
    const store = new SqliteStore({ path: ":memory:", actor, schema });
    expect(store.tables.map(({ name }) => name)).toEqual(["docs"]);
    store.close();
  });

  test("a user's content table for full-text search is kept, whatever its name", () => {
    const text = `CREATE TABLE notes_content (id INTEGER PRIMARY KEY, title TEXT);
CREATE VIRTUAL TABLE notes USING fts5(title, content='notes_content', content_rowid='id');
CREATE TABLE notes_rowid (id INTEGER PRIMARY KEY);`;
    const split = splitSchema([{ name: "schema.sql", text }]);
    expect(split.ok && split.objects.map(({ name }) => name)).toEqual([
      "notes_content",
      "notes",
      "notes_rowid",
    ]);
  });
});
