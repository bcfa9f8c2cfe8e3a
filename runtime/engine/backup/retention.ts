/**
 * Decides which backups are kept: all from the last two days, then the last of each day and node, up to the `keepDays`
 * of the node that made them. The newest backup of a cluster is always kept; with regional tables, of each region.
 *
 * Runs and collectors do not coordinate. A run builds on a backup no older than `maxBaseAgeMs`, and takes no longer
 * than `longestRunMs`. A collector removes a backup only `graceMs` after it expired. By then the run has written its
 * own manifest, which names the packs it needs, or has been abandoned.
 */
import { assert } from "../../../core/base/assert.ts";
import { type Head, readHead } from "./manifest.ts";
import { BackupError, stemLength, type Target, timeOf } from "./target.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
export const longestRunMs = 8 * hourMs;
const graceMs = dayMs;
const allForMs = 2 * dayMs;

/** The oldest backup that a run may build on. It expires at `keepDays` at the earliest, and is removed a day later. */
export function maxBaseAgeMs(keepDays: number): number {
  return keepDays * dayMs + longestRunMs / 2;
}

export interface KeptBackup {
  readonly name: string;
  readonly head: Pick<Head, "node" | "cluster" | "keepDays" | "packs" | "regional">;
}

/** The backups that had expired by `atMs`. */
export function dueAt(backups: readonly KeptBackup[], atMs: number): readonly KeptBackup[] {
  const newestOf = new Map<string, string>();
  const lastOf = new Map<string, string>();
  const clusterOf = ({ head }: KeptBackup): string =>
    JSON.stringify([
      head.cluster.id,
      head.cluster.name,
      head.regional?.length ? head.node.region : null,
    ]);
  const dayOf = ({ name, head }: KeptBackup): string =>
    `${name.slice(0, "20261224".length)} ${head.node.id}`;
  const there = backups
    .filter(({ name }) => timeOf(name) <= atMs)
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  for (const backup of there) {
    newestOf.set(clusterOf(backup), backup.name);
    lastOf.set(dayOf(backup), backup.name);
  }
  return there.filter((backup) => {
    const { name, head } = backup;
    if (newestOf.get(clusterOf(backup)) === name) return false;
    const ageMs = atMs - timeOf(name);
    if (ageMs > head.keepDays * dayMs) return true;
    return ageMs > allForMs && lastOf.get(dayOf(backup)) !== name;
  });
}

export interface Collected {
  readonly backups: number;
  readonly packs: number;
  /** Why some backup cannot be read. It might need any pack, so no pack is removed. */
  readonly unreadable: string | null;
}

/**
 * Removes the files left by interrupted backups, but never a complete backup. @throws BackupError
 */
export async function collectUnfinished(target: Target, nowMs: number): Promise<void> {
  await target.removeUnfinished?.(nowMs - graceMs);
  const stemOf = ({ name }: { readonly name: string }): string => name.slice(0, stemLength);
  const finished = new Set((await target.list("backups")).map(stemOf));
  const old = (await target.list("packs")).filter(({ name }) => timeOf(name) < nowMs - graceMs);
  // Usually no pack is unfinished, and then the heads need not be read.
  if (old.some((pack) => !finished.has(stemOf(pack)))) await collect(target, nowMs, () => []);
}

/** Removes expired backups and unused packs. @throws BackupError */
export async function collect(target: Target, nowMs: number, expired = dueAt): Promise<Collected> {
  await target.removeUnfinished?.(nowMs - graceMs);
  // Listed first, so that packs stored from now on are never candidates.
  const packs = await target.list("packs");
  const known: KeptBackup[] = [];
  let unreadable: string | null = null;
  for (const { name } of await target.list("backups")) {
    try {
      known.push({ name, head: await readHead(target, name) });
    } catch (error) {
      if (!(error instanceof BackupError) || error.kind === "failed") throw error;
      // Another node may have removed it.
      if (error.kind !== "missing") unreadable = `backups/${name} cannot be read: ${error.message}`;
    }
  }
  const due = new Set(expired(known, nowMs - graceMs));
  assert(due.size === 0 || due.size < known.length, "the last backup never expires");
  for (const { name } of due) await target.remove("backups", name);
  if (unreadable !== null) return { backups: due.size, packs: 0, unreadable };
  const kept = known.filter((backup) => !due.has(backup));
  const needed = new Set(kept.flatMap(({ head }) => head.packs.map(({ name }) => name)));
  // Younger packs may belong to a backup in progress.
  const gone = packs.filter(({ name }) => !needed.has(name) && timeOf(name) < nowMs - graceMs);
  for (const { name } of gone) await target.remove("packs", name);
  return { backups: due.size, packs: gone.length, unreadable: null };
}
