/** What people read in `patina_conflicts` of rows that have lost a UNIQUE constraint. */
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { storeFiles } from "../files.ts";
import { ask, sql, storeMaker, sync } from "../stores.ts";

const people = [
  `CREATE TABLE person (id TEXT PRIMARY KEY NOT NULL, mail TEXT COLLATE NOCASE UNIQUE, city TEXT, street TEXT,
     gone INTEGER NOT NULL DEFAULT 0)`,
  "CREATE UNIQUE INDEX one_house ON person (city, street COLLATE NOCASE)",
];
const open = storeMaker();

test("BK30: the view names the index that keeps a row out, its columns and the winning row", () => {
  const [a, b] = [open("a", people), open("b", people)];
  sql(
    a,
    "INSERT INTO person (id, mail) VALUES ('ann', 'x@y')",
    "INSERT INTO person (id, city, street) VALUES ('it''s', 'Ulm', 'High')",
  );
  sql(
    b,
    "INSERT INTO person (id, mail) VALUES ('bob', 'X@Y')",
    "INSERT INTO person (id, city, street) VALUES ('eve', 'Ulm', 'HIGH')",
  );
  sync(a, b);
  sync(b, a);
  for (const store of [a, b]) {
    const told = ask(
      store,
      'SELECT "key", "constraint", "index", columns, rival FROM patina_conflicts ORDER BY "key"',
    );
    expect(told).toEqual([
      ["'bob'", "UNIQUE", "sqlite_autoindex_person_2", "mail", "'ann'"],
      ["'eve'", "UNIQUE", "one_house", "city, street", "'it''s'"],
    ]);
    // As the manual has it.
    const both = ask(
      store,
      `SELECT a.id, a.mail, p.id, p.mail FROM patina_conflicts AS c
       JOIN patina_aside_person AS a ON quote(a.id) = c."key" JOIN person AS p ON quote(p.id) = c.rival
       WHERE c."table" = 'person' AND c.columns = 'mail'`,
    );
    expect(both).toEqual([["bob", "X@Y", "ann", "x@y"]]);
  }
});

test("BK30: for a partial index the view names index and columns, and stays readable whatever the rows contain", () => {
  const schema = [
    "CREATE TABLE person (id INTEGER PRIMARY KEY, mail TEXT, gone INTEGER, more TEXT)",
    "CREATE UNIQUE INDEX there ON person (mail) WHERE gone IS NULL",
  ];
  const [a, b] = [open("a", schema), open("b", schema)];
  sql(a, "INSERT INTO person (id, mail, more) VALUES (1, 'x', '{')");
  sql(b, "INSERT INTO person (id, mail, more) VALUES (2, 'x', '{')");
  sync(a, b);
  sync(b, a);
  for (const store of [a, b]) {
    expect(ask(store, 'SELECT kind, "key", "index", columns, rival FROM patina_conflicts')).toEqual(
      [["unique", "2", "there", "mail, gone", null]],
    );
  }
});

const files = storeFiles(people);

test("BK30: the view of an earlier program gets the new columns, behind the old ones", () => {
  files.open("a").close();
  const db = new Database(files.path("state.db"));
  const columns = db.prepare("SELECT name FROM pragma_table_info('patina_conflicts')").pluck();
  const now = columns.all();
  expect(now.slice(0, 4)).toEqual(["kind", "table", "key", "constraint"]);
  db.exec(
    `DROP VIEW patina_conflicts;
     CREATE VIEW patina_conflicts (kind, "table", "key", "constraint") AS SELECT why, why, why, why FROM patina_reason`,
  );
  db.close();
  files.open("b", { schema: null }).close();
  const after = new Database(files.path("state.db"), { readonly: true });
  expect(
    after.prepare("SELECT name FROM pragma_table_info('patina_conflicts')").pluck().all(),
  ).toEqual(now);
  after.close();
});
