/** Statistics for SQLite's planner, which no client may make. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { storeFiles } from "../files.ts";
import { ask, sql } from "../stores.ts";

const schema = [
  "CREATE TABLE parcels (id INTEGER PRIMARY KEY, owner INTEGER, state INTEGER, note TEXT)",
  "CREATE INDEX by_owner ON parcels (owner)",
  "CREATE INDEX by_state ON parcels (state)",
  "CREATE TABLE scans /* patina: local */ (parcel INTEGER, place INTEGER)",
  "CREATE INDEX scans_place ON scans (place)",
  "CREATE INDEX scans_parcel ON scans (parcel)",
  "CREATE TABLE few (k TEXT PRIMARY KEY NOT NULL)",
];
const numbers = (count: number): string =>
  `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;
const questions = {
  parcels: "SELECT count(note) FROM parcels WHERE state = 3 AND owner = 17",
  scans: "SELECT count(rowid) FROM scans WHERE place = 3 AND parcel = 17",
};

describe("statistics", () => {
  const files = storeFiles(schema);
  const open = (): NodeStore => {
    const path = files.path("node.db");
    return new NodeStore({ path, actor: actorId("a".repeat(32)), schema }, () => {});
  };
  const planOf = (store: NodeStore, question: string): unknown => {
    return ask(store.sqlite, `EXPLAIN QUERY PLAN ${question}`)[0]?.[3];
  };

  test("BK37: a table without an index has the statistics that SQLite would make, without being read", () => {
    const path = files.path("plain.db");
    const plain = ["CREATE TABLE plain (id INTEGER PRIMARY KEY, v)"];
    const store = new NodeStore({ path, actor: actorId("a".repeat(32)), schema: plain }, () => {});
    onTestFinished(() => store.sqlite.close());
    sql(store.sqlite, `${numbers(900)} INSERT INTO plain SELECT i, i FROM n`);
    const { db } = store.sqlite.engine;
    const runs = vi.spyOn(db, "exec");
    store.maintenance.run(0, true);
    expect(runs.mock.calls.join()).not.toContain('"plain"');
    const written = db.prepare("SELECT * FROM sqlite_stat1").all();
    db.exec("ANALYZE plain");
    expect(written).toEqual(db.prepare("SELECT * FROM sqlite_stat1").all());
  });

  test("BK37: the planner picks the selective index soon after rows arrive, and after a restart", () => {
    let store = open();
    store.maintenance.run(0, true);
    sql(
      store.sqlite,
      `${numbers(9000)} INSERT INTO parcels SELECT i, i % 900, 3, 'x' FROM n`,
      `${numbers(9000)} INSERT INTO scans SELECT i % 900, 3 FROM n`,
      "INSERT INTO few VALUES ('a')",
    );
    store.maintenance.run(0, true);
    const version = store.schema().hash;
    for (let starts = 0; starts < 2; starts++) {
      expect(planOf(store, questions.parcels)).toContain("by_owner");
      expect(planOf(store, questions.scans)).toContain("scans_parcel");
      expect(ask(store.sqlite, "SELECT DISTINCT tbl FROM sqlite_stat1 ORDER BY 1")).toEqual([
        ["parcels"],
        ["scans"],
      ]);
      expect(ask(store.sqlite, "SELECT count(*) FROM sqlite_stat4")).toEqual([[0]]);
      expect(store.schema().hash).toBe(version);
      store.sqlite.close();
      store = open();
    }
    store.sqlite.close();
  });

  test("BK37: a start after many writes analyses the tables, and none twice", () => {
    let store = open();
    sql(store.sqlite, `${numbers(2000)} INSERT INTO parcels SELECT i, i % 900, 3, 'x' FROM n`);
    // The first write that inserts nothing makes a table that tells of those.
    sql(store.sqlite, "DELETE FROM parcels WHERE id = 1");
    store.sqlite.close();
    store = open();
    expect(planOf(store, questions.parcels)).toContain("by_owner");
    const versionOf = () => ask(store.sqlite, "SELECT * FROM pragma_schema_version");
    const before = versionOf();
    sql(store.sqlite, "DELETE FROM parcels WHERE id % 2");
    store.maintenance.run(0, true);
    store.sqlite.close();
    store = open();
    expect(versionOf()).toEqual(before);
    store.sqlite.close();
  });
});
