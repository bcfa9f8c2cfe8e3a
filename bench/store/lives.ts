/**
 * `npm run bench lives`: what named lives cost. This store and that of 0.5.0, which has none, do the same writes in turn, in
 * one process. A write is counted once where it is made, and once where it is merged.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { actorId } from "../../core/base/ids.ts";
import type { Value } from "../../core/crdt/value.ts";
import { runStore } from "../../core/node/run-store.ts";
import type { Chunk } from "../../core/node/store.ts";
import { median } from "../../runtime/cli/common/format.ts";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { unpackRelease } from "../common/releases.ts";
import { cpuOf, integerTable, type Measures, rowOf, shuffled } from "./local.ts";

const usage = `usage: npm run bench lives -- [--rows N] [--hosts N] [--reps N]

  --rows N   rows of a table (default 20000)
  --hosts N  hosts that write one key (default 800)
  --reps N   repetitions of which the median is printed (default 5)
`;

type Open = (n: number, isOnDisk?: boolean) => SqliteStore;
type Statement = readonly [sql: string, parameters: readonly Value[]];

const insert = (i: number): Statement => ["INSERT INTO t VALUES (?, ?, ?, ?, ?)", rowOf(i)];
const replace = (i: number): Statement => ["REPLACE INTO t VALUES (?, ?, ?, ?, ?)", rowOf(i)];
const update = (i: number, b: number): Statement => ["UPDATE t SET b = ? WHERE id = ?", [b, i]];
const remove = (i: number): Statement => ["DELETE FROM t WHERE id = ?", [i]];

function commit(store: SqliteStore, statements: readonly Statement[]): readonly Chunk[] {
  const outcome = store.transact(Date.now(), (transaction) => {
    for (const [sql, parameters] of statements) transaction.run(sql, parameters);
  });
  if (outcome.type === "failed") throw new Error(outcome.error);
  return outcome.chunks;
}

function deliver(store: SqliteStore, chunks: readonly Chunk[]): void {
  runStore(store, Date.now(), { type: "receive", via: "sync", chunks, overwritten: [] });
}

/** @returns microseconds of CPU for each statement, on both stores together */
function write(by: SqliteStore, to: SqliteStore, all: readonly Statement[], size: number): number {
  const cpu = cpuOf(() => {
    for (let at = 0; at < all.length; at += size) deliver(to, commit(by, all.slice(at, at + size)));
    for (const store of [by, to]) store.fold();
  });
  return cpu / all.length;
}

function bytesOf(store: SqliteStore): number {
  store.checkpoint();
  store.vacuum();
  return store.sizeBytes();
}

/** One node inserts rows. Then the same node, or the other, updates, replaces and deletes them. */
function measureRows(
  open: Open,
  rows: number,
  size: number,
  whose: string,
  measures: Measures,
): void {
  const [a, b] = [open(1, true), open(2, true)];
  const [by, to] = whose === "own" ? [a, b] : [b, a];
  const keys = Array.from({ length: rows }, (_, i) => i + 1);
  const steps = [
    ["insert", a, b, keys.map(insert)],
    [`update ${whose} rows`, by, to, shuffled(rows).map((i) => update(i, -i))],
    [`replace ${whose} rows`, by, to, keys.slice(rows / 2).map(replace)],
    [`delete ${whose} rows`, by, to, keys.slice(0, rows / 2).map(remove)],
  ] as const;
  for (const [name, writer, reader, statements] of steps) {
    measures.set(`µs: ${name}, ${size} a transaction`, write(writer, reader, statements, size));
    measures.set(`bytes a row after: ${name}, ${size} a transaction`, bytesOf(reader) / rows);
  }
  for (const store of [a, b]) store.close();
}

/** Many hosts insert one key at once, and then one of them updates it. */
function measureCrowd(open: Open, hosts: number, measures: Measures): void {
  const inserts = Array.from({ length: hosts }, (_, n) => {
    const host = open(n + 3);
    const chunks = commit(host, [insert(1)]);
    host.close();
    return chunks;
  });
  const [a, b] = [open(1, true), open(2, true)];
  const cpu = cpuOf(() => {
    for (const chunks of inserts) deliver(a, chunks);
  });
  measures.set(`µs: merge one of ${hosts} inserts of a key`, cpu / hosts);
  deliver(b, inserts.flat());
  const updates = Array.from({ length: 500 }, (_, i) => update(1, i));
  measures.set("µs: update that key", write(a, b, updates, 1));
  measures.set("bytes sent for that", commit(a, [update(1, -1)])[0]?.payload.length ?? 0);
  for (const store of [a, b]) store.close();
}

function measure(Store: typeof SqliteStore, rows: number, hosts: number): Measures {
  const directory = mkdtempSync(join(tmpdir(), "patina-lives-"));
  let files = 0;
  const open: Open = (n, isOnDisk = false) => {
    const path = isOnDisk ? join(directory, `${files++}.db`) : ":memory:";
    const actor = actorId(n.toString(16).padStart(4, "0").repeat(8));
    const store = new Store({ path, actor, schema: [integerTable], synchronous: "normal" });
    if (Store === SqliteStore) store.nameLives(true);
    return store;
  };
  const measures: Measures = new Map();
  try {
    for (const size of [1, 1000]) {
      for (const whose of ["own", "another's"])
        measureRows(open, size === 1 ? rows / 10 : rows, size, whose, measures);
    }
    measureCrowd(open, hosts, measures);
  } finally {
    rmSync(directory, { recursive: true });
  }
  return measures;
}

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rows: { type: "string", default: "20000" },
      hosts: { type: "string", default: "800" },
      reps: { type: "string", default: "5" },
      help: { type: "boolean", default: false },
    },
  });
  const [rows, hosts, reps] = [Number(values.rows), Number(values.hosts), Number(values.reps)];
  if (values.help || ![rows / 20, hosts, reps].every((n) => Number.isInteger(n) && n > 0)) {
    process.stderr.write(usage);
    process.exitCode = 2;
    return;
  }
  const folder = unpackRelease("316f28c5");
  if (folder === null) throw new Error("this clone lacks the commit of release 0.5.0");
  try {
    const path = join(folder, "runtime/engine/store/sqlite-store.ts");
    const released = (await import(pathToFileURL(path).href)) as {
      SqliteStore: typeof SqliteStore;
    };
    const runs = Array.from({ length: reps }, () =>
      [SqliteStore, released.SqliteStore].map((Store) => measure(Store, rows, hosts)),
    );
    const names = [...(runs[0]?.[0]?.keys() ?? [])].sort(
      (a, b) => Number(a < "µ") - Number(b < "µ"),
    );
    const lines = names.map((name) => {
      const [now, before] = [0, 1].map((i) =>
        median(runs.map((one) => one[i]?.get(name) ?? 0)),
      ) as [number, number];
      return [name, now.toFixed(1), before.toFixed(1), (now / before).toFixed(2)];
    });
    const table = formatTable(
      [["", "now", "0.5.0", "ratio"], ...lines],
      ["left", "right", "right", "right"],
    );
    process.stdout.write(`${table.join("\n")}\n`);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
