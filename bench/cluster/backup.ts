/**
 * `npm run bench backup`: how long writes take at a steady rate, alone and while the database is backed up: to a file, to
 * a folder that holds none yet, and again when little has changed.
 */
import { mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { BackupCalls } from "../../runtime/engine/backup/messages.ts";
import { LocalCluster } from "../../runtime/lab/cluster/local-cluster.ts";
import { callChild } from "../../runtime/base/process/child.ts";
import { writeDuring } from "../common/steady-writes.ts";

const usage = `npm run bench backup -- [--mb N] [--rate N] [--seconds N] [--part a,b]
  --mb       the size of the database (default 1000)
  --rate     writes a second (default 200)
  --seconds  how long writes are measured without a backup (default 20)
  --part     file, folder, or both with a comma between them (default both)`;
const schema = "CREATE TABLE item (id INTEGER PRIMARY KEY NOT NULL, body BLOB, n INTEGER);";
const rowBytes = 1000;
const settleMs = 5000;
const rowsAtOnce = 20_000;

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      mb: { type: "string", default: "1000" },
      rate: { type: "string", default: "200" },
      seconds: { type: "string", default: "20" },
      part: { type: "string", default: "file,folder" },
      help: { type: "boolean" },
    },
  });
  if (values.help === true) return console.log(usage);
  const [mb, rate, seconds] = [values.mb, values.rate, values.seconds].map(Number) as [
    number,
    number,
    number,
  ];
  await using cluster = await LocalCluster.create({ nodes: 1, schema, plaintext: true });
  const { dir } = cluster;
  const { dbPath } = cluster.plan(0);
  const node = await cluster.start(0);
  let rows = 0;
  while (statSync(dbPath).size < mb * 1e6) {
    const numbers = `WITH RECURSIVE n(i) AS (SELECT ${rows} UNION ALL SELECT i + 1 FROM n WHERE i < ${rows + rowsAtOnce - 1})`;
    await node.transact([
      `INSERT INTO item ${numbers} SELECT i, randomblob(${rowBytes}), 0 FROM n`,
    ]);
    rows += rowsAtOnce;
  }
  print(`${rows} rows, ${(statSync(dbPath).size / 1e6).toFixed(0)} MB; ${rate} writes a second`);
  const write = async (): Promise<void> => {
    const id = Math.floor(Math.random() * rows);
    await node.transact([["UPDATE item SET n = n + 1 WHERE id = ?", [id]]]);
  };
  const during = (what: string, work: () => Promise<unknown>): Promise<void> =>
    writeDuring(what, work, rate, write);
  // Maintenance after the fill has finished by then.
  await sleep(settleMs);
  const kept = join(dir, "kept");
  mkdirSync(kept);
  const parts: Readonly<Record<string, () => Promise<unknown>>> = {
    "patina backup FILE": () => node.post("/v1/backup", { path: join(dir, "copy.db") }),
    "first backup to a folder": () => keep(dbPath, kept),
    "next backup to a folder": () => keep(dbPath, kept),
  };
  const wanted = values.part.toLowerCase().split(",");
  for (const [what, work] of Object.entries(parts)) {
    if (!wanted.some((part) => what.toLowerCase().includes(part))) continue;
    await during("alone", () => sleep(seconds * 1000));
    await during(what, work);
  }
}

/** Makes a backup the way a node does. */
async function keep(path: string, target: string): Promise<void> {
  const script = new URL("../../runtime/engine/backup/main.ts", import.meta.url);
  const exit = Promise.withResolvers<void>();
  const { child, calls } = callChild<BackupCalls>(script, exit.resolve);
  const node = { name: "n0", id: "0", region: "" };
  const about = { version: "0", node, cluster: { id: 0, name: null }, keepDays: 30 };
  const command = { path, target, credentialsFile: null, about, minAgeMs: 0 };
  const answer = await Promise.race([calls.call("backUp", command), exit.promise]);
  child.kill();
  await exit.promise;
  if (answer?.type !== "made") throw new Error(JSON.stringify(answer));
  const { readBytes, storedBytes } = answer;
  print(`  read ${(readBytes / 1e6).toFixed(0)} MB, stored ${(storedBytes / 1e6).toFixed(0)} MB`);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
