/** Measures what must not grow with the number of former hosts. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { sleep } from "../../../runtime/lab/os/builtins/timers.ts";
import { databaseFile, nodeFolder, type WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import type { Findings } from "./findings.ts";

/**
 * Each size may rise for `days`, for which something is kept of a former host, and after that by `perHost`. That is only
 * what is kept for ever: in the database an actor's name, id and head, and beside it the decree that has replaced a key.
 */
const allowances = {
  series: { days: 7, perHost: 0 },
  "status bytes": { days: 7, perHost: 0 },
  "members listed": { days: 1, perHost: 0 },
  "idle bytes/s": { days: 7, perHost: 0 },
  "bytes beside rows": { days: 7, perHost: 300 },
  "other files' bytes": { days: 120, perHost: 100 },
  // A purge begins only at a thousand.
  tombstones: { days: 120, perHost: 0 },
} as const;

export const sizeNames = Object.keys(allowances) as (keyof typeof allowances)[];

export type Sizes = Readonly<Record<keyof typeof allowances, number>>;

export interface Sample {
  readonly replaced: number;
  readonly days: number;
  readonly sizes: Sizes;
}

/** Patina's own tables, except for the rows' clocks and versions, and the history of the schema. */
const besideRows = `SELECT sum(pgsize) FROM dbstat JOIN sqlite_schema USING (name)
  WHERE tbl_name GLOB 'patina_*'
    AND tbl_name NOT GLOB 'patina_clock_*' AND tbl_name NOT GLOB 'patina_rowid_*' AND tbl_name NOT GLOB 'patina_undo*'
    AND tbl_name NOT IN ('patina_log', 'patina_pack', 'patina_run', 'patina_live', 'patina_arrived', 'patina_inserted', 'patina_schema', 'patina_object')`;

/** Digests slow down to one in 15 s. */
const calmingMs = 40_000;
const idleMs = 60_000;
const allowedGrowth = 1.2;

/** Call while no client writes. */
export async function measure(host: WholeHost): Promise<Sizes> {
  const get = async (path: string) => (await host.get(path)).required();
  const series = async (): Promise<string[]> =>
    (await get("/metrics")).text.split("\n").filter((line) => /^\w/.test(line));
  const valueOf = (lines: readonly string[], name: string): number =>
    Number(lines.find((line) => line.startsWith(`patina_${name} `))?.split(" ")[1]);
  const traffic = (lines: readonly string[]): number =>
    valueOf(lines, "transport_sent_bytes_total") + valueOf(lines, "transport_received_bytes_total");

  await sleep(calmingMs);
  const before = await series();
  await sleep(idleMs);
  const after = await series();
  const folder = host.machine.disk.realPath(nodeFolder);
  const otherFiles = readdirSync(folder).filter((name) => !/^state\.db(-wal|-shm)?$/.test(name));
  return {
    series: after.length,
    "status bytes": (await get("/v1/status")).text.length,
    "members listed": (await get("/v1/members")).json.length,
    "idle bytes/s": Math.round((traffic(after) - traffic(before)) / (idleMs / 1000)),
    "bytes beside rows": bytesBesideRows(host),
    "other files' bytes": otherFiles.reduce(
      (sum, name) => sum + statSync(join(folder, name)).size,
      0,
    ),
    tombstones: valueOf(after, "db_tombstones"),
  };
}

function bytesBesideRows({ machine }: WholeHost): number {
  const db = new Database(machine.disk.realPath(databaseFile), { readonly: true });
  try {
    return db.prepare(besideRows).pluck().get() as number;
  } finally {
    db.close();
  }
}

/** Compares the end of a run with its first half. @returns the sizes for which the run was too short */
export function checkLevel(samples: readonly Sample[], findings: Findings): string[] {
  const firstHalf = samples.slice(0, Math.ceil(samples.length / 2));
  const middle = firstHalf.at(-1) as Sample;
  const laterHosts = (samples.at(-1) as Sample).replaced - middle.replaced;
  const judged = sizeNames.filter((name) => middle.days >= allowances[name].days);
  for (const name of judged) {
    const level = Math.max(...firstHalf.map(({ sizes }) => sizes[name]));
    // One sample may fall just after a host was lost.
    const last = Math.min(
      ...samples
        .slice(firstHalf.length)
        .slice(-2)
        .map(({ sizes }) => sizes[name]),
    );
    if (!(last <= level * allowedGrowth + laterHosts * allowances[name].perHost))
      findings.add(
        "sizes",
        `${name} rose from at most ${level} in the first half to ${last}`,
        name,
      );
  }
  return sizeNames.filter((name) => !judged.includes(name));
}
