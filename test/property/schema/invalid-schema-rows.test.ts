/** Peers write the table of the cluster's schema, so a node must survive whatever its rows hold. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { schemaTable } from "../../../core/schema/schema-rows.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { NodeStore } from "../../../runtime/engine/writer/process/node-store.ts";
import { deep } from "../../depth.ts";
import { ask } from "../../unit/runtime/engine/store/stores.ts";

const table = "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT NOT NULL)";
const rekeyed = "CREATE TABLE t (id INTEGER, v TEXT NOT NULL PRIMARY KEY)";
const blob = Uint8Array.of(1);
const kinds =
  "table local column constraint index view trigger virtual change canary late other".split(" ");
const texts = [
  "",
  "'",
  "(",
  ")",
  "/*",
  "x\0",
  "TEXT",
  "PRIMARY KEY '",
  "DROP TABLE t",
  "CREATE INDEX i ON",
  "/* patina: was */",
  "{",
  "[1]",
  "null",
  '[["",1,""]]',
  '[["AQ==","x",1]]',
  '{"anew":[{"from":"x","to":"y","columns":[]}],"held":{"x":1}}',
];
const anyRow = fc.record({
  kind: fc.constantFrom<Value>(...kinds, blob),
  /** A position among the ids in the table, which those of changes are too. */
  owner: fc.oneof(fc.constantFrom<Value>("", "", "x", blob), fc.constant(""), fc.nat(3)),
  id: fc.constantFrom<Value>("x", "", "x/0", "*/'", blob),
  name: fc.constantFrom<Value>("x", "x", "", '"', "x\0", "patina_log", blob, null),
  sql: fc.constantFrom<Value>(...texts, blob, null),
  place: fc.constantFrom<Value>(99, 99, "x", blob, null),
});

/** A node that has given `t` another key receives these rows from a peer. @returns what it reports */
function receive(rows: readonly Record<string, Value>[]): string {
  const [node, peer] = ["a", "b"].map(
    (letter) =>
      new NodeStore({ path: ":memory:", actor: actorId(letter.repeat(32)), schema: [] }, () => {}),
  ) as [NodeStore, NodeStore];
  const change = (text: string) =>
    node.changeSchema([{ name: "s.sql", text }], { destructive: true }).versions;
  const insert = (v: string) =>
    node.sqlite.commitSql(Date.now(), [`INSERT INTO t (v) VALUES ('${v}')`]);
  try {
    for (const version of [...change(table), insert("old"), ...change(rekeyed)])
      if ("chunks" in version) peer.sqlite.receive(Date.now(), version.chunks, []);
    const owners = ask(
      peer.sqlite,
      `SELECT id FROM ${schemaTable} WHERE kind IN ('change', 'table') ORDER BY kind, place`,
    ).flat() as string[];
    for (const { owner = "", ...row } of rows) {
      const late = row["kind"] === "late" && { owner: owners[1] as string, name: "t" };
      const whole = {
        ...row,
        owner: typeof owner === "number" ? (owners[owner] as string) : owner,
        ...late,
      };
      const outcome = peer.sqlite.commit(Date.now(), [["upsert", schemaTable, whole]]);
      if (outcome.type === "committed") node.sqlite.receive(Date.now(), outcome.chunks, []);
      node.carry();
    }
    const reported = [...node.schemaTrouble(), ...node.sqlite.schemaChanges.late.takeTold()].join();
    expect(insert("new").type).toBe("committed");
    change(`${rekeyed}; CREATE TABLE u (id INTEGER PRIMARY KEY)`);
    expect(
      ask(node.sqlite, "SELECT v FROM t UNION ALL SELECT count(*) FROM u ORDER BY 1").flat(),
    ).toEqual([0, "new", "old"]);
    return reported;
  } finally {
    for (const { sqlite } of [node, peer]) sqlite.close();
  }
}

test("SC22: a node keeps its rows, and takes writes and schema changes, after any rows in patina_schema", () => {
  const rows = fc.array(anyRow, { maxLength: 20, size: "max" });
  fc.assert(
    fc.property(rows, (all) => void receive(all)),
    { numRuns: deep(7) },
  );
});

test("SC22: invalid schema rows are skipped and named", () => {
  const row = { id: "x", name: "x", sql: "'", place: 99 };
  const reported = receive([
    { ...row, kind: "index" },
    { ...row, kind: "local" },
    { ...row, kind: "canary", name: blob },
    { ...row, kind: "column", owner: 2 },
    { ...row, kind: "late" },
  ]);
  expect(reported).toMatch(/local table x: .*index x: .*skipped the invalid late rows x/);
});
