import { join } from "node:path";
import Database from "better-sqlite3";
import fc from "fast-check";
import { expect, test } from "vitest";
import type { AnyRecord } from "../../../../../../runtime/engine/catalog/records.ts";
import { catalogSchema } from "../../../../../../runtime/engine/catalog/schema.ts";
import { primaryKeyOf, writeRow } from "../../../../../../runtime/engine/catalog/statements.ts";
import { noteOf, recordIn } from "../../../../../../runtime/engine/catalog/unstored/note.ts";
import { overlayOf } from "../../../../../../runtime/engine/catalog/unstored/overlay.ts";
import { Shadows } from "../../../../../../runtime/engine/readers/shadows.ts";
import { suiteFolder } from "../../../../../support/folders.ts";

type Change = { node: string; key: string; record: AnyRecord | null };

const folder = suiteFolder();
const one = fc.constantFrom;
const common = { address: "", meta: {}, taggedAddresses: {} };
const instanceOf = (node: string, id: string, service: string) => {
  const weights = { passing: 1, warning: 1 };
  const rest = { tags: [], port: 80, weights, tagOverride: false, registration: "" };
  return { ...common, ...rest, node, id, service };
};
const changes = fc.array(
  fc
    .record({
      node: one("a", "b", "c"),
      kind: one("node", "instance", "check", "check"),
      id: one("1", "2", "3"),
      isDeleted: one(false, false, false, true),
      service: one("web", "db"),
      instance: one("", "1", "2"),
      status: one("passing", "warning", "critical"),
      type: one("ttl", "maintenance"),
    })
    .map(({ node, kind, id, isDeleted, service, ...check }): Change => {
      const host = { ...common, name: node, id, region: service, member: node };
      if (kind === "node") return { node, key: kind, record: host };
      const texts = { name: "", output: service, notes: id, registration: "" };
      const record =
        kind === "check" ? { node, id, ...check, ...texts } : instanceOf(node, id, service);
      return { node, key: `${kind}:${id}`, record: isDeleted ? null : record };
    }),
  { size: "max", maxLength: 30 },
);

function open(all: readonly Change[]) {
  const db = new Database(":memory:");
  db.exec(`${catalogSchema.text}; DROP TRIGGER catalog_instance_removed;
    CREATE VIEW routes AS SELECT * FROM catalog_health WHERE state <> 'critical';
    CREATE VIEW "Odd ""name" AS SELECT service, count(*) FROM Routes GROUP BY 1;
    INSERT INTO catalog_members VALUES ('a', 'a', 'alive'), ('b', 'b', 'silent'), ('c', 'c', 'alive')`);
  for (const { node, key, record } of all)
    for (const { sql, parameters } of writeRow(node, key, record)) db.prepare(sql).run(parameters);
  return db;
}

function overlayWith(all: readonly Change[]) {
  const lacking = Array.from(
    Map.groupBy(all, ({ node }) => node),
    ([node, own]) => {
      const rows = new Map(own.map(({ key, record }) => [key, record]));
      return [node, { addr: node, rows }] as const;
    },
  );
  const rows = [{ addr: "c", name: "c", state: "down" }];
  const members = { name: "catalog_members", keyColumns: ["addr"], hidden: [["c"]], rows };
  return overlayOf(new Map(lacking), members);
}

const contents = (db: Database.Database) =>
  ["catalog_health", "catalog_checks", "catalog_instances", '"odd ""name"'].map(
    (name) => new Set(db.prepare(`SELECT * FROM ${name}`).all()),
  );

test("CA11: tables and views show under an overlay what they show once its rows are stored", () => {
  fc.assert(
    fc.property(changes, changes, (stored, noted) => {
      const [db, later] = [open(stored), open([...stored, ...noted])];
      later.exec("UPDATE catalog_members SET state = 'down' WHERE addr = 'c'");
      const [before, shadows] = [contents(db), new Shadows(db)];
      shadows.apply(overlayWith(noted));
      expect(contents(db)).toEqual(contents(later));
      shadows.apply(null);
      expect(contents(db)).toEqual(before);
    }),
    { numRuns: 50 },
  );
});

test("CA11: under an overlay, a query for one service scans neither instances nor checks", () => {
  const db = open([]);
  const keys = ["instance:1", "check:1"];
  new Shadows(db).apply(overlayWith(keys.map((key) => ({ node: "a", key, record: null }))));
  const plan = db.prepare("EXPLAIN QUERY PLAN SELECT * FROM routes WHERE service = 'web'").all();
  const details = (plan as { detail: string }[]).map(({ detail }) => detail).join("\n");
  expect(details).toContain("catalog_instances_service");
  for (const key of keys) expect(details).not.toContain(`MATERIALIZE ${primaryKeyOf("a", key)[0]}`);
});

test("CA11: a changed row is read in place only while the file has it, and keeps its columns' affinities", () => {
  const path = join(folder, "in-place.db");
  const writer = new Database(path);
  const insert = "INSERT INTO catalog_instances (node, id, service) VALUES ('a', '1', 'web')";
  writer.exec(`PRAGMA synchronous = OFF; ${catalogSchema.text}; ${insert}`);
  const db = new Database(path, { readonly: true });
  const shadows = new Shadows(db);
  const overlay = overlayWith([
    { node: "a", key: "instance:1", record: instanceOf("a", "1", "web") },
  ]);
  const sql = "SELECT port FROM (SELECT 1) LEFT JOIN catalog_instances ON port = '80'";
  const expectRow = (isCopied: boolean): void => {
    expect(shadows.shows(overlay)).toBe(false);
    shadows.apply(overlay);
    expect(db.prepare(sql).all()).toEqual([{ port: 80 }]);
    const plan = JSON.stringify(db.prepare(`EXPLAIN QUERY PLAN ${sql}`).all());
    expect(plan.includes("MATERIALIZE catalog_instances")).toBe(isCopied);
  };
  expectRow(false);
  writer.exec("UPDATE catalog_instances SET port = 81");
  expect(shadows.shows(overlay)).toBe(true);
  writer.exec("UPDATE catalog_instances SET service = 'db'");
  expectRow(true);
  writer.exec(`DELETE FROM catalog_instances; ${insert}`);
  expectRow(false);
  writer.exec("DELETE FROM catalog_instances");
  expectRow(true);
  for (const one of [db, writer]) one.close();
});

test("a note is read back as it was written, and only as a valid row of its own node and key", () => {
  const record = instanceOf("a", "1", "web");
  const { key, value } = noteOf("instance:1", record, null);
  expect(recordIn("a", key, value)).toEqual(record);
  const refused = [
    recordIn("b", key, value),
    recordIn("a", "instance:2", value),
    recordIn("a", "constructor:1", value),
    recordIn("a", key, value.replace("80", "80000")),
    recordIn("a", key, "{"),
    recordIn("a", "node", "null"),
  ];
  expect(new Set(refused)).toEqual(new Set([undefined]));
});
