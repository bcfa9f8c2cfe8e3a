/** What a running node does with its file: copies of it, its write-ahead log, its free pages, readers. */
import { copyFileSync, existsSync, renameSync, statSync, writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import {
  backupDatabase,
  restoreBackup,
} from "../../../../../../runtime/engine/store/copies/backup.ts";
import { checkRead } from "../../../../../../runtime/engine/store/local/local-statement.ts";
import { openReader } from "../../../../../../runtime/engine/store/local/reader.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { storeFiles } from "../files.ts";
import { fullState, rows, sql, sync, t0 } from "../stores.ts";

const schema = [
  "CREATE TABLE kv (k INTEGER NOT NULL PRIMARY KEY, v TEXT UNIQUE, n INTEGER CHECK (n < 10))",
];

function fill(store: SqliteStore, from: number, to: number, size = 10): void {
  for (let k = from; k <= to; k++) {
    sql(store, ["INSERT INTO kv VALUES (?, ?, 0)", k, `${k} ${"x".repeat(size)}`]);
  }
}

const headOf = (store: SqliteStore, letter: string) =>
  store.holdings().find(({ actor }) => actor === letter.repeat(32))?.head ?? 0;

describe("a backup", () => {
  const files = storeFiles(schema);

  test("BK31: is a point-in-time copy, and continues as another node under a fresh actor", () => {
    const store = files.open("a");
    fill(store, 1, 30);
    const [state, holdings] = [fullState(store), store.holdings()];
    const { bytes } = store.file.backupTo(files.path("copy.db"));
    expect(bytes).toBe(statSync(files.path("copy.db")).size);
    fill(store, 31, 40);
    const copy = files.open("b", { path: files.path("copy.db") });
    expect(copy.renewal).toMatchObject({ why: "backup", what: "node" });
    expect([copy.actor, copy.nodeId, copy.epoch]).toEqual(["b".repeat(32), "b".repeat(32), 0]);
    expect(fullState(copy)).toEqual(state);
    expect(copy.holdings()).toEqual(holdings);
    expect(copy.check()).toEqual([]);
    // It goes on writing, and learns what the original wrote since under its old name.
    fill(copy, 41, 42);
    sync(store, copy);
    sync(copy, store);
    expect(fullState(copy)).toEqual(fullState(store));
    expect([headOf(store, "a"), headOf(store, "b")]).toEqual([40, 2]);
    expect(copy.check()).toEqual([]);
  });

  test("BK32: is the same node under a fresh actor when it is put back in place", () => {
    const store = files.open("a");
    store.saveEpoch(7);
    fill(store, 1, 5);
    backupDatabase(files.path("state.db"), files.path("copy.db"));
    fill(store, 6, 9);
    store.close();
    restoreBackup(files.path("copy.db"), files.path("again.db"));
    const again = files.open("c", { path: files.path("again.db"), renew: "actor" });
    expect(again.renewal).toEqual({
      why: "backup",
      what: "actor",
      before: { actor: "a".repeat(32), node: "a".repeat(32) },
    });
    expect([again.actor, again.nodeId, again.epoch]).toEqual(["c".repeat(32), "a".repeat(32), 7]);
    fill(again, 6, 6);
    expect([headOf(again, "a"), headOf(again, "c")]).toEqual([5, 1]);
    again.close();
    // From now on the file is its own.
    const later = files.open("d", { path: files.path("again.db") });
    expect([later.actor, later.renewal]).toEqual(["c".repeat(32), null]);
  });

  test("BK31: is restored though a row of it breaks a CHECK, which is a conflict and no damage", () => {
    const store = files.open("a");
    fill(store, 1, 2);
    store.migrate(t0, [(schema[0] as string).replace("n < 10", "n > 0")]);
    expect(store.conflicts()).toHaveLength(2);
    expect(store.engine.db.pragma("quick_check(1)", { simple: true })).toMatch(/^CHECK constraint/);
    store.file.backupTo(files.path("copy.db"));
    store.close();
    restoreBackup(files.path("copy.db"), files.path("again.db"));
    const again = files.open("c", { path: files.path("again.db"), schema: null, renew: "actor" });
    expect(rows(again, "kv")).toHaveLength(2);
    expect([again.conflicts().length, again.check()]).toEqual([2, []]);
  });

  test("BK32: never writes as its original: an id that was used is refused", () => {
    const store = files.open("a");
    fill(store, 1, 3);
    store.file.backupTo(files.path("copy.db"));
    const path = files.path("copy.db");
    expect(() => files.open("a", { path })).toThrow(/has already been used, so supply a new/);
    expect(() => files.open("b", { path, node: store.nodeId })).toThrow(/is its previous node id/);
    expect(files.open("b", { path }).actor).toBe("b".repeat(32));
  });

  test("BK31: overwrites nothing, and is restored only if it is intact", () => {
    const store = files.open("a");
    fill(store, 1, 20, 500);
    const [copy, there] = [files.path("copy.db"), files.path("there.db")];
    writeFileSync(there, "something");
    expect(() => store.file.backupTo(there)).toThrow(/already exists; choose a new file name/);
    expect(() => store.file.backupTo(files.path("none/copy.db"))).toThrow(
      /its folder does not exist/,
    );
    store.file.backupTo(copy);
    expect(() => restoreBackup(copy, there)).toThrow(/already exists/);
    expect(() => restoreBackup(files.path("no.db"), files.path("new.db"))).toThrow(
      /does not exist/,
    );
    const db = new Database(copy);
    db.unsafeMode();
    db.pragma("writable_schema = ON");
    db.exec("UPDATE sqlite_schema SET rootpage = 2 WHERE name = 'patina_log'");
    db.close();
    expect(() => restoreBackup(copy, files.path("new.db"))).toThrow(/damaged/);
    expect(existsSync(files.path("new.db"))).toBe(false);
    expect(existsSync(files.path("new.db.partial"))).toBe(false);
  });

  test("BK32: a copy made by other means is marked when it is restored", () => {
    const store = files.open("a");
    fill(store, 1, 3);
    store.close();
    copyFileSync(files.path("state.db"), files.path("cp.db"));
    restoreBackup(files.path("cp.db"), files.path("restored.db"));
    const restored = files.open("b", { path: files.path("restored.db") });
    expect(restored.renewal?.why).toBe("backup");
  });
});

describe("a plain copy of the file", () => {
  const files = storeFiles(schema);
  const copied = (to: string): string => {
    copyFileSync(files.path("state.db"), files.path(to));
    return files.path(to);
  };

  test("BK35: continues under a fresh actor, and the original is unaffected", () => {
    const store = files.open("a");
    fill(store, 1, 3);
    store.close();
    const copy = files.open("b", { path: copied("copy.db") });
    expect(copy.renewal).toMatchObject({ why: "copy", what: "actor" });
    fill(copy, 4, 5);
    copy.close();
    // From now on it is a file of its own.
    expect(files.open("c", { path: files.path("copy.db") }).actor).toBe("b".repeat(32));
    const original = files.open("d");
    expect([original.actor, original.renewal]).toEqual(["a".repeat(32), null]);
    fill(original, 6, 6);
    expect([headOf(original, "a"), headOf(original, "b")]).toEqual([4, 0]);
  });

  test("BK35: also in its original's place, or taken while that was in use", () => {
    const store = files.open("a");
    fill(store, 1, 3);
    store.file.checkpointWal({ maxBytes: 0 });
    const live = copied("live.db");
    fill(store, 4, 4);
    store.close();
    expect(files.open("b", { path: live }).renewal).toMatchObject({ why: "copy" });
    const back = copied("back.db");
    files.remove("state.db");
    renameSync(back, files.path("state.db"));
    expect(files.open("c").renewal).toMatchObject({ why: "copy" });
  });

  test("BK35: a file that was moved, or opened before file identities were recorded, is not a copy", () => {
    files.open("a").close();
    renameSync(files.path("state.db"), files.path("moved.db"));
    const path = files.path("moved.db");
    const moved = files.open("b", { path });
    expect(moved.renewal).toBe(null);
    moved.close();
    const db = new Database(path);
    db.exec("UPDATE patina_state SET boot = 'monday'");
    db.close();
    expect(files.open("b", { path, bootId: "monday" }).renewal).toBe(null);
  });
});

describe("a power loss", () => {
  const files = storeFiles(schema);
  const boots = (bootId: string, letter: string, synchronous?: "normal") =>
    files.open(letter, { bootId, ...(synchronous === undefined ? {} : { synchronous }) });

  test("BK32: takes a fresh actor when commits may have been lost with it", () => {
    const store = boots("monday", "a", "normal");
    fill(store, 1, 3);
    store.abandon();
    const killed = boots("monday", "b", "normal");
    expect([killed.actor, killed.renewal]).toEqual(["a".repeat(32), null]);
    killed.abandon();
    const later = boots("tuesday", "b");
    expect(later.renewal).toMatchObject({ why: "lost commits", what: "actor" });
    expect([later.actor, later.nodeId]).toEqual(["b".repeat(32), "a".repeat(32)]);
    fill(later, 4, 4);
    expect([headOf(later, "a"), headOf(later, "b")]).toEqual([3, 1]);
    later.close();
    expect(boots("wednesday", "c").renewal).toBe(null);
  });

  test("BK32: keeps its ids if every commit was synced or the shutdown was clean", () => {
    const store = boots("monday", "a");
    fill(store, 1, 3);
    store.abandon();
    const later = boots("tuesday", "b");
    expect(later.renewal).toBe(null);
    expect(rows(later, "kv")).toHaveLength(3);
    later.abandon();
    const unknown = boots("", "b", "normal");
    expect(unknown.renewal).toBe(null);
    unknown.abandon();
    // Where nobody can tell whether the machine has stopped, it may have.
    expect(boots("", "b").renewal).toMatchObject({ why: "lost commits" });
  });
});

describe("the file of a running node", () => {
  const files = storeFiles(schema);

  test("BK31: its write-ahead log stays bounded while readers come and go", () => {
    const store = files.open("a");
    const reader = openReader(files.path("state.db"));
    let largest = 0;
    for (let i = 0; i < 40; i++) {
      const rowsOpen = reader.prepare("SELECT k FROM kv").iterate();
      rowsOpen.next();
      fill(store, i * 20 + 1, i * 20 + 20, 2000);
      store.file.checkpointWal({ maxBytes: 256 * 1024, waitMs: 1 });
      largest = Math.max(largest, store.file.walBytes());
      rowsOpen.return?.();
      store.file.checkpointWal({ maxBytes: 256 * 1024 });
    }
    expect(largest).toBeGreaterThan(0);
    expect(largest).toBeLessThan(1024 * 1024);
    const open = reader.prepare("SELECT k FROM kv").iterate();
    open.next();
    fill(store, 2001, 2001);
    expect(store.file.checkpointWal({ maxBytes: 0, waitMs: 1 }).emptied).toBe(false);
    open.return?.();
    expect(store.file.checkpointWal({ maxBytes: 0 })).toMatchObject({ emptied: true, walBytes: 0 });
    reader.close();
  });

  test("BK27: releases the space of deleted data, a few pages at a time", () => {
    const store = files.open("a");
    fill(store, 1, 300, 3000);
    const before = store.file.sizeBytes();
    sql(store, "DELETE FROM kv");
    store.checkpoint();
    expect(store.file.vacuumSome(5)).toBe(5);
    let given = 0;
    for (let pages = store.file.vacuumSome(50); pages > 0; pages = store.file.vacuumSome(50))
      given += pages;
    expect(given).toBeGreaterThan(100);
    expect(store.file.sizeBytes()).toBeLessThan(before / 4);
    expect(store.check()).toEqual([]);
  });

  test("BK31: readers see every commit, wait for nobody and write nothing", () => {
    const store = files.open("a");
    fill(store, 1, 3);
    const reader = openReader(files.path("state.db"));
    store.transact(t0, (transaction) => {
      transaction.run("INSERT INTO kv VALUES (4, 'four', 0)");
      expect(reader.prepare("SELECT count(*) FROM kv").pluck().get()).toBe(3);
    });
    expect(reader.prepare("SELECT count(*) FROM kv").pluck().get()).toBe(4);
    expect(reader.prepare("SELECT count(*) FROM patina_conflicts").pluck().get()).toBe(0);
    for (const statement of ["DELETE FROM kv", "CREATE TABLE x (y)", "PRAGMA user_version = 9"]) {
      expect(() => reader.prepare(statement).run()).toThrow(/readonly|only_through_a_node/);
    }
    reader.close();
  });

  test("CR20: a statement that reaches outside the database is not a query", () => {
    for (const query of [
      "SELECT 1",
      " -- why\n with x as (select 1) select * from x",
      "VALUES (1)",
    ])
      expect(() => checkRead(query)).not.toThrow();
    for (const statement of [
      "ATTACH 'x' AS y",
      "VACUUM INTO 'x'",
      "PRAGMA journal_mode = OFF",
      "",
      "BEGIN",
    ])
      expect(() => checkRead(statement)).toThrow(/is no query|is empty/);
  });

  test("CR15: counts its contents and its conflicts", () => {
    const [one, two] = [files.open("a"), files.open("b", { path: files.path("two.db") })];
    sql(one, "INSERT INTO kv VALUES (1, 'same', 1)");
    sql(two, "INSERT INTO kv VALUES (2, 'same', 1), (3, 'gone', 2)");
    sql(two, "DELETE FROM kv WHERE k = 3");
    sync(two, one);
    expect(one.counts()).toEqual({
      rows: 2,
      tombstones: 1,
      aside: 1,
      quarantined: 0,
      partial: 0,
      actors: 2,
    });
    expect(one.conflictCount()).toBe(1);
  });
});
