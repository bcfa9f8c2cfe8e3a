/** A counter whose row nobody has made yet, as the manual has it: all nodes make it at once and count. */
import { expect, test } from "vitest";
import { rows, sql, storeMaker, sync } from "../stores.ts";

const open = storeMaker();
const hits =
  "CREATE TABLE hits (page TEXT PRIMARY KEY NOT NULL, n INTEGER COUNTER NOT NULL DEFAULT 0)";

const make = "INSERT INTO hits VALUES ('/', 0) ON CONFLICT DO NOTHING";
const count = "UPDATE hits SET n = n + 1 WHERE page = '/'";
const both = "INSERT INTO hits VALUES ('/', 1) ON CONFLICT (page) DO UPDATE SET n = n + 1";

test.each([
  ["made in a transaction of its own", 3, [[make], [count]]],
  ["made and counted in one transaction", 1, [[make, count]]],
  ["made with its first count", 1, [[both]]],
])("CR14: a row that three nodes make at once, %s, comes to %i", (_, sum, transactions) => {
  const stores = ["a", "b", "c"].map((name) => open(name, [hits]));
  for (const store of stores) for (const statements of transactions) sql(store, ...statements);
  for (const from of stores) for (const to of stores) if (from !== to) sync(from, to);
  for (const store of stores) expect(rows(store, "hits")).toEqual([["/", sum]]);
});
