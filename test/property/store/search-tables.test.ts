/** Whatever is written and merged, in whatever order: virtual tables say what their node's rows say. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { ask, sql, storeMaker, sync, trySql } from "../../unit/runtime/engine/store/stores.ts";
import { deep } from "../../depth.ts";
import { anyThresholds } from "../arbitraries.ts";

/** Rows of it may stand aside, get other keys, and have other rowids on each node. */
const schema = [
  "CREATE TABLE people (id TEXT NOT NULL PRIMARY KEY, email TEXT UNIQUE, name TEXT, about TEXT)",
  "CREATE VIRTUAL TABLE found USING fts5(name, about, content=people)",
  "CREATE VIRTUAL TABLE own USING fts5(name, about, prefix='2 3')",
  "CREATE TRIGGER own_i AFTER INSERT ON people WHEN new.name <> 'hidden' BEGIN INSERT INTO own(rowid, name, about) VALUES (new.rowid, new.name, new.about); END",
  "CREATE TRIGGER own_d AFTER DELETE ON people BEGIN DELETE FROM own WHERE rowid = old.rowid; END",
  `CREATE TRIGGER own_u AFTER UPDATE ON people BEGIN
     DELETE FROM own WHERE rowid = old.rowid;
     INSERT INTO own(rowid, name, about) SELECT new.rowid, new.name, new.about WHERE new.name <> 'hidden';
     UPDATE people SET about = about || '!' WHERE id = new.id AND new.about = 'loud';
   END`,
  "CREATE VIRTUAL TABLE boxes USING rtree(n, low, high)",
  "CREATE TRIGGER box_i AFTER INSERT ON people BEGIN REPLACE INTO boxes VALUES (new.rowid, length(new.name), length(new.name) + 1); END",
  "CREATE TRIGGER box_u AFTER UPDATE OF name ON people BEGIN UPDATE boxes SET low = length(new.name), high = length(new.name) + 1 WHERE n = new.rowid; END",
  "CREATE TRIGGER box_d AFTER DELETE ON people BEGIN DELETE FROM boxes WHERE n = old.rowid; END",
];

const key = fc.constantFrom("'a'", "'b'", "'c'", "'d'");
const word = fc.constantFrom("'fox'", "'red fox'", "'hidden'", "'loud'", "''");
const email = fc.constantFrom("'x@x'", "'y@y'", "NULL");
const statement = fc.oneof(
  fc
    .tuple(fc.constantFrom("INSERT", "REPLACE", "INSERT OR IGNORE"), key, email, word, word)
    .map(([verb, ...values]) => `${verb} INTO people VALUES (${values.join(", ")})`),
  fc
    .tuple(key, word)
    .map(
      ([k, name]) =>
        `INSERT INTO people (id, name) VALUES (${k}, ${name}) ON CONFLICT DO UPDATE SET name = excluded.name, email = NULL`,
    ),
  fc
    .tuple(fc.constantFrom("name", "about", "email", "id"), fc.oneof(word, key), key)
    .map(([column, value, k]) => `UPDATE people SET ${column} = ${value} WHERE id = ${k}`),
  key.map((k) => `DELETE FROM people WHERE id >= ${k}`),
);
const step = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({
      at: fc.nat(2),
      run: fc.array(statement, { minLength: 1, maxLength: 3 }),
    }),
  },
  { weight: 1, arbitrary: fc.record({ at: fc.nat(2), from: fc.nat(2) }) },
);

const open = storeMaker();

test("BK36: virtual tables say what the rows of their node say, after any writes and merges", () => {
  fc.assert(
    fc.property(
      fc.array(step, { minLength: 4, maxLength: 30 }),
      anyThresholds,
      (steps, thresholds) => {
        const stores = ["a", "b", "c"].map((letter) => open(letter, schema, { thresholds }));
        const look = (i: number): void => {
          const store = stores[i] as (typeof stores)[number];
          sql(store, "INSERT INTO found(found, rank) VALUES ('integrity-check', 1)");
          sql(store, "INSERT INTO own(own) VALUES ('integrity-check')");
          expect(ask(store, "SELECT rowid, name, about FROM own ORDER BY 1")).toEqual(
            ask(store, "SELECT rowid, name, about FROM people WHERE name <> 'hidden' ORDER BY 1"),
          );
          expect(ask(store, "SELECT n, CAST(low AS INT) FROM boxes ORDER BY 1")).toEqual(
            ask(store, "SELECT rowid, ifnull(length(name), 0) FROM people ORDER BY 1"),
          );
          expect(store.check()).toEqual([]);
        };
        for (const one of steps) {
          if ("run" in one) trySql(stores[one.at] as (typeof stores)[number], ...one.run);
          else if (one.at !== one.from)
            sync(
              stores[one.from] as (typeof stores)[number],
              stores[one.at] as (typeof stores)[number],
            );
          look(one.at);
        }
        for (const store of stores) store.close();
      },
    ),
    { numRuns: deep(9) },
  );
});
