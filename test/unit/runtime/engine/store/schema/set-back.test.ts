/** Schema files that were set back after a mistake, and the next start, perhaps weeks later. */
import { describe, expect, test } from "vitest";
import { storeFiles } from "../files.ts";
import { ask, sql, t0 } from "../stores.ts";

const kv = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT, CHECK (v <> ''))";
const wrong = [
  kv.replace("v TEXT", "v TEXT, w INTEGER COUNTER NOT NULL DEFAULT 0 /* why */"),
  "CREATE TABLE tt (k INTEGER PRIMARY KEY)",
  "CREATE TABLE here /* patina: local */ (x)",
  "CREATE INDEX tt_k ON tt (k)",
  "CREATE VIEW sums AS SELECT sum(w) AS s FROM kv",
];

describe("schema files that were set back", () => {
  const files = storeFiles([kv]);

  test("BK30: a start continues with the existing tables and columns, and reports what the files lack", () => {
    const first = files.open("a");
    sql(first, "INSERT INTO kv VALUES ('a', 'b')");
    first.migrate(t0, wrong);
    sql(first, "UPDATE kv SET w = w + 2", "INSERT INTO tt VALUES (1)");
    expect(() => first.migrate(t0, [kv])).toThrow(/put it back/);
    first.close();
    for (let starts = 0; starts < 2; starts++) {
      let told: readonly string[] = [];
      const store = files.open("a", {
        lacking: (what) => {
          told = what;
        },
      });
      expect(told).toEqual([
        "w INTEGER COUNTER NOT NULL DEFAULT 0 of kv",
        "table tt",
        "table here",
      ]);
      expect(ask(store, "SELECT k, v, w, (SELECT count(*) FROM tt) FROM kv")).toEqual([
        ["a", "b", 2, 1],
      ]);
      // Views and indexes are as the files have them.
      expect(ask(store, "SELECT name FROM sqlite_schema WHERE name IN ('sums', 'tt_k')")).toEqual(
        [],
      );
      expect(store.check()).toEqual([]);
      store.close();
    }
  });

  test("BK30: files that also add something are refused, since that may be a rename", () => {
    files.open("a").close();
    const lacking = () => {};
    for (const schema of [
      [kv.replace("v TEXT, CHECK (v", "w TEXT, CHECK (w")],
      [kv.replace("kv", "pairs")],
      [kv.replace("v TEXT", "v BLOB")],
    ]) {
      expect(() => files.open("a", { schema, lacking })).toThrow(/put it back|cannot become/);
    }
    expect(() => files.open("a", { schema: ["CREATE VIEW one AS SELECT 1"] })).toThrow(
      /table kv is missing from the schema; put it back/,
    );
  });
});
