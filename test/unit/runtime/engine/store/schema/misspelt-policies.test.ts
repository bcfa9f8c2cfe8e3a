/** A misspelt merge policy is refused in a user's files, and never in what a database has. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { misspeltPolicies } from "../../../../../../core/schema/misspelt-policy.ts";
import { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { refuseChange } from "../../../../../../runtime/engine/writer/process/schema-plan.ts";
import { suiteFolder } from "../../../../../support/folders.ts";

const folder = suiteFolder();

const table = (columns: string): string => `CREATE TABLE t (id INTEGER PRIMARY KEY,\n${columns}\n)`;
const actor = actorId("a".repeat(32));

test.each([
  ["INTEGER COUNTR NOT NULL DEFAULT 0", "COUNTR is not a merge policy; did you mean COUNTER?"],
  ["integer maximum", "MAXIMUM is not a merge policy"],
  ["TEXT ORSET", "ORSET is not a merge policy; use COUNTER, MAX or MIN"],
  ["INT PN COUNTERS(5)", "PN is not a merge policy"],
  ["ORSET", "ORSET is not a merge policy"],
  ["COUNTER INTEGER", "COUNTER must be the last word"],
  ["INTEGER /* patina counter */", "write /* patina: counter */"],
  ["INTEGER /* Patina: MAX */", "write /* patina: max */"],
  ["INTEGER -- patnia: min", "write /* patina: min */"],
])("n %s is misspelt", (type, why) => {
  expect(misspeltPolicies(table(`n ${type}`))).toMatchObject([
    { why: expect.stringContaining(why) },
  ]);
});

test.each([
  "",
  "COUNTRY",
  "INTEGER COUNTER NOT NULL",
  "DOUBLE PRECISION MAX",
  "TEXT LWW",
  "UNSIGNED BIG INT",
  "VARYING CHARACTER(255)",
  "TIMESTAMP WITH TIME ZONE",
  "DECIMAL(10, 5) -- the max",
  "TEXT ORSET /* patina: lww */",
  "INTEGER /* patina:max */",
])("n %s is not", (type) => {
  expect(misspeltPolicies(table(`n ${type}`))).toEqual([]);
});

test("a new database refuses it; one that has it opens, changes, and refuses only another", () => {
  const path = join(folder, "old.db");
  const old = table("n INTEGER COUNTR");
  const open = (sql: string) =>
    new SqliteStore({ path, actor, schema: [sql], checksPolicies: true });
  for (let i = 0; i < 2; i++) expect(() => open(old)).toThrow(":2: column n of t: COUNTR");
  new SqliteStore({ path, actor, schema: [old] }).close();
  const store = open(table("n INTEGER COUNTR, more TEXT"));
  const worse = [
    { name: "schema.sql", text: table("n INTEGER COUNTR, more TEXT, m INTEGER MAXX") },
  ];
  expect(() => store.migrate(0, worse, { checksPolicies: true })).toThrow("did you mean MAX?");
  expect(() => refuseChange(store, worse)).toThrow("schema.sql:2: column m of t");
  store.close();
  const kept = open(table("n INTEGER COUNTR /* patina: lww */, more TEXT"));
  expect(kept.tables[0]?.columns.map(({ policy }) => policy)).toEqual(["lww", "lww", "lww"]);
  kept.close();
});
