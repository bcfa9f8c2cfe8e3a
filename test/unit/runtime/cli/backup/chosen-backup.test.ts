/** Which backup of a folder `restore` and `reseed` take, and when they leave the choice to the operator. */
import { existsSync, readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { describe, expect, test, vi } from "vitest";
import { unrelatedBackup } from "../../../../../runtime/engine/backup/first-backup.ts";
import { FolderTarget } from "../../../../../runtime/engine/backup/folder-target.ts";
import { beginsAnew } from "../../../../../runtime/engine/backup/lineage.ts";
import { encodeManifest, readManifest } from "../../../../../runtime/engine/backup/manifest.ts";
import { collect } from "../../../../../runtime/engine/backup/retention.ts";
import { backupListCommand } from "../../../../../runtime/cli/backup/list.ts";
import { parseTime } from "../../../../../runtime/cli/common/time-text.ts";
import { backupVerifyCommand } from "../../../../../runtime/cli/backup/verify.ts";
import { reseedCommand } from "../../../../../runtime/cli/backup/reseed.ts";
import { restoreCommand } from "../../../../../runtime/cli/backup/restore.ts";
import { backupDatabase } from "../../../../../runtime/engine/store/copies/backup.ts";
import { writeReseedId } from "../../../../../runtime/engine/store/database/reseed-id.ts";
import { storeFiles } from "../../engine/store/files.ts";
import { rows, sql, sync } from "../../engine/store/stores.ts";
import { backupCommands } from "./commands.ts";

const schema = ["CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY)"];
const regional = ["CREATE TABLE t /* patina: regional */ (id TEXT NOT NULL PRIMARY KEY)"];
const hourMs = 3_600_000;
const about = { node: { name: "n", id: "new", region: "" }, cluster: { id: 0, name: null } };

describe.each([
  ["restore", restoreCommand],
  ["reseed", reseedCommand],
])("%s", (_name, command) => {
  const files = storeFiles(schema);
  const at = (name: string): string => files.path(name);
  const { terminal, said, flagsOf, backUp } = backupCommands(files);
  const node = (letter: string, more = {}) =>
    files.open(letter, { path: at(letter), synchronous: "off", ...more });
  const written = (letter: string, more = {}) => {
    const store = node(letter, more);
    sql(store, ["INSERT INTO t VALUES (?)", letter]);
    return store;
  };
  const run = (flags = {}, ...settings: string[]) =>
    command(at("kept"), { ...flagsOf("new", ...settings), ...flags }, terminal);
  const restoredRows = () => rows(files.open("f", { path: at("new"), schema: null }), "t").flat();

  test.each([
    ["damaged", () => "scrap"],
    ["of a later release", (text: string) => text.replace("backup 1", "backup 2")],
  ])("does not skip a newest backup that is %s", async (_, change) => {
    written("a");
    const [older, newest] = [await backUp("a"), await backUp("a")];
    const file = at(`kept/backups/${newest}`);
    writeFileSync(file, change(readFileSync(file, "latin1")), "latin1");
    await expect(run()).rejects.toThrow(new RegExp(`${newest}, cannot be read.*--name ${older}`));
    await expect(backupVerifyCommand(at("kept"), flagsOf("a"), terminal)).rejects.toThrow(newest);
    expect(await run({ at: "30s" })).toBe(0);
    expect(said()).toContain(older);
    await backupListCommand(at("kept"), flagsOf("a"), terminal);
    expect(said()).toMatch(new RegExp(`unreadable +${newest}`));
  });

  test("names the newest backup that does not need a damaged pack", async () => {
    const store = written("a");
    const good = await backUp("a");
    const packs = (): string[] => readdirSync(at("kept/packs"));
    const before = packs();
    sql(store, "INSERT INTO t VALUES ('b')");
    const newest = await backUp("a");
    for (const pack of packs())
      if (!before.includes(pack)) truncateSync(at(`kept/packs/${pack}`), 10);
    for (const flags of [{}, { name: newest }])
      await expect(run(flags)).rejects.toThrow(new RegExp(`is damaged.*--name ${good}`));
    for (const pack of before) truncateSync(at(`kept/packs/${pack}`), 10);
    await expect(run({ name: good })).rejects.toThrow("No earlier backup");
  });

  test("says that a file is empty", async () => {
    writeFileSync(at("file"), "");
    await expect(command(at("file"), flagsOf("new"), terminal)).rejects.toThrow("file is empty");
  });

  test("does not take a region's backup from before a reseed", async () => {
    written("a", { schema: regional, region: "a" });
    const old = await backUp("a");
    written("b", { schema: regional, region: "b" }).close();
    writeReseedId(at("b"), 77);
    const reseeded = await backUp("b");
    await expect(run({}, "gossip.region=a")).rejects.toThrow(
      new RegExp(`--join 77.*--name ${old}`),
    );
    for (const [region, name] of [
      ["a", old],
      ["c", reseeded],
    ]) {
      await backupVerifyCommand(at("kept"), flagsOf("new", `gossip.region=${region}`), terminal);
      expect(said()).toContain(`kept: ${name}`);
    }
    expect(await run({ name: old }, "gossip.region=a")).toBe(0);
  });

  test.each([node, written])("does not take a node that began empty: %#", async (begin) => {
    written("a");
    const good = await backUp("a");
    const isEmpty = begin("b").holdings().length === 0;
    const first = unrelatedBackup(new FolderTarget(at("kept")), at("b"), about);
    if (isEmpty) await expect(first).rejects.toThrow(/is empty.*patina restore/);
    else expect(await first).toBe(good);
    await backUp("b");
    await backUp("b");
    await expect(run()).rejects.toThrow(new RegExp(`with an empty database. Add --name ${good}`));
    await run({ name: good });
    expect(restoredRows()).toEqual(["a"]);
  });

  test("refuses an empty backup of an earlier release, and another region's", async () => {
    const target = new FolderTarget(at("kept"));
    const backUpAsBefore = async (db: string): Promise<string> => {
      const name = await backUp(db);
      const { head, blocks } = await readManifest(target, name, 1e6);
      const former = { ...head, authors: undefined, regional: undefined };
      await target.write("backups", name, encodeManifest(former, blocks));
      return name;
    };
    written("a", { schema: regional, region: "a" });
    const good = await backUpAsBefore("a");
    await expect(run({}, "gossip.region=b")).rejects.toThrow("name a backup of region b");
    node("b");
    await backUpAsBefore("b");
    await expect(run()).rejects.toThrow(`with an empty database. Add --name ${good}`);
    expect(await run({ name: good })).toBe(0);
  });

  test("takes the backup of a new node that has caught up, even without rows", async () => {
    const [a, b] = [written("a"), node("b")];
    await backUp("a");
    sync(a, b);
    sql(b, "DELETE FROM t");
    expect(await unrelatedBackup(new FolderTarget(at("kept")), at("b"), about)).toBeNull();
    await backUp("b");
    await run();
    expect(restoredRows()).toEqual([]);
  });

  test.each(["open", "closed"])(
    "does not take a node that was cut off, with its file %s",
    async (state) => {
      const [a, b] = [written("a"), written("b")];
      sync(a, b);
      sync(b, a);
      for (const id of "cd") sql(b, ["INSERT INTO t VALUES (?)", id]);
      sql(a, "INSERT INTO t VALUES ('apart')");
      if (state === "closed") b.close();
      const good = await backUp("b");
      await backUp("a");
      await expect(run()).rejects.toThrow(new RegExp(`was cut off.*Add --name ${good}`));
      sync(state === "closed" ? node("b") : b, a);
      await backUp("a");
      await run();
      expect(restoredRows()).toHaveLength(5);
    },
  );

  test.each([
    ["shared", {}],
    ["regional", { schema: regional, region: "a" }],
  ])("goes by the versions of %s tables when a clock was ahead", async (_, more) => {
    const store = written("a", more);
    const nowMs = Date.now();
    vi.setSystemTime(nowMs + 9 * hourMs);
    const misdated = await backUp("a");
    vi.setSystemTime(nowMs);
    sql(store, "INSERT INTO t VALUES ('b')");
    const good = await backUp("a");
    // Once its date has passed, the backup might also be of a disk that was set back.
    vi.setSystemTime(nowMs + 10 * hourMs);
    await expect(run()).rejects.toThrow(
      new RegExp(
        `latest date, ${misdated}, lacks writes that ${good} has.*wrong clock. ` +
          `Add --name ${good} to restore the backup with more writes, or --name ${misdated} `,
      ),
    );
    vi.setSystemTime(nowMs + hourMs);
    expect(await run({}, "gossip.region=a")).toBe(0);
    expect(said()).toContain(`kept: ${good}`);
  });

  test("names the fuller backup of a clock that was behind, and does not take it for an early one", async () => {
    const store = written("a");
    const nowMs = Date.now();
    await backUp("a");
    vi.setSystemTime(nowMs - 9 * hourMs);
    sql(store, "INSERT INTO t VALUES ('b')");
    const fuller = await backUp("a");
    vi.setSystemTime(nowMs + hourMs);
    await expect(run()).rejects.toThrow(`wrong clock. Add --name ${fuller}`);
    await expect(run({ at: "2h" })).rejects.toThrow(`a clock was wrong, so ${fuller}`);
  });

  test("does not take a node that missed a reseed", async () => {
    const [a, b] = [written("a"), node("b")];
    sync(a, b);
    b.close();
    writeReseedId(at("b"), 77);
    await backUp("a");
    const reseeded = await backUp("b");
    await backUp("a");
    await expect(run()).rejects.toThrow(new RegExp(`missed reseed 77.*--name ${reseeded}`));
    await backUp("b");
    expect(await run()).toBe(0);
  });

  test("RG07: takes regional rows of the node's own region only", async () => {
    const inRegion = (region: string) => written(region, { schema: regional, region });
    inRegion("a");
    await backUp("a");
    await expect(run({}, "gossip.region=b")).rejects.toThrow(/"b".*--set gossip.region=a/);
    inRegion("b");
    const name = await backUp("b");
    backupDatabase(at("b"), at("file"));
    const ofB = /rows \(t\) of region b; name a backup of region a/;
    await expect(run({ name }, "gossip.region=a")).rejects.toThrow(ofB);
    const fromFile = command(at("file"), flagsOf("new", "gossip.region=a"), terminal);
    await expect(fromFile).rejects.toThrow(ofB);
    await expect(run()).rejects.toThrow("region b, region a; set gossip.region");
    expect(existsSync(at("new"))).toBe(false);
    await command(at("file"), flagsOf("bare"), terminal);
    expect(said()).toContain('start the node with gossip.region = "b"');
    vi.setSystemTime(Date.now() + 100 * 86_400_000);
    await collect(new FolderTarget(at("kept")), Date.now());
    await run({}, "gossip.region=a");
    expect([restoredRows(), said()]).toEqual([["a"], expect.stringContaining(`${name} is newer`)]);
  });

  test("takes a backup of any region if no table is regional", async () => {
    written("a");
    await backUp("a", "gossip.region=a");
    expect(await run({}, "gossip.region=b")).toBe(0);
  });

  test("takes the time that it prints of a single file", async () => {
    written("a");
    backupDatabase(at("a"), at("file"), { ...about, version: "1", made: "2026-12-24T03:00:07.9Z" });
    const until = (time: string) => command(at("file"), { ...flagsOf("new"), at: time }, terminal);
    await expect(until("2026-12-24 03:00:06 UTC")).rejects.toThrow("was made later");
    await until("2026-12-24 03:00:07 UTC");
    expect(said()).toContain("made 2026-12-24 03:00:07 UTC");
  });
});

test("samples of actors detect an empty restart only when they are conclusive", () => {
  const head = (id: string, authors?: string[]) => ({
    ...about,
    node: { ...about.node, id },
    authors,
  });
  const full = Array.from({ length: 16 }, (_, i) => `1${i.toString(16)}`);
  expect(beginsAnew(head("2", full), head("1", ["20"]))).toBe(false);
  expect(beginsAnew(head("2", full), head("1", ["00", "20"]))).toBe(true);
  expect(beginsAnew(head("2", ["10"]), head("1", []))).toBe(false);
  // Backups of earlier releases have none.
  expect(beginsAnew(head("2", []), head("1"))).toBe(true);
  expect(beginsAnew(head("1", []), head("1"))).toBe(false);
  expect(beginsAnew(head("2", ["10"]), head("1"))).toBe(false);
  expect(beginsAnew(head("2"), head("1", ["10"]))).toBe(false);
});

describe("--at", () => {
  const ms = Date.UTC(2026, 11, 24, 2, 15);
  test.each([
    "2026-12-24 02:15",
    "2026-12-24 02:15 UTC",
    "2026-12-24 02:15:00 UTC",
    "2026-12-24T02:15:00.000Z",
    "2026-12-24T03:15:00.000123+01:00",
    "2026-12-24 03:15:00 +0100",
    "2026-12-24 01:15:00-01",
    "20261224T021500Z",
    "20261224T021500123",
    "20261224T021500Z-5b1c9e02-iad-1",
    String(ms / 1000),
    "90m",
    "5400s",
    "1.5h",
    "1h30m",
    "1 h 30 min",
    "90 minutes ago",
  ])("takes %s", (text) => {
    expect(parseTime(text, ms + 90 * 60_000)).toBe(ms);
  });

  test.each([
    "",
    "10",
    "m",
    "10M",
    "10ms",
    "1h30",
    "20260230T000000Z",
    "2026-12-24 02:15 CET",
    "99999999999w",
  ])("refuses %j", (text) => {
    expect(() => parseTime(text, ms)).toThrow("--at must be a valid time");
  });
});
