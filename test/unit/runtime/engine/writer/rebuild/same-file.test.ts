/** A database stays one file through rebuilds, restores and reseeds, and a rebuilt node keeps its idempotency keys. */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { reseedCommand } from "../../../../../../runtime/cli/backup/reseed.ts";
import { restoreCommand } from "../../../../../../runtime/cli/backup/restore.ts";
import { processTerminal } from "../../../../../../runtime/cli/common/terminal.ts";
import { overwriteDatabase } from "../../../../../../runtime/engine/store/copies/overwrite.ts";
import { lockDatabase } from "../../../../../../runtime/engine/store/database/open-database.ts";
import { OutcomeTable } from "../../../../../../runtime/engine/writer/process/outcome-table.ts";
import { FileNode } from "./returning-nodes.ts";

const schema = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY)",
  "CREATE TABLE notes /* patina: local */ (note TEXT)",
];
const terminal = { ...processTerminal({ quiet: true }), print: () => {} };

function pair() {
  const [node, peer] = [new FileNode(schema), new FileNode(schema)];
  node.write("INSERT INTO kv VALUES ('own')");
  peer.write("INSERT INTO kv VALUES ('peer')");
  return { node, peer };
}

/** A stopped node's database, and a backup of its peer. */
function stopped() {
  const { node, peer } = pair();
  const { path } = node;
  const backup = `${peer.path}.backup`;
  peer.store.file.backupTo(backup);
  node.store.close();
  const flags = { set: ["inherit=false", `db.path=${path}`], replace: true } as const;
  return { path, backup, flags };
}

/** Another program, which prepares its statement once. */
function programOn(path: string) {
  const db = new Database(path);
  onTestFinished(() => void db.close());
  const select = db.prepare("SELECT k FROM kv ORDER BY k").pluck();
  return { db, keys: () => select.all() };
}

test("a program keeps its transaction through a rebuild, and then reads every later row", async () => {
  const { node, peer } = pair();
  const { db, keys } = programOn(node.path);
  db.exec("BEGIN");
  expect(keys()).toEqual(["own"]);
  await node.rebuildFrom(peer);
  node.write("INSERT INTO kv VALUES ('later')");
  expect(keys()).toEqual(["own"]);
  db.exec("COMMIT");
  expect(keys()).toEqual(["later", "own", "peer"]);
  expect([node.store.opening.renewal, node.store.check()]).toEqual([null, []]);
  expect(globSync(`${node.path}.*`).map((file) => programOn(file).keys())).toEqual([["own"]]);
});

test.each([
  ["has written", "INSERT INTO notes VALUES ('late')"],
  ["holds the lock", "BEGIN; INSERT INTO notes VALUES ('late')"],
])("the contents are prepared again if another program %s at the last moment", async (_, sql) => {
  const { path, backup } = stopped();
  const { db, keys } = programOn(path);
  // The program runs on this thread, so it must commit before the next attempt waits for it.
  vi.spyOn(Database.prototype, "backup").mockImplementationOnce(function (
    this: Database.Database,
    ...given
  ) {
    db.exec(sql);
    return this.backup(...given).finally(() => db.inTransaction && db.exec("COMMIT"));
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const seen: unknown[] = [];
  const prepare = () => void seen.push(db.prepare("SELECT note FROM notes").pluck().all());
  await overwriteDatabase(path, backup, { aside: null, prepare });
  expect([seen, keys()]).toEqual([[[], ["late"]], ["peer"]]);
});

test("a rebuilt node knows its own keys, not the peer's, and answers with a version that exists", async () => {
  const { node, peer } = pair();
  const tableOf = ({ store }: FileNode) => new OutcomeTable(store.engine.db, 60_000);
  const keyed = (key: string) => ({ key, print: new Uint8Array(16) });
  const results = [{ rowsAffected: 3, seconds: 0 }];
  const answer = { type: "committed", version: null, results, seconds: 0 } as const;
  tableOf(node).write(0, 0, { own: 0, regional: null }, keyed("own"), answer);
  tableOf(peer).write(0, 0, { own: 0, regional: null }, keyed("peer"), answer);
  const first = { ...answer, version: 1, author: node.store.actor };
  await node.rebuildFrom(peer);
  expect(tableOf(node).answerOf(keyed("own"))).toEqual(first);
  expect(tableOf(node).answerOf(keyed("peer"))).toBeNull();

  // After a purge, and with a change of a key that the peer lacks, the write is made anew.
  for (const key of ["a", "a, b"])
    node.alter([
      ...schema,
      `CREATE TABLE t (a INT NOT NULL, b INT NOT NULL, PRIMARY KEY (${key}))`,
    ]);
  peer.collect();
  await node.rebuildFrom(peer);
  const [actor, version] = [node.store.actor, node.store.engine.own.head];
  expect(tableOf(node).answerOf(keyed("own"))).toEqual({ ...answer, author: actor, version });
});

describe.each([
  ["restore --replace", restoreCommand],
  ["reseed", reseedCommand],
])("patina %s", (_, command) => {
  test("shows an open program the backup's rows, whatever its page size, and keeps the former ones", async () => {
    const { path, backup, flags } = stopped();
    new Database(backup).exec("PRAGMA page_size = 8192; VACUUM").close();
    const { keys } = programOn(path);
    expect(keys()).toEqual(["own"]);
    await command(backup, flags, terminal);
    expect(keys()).toEqual(["peer"]);
    expect(globSync(`${path}-before-*/*`).map((file) => programOn(file).keys())).toEqual([["own"]]);
  });

  test("moves away a file that SQLite cannot open", async () => {
    const { path, backup, flags } = stopped();
    const garbage = "x".repeat(5000);
    writeFileSync(path, garbage);
    await command(backup, flags, terminal);
    expect(programOn(path).keys()).toEqual(["peer"]);
    expect(globSync(`${path}-before-*/*`).map((file) => readFileSync(file, "utf8"))).toEqual([
      garbage,
    ]);
  });

  test("refuses the database of a running node that has no pid file", async () => {
    const { path, backup, flags } = stopped();
    const lock = lockDatabase(path);
    onTestFinished(() => void lock.close());
    await expect(command(backup, flags, terminal)).rejects.toThrow("open in another process");
    expect(programOn(path).keys()).toEqual(["own"]);
  });
});
