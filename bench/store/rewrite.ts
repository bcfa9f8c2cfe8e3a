/**
 * `npm run bench rewrite`: what it costs when an agent writes all its rows again, with and without
 * `patina: skip unchanged`, and in the last release. One store makes the writes, and another merges them.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { actorId } from "../../core/base/ids.ts";
import { runStore } from "../../core/node/run-store.ts";
import type { Chunk } from "../../core/node/store.ts";
import { skipUnchangedComment } from "../../core/schema/parse-table.ts";
import { median } from "../../runtime/cli/common/format.ts";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { lastRelease, unpackRelease } from "../common/releases.ts";
import { cpuOf, type Measures } from "./local.ts";

const usage = `usage: npm run bench rewrite -- [--rows N] [--rounds N] [--reps N]

  --rows N    rows that the agent writes in each round, in one transaction (default 1000)
  --rounds N  rounds of each workload (default 10)
  --reps N    repetitions of which the median is printed (default 3)
`;

const table = (comment: string): string => `CREATE TABLE services ${comment} (
  id TEXT PRIMARY KEY NOT NULL, name TEXT, address TEXT, port INTEGER, status TEXT)`;
const upsert = `INSERT INTO services VALUES (?, ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE
  SET name = excluded.name, address = excluded.address, port = excluded.port, status = excluded.status`;
const update = "UPDATE services SET status = ? WHERE id = ?";

/** The statement for row `i`, with its parameters. */
type Workload = (i: number, round: number) => readonly [string, (string | number)[]];

const whole = (i: number, status: string): ReturnType<Workload> => [
  upsert,
  [`edge-7/web-${i}`, `web-${i % 50}`, `10.0.${i >> 8}.${i & 255}`, 8000 + (i % 1000), status],
];
const workloads: Readonly<Record<string, Workload>> = {
  "upsert, nothing changes": (i) => whole(i, "passing"),
  "upsert, 1 row in 100 changes": (i, round) =>
    whole(i, i % 100 === 0 ? `round ${round}` : "passing"),
  "update of one column, which changes": (i, round) => [
    update,
    [`state ${round}`, `edge-7/web-${i}`],
  ],
};

interface Subject {
  readonly Store: typeof SqliteStore;
  readonly comment: string;
}

function measure({ Store, comment }: Subject, rows: number, rounds: number): Measures {
  const directory = mkdtempSync(join(tmpdir(), "patina-rewrite-"));
  const [writer, peer] = ["a", "b"].map((letter) => {
    const [path, actor] = [join(directory, `${letter}.db`), actorId(letter.repeat(32))];
    const store = new Store({ path, actor, schema: [table(comment)], synchronous: "normal" });
    return store;
  }) as [SqliteStore, SqliteStore];
  const write = (workload: Workload, round: number): readonly Chunk[] => {
    const outcome = writer.transact(Date.now(), (transaction) => {
      for (let i = 0; i < rows; i++) transaction.run(...workload(i, round));
    });
    if (outcome.type === "failed") throw new Error(outcome.error);
    return outcome.chunks;
  };
  const merge = (chunks: readonly Chunk[]): void => {
    if (chunks.length > 0)
      runStore(peer, Date.now(), { type: "receive", via: "sync", chunks, overwritten: [] });
  };
  const measures: Measures = new Map();
  try {
    merge(write((i) => whole(i, "passing"), 0));
    for (const [name, workload] of Object.entries(workloads)) {
      const versions: (readonly Chunk[])[] = [];
      const writing = cpuOf(() => {
        for (let round = 0; round < rounds; round++) versions.push(write(workload, round));
        writer.fold();
      });
      const merging = cpuOf(() => {
        for (const chunks of versions) merge(chunks);
        peer.fold();
      });
      const bytes = versions.flat().reduce((sum, { payload }) => sum + payload.length, 0);
      measures.set(
        `${name}: versions a round`,
        versions.filter((one) => one.length > 0).length / rounds,
      );
      measures.set(`${name}: bytes a row`, bytes / rows / rounds);
      measures.set(`${name}: µs a row at the writer`, writing / rows / rounds);
      measures.set(`${name}: µs a row at a peer`, merging / rows / rounds);
    }
  } finally {
    for (const store of [writer, peer]) store.close();
    rmSync(directory, { recursive: true });
  }
  return measures;
}

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rows: { type: "string", default: "1000" },
      rounds: { type: "string", default: "10" },
      reps: { type: "string", default: "3" },
      help: { type: "boolean", default: false },
    },
  });
  const [rows, rounds, reps] = [Number(values.rows), Number(values.rounds), Number(values.reps)];
  if (values.help || ![rows, rounds, reps].every((n) => Number.isInteger(n) && n > 0)) {
    process.stderr.write(usage);
    process.exitCode = 2;
    return;
  }
  const folder = unpackRelease(lastRelease);
  if (folder === null) throw new Error("this clone lacks the commit of the last release");
  try {
    const path = join(folder, "runtime/engine/store/sqlite-store.ts");
    const released = (await import(pathToFileURL(path).href)) as {
      SqliteStore: typeof SqliteStore;
    };
    const subjects: readonly Subject[] = [
      { Store: SqliteStore, comment: "" },
      { Store: SqliteStore, comment: skipUnchangedComment },
      { Store: released.SqliteStore, comment: "" },
    ];
    // The first repetition pays for JIT compilation, and is left out.
    const runs = Array.from({ length: reps + 1 }, () =>
      subjects.map((subject) => measure(subject, rows, rounds)),
    ).slice(1);
    const lines = Array.from(runs[0]?.[0]?.keys() ?? [], (name) => [
      name,
      ...subjects.map((_, i) => median(runs.map((one) => one[i]?.get(name) ?? 0)).toFixed(1)),
    ]);
    const head = ["", "default", "skip unchanged", "last release"];
    const printed = formatTable([head, ...lines], ["left", "right", "right", "right"]);
    process.stdout.write(`${printed.join("\n")}\n`);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
