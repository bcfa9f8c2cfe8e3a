/** Backups of a store in a folder: what each costs, how it comes back, and what becomes of damage. */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { fetchBackup } from "../../../../../runtime/engine/backup/fetch-backup.ts";
import { findBackup, listBackups } from "../../../../../runtime/engine/backup/find-backup.ts";
import { FolderTarget } from "../../../../../runtime/engine/backup/folder-target.ts";
import {
  lastOf,
  type Made,
  type MakeOptions,
  makeBackup,
} from "../../../../../runtime/engine/backup/make-backup.ts";
import { readManifest } from "../../../../../runtime/engine/backup/manifest.ts";
import type { Target } from "../../../../../runtime/engine/backup/target.ts";
import { partialOf, placeBackup } from "../../../../../runtime/engine/store/copies/backup.ts";
import { PageSnapshot } from "../../../../../runtime/engine/store/copies/page-snapshot.ts";
import type { SqliteStore } from "../../../../../runtime/engine/store/sqlite-store.ts";
import { storeFiles } from "../store/files.ts";
import { fullState, sql } from "../store/stores.ts";

const schema = ["CREATE TABLE kv (k INTEGER NOT NULL PRIMARY KEY, v TEXT)"];
const minuteMs = 60_000;
const quick = { synchronous: "off" } as const;
const node = { name: "iad 1", id: "1", region: "iad" };
const cluster = { id: 7, name: "payments" };

function fill(store: SqliteStore, from: number, to: number): void {
  for (let k = from; k < to; k++) {
    const text = Array.from({ length: 50 }, (_, i) => (k * 7919 + i * 104_729).toString(36)).join(
      "",
    );
    sql(store, ["INSERT INTO kv VALUES (?, ?)", k, text]);
  }
}

