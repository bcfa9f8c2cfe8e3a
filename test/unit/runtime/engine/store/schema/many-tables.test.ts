/** Schemas with hundreds of tables, as some programs have. */
import { expect, test } from "vitest";
import { deep } from "../../../../../depth.ts";
import { ask, rows, sql, storeMaker, sync, t0 } from "../stores.ts";

const open = storeMaker();
const count = deep(250);
const last = `t${count - 1}`;

function table(i: number, more = ""): string {
  const columns = `k TEXT PRIMARY KEY NOT NULL, a TEXT UNIQUE, b INTEGER DEFAULT ${i} CHECK (b >= 0), up TEXT REFERENCES t${Math.max(0, i - 1)} (k)${more}`;
  return `CREATE TABLE t${i} (${columns}); CREATE INDEX i${i} ON T${i} (b);`;
}

test("BK30: with hundreds of tables of three constraints each, a reload recreates only what changed", () => {
  const tables = Array.from({ length: count }, (_, i) => table(i));
  const a = open("a", [tables.join("\n")]);
  // SQLite counts each statement that changes the schema.
  const changes = (): number => a.engine.db.pragma("schema_version", { simple: true }) as number;
  const opening = changes();
  const b = open("b", tables);
  sql(a, "INSERT INTO t0 (k, a) VALUES ('x', 1)");
  sql(b, "INSERT INTO t0 (k, a) VALUES ('y', 1)", `INSERT INTO ${last} (k) VALUES ('z')`);

  const next = [
    ...tables.with(100, table(100, ", c TEXT")),
    "CREATE TABLE one_more (k INTEGER PRIMARY KEY)",
  ];
  for (const store of [a, b]) store.migrate(t0, next);
  expect(changes() - opening).toBeLessThan(opening / 10);
  expect(changes()).toBeGreaterThan(opening);

  // What is written is told to others, from tables that are as they were as from those that are not.
  sql(
    a,
    "INSERT INTO t1 (k) VALUES ('m')",
    "INSERT INTO t100 (k, c) VALUES ('m', 'c')",
    "INSERT INTO one_more VALUES (1)",
  );
  sync(a, b);
  sync(b, a);
  for (const store of [a, b]) {
    expect(rows(store, "t100")).toEqual([["m", null, 100, null, "c"]]);
    expect([
      rows(store, "t1").length,
      rows(store, last).length,
      rows(store, "one_more").length,
    ]).toEqual([1, 1, 1]);
    expect(ask(store, 'SELECT kind, "table", key FROM patina_conflicts')).toEqual([
      ["unique", "t0", "'y'"],
    ]);
  }
});
