/** Files with rows are no more readable than the database. */
import { chmodSync, statSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { restrictFilesOf } from "../../../../../runtime/engine/store/copies/backup-access.ts";
import { SmallNode } from "../../../../integration/http/small-node.ts";
import { Subscriber } from "../../../../search/live/subscriber.ts";

const statement = { sql: "SELECT id FROM t", parameters: [] };
const request = { statement, reads: ["t"], schemaVersion: 0, prompt: true, ordered: false };
const start = { from: null, skipRows: false, ordered: false, versions: false };
const logFiles = ["-live", "-live-wal", "-live-shm"];

async function subscribed(mode: number) {
  const node = new SmallNode(["CREATE TABLE t (id INTEGER PRIMARY KEY)"]);
  onTestFinished(() => node.close());
  chmodSync(node.path, mode);
  await node.live.subscribe(request, start, new Subscriber(false));
  return { path: node.path, modeOf: (suffix: string) => statSync(node.path + suffix).mode & 0o777 };
}

test.each([0o600, 0o640])(
  "the log of subscriptions is created with the database's mode",
  async (mode) => {
    const { modeOf } = await subscribed(mode);
    expect(logFiles.map(modeOf)).toEqual([mode, mode, mode]);
  },
);

test("a later chmod of the database reaches the node's files, and no others", async () => {
  const { path, modeOf } = await subscribed(0o644);
  const copies = [".before-upgrade", ".snapshot-7.partial", ".left-behind-20260101T120000000-wal"];
  for (const suffix of [...copies, ".pid", ".mine"]) {
    writeFileSync(path + suffix, "");
    chmodSync(path + suffix, 0o644);
  }
  chmodSync(path, 0o600);
  restrictFilesOf(path);
  const all = ["-wal", "-shm", ...logFiles, ...copies, ".pid", ".mine"];
  expect(all.filter((suffix) => modeOf(suffix) !== 0o600)).toEqual([".pid", ".mine"]);
});
