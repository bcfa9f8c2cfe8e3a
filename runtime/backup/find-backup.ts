/** Lists the backups in a target, and picks the one requested. */
import { type Head, readHead } from "./manifest.ts";
import { BackupError, byTime, type Stored, type Target, timeOf } from "./target.ts";

export interface FoundBackup extends Stored {
  /** Null if it cannot be read; `why` gives the reason. */
  readonly head: Head | null;
  readonly why: string | null;
}

/** Heads fetched at once. */
const atOnce = 8;

/** Newest first. @throws BackupError if the target does not respond */
export async function listBackups(target: Target): Promise<readonly FoundBackup[]> {
  const stored = (await target.list("backups")).toSorted(byTime);
  const found: FoundBackup[] = [];
  for (let i = 0; i < stored.length; i += atOnce) {
    const some = stored.slice(i, i + atOnce).map((one) => withHead(target, one));
    for (const one of await Promise.all(some)) if (one !== null) found.push(one);
  }
  return found;
}

async function withHead(target: Target, stored: Stored): Promise<FoundBackup | null> {
  try {
    return { ...stored, head: await readHead(target, stored.name), why: null };
  } catch (error) {
    if (!(error instanceof BackupError) || error.kind === "failed") throw error;
    // Removed since the list was made.
    return error.kind === "missing" ? null : { ...stored, head: null, why: error.message };
  }
}

export interface BackupSelector {
  /** Picks the newest backup made by this time; null for the newest of all. */
  readonly byMs: number | null;
  /** Picks the backup of this name; null to pick by time. */
  readonly name: string | null;
  /** Picks by time among the backups made in this region alone. */
  readonly region?: string | null;
}

/** @throws BackupError */
export async function findBackup(target: Target, wish: BackupSelector): Promise<FoundBackup> {
  const { byMs, name, region = null } = wish;
  const all = await listBackups(target);
  if (name !== null) {
    const named = all.find((one) => one.name === name);
    if (named !== undefined) return named;
    throw new BackupError("missing", `${target.place} holds no backup ${name}`);
  }
  const whole = all.filter(
    ({ head }) => head !== null && (region === null || head.node.region === region),
  );
  const found = whole.find((one) => byMs === null || timeOf(one.name) <= byMs);
  if (found === undefined) {
    const oldest = whole.at(-1)?.head?.made;
    const what =
      oldest === undefined ? "" : ` from before that time; the oldest was made ${oldest}`;
    const where = region === null ? "" : ` made in region "${region}"`;
    throw new BackupError("missing", `${target.place} holds no backup${where}${what}`);
  }
  const clusters = new Set(whole.map(({ head }) => clusterText((head as Head).cluster)));
  if (clusters.size === 1) return found;
  const which = [...clusters].join(", ");
  const mend = "name one with --name, as patina backup list shows them";
  throw new BackupError("refused", `${target.place} holds backups of ${which}; ${mend}`);
}

export function clusterText({ id, name }: Head["cluster"]): string {
  return name === null ? `cluster ${id}` : `cluster ${id} (${name})`;
}

/** As `clusterText`, and distinguishes backups from before and after a reseed. */
export function clusterAndReseedText(cluster: Head["cluster"]): string {
  const { reseedId } = cluster;
  return clusterText(cluster) + (reseedId === undefined ? "" : `, reseed ${reseedId}`);
}
