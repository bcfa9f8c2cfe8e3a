import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { sharedNode } from "./shared-node.ts";

const source = sharedNode(`CREATE TABLE t (id SMALLSERIAL PRIMARY KEY, v);
CREATE VIEW invoices /* patina: sequence */ AS SELECT 1000 AS start, 10 AS increment;
CREATE VIEW unused /* patina: sequence */ AS SELECT 7 AS start;`);
const target = sharedNode(
  "CREATE TABLE c (id SERIAL PRIMARY KEY, v); CREATE TABLE seen (k TEXT PRIMARY KEY, n);",
);

async function next(name: string): Promise<unknown> {
  await target.client().execute(`REPLACE INTO seen VALUES ('', nextval('${name}'))`);
  return (await target.rows("SELECT n FROM seen"))[0]?.[0];
}

test("the sequences of a single node go on exactly where they were exported", async () => {
  for (const [extension, ...expected] of [
    ["db", 3, 1020, 7],
    ["sql", 5, 1040, 8],
  ] as const) {
    await source
      .client()
      .transaction([
        "INSERT INTO t (v) VALUES (nextval('invoices')), (nextval('invoices'))",
        "DELETE FROM t",
      ]);
    await target.import(await source.export(source.newPath(extension)));
    expect([await next("t_id_seq"), await next("invoices"), await next("unused")]).toEqual(
      expected,
    );
  }
});

test("imported keys raise their sequence, and never set it back", async () => {
  for (const [extension, text, expected] of [
    ["csv", "v,ID\na,9\nb,5\n", 10],
    ["ndjson", '{"id":2,"v":1}\n{"id":2147483647,"v":1}\n', 11],
    ["csv", "v\n500\n", 13],
    ["sql", "INSERT INTO c VALUES (70, 0);", 71],
  ] as const) {
    const path = target.newPath(extension);
    writeFileSync(path, text);
    await target.import(path, { table: "c" });
    expect(await next("c_id_seq")).toBe(expected);
  }
});
