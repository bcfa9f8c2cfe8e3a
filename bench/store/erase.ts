/** `npm run bench erase`: what it costs to clear a store's file after a purge, and what `secure_delete` adds to a write. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { assert } from "../../core/base/assert.ts";
import { median } from "../../runtime/cli/common/format.ts";
import { openStoreFile } from "../../runtime/engine/store/open-file.ts";
import type { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";

const usage = `usage: npm run bench erase -- [--rows N]

  --rows N  rows of about 150 bytes, with an index (default 1000000)
`;

const schema = [
  "CREATE TABLE t (id INTEGER PRIMARY KEY, k TEXT, v TEXT); CREATE INDEX t_k ON t (k)",
];
const updates = 2000;

/** @returns microseconds of CPU time for each */
function update(store: SqliteStore, rows: number): number {
  const began = process.cpuUsage();
  for (let i = 0; i < updates; i++) {
    const sql =
      "UPDATE t SET k = hex(randomblob(8)), v = hex(randomblob(40 + ? % 40)) WHERE id = ?";
    const outcome = store.transact(Date.now(), (one) =>
      one.run(sql, [i, Math.ceil(Math.random() * rows)]),
    );
    assert(outcome.type === "committed" && outcome.chunks.length > 0, "an update makes a version");
  }
  const { user, system } = process.cpuUsage(began);
  return (user + system) / updates;
}

function clear(store: SqliteStore, when: string): void {
  const megabytes = store.file.sizeBytes() / 1e6;
  const [began, stepsMs] = [process.cpuUsage(), [] as number[]];
  const steps = store.file.freeSpace.clear();
  for (let isDone = false; !isDone; ) {
    const beganMs = performance.now();
    isDone = steps.next().done === true;
    stepsMs.push(performance.now() - beganMs);
  }
  const { user, system } = process.cpuUsage(began);
  const cost = `${((user + system) / 1000 / megabytes).toFixed(1)} s of CPU time a GB`;
  const step = `${median(stepsMs).toFixed(1)} ms a step, at most ${Math.max(...stepsMs).toFixed(0)}`;
  process.stdout.write(`clearing ${megabytes.toFixed(0)} MB ${when}: ${cost}, ${step}\n`);
}

export async function run(args: readonly string[]): Promise<void> {
  const options = {
    rows: { type: "string", default: "1000000" },
    help: { type: "boolean" },
  } as const;
  const { values } = parseArgs({ args: [...args], options });
  const rows = Number(values.rows);
  if (values.help === true || !(rows >= 1)) return void process.stdout.write(usage);
  const folder = mkdtempSync(join(tmpdir(), "patina-erase-"));
  const store = openStoreFile(join(folder, "state.db"), { schema, synchronous: "off" });
  try {
    const fill = `WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 10000)
      INSERT INTO t SELECT ? + x, hex(randomblob(8)), hex(randomblob(60)) FROM c`;
    for (let n = 0; n < rows; n += 10_000) store.transact(Date.now(), (one) => one.run(fill, [n]));
    clear(store, "for the first time");
    const costs: Record<string, number[]> = { OFF: [], FAST: [] };
    for (let round = 0; round < 7; round++) {
      for (const [mode, all] of Object.entries(costs)) {
        store.engine.db.pragma(`secure_delete = ${mode}`);
        all.push(update(store, rows));
      }
    }
    for (const [mode, all] of Object.entries(costs))
      process.stdout.write(`an update with secure_delete ${mode}: ${median(all).toFixed(0)} µs\n`);
    clear(store, "after the updates");
  } finally {
    store.close();
    rmSync(folder, { recursive: true });
  }
}
