/** What `patina reseed` makes of regional tables, on stores in one process. */
import { globSync } from "node:fs";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { nothingPurged, reseededEra } from "../../../../../core/node/purge-state.ts";
import { regionalVersions } from "../../../../../core/rejoin/copy-region.ts";
import { markOf } from "../../../../../core/node/region.ts";
import { backupCommand } from "../../../../../runtime/cli/backup/backup.ts";
import { reseedCommand } from "../../../../../runtime/cli/backup/reseed.ts";
import { processTerminal } from "../../../../../runtime/cli/common/terminal.ts";
import { backupDatabase } from "../../../../../runtime/engine/store/copies/backup.ts";
import {
  reseedIdOf,
  writeReseedId,
} from "../../../../../runtime/engine/store/database/reseed-id.ts";
import { installSnapshot } from "../../../../../runtime/engine/writer/rebuild/install-snapshot.ts";
import { storeFiles } from "../../engine/store/files.ts";
import { rows, sql } from "../../engine/store/stores.ts";

const schema = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)",
  "CREATE TABLE r /* patina: regional */ (id INTEGER PRIMARY KEY, v TEXT)",
];
const id = 3_141_592_653;

describe("a reseed with regional tables", () => {
  const files = storeFiles(schema);
  const at = (name: string): string => files.path(name);
  let printed = "";
  const terminal = {
    ...processTerminal({ quiet: true }),
    print: (text: string) => void (printed = text),
    complain: () => {},
  };
  const flagsOf = (db: string, region: string) => ({
    set: ["inherit=false", `db.path=${at(db)}`, `gossip.region=${region}`],
  });
  const open = (region: string, db = region) =>
    files.open(region, { path: at(db), region, synchronous: "off" });
  const join = (from: string | null, db = "b") =>
    reseedCommand(from === null ? null : at(from), { ...flagsOf(db, "b"), join: id }, terminal);

  beforeEach(() => {
    for (const region of ["a", "b"]) {
      const store = open(region);
      sql(store, ["INSERT INTO t VALUES (1, ?)", region]);
      sql(store, ["INSERT INTO r VALUES (1, 'old'), (2, 'gone')"]);
      sql(store, ["UPDATE r SET v = ?", region]);
      sql(store, ["DELETE FROM r WHERE id = 2"]);
      store.saveCredential(Buffer.alloc(8), Buffer.from(region));
      store.close();
      backupDatabase(at(region), at(`${region}.backup`));
    }
  });

  test("RG07: --join takes the regional rows of a backup, and neither its other rows nor its schema", async () => {
    const before = open("b");
    const regional = before.holdings().filter(({ actor }) => actor === before.regionalActor);
    sql(before, ["INSERT INTO r VALUES (3, 'mistake')"]);
    before.close();
    await join("b.backup");
    expect(printed).toContain("restored only the regional rows of region b (r: 1)");
    expect([reseedIdOf(at("b")), globSync(at("b-reseed*"))]).toEqual([id, []]);
    const bare = files.open("c", { path: at("b"), schema: null });
    expect([bare.tables, bare.holdings()]).toEqual([[], regional]);
    bare.close();
    const store = open("b");
    expect([rows(store, "r"), rows(store, "t"), store.check()]).toEqual([[[1, "b"]], [], []]);
    expect(store.credentials()).toEqual([Buffer.from("b")]);
  });

  test("RG07: rows that still wait for the schema outlast a rebuild from another region's snapshot", async () => {
    await join("b.backup");
    await installSnapshot(at("b"), at("a.backup"), null);
    const store = open("b");
    expect([rows(store, "r"), rows(store, "t"), store.check()]).toEqual([
      [[1, "b"]],
      [[1, "a"]],
      [],
    ]);
  });

  /** Makes `later.backup`, after region b has purged a tombstone. */
  function backUpLater(): void {
    const before = open("b");
    sql(before, ["INSERT INTO r VALUES (5, 'stays'), (6, 'gone')"]);
    sql(before, ["DELETE FROM r WHERE id = 6"]);
    const region = { mark: markOf("b"), era: 5000, stable: regionalVersions(before) };
    before.keepCollection({ ...nothingPurged, era: 5000, free: true, region });
    while (before.forgetDead(100));
    before.close();
    backupDatabase(at("b"), at("later.backup"));
  }

  test("RG07: a backup whose region has purged tombstones waits for the first snapshot, and brings no row back", async () => {
    backUpLater();
    await reseedCommand(at("a.backup"), flagsOf("a", "a"), terminal);
    const first = open("a");
    expect(first.collection.era).toBe(reseededEra);
    first.close();
    backupDatabase(at("a"), at("snapshot"));
    await join("b.backup", "other");
    await expect(join("later.backup", "other")).rejects.toThrow("has rows from another backup");
    await join("later.backup");
    await join("b.backup");
    expect(printed).toContain("wait in");
    await installSnapshot(at("b"), at("snapshot"), null);
    const store = open("b");
    expect([rows(store, "r").flat(), store.check()]).toEqual([[1, "b", 5, "stays"], []]);
    expect([store.collection.region?.era, globSync(at("b-region*"))]).toEqual([reseededEra, []]);
  });

  test(
    "RG07: a backup keeps waiting while the cluster has no regional tables, and the command " +
      "merges it later",
    async () => {
      backUpLater();
      await join("later.backup");
      expect(printed).toContain("stop the node and run this again");
      files.open("c", { path: at("c"), schema: schema.slice(0, 1) }).close();
      backupDatabase(at("c"), at("snapshot"));
      writeReseedId(at("snapshot"), id);
      expect((await installSnapshot(at("b"), at("snapshot"), null)).regionLeft).toBeNull();
      open("b").close();
      await join("later.backup");
      expect(printed).toContain("restored only the regional rows");
      const store = open("b");
      expect([rows(store, "r").flat(), store.check()]).toEqual([[1, "b", 5, "stays"], []]);
      expect(globSync(at("b-region*"))).toEqual([]);
    },
  );

  test("RG07: says which rows it leaves behind, and the command that it names brings them later", async () => {
    await reseedCommand(at("a.backup"), flagsOf("a", "a"), terminal);
    expect(printed).toMatch(/\(r\) of region a only.*not restored.*reseed --join \d+ BACKUP/s);
    await join(null);
    expect(printed).toMatch(/\(r\) of region b are not restored.*reseed --join \d+ BACKUP/s);
    const meanwhile = open("b");
    sql(meanwhile, ["INSERT INTO r VALUES (4, 'new')"]);
    sql(meanwhile, ["INSERT INTO t VALUES (4, 'new')"]);
    meanwhile.close();
    for (let run = 0; run < 2; run++) await join("b.backup");
    const store = open("b");
    expect(rows(store, "r").flat()).toEqual([1, "b", 4, "new"]);
    expect([rows(store, "t"), store.check()]).toEqual([[[4, "new"]], []]);
  });

  test("RG07: --join skips the backups made since the reseed", async () => {
    await backupCommand(at("all/"), { ...flagsOf("b", "b"), json: true }, terminal);
    await join(null);
    open("b").close();
    vi.setSystemTime(Date.now() + 60_000);
    onTestFinished(() => void vi.useRealTimers());
    await backupCommand(at("all/"), { ...flagsOf("b", "b"), json: true }, terminal);
    await join("all");
    expect(rows(open("b"), "r")).toEqual([[1, "b"]]);
  });

  test("RG07: --join refuses a backup of another region, and finds its own in a shared folder", async () => {
    await expect(join("a.backup")).rejects.toThrow(/rows of region a; name a backup of region b/);
    expect(globSync(at("b-{before,reseed}*"))).toEqual([]);
    await backupCommand(at("all/"), { ...flagsOf("a", "a"), json: true }, terminal);
    await expect(join("all")).rejects.toThrow('no backup made in region "b"');
    await backupCommand(at("all/"), { ...flagsOf("b", "b"), json: true }, terminal);
    await join("all", "new");
    expect(rows(open("b", "new"), "r")).toEqual([[1, "b"]]);
  });
});
