/** A backup meets schema files that are missing, older or newer than it is. */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { checkConfig } from "../../../../../runtime/cli/config/config-refusals.ts";
import { reseedCommand } from "../../../../../runtime/cli/backup/reseed.ts";
import { restoreCommand } from "../../../../../runtime/cli/backup/restore.ts";
import { backupDatabase } from "../../../../../runtime/engine/store/copies/backup.ts";
import { storedStatements } from "../../../../../runtime/engine/store/file/stored-statements.ts";
import type { SqliteStore } from "../../../../../runtime/engine/store/sqlite-store.ts";
import { schemaForSnapshot } from "../../../../../runtime/engine/writer/rebuild/install-snapshot.ts";
import { storeFiles } from "../../engine/store/files.ts";
import { rows, sql, sync, t0, trySql } from "../../engine/store/stores.ts";
import { backupCommands } from "./commands.ts";

const table = (parts: string, mark = ""): string => `CREATE TABLE t ${mark} (${parts})`;
const plain = "id TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL";
const other = "CREATE TABLE o (id INTEGER PRIMARY KEY)";
const whole = [
  table(plain),
  other,
  "CREATE UNIQUE INDEX one_v ON t (v)",
  "CREATE VIEW vs AS SELECT v FROM t",
  "CREATE TRIGGER noted AFTER INSERT ON t BEGIN INSERT INTO o VALUES (new.rowid); END",
];
const retyped = table("id TEXT NOT NULL PRIMARY KEY, v INTEGER NOT NULL");
const rekeyed = table("id TEXT NOT NULL, v TEXT NOT NULL, PRIMARY KEY (id, v)");

