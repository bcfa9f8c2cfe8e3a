/**
 * Which backups are kept: all of the last two days, then the last of each day and node, until they are as old as the
 * node wished that made them. The newest of a cluster stays, however old.
 *
 * Runs and collectors know nothing of each other. A run builds on a backup that is not due yet, and takes no
 * longer than `longestRunMs`; a collector removes a backup `graceMs` after it was due. By then the run has
 * written its own manifest, which names the packs that it needs, or has been given up.
 */
import { type Head, readHead } from "./manifest.ts";
import { BackupError, type Target, timeOf } from "./target.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
export const longestRunMs = 8 * hourMs;
const graceMs = dayMs;
const allForMs = 2 * dayMs;

/** A run may build on a backup of this age: it is due at `keepDays` at the earliest, and removed a day later. */
export function maxBaseAgeMs(keepDays: number): number {
  return keepDays * dayMs + longestRunMs / 2;
}

export interface KeptBackup {
  readonly name: string;
  readonly head: Pick<Head, "node" | "cluster" | "keepDays" | "packs">;
}

/** Those that were due at that time. */
export function dueAt(backups: readonly KeptBackup[], atMs: number): readonly KeptBackup[] {
  const newestOf = new Map<string, string>();
  const lastOf = new Map<string, string>();
  const clusterOf = ({ head }: KeptBackup): string =>
    JSON.stringify([head.cluster.id, head.cluster.name]);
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
  /** A backup that cannot be read: nobody knows which packs it needs, so none is removed. */
  readonly unreadable: string | null;
}

/** Removes what is not kept any more. @throws BackupError */
export async function collect(target: Target, nowMs: number): Promise<Collected> {
  // First: what is stored from now on is not among them.
  const packs = await target.list("packs");
  const known: KeptBackup[] = [];
  let unreadable: string | null = null;
  for (const { name } of await target.list("backups")) {
    try {
      known.push({ name, head: await readHead(target, name) });
    } catch (error) {
      if (!(error instanceof BackupError) || error.kind === "failed") throw error;
      // Another node may have removed it.
      if (error.kind !== "missing") unreadable = name;
    }
  }
  const due = new Set(dueAt(known, nowMs - graceMs));
  for (const { name } of due) await target.remove("backups", name);
  if (unreadable !== null) return { backups: due.size, packs: 0, unreadable };
  const kept = known.filter((backup) => !due.has(backup));
  const needed = new Set(kept.flatMap(({ head }) => head.packs.map(({ name }) => name)));
  // Younger ones may be of a backup that is being made.
  const gone = packs.filter(({ name }) => !needed.has(name) && timeOf(name) < nowMs - graceMs);
  for (const { name } of gone) await target.remove("packs", name);
  return { backups: due.size, packs: gone.length, unreadable: null };
}
