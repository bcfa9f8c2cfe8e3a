import { expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";

const parent = "CREATE TABLE site (id INTEGER PRIMARY KEY)";
const regional = "/* patina: regional */";

function open(...schema: string[]): SqliteStore {
  return new SqliteStore({ path: ":memory:", actor: actorId("a".repeat(32)), schema });
}

test.each([
  [
    `CREATE TABLE site ${regional} (id INTEGER PRIMARY KEY)`,
    "CREATE TABLE visit (id INTEGER PRIMARY KEY, site INTEGER REFERENCES site)",
    /^schema 2:1: table visit: the table is on all nodes, but site is regional; remove the foreign key/,
  ],
  [
    parent,
    `CREATE TABLE visit ${regional} (id INTEGER PRIMARY KEY, site INTEGER REFERENCES site ON DELETE CASCADE)`,
    /^schema 2:1: table visit: CASCADE would affect only one region's rows when site changes/,
  ],
  [
    parent,
    `CREATE ${regional} TABLE visit (id INTEGER PRIMARY KEY)`,
    /^schema 2:1: table visit: write CREATE TABLE visit \/\* patina: regional \*\/ \(…\)/,
  ],
])("RG05: %s; %s is refused", (first, second, why) => {
  expect(() => open(first, second)).toThrow(why);
});

test("RG05: a regional row may refer to one that all share", () => {
  const store = open(
    parent,
    `CREATE TABLE visit ${regional} (id INTEGER PRIMARY KEY, site INTEGER REFERENCES site)`,
  );
  expect(store.commitSql(0, ["INSERT INTO site VALUES (1)"]).type).toBe("committed");
  expect(store.commitSql(0, ["INSERT INTO visit VALUES (1, 1)"]).type).toBe("committed");
  expect(store.commitSql(0, ["INSERT INTO visit VALUES (2, 2)"])).toMatchObject({ type: "failed" });
  expect(store.commitSql(0, ["DELETE FROM site"])).toMatchObject({ type: "failed" });
  expect(() =>
    store.migrate(0, [
      parent,
      "CREATE TABLE visit (id INTEGER PRIMARY KEY, site INTEGER REFERENCES site)",
    ]),
  ).toThrow(/table visit is regional and this cannot be changed/);
  store.close();
});
