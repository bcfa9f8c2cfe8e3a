/** Problems with a node's disk and files. */
import { existsSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { removeDatabase } from "../../../../runtime/engine/writer/rebuild/database-files.ts";
import { databaseFile } from "../../../../runtime/lab/whole/hosts/host.ts";
import { kvSchema as schema } from "../../../support/kv-schema.ts";
import { onWholeNodes, sleep, timeoutSignal } from "../../../support/whole-cluster.ts";
import { command, commit, start } from "../../../support/whole/steps.ts";
import { listNothing, lists } from "./listed.ts";

const insert = ["INSERT INTO kv VALUES (random(), 'v')"];
const notes = "CREATE TABLE notes /* patina: local */ (id INTEGER PRIMARY KEY, text TEXT)";

/** Breaks the chain of pages of a long value, which only a reader of that value follows. */
function damageLongValue(path: string): void {
  const bytes = readFileSync(path);
  const at = bytes.indexOf("x".repeat(4092));
  writeFileSync(path, bytes.fill(0xff, at - 4, at));
}

test("a disk that fills is reported, then the writes that fail and the versions that are missed", () =>
  onWholeNodes({ hosts: 2, schema, catalog: true }, async ([a, b]) => {
    await command(b, "services", "register", "--name", "web", "--ttl", "1h");
    await lists(b, "checks_critical", "service:web");
    const { disk } = b.machine;
    disk.freeBytes = 512e6;
    await lists(b, "disk_low", "512 MB free");
    disk.freeBytes = 0;
    await b.consul("PUT", "/v1/agent/check/pass/service:web", undefined, {
      signal: timeoutSignal(1000),
    });
    await lists(b, "catalog_failing");
    await lists(b, "store_failing", "full");
    await commit(a, insert);
    await lists(b, "versions_missing", "behind");
    disk.freeBytes = 2e9;
    await listNothing(a, b);
  }));

test("a large write-ahead log is reported until the reader that holds it ends", () =>
  onWholeNodes({ hosts: 1, schema }, async ([a]) => {
    const path = a.machine.disk.realPath(databaseFile);
    await commit(a, insert);
    const reader = new Database(path, { readonly: true });
    onTestFinished(() => void reader.close());
    reader.exec("BEGIN; SELECT * FROM kv");
    // A hole stands in for a gigabyte of writes. SQLite ignores what follows the last valid frame.
    truncateSync(`${path}-wal`, 1.1e9);
    await commit(a, insert);
    await sleep(60_000);
    await lists(a, "wal_large");
    reader.close();
    await commit(a, insert);
    await listNothing(a);
  }));

test("a damaged log is found by the scan, and reported until the database is replaced", () =>
  onWholeNodes({ hosts: 2, schema }, async ([a, b]) => {
    await commit(a, insert, "?wait=all");
    await b.stop();
    const path = b.machine.disk.realPath(databaseFile);
    new Database(path)
      .exec("UPDATE patina_log SET payload = x'00' WHERE payload IS NOT NULL")
      .close();
    await start(b);
    // The first scan begins ten minutes after a start.
    await sleep(600_000);
    await lists(b, "database_damaged");
    await sleep(2000);
    expect(await b.status()).toMatchObject({ ready: false });
    await b.stop();
    removeDatabase(path);
    await start(b);
    await listNothing(a, b);
    expect(await b.rows("SELECT v FROM kv")).toEqual([["v"]]);
  }));

test("damage that only a query meets makes the node unready, also after a restart", () =>
  onWholeNodes({ hosts: 1, schema: `${schema}; ${notes}` }, async ([a]) => {
    await commit(a, ["INSERT INTO notes VALUES (1, printf('%.20000c', 'x'))"]);
    await a.stop();
    const path = a.machine.disk.realPath(databaseFile);
    const query = "SELECT max(text) FROM notes";
    await start(a);
    // A suspicion alone does not.
    writeFileSync(`${path}-damaged`, "");
    await sleep(70_000);
    expect(existsSync(`${path}-damaged`)).toBe(false);
    await listNothing(a);

    damageLongValue(path);
    await expect(a.rows(query)).rejects.toThrow(/malformed/);
    await lists(a, "database_damaged");
    expect(await a.status()).toMatchObject({ ready: false });
    await a.stop();
    a.start();
    await sleep(10_000);
    expect(await a.status()).toMatchObject({ unready: "the database file is damaged" });
  }));

test("a backup that fails is reported until its folder exists", () =>
  onWholeNodes({ hosts: 1, schema, settings: { "backup.target": "/backups" } }, async ([a]) => {
    await commit(a, insert);
    await lists(a, "backup_failing");
    a.machine.disk.makeFolder("/backups");
    await listNothing(a);
  }));