describe("the schema of a restored node", () => {
  const files = storeFiles(null);
  const at = (name: string): string => files.path(name);
  const { terminal, said, flagsOf } = backupCommands(files);
  const postponed: string[] = [];
  const start = (letter: string, db: string, schema: readonly string[]): SqliteStore =>
    files.open(letter, {
      path: at(db),
      schema,
      synchronous: "off",
      lacking: () => {},
      postponed: ({ message }) => postponed.push(message),
    });
  const withFiles = (schema: readonly string[]) => {
    writeFileSync(at("schema.sql"), schema.join(";\n"));
    return flagsOf("new", `db.schema_paths=${at("schema.sql")}`);
  };

  /** Writes `backup`. @param isOfCluster whether the schema has been applied for the whole cluster */
  function original(schema: readonly string[], isOfCluster = false): SqliteStore {
    const store = start("a", "a", isOfCluster ? [] : schema);
    if (isOfCluster) store.changeSchema(t0, schema);
    sql(store, "INSERT INTO t VALUES ('x', '1')");
    backupDatabase(at("a"), at("backup"));
    postponed.length = 0;
    return store;
  }

  test("CT18: a backup taken during a round is restored without its agreement", async () => {
    const source = start("a", "a", whole);
    const before = { ...source.collection, era: 1_809_639_027_672_301 };
    source.keepCollection({
      ...before,
      agreed: { round: before.era + 1, stable: [], members: [] },
    });
    backupDatabase(at("a"), at("backup"));
    await restoreCommand(at("backup"), flagsOf("new"), terminal);
    expect(start("b", "new", whole).collection).toEqual(before);
  });

  test.each([[[]], [["-- nothing yet"]]])("SC16: stays whole with the files %j", async (schema) => {
    original(whole);
    await restoreCommand(at("backup"), flagsOf("new"), terminal);
    const store = start("b", "new", schema);
    store.migrate(t0, schema);
    expect(storedStatements(store.engine.db)).toEqual(whole);
    expect(trySql(store, "INSERT INTO t VALUES ('y', '1')").type).toBe("failed");
    expect(schemaForSnapshot(at("new"), []).map(({ text }) => text)).toEqual(whole);
  });

  test("SC16: keeps the UNIQUE indexes of tables that the files lack, and names what they drop", async () => {
    original(whole);
    await restoreCommand(at("backup"), withFiles([other]), terminal);
    const dropped = "dropped: 1 view (vs), 1 trigger (noted)";
    expect(said()).toMatch(/the files lack table t\n.*dropped: 1 view \(vs\), 1 trigger \(noted\)/);
    const store = start("b", "new", [other]);
    expect(storedStatements(store.engine.db)).toEqual(whole.slice(0, 3));
    expect(store.changedByStart).toEqual([dropped]);
  });

  test.each([
    ["type", [retyped]],
    ["key", [rekeyed]],
    ["set of tables", [other]],
  ])("SC16: waits for the cluster's if the files have another %s", async (_, next) => {
    const peer = original([table(plain)]);
    peer.changeSchema(t0, next, { mayDrop: () => true });
    await restoreCommand(at("backup"), withFiles(next), terminal);
    expect(said()).toContain("the node keeps the backup's schema");
    const checked = () => checkConfig(withFiles(next));
    expect(checked()).toMatchObject({ code: 0, refusals: [] });
    start("b", "new", next).close();
    expect(checked().warnings[0]).toContain("keeps the backup's schema");
    const store = start("c", "new", next);
    expect([postponed.length, rows(store, "t")]).toEqual([2, [["x", "1"]]]);
    sync(peer, store);
    const all = (one: SqliteStore) => [one.tables, one.tables.map(({ name }) => rows(one, name))];
    expect([all(store), store.check()]).toEqual([all(peer), []]);
    store.close();
    start("d", "new", next);
    expect(postponed).toHaveLength(2);
  });

  test("SC16: invalid files are refused, and unfit ones once the database has accepted any", async () => {
    original([table(plain)]);
    await restoreCommand(at("backup"), flagsOf("new"), terminal);
    expect(() => start("b", "new", ["CREATE TABLE t (v TEXT)"])).toThrow(/primary key/i);
    start("c", "new", [retyped]).close();
    start("d", "new", [table(plain)]).close();
    expect(() => start("e", "new", [retyped])).toThrow("once without db.schema_paths");
  });

  test.each([
    ["key", rekeyed],
    ["key column", table("id TEXT NOT NULL, v TEXT NOT NULL PRIMARY KEY")],
    ["type", retyped],
    ["set of columns", table("id TEXT NOT NULL PRIMARY KEY")],
  ])(
    "SC03: nodes that join a reseed get its rows though the files have another %s",
    async (_, next) => {
      original([table(plain)], true);
      await reseedCommand(at("backup"), withFiles([next]), terminal);
      expect(said()).toContain("the backup's schema remains in effect");
      const joined = start("c", "joined", [next]);
      sync(start("b", "new", [next]), joined);
      expect(joined.engine.db.prepare("SELECT id, v FROM t").raw().all()).toEqual([["x", "1"]]);
    },
  );

  test.each([
    [false, [rekeyed]],
    [false, [retyped]],
    [false, [table("id TEXT NOT NULL PRIMARY KEY")]],
    [false, ["CREATE VIEW one AS SELECT 1"]],
    [true, [table("id TEXT NOT NULL, v TEXT NOT NULL, n TEXT NOT NULL PRIMARY KEY")]],
    [true, [table(`${plain}, UNIQUE (v)`)]],
    [true, [table(`${plain}, n TEXT NOT NULL`)]],
    [true, [table(plain, "/* patina: local */")]],
    [true, [table(plain, "/* patina: regional */")]],
  ])("a reseed refuses files with which joining nodes lack rows %#", async (isOfCluster, next) => {
    original([table(plain)], isOfCluster);
    await expect(reseedCommand(at("backup"), withFiles(next), terminal)).rejects.toMatchObject({
      exitCode: 7,
      message: expect.stringContaining(at("new-schema")),
    });
    expect(globSync(at("new*"))).toEqual([at("new-schema")]);
    const mended = withFiles([readFileSync(at("new-schema"), "utf8")]);
    expect(await reseedCommand(at("backup"), mended, terminal)).toBe(0);
  });
});