describe("backups in a folder", () => {
  const files = storeFiles(schema);
  let nowMs = Date.UTC(2026, 11, 24, 3);

  const place = (): FolderTarget => {
    mkdirSync(files.path("kept"), { recursive: true });
    return new FolderTarget(files.path("kept"));
  };
  const make = (
    target: Target = place(),
    about = { node, cluster },
    more: Partial<MakeOptions> = {},
  ): Promise<Made> => {
    nowMs += minuteMs;
    const run = (nowMs / minuteMs).toString(16).padStart(8, "0").slice(-8);
    const said = { version: "1", keepDays: 30, ...about };
    const [path, spool] = [files.path("state.db"), files.path("spool")];
    return makeBackup({ path, spool, target, about: said, nowMs: () => nowMs, run, ...more });
  };
  const restore = async (target: Target, name: string, to: string): Promise<SqliteStore> => {
    const { bytes } = await findBackup(target, { byMs: null, name });
    const manifest = await readManifest(target, name, bytes);
    const [file, path] = [partialOf(files.path(to)), files.path(to)];
    await fetchBackup({ target, manifest, file, progress: () => {} });
    placeBackup(file, path, name, () => {});
    return files.open("b", { path });
  };

  test("CT45: a pack with blocks that only earlier backups use is shared for a week at most", async () => {
    const [store, target] = [files.open("a", quick), place()];
    fill(store, 0, 4000);
    const packsOf = async ({ name }: Made): Promise<string[]> => {
      const { bytes } = await findBackup(target, { byMs: null, name });
      return (await readManifest(target, name, bytes)).head.packs.map((pack) => pack.name);
    };
    const [first] = await packsOf(await make(target));
    sql(store, ["DELETE FROM kv WHERE k = 2000"]);
    for (let i = 0; i < 2; i++) expect(await packsOf(await make(target))).toContain(first);
    nowMs += 7 * 24 * 60 * minuteMs;
    expect(await packsOf(await make(target))).not.toContain(first);
  });

  test.each([
    ["packs", "drops"],
    ["packs", "cuts"],
    ["backups", "drops"],
    ["backups", "cuts"],
  ])("none is reported if the target acknowledges %s, but %s them", async (lossy, how) => {
    fill(files.open("a", quick), 0, 3);
    const target = place();
    const write = target.write.bind(target);
    target.write = async (shelf, name, bytes) => {
      if (shelf !== lossy) await write(shelf, name, bytes);
      else if (how === "cuts") await write(shelf, name, bytes.subarray(0, -1));
    };
    await expect(make(target)).rejects.toThrow(`accepted ${lossy}/`);
    if (lossy === "packs") expect(await target.list("backups")).toEqual([]);
  });

  test("each is the database as of its moment, and costs what has changed", async () => {
    const store = files.open("a", quick);
    fill(store, 0, 2000);
    const target = place();
    const [first, firstState] = [await make(target), fullState(store)];
    expect(first).toMatchObject({ base: null, readBytes: first.bytes });
    sql(store, ["UPDATE kv SET v = 'other' WHERE k = 1000"]);
    const [second, secondState] = [await make(target), fullState(store)];
    expect(second.base).toBe(first.name);
    expect(second.readBytes).toBeLessThan(first.bytes / 2);
    expect(second.storedBytes).toBeLessThan(first.storedBytes / 2);
    // The log is begun anew: all is read, and what is the same is not stored again.
    store.engine.db.pragma("wal_checkpoint(TRUNCATE)");
    sql(store, ["UPDATE kv SET v = 'again' WHERE k = 1000"]);
    const third = await make(target);
    expect(third.readBytes).toBe(third.bytes);
    expect(third.storedBytes).toBeLessThan(first.storedBytes / 2);
    const copies = [
      await restore(target, first.name, "1.db"),
      await restore(target, second.name, "2.db"),
    ];
    expect(copies.map(fullState)).toEqual([firstState, secondState]);
    expect(copies.map((copy) => copy.renewal?.why)).toEqual(["backup", "backup"]);
    expect((await listBackups(target)).map(({ name }) => name)).toEqual(
      [third, second, first].map(({ name }) => name),
    );
    expect(await lastOf(target, node)).toMatchObject({ name: third.name });
    expect(await lastOf(target, { ...node, id: "2" })).toBeNull();
  });

  test("an interrupted restore resumes", async () => {
    fill(files.open("a", quick), 0, 2000);
    const target = place();
    const { name, bytes } = await make(target);
    const { bytes: length } = await findBackup(target, { byMs: null, name: null });
    const manifest = await readManifest(target, name, length);
    const file = files.path("new.db");
    let fetched = 0;
    const counting: Target = {
      place: target.place,
      list: (shelf) => target.list(shelf),
      write: (...args) => target.write(...args),
      remove: (...args) => target.remove(...args),
      read: (...args) => {
        fetched += args[3];
        return target.read(...args);
      },
    };
    const fetch = (): Promise<void> =>
      fetchBackup({ target: counting, manifest, file, progress: () => {} });
    await fetch();
    if (process.platform !== "win32") expect(statSync(file).mode & 0o777).toBe(0o600);
    const [whole, all] = [readFileSync(file), fetched];
    truncateSync(file, Math.floor(bytes * 0.8));
    await fetch();
    expect(fetched - all).toBeLessThan(all / 2);
    expect(readFileSync(file).equals(whole)).toBe(true);
  });

  test("a damaged file is reported by name, and no database is installed", async () => {
    const store = files.open("a", quick);
    fill(store, 0, 500);
    const target = place();
    const [first, second] = [await make(target), await make(target)];
    const [pack = ""] = readdirSync(files.path("kept/packs"));
    const packFile = files.path(join("kept/packs", pack));
    const good = readFileSync(packFile);
    const half = Math.floor(good.length / 2);
    writeFileSync(packFile, Buffer.from(good).fill(7, half, half + 100));
    await expect(restore(target, first.name, "new.db")).rejects.toThrow(`${pack} is damaged`);
    expect(statSync(files.path("new.db"), { throwIfNoEntry: false })).toBeUndefined();
    // Its packs are gone by the hand of somebody: the next one stores everything again.
    truncateSync(packFile, 10);
    const third = await make(target);
    expect(third.storedBytes).toBeGreaterThanOrEqual(first.storedBytes);
    expect(fullState(await restore(target, third.name, "new.db"))).toEqual(fullState(store));
    writeFileSync(files.path(`kept/backups/${third.name}`), "something else");
    await expect(findBackup(target, { byMs: null, name: null })).rejects.toThrow(
      new RegExp(`${third.name}.*is damaged.*--name ${second.name}$`),
    );
    const [listed] = await listBackups(target);
    expect(listed).toMatchObject({ head: null, why: expect.stringContaining("is damaged") });
  });

  test.each([0, 1, 2])(
    "backups verify packs in rotation, and replace damaged pack %i",
    async (n) => {
      const store = files.open("a", quick);
      const target = place();
      const onePack = (): Promise<Made> => make(target, undefined, { verifyBytes: 1 });
      for (const k of [0, 1, 2]) {
        sql(store, ["INSERT INTO kv VALUES (?, hex(randomblob(150000)))", k]);
        await onePack();
      }
      const pack = readdirSync(files.path("kept/packs")).sort()[n];
      const file = files.path(`kept/packs/${pack}`);
      writeFileSync(file, readFileSync(file).fill(7));
      const made = [await onePack(), await onePack(), await onePack()] as const;
      expect(made.flatMap(({ damagedPacks }) => damagedPacks)).toEqual([pack]);
      expect(fullState(await restore(target, made[2].name, "new.db"))).toEqual(fullState(store));
    },
  );

  test("of several clusters none is taken by chance, and a time picks the newest by then", async () => {
    files.open("a", quick);
    const target = place();
    const [first, second] = [await make(target), await make(target)];
    const by = (name: string | null, byMs: number | null): Promise<string> =>
      findBackup(target, { name, byMs }).then((found) => found.name);
    expect(await by(null, second.madeMs - 1)).toBe(first.name);
    await expect(by(null, first.madeMs - 1)).rejects.toThrow(/from before that time; the oldest/);
    await expect(by("none", null)).rejects.toThrow(/holds no backup none/);
    const other = await make(target, { node, cluster: { id: 8, name: "payments" } });
    await expect(by(null, null)).rejects.toThrow(/cluster 8 \(payments\), cluster 7/);
    expect(await by(other.name, null)).toBe(other.name);
  });

  test("a missing folder is named, with what to do", async () => {
    files.open("a", quick);
    await expect(make(new FolderTarget(files.path("none")))).rejects.toThrow(
      /none: the folder does not exist; create it, or mount its disk/,
    );
  });

  test("pages come from one snapshot, even if the write-ahead log is reset while they are read", () => {
    const store = files.open("a", quick);
    fill(store, 0, 300);
    const { db } = store.engine;
    for (const isCopied of [false, true]) {
      if (isCopied) db.pragma("wal_checkpoint(PASSIVE)");
      const wanted = db.serialize();
      const snapshot = new PageSnapshot(files.path("state.db"));
      const half = Math.floor(snapshot.pages / 2) * snapshot.pageBytes;
      const content = Buffer.alloc(snapshot.bytes);
      snapshot.read(0, content.subarray(0, half));
      sql(store, ["UPDATE kv SET v = v || 'more'"]);
      db.pragma("wal_checkpoint(PASSIVE)");
      sql(store, ["UPDATE kv SET v = v || 'and more'"]);
      snapshot.read(half, content.subarray(half));
      snapshot.close();
      expect(content.equals(wanted)).toBe(true);
    }
  });
});
