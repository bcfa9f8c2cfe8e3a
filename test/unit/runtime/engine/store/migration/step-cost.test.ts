/** The work of a schema change, in counts that do not depend on the machine. `npm run bench migration` has the times. */
import Database from "better-sqlite3";
import { expect, onTestFinished, test, vi } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { TableParser } from "../../../../../../core/schema/parse-table.ts";
import { storedSchema } from "../../../../../../runtime/engine/store/file/stored-statements.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { schemaOf } from "../cluster-schemas.ts";
import { ask, sql, t0 } from "../stores.ts";

function open(letter: string): NodeStore {
  const store = new NodeStore(
    { path: ":memory:", actor: actorId(letter.repeat(32)), schema: [] },
    () => {},
  );
  onTestFinished(() => store.sqlite.close());
  return store;
}

const sourcesOf = (statements: readonly string[]) =>
  statements.map((text) => ({ name: "s.sql", text }));
const change = (store: NodeStore, statements: readonly string[]) =>
  store.changeSchema(sourcesOf(statements), { destructive: true });

/** What each step on one table costs its node and a peer. @param name a new one, so that nothing about it is remembered */
function costsAmong(tables: number, name: string) {
  const [a, b] = [open("a"), open("b")];
  let others = Array.from({ length: tables }, (_, i) => [
    `CREATE TABLE t${i} (id BIGSERIAL PRIMARY KEY, v TEXT UNIQUE CHECK (v <> ''), up INT REFERENCES t${i})`,
    `CREATE INDEX i${i} ON t${i} (up)`,
  ]).flat();
  const migrate = (own: readonly string[]): void => {
    const end = a.sqlite.schemaChanges.own.enclose();
    const { versions } = change(a, [...others, ...own]);
    end(true);
    b.sqlite.receive(
      t0,
      versions.flatMap(({ chunks }) => chunks),
      [],
    );
    b.takeFollowed();
    expect(schemaOf(b.sqlite)).toEqual(schemaOf(a.sqlite));
  };
  migrate([]);
  // A connection sends the other statements as the node has stored them.
  others = schemaOf(a.sqlite);
  migrate(["CREATE VIEW warm AS SELECT 1"]);
  migrate([]);
  const table = (columns: string): string =>
    `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, ${columns})`;
  const steps = [
    [table("v TEXT")],
    [table("v TEXT"), `CREATE UNIQUE INDEX by_v ON ${name} (v)`],
    [table("v TEXT, w INT REFERENCES t0")],
    [table("v TEXT, x /* patina: was w */ INT REFERENCES t0")],
    [table("v TEXT")],
    [],
  ];
  return steps.map((step) => {
    using prepared = vi.spyOn(Database.prototype as Database.Database, "prepare");
    using executed = vi.spyOn(Database.prototype as Database.Database, "exec");
    using parsed = vi.spyOn(TableParser.prototype, "table");
    migrate(step);
    const saved =
      "SELECT length(record -> 'before') + length(record -> 'after') FROM patina_undo ORDER BY n DESC";
    return {
      statements: prepared.mock.calls.length + executed.mock.calls.length,
      tablesParsed: parsed.mock.calls.length,
      undoBytes: [a, b].map(({ sqlite }) => sqlite.engine.db.prepare(saved).pluck().get()),
    };
  });
}

test("BK30: a step compiles, parses and saves no more among 30 tables than among 3", () => {
  const few = costsAmong(3, "some");
  for (const [i, { statements, tablesParsed, undoBytes }] of costsAmong(30, "many").entries()) {
    expect(statements).toBeLessThanOrEqual(few[i]!.statements);
    expect(tablesParsed).toBeLessThanOrEqual(few[i]!.tablesParsed);
    expect(undoBytes).toEqual(few[i]!.undoBytes);
  }
});

test("SC08: a record with both whole schemas, as 0.4.0 wrote it, still undoes its change", () => {
  const store = open("a");
  const { db } = store.sqlite.engine;
  const whole = (): string => JSON.stringify(storedSchema(db), ["kind", "name", "local", "sql"]);
  const other = "CREATE TABLE other (id INTEGER PRIMARY KEY)";
  change(store, [other, "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT, w TEXT)"]);
  sql(store.sqlite, "INSERT INTO t VALUES (1, 'v', 'w')");
  const before = whole();
  change(store, [other, "CREATE TABLE t (id INTEGER PRIMARY KEY, w TEXT)"]);
  const widen =
    "UPDATE patina_undo SET record = json_set(record, '$.before', json(?), '$.after', json(?)) WHERE n = 2";
  expect(db.prepare(widen).run(before, whole()).changes).toBe(1);
  for (const index of ["pending", "lost", "local"]) db.exec(`DROP INDEX patina_undo_${index}`);
  store.undoSchema();
  expect(ask(store.sqlite, "SELECT * FROM t LEFT JOIN other USING (id)")).toEqual([[1, "v", "w"]]);
});

test.each(["plain", 'odd "one"', "表", "id", "a$b"])(
  "BK30: renaming the table %s carries its keys, its counter and what refers to it",
  (name) => {
    const store = open("a");
    const quoted = `"${name.replaceAll('"', '""')}"`;
    const schema = (table: string, was: string) => [
      `CREATE TABLE ${table} ${was} /* patina: local */ (id INTEGER PRIMARY KEY AUTOINCREMENT, v TEXT UNIQUE)`,
      `CREATE TABLE child /* patina: local */ (id INTEGER PRIMARY KEY, up INT REFERENCES ${table})`,
      "CREATE VIRTUAL TABLE words /* patina: local */ USING fts5(body)",
    ];
    change(store, schema(quoted, ""));
    sql(store.sqlite, `INSERT INTO ${quoted} VALUES (7, 'v')`, `DELETE FROM ${quoted}`);
    change(store, schema("renamed", `/* patina: was ${quoted} */`));
    sql(store.sqlite, "INSERT INTO renamed (v) VALUES ('v')", "INSERT INTO child VALUES (1, 8)");
    expect(ask(store.sqlite, "SELECT * FROM renamed")).toEqual([[8, "v"]]);
    expect(store.sqlite.engine.db.pragma("integrity_check", { simple: true })).toBe("ok");
  },
);
