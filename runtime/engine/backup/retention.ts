/**
 * Decides which backups are kept: all from the last two days, then the last of each day and node, up to the `keepDays` of the node
 * that made them. Days are counted twice: by the clock, and as later days on which backups were made. So a clock that jumps ahead
 * adds one day, however far it jumps. A backup expires only if a later one can take its place, so the last of each history stays.
 * Clusters are taken one by one; with regional tables, so are regions.
 *
 * Runs (which make backups) and collectors (which remove expired ones) do not coordinate. A run builds on a backup no older than
 * `maxBaseAgeMs`, and takes no longer than `longestRunMs`. A collector removes a backup only `graceMs` after it expired. By then
 * the run has written its own manifest, which names the packs it needs, or has been abandoned.
 */
import { assert } from "../../../core/base/assert.ts";
import { beginsAnew, hasFewerVersions, type Lineage } from "./lineage.ts";
import { type Head, readHead } from "./manifest.ts";
import { BackupError, byTime, stemLength, type Target, timeOf } from "./target.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
export const longestRunMs = 8 * hourMs;
const graceMs = dayMs;
const allForDays = 2;

/** The oldest backup that a run may build on. It expires at `keepDays` at the earliest, and is removed a day later. */
export function maxBaseAgeMs(keepDays: number): number {
  return keepDays * dayMs + longestRunMs / 2;
}

export interface KeptBackup {
  readonly name: string;
  readonly head: Lineage & Pick<Head, "keepDays" | "packs" | "regional">;
}

/** The backups that had expired by `atMs`. */
export function dueAt(backups: readonly KeptBackup[], atMs: number): readonly KeptBackup[] {
  const clusters = Map.groupBy(backups.toSorted(byTime).reverse(), ({ head }) =>
    JSON.stringify([
      head.cluster.id,
      head.cluster.name,
      head.regional?.length ? head.node.region : null,
    ]),
  );
  return [...clusters.values()].flatMap((all) => {
    const past = all.filter(({ name }) => timeOf(name) <= atMs);
    // `atMs` is `graceMs` before now, so only a date more than twice that after `atMs` is clearly in the future.
    const misdated = all.filter(({ name }) => timeOf(name) > atMs + 2 * graceMs);
    return [...dueByAge(past, atMs), ...misdated.filter((one) => isDueByCount(one, past))];
  });
}

/** @param backups those of one cluster, oldest first */
function dueByAge(backups: readonly KeptBackup[], atMs: number): KeptBackup[] {
  const days = [...new Set(backups.map(dayOf))];
  const laterDays = new Map(days.map((day, i) => [day, days.length - 1 - i]));
  const nodeDayOf = (backup: KeptBackup): string => `${dayOf(backup)} ${backup.head.node.id}`;
  const lastOfDay = new Map(backups.map((backup) => [nodeDayOf(backup), backup]));
  return backups.filter((backup, i) => {
    const { keepDays } = backup.head;
    const isDaily = lastOfDay.get(nodeDayOf(backup)) === backup;
    const keptDays = isDaily ? keepDays : Math.min(keepDays, allForDays);
    if (atMs - timeOf(backup.name) <= keptDays * dayMs) return false;
    if ((laterDays.get(dayOf(backup)) as number) < keptDays) return false;
    return backups.slice(i + 1).some((later) => canReplace(later, backup));
  });
}

/** A backup that is dated in the future has no age, but those with more versions were made after it. */
function isDueByCount(backup: KeptBackup, past: readonly KeptBackup[]): boolean {
  const later = past.filter(
    (one) => hasFewerVersions(backup.head, one.head) && canReplace(one, backup),
  );
  return new Set(later.map(dayOf)).size > backup.head.keepDays;
}

function canReplace({ head: later }: KeptBackup, { head }: KeptBackup): boolean {
  return !beginsAnew(later, head) && !hasFewerVersions(later, head);
}

function dayOf({ name }: KeptBackup): string {
  return name.slice(0, "20261224".length);
}

export interface Collected {
  readonly backups: number;
  readonly packs: number;
  /** Why some backup cannot be read. It might need any pack, so no pack is removed. */
  readonly unreadable: string | null;
}

/** Removes the files left by interrupted backups, but never a complete backup. @throws BackupError */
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
