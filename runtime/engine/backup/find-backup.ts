/** Lists the backups in a target (a folder or an S3 bucket), and picks the one to restore. */
import { isInFuture } from "../../../core/clock/stored-time.ts";
import { regionText } from "../store/copies/backup-origin.ts";
import { beginsAnew, hasFewerVersions, isBehind } from "./lineage.ts";
import { type Head, readHead } from "./manifest.ts";
import { BackupError, byTime, type Stored, type Target, timeOf } from "./target.ts";

export interface FoundBackup extends Stored {
  /** The head of the backup's manifest. Null if it cannot be read; `why` gives the reason. */
  readonly head: Head | null;
  readonly why: string | null;
}

/** The number of manifest heads that are fetched concurrently. */
const atOnce = 8;

/** Lists the target's backups, newest first. @throws BackupError if the target does not respond */
export async function listBackups(target: Target): Promise<readonly FoundBackup[]> {
  const stored = (await target.list("backups")).toSorted(byTime);
  const found: FoundBackup[] = [];
  for (let i = 0; i < stored.length; i += atOnce) {
    const some = stored.slice(i, i + atOnce).map((one) => withHead(target, one));
    found.push(...(await Promise.all(some)));
  }
  if (found.every(({ head }) => head !== null)) return found;
  // Retention may have removed some since the list was made.
  const left = new Set((await target.list("backups")).map(({ name }) => name));
  return found.filter(({ name, head }) => head !== null || left.has(name));
}

async function withHead(target: Target, stored: Stored): Promise<FoundBackup> {
  try {
    return { ...stored, head: await readHead(target, stored.name), why: null };
  } catch (error) {
    if (!(error instanceof BackupError) || error.kind === "failed") throw error;
    return { ...stored, head: null, why: error.message };
  }
}

export interface BackupSelector {
  /** Picks the newest backup made by this time; null for the newest of all. */
  readonly byMs: number | null;
  /** Picks the backup of this name; null to pick by time. */
  readonly name: string | null;
  /** Considers only backups made in this region. */
  readonly region?: string | null;
  /** Ignores the backups that the cluster has made since this reseed. */
  readonly beforeReseed?: number | undefined;
  /** The region of the node to restore, which matters if there are regional tables. Null: unknown. Absent: any. */
  readonly forRegion?: string | null | undefined;
  /** Like `forRegion`, but falls back to another region if this one has no backup. */
  readonly preferRegion?: string | null | undefined;
}

export interface ChosenBackup extends Stored {
  /** Why a newer backup was not chosen; null if there is none. */
  readonly remark: string | null;
  /** Why an earlier backup may be the better choice; null if there is no such doubt. */
  readonly doubt: string | null;
  /** Like `doubt`, but applies only if the backup turns out to have no rows, which earlier releases' heads do not record. */
  readonly doubtIfEmpty: string | null;
  /** Earlier backups that could take its place, newest first. */
  readonly earlier: readonly ReadableBackup[];
}

type ReadableBackup = FoundBackup & { readonly head: Head };

/** Finds the requested backup. Never falls back to an older one automatically. @throws BackupError */
export async function findBackup(target: Target, wish: BackupSelector): Promise<ChosenBackup> {
  const { byMs, name } = wish;
  const { place } = target;
  const all = await listBackups(target);
  if (name !== null) {
    const named = all.find((one) => one.name === name);
    if (named === undefined) throw new BackupError("missing", `${place} holds no backup ${name}`);
    const earlier = all
      .slice(all.indexOf(named) + 1)
      .filter((one): one is ReadableBackup => canReplace(one.head, named.head));
    return { ...named, remark: null, doubt: null, doubtIfEmpty: null, earlier };
  }
  const isDue = (one: Stored): boolean => byMs === null || timeOf(one.name) <= byMs;
  const nowMs = Date.now();
  const readable = withoutMisdated(
    all.filter(
      (one): one is ReadableBackup =>
        one.head !== null && (one.head.cluster.reseedId ?? null) !== wish.beforeReseed,
    ),
    nowMs,
  );
  const due = readable.filter(isDue);
  const region = wish.region ?? regionToTake(place, due, wish);
  const whole = readable.filter(({ head }) => region === null || head.node.region === region);
  const found = whole.find(isDue);
  const unread = all.find((one) => one.head === null && isDue(one));
  if (unread !== undefined && unread.name > (found?.name ?? "")) {
    const older = found === undefined ? "" : `. To use the older one, add --name ${found.name}`;
    const what = `the newest backup, ${unread.name}, cannot be read: ${unread.why}${older}`;
    throw new BackupError("refused", what);
  }
  if (found === undefined) {
    const oldest = whole.at(-1)?.head.made;
    const what =
      oldest === undefined ? "" : ` from before that time; the oldest was made ${oldest}`;
    const where = region === null ? "" : ` made in region "${region}"`;
    const other = due[0]?.head.node.region;
    const remedy = other === undefined || wish.region === region ? "" : `; ${asNodeOf(other)}`;
    throw new BackupError("missing", `${place} holds no backup${where}${what}${remedy}`);
  }
  const clusters = new Set(whole.map(({ head }) => clusterText(head.cluster)));
  if (clusters.size > 1) {
    const which = [...clusters].join(", ");
    throw new BackupError("refused", `${place} holds backups of ${which}; ${nameOne}`);
  }
  const [newest = found] = due;
  const remark =
    newest === found
      ? null
      : `${newest.name} is newer, but was made in ${regionText(newest.head.node.region)}`;
  const earlier = whole.filter(isDue).slice(1);
  const doubt =
    doubtAbout(found, earlier) ??
    doubtAboutDate(found, whole, nowMs) ??
    (region === wish.region ? null : regionMissedReseed(found, due));
  const doubtIfEmpty = doubtAbout(
    { ...found, head: { ...found.head, authors: found.head.authors ?? [] } },
    earlier,
  );
  return { ...found, remark, doubt, doubtIfEmpty, earlier };
}

/** Leaves out each backup that is dated in the future, if one with more versions can take its place. */
function withoutMisdated(backups: readonly ReadableBackup[], nowMs: number): ReadableBackup[] {
  const isOvertaken = ({ head }: ReadableBackup): boolean =>
    backups.some(
      ({ head: other }) =>
        hasFewerVersions(head, other) &&
        !beginsAnew(head, other) &&
        !beginsAnew(other, head) &&
        canReplace(other, head),
    );
  return backups.filter((one) => !isInFuture(timeOf(one.name), nowMs) || !isOvertaken(one));
}

/** Why `found` may have been made at another time than it says, where that could change the choice. */
function doubtAboutDate(
  found: ReadableBackup,
  backups: readonly ReadableBackup[],
  nowMs: number,
): string | null {
  // Versions cannot be compared across a reseed.
  const rival = isInFuture(timeOf(found.name), nowMs)
    ? backups.find(
        (one) => !isInFuture(timeOf(one.name), nowMs) && reseedOf(one) !== reseedOf(found),
      )
    : backups
        .slice(0, backups.indexOf(found))
        .find(({ head }) => head.node.id === found.head.node.id && isBehind(head, found.head));
  if (rival === undefined) return null;
  return `a clock was wrong, so ${found.name} and ${rival.name} may have been made in another order than their dates say; ${nameOne}`;
}

function canReplace(other: Head | null, head: Head | null): boolean {
  if (other === null || head === null) return false;
  const isSameCluster = clusterAndReseedText(other.cluster) === clusterAndReseedText(head.cluster);
  return (
    isSameCluster && ((head.regional ?? []).length === 0 || other.node.region === head.node.region)
  );
}

const nameOne = "name one with --name, as patina backup list shows them";

export function asNodeOf(region: string): string {
  return `to restore a node of ${regionText(region)} instead, add --set gossip.region=${region}`;
}

/** The region that the backup must come from; null if any region is acceptable. */
function regionToTake(
  place: string,
  due: readonly ReadableBackup[],
  { forRegion: own, preferRegion }: BackupSelector,
): string | null {
  const hasRegional = ({ head }: ReadableBackup): boolean => (head.regional ?? []).length > 0;
  if (due[0] === undefined || !hasRegional(due[0])) return null;
  const regions = new Set(due.filter(hasRegional).map(({ head }) => head.node.region));
  if (own === undefined) return [...regions].find((one) => one === preferRegion) ?? null;
  if (own !== null || regions.size === 1) return own;
  const which = [...regions].map(regionText).join(", ");
  const what = `${place} holds the regional rows of ${which}; set gossip.region, or ${nameOne}`;
  throw new BackupError("refused", what);
}

/** Why an earlier backup may be a better choice than `found`. @param earlier the earlier backups, newest first */
function doubtAbout(found: ReadableBackup, earlier: readonly ReadableBackup[]): string | null {
  const due = [found, ...earlier];
  // A wrong clock can give the latest date to the older data, so neither backup is called newer.
  const latest = `the backup with the latest date, ${found.name},`;
  const choice = (other: Stored, what: string): string =>
    `Add --name ${other.name} to restore ${what}, or --name ${found.name} to restore the one with the latest date anyway`;
  const unrelated = earlier.find(({ head }) => beginsAnew(found.head, head));
  if (unrelated !== undefined) {
    return (
      `${latest} has none of the writes of ${unrelated.name}: its node had started with ` +
      `an empty database. ${choice(unrelated, "the data from before that start")}`
    );
  }
  const last = lastReseed(due);
  const reseeded = due.find((one) => reseedOf(one) === last);
  if (reseeded !== undefined && reseeded !== found)
    return `${latest} is of a node that missed reseed ${last}. ${choice(reseeded, "the reseeded cluster")}`;
  const [fullest] = earlier
    .filter(({ head }) => isBehind(found.head, head))
    .sort((a, b) => (b.head.versions ?? 0) - (a.head.versions ?? 0));
  if (fullest === undefined) return null;
  return `${latest} lacks writes that ${fullest.name} has: ${found.head.node.name} was cut off, had gone back to older data, or had a wrong clock. ${choice(fullest, "the backup with more writes")}`;
}

/**
 * Detects that this region has made no backup since a reseed that shows in other regions' backups.
 * @param due the backups of all regions
 */
function regionMissedReseed(found: ReadableBackup, due: readonly ReadableBackup[]): string | null {
  const cluster = clusterText(found.head.cluster);
  const last = lastReseed(due.filter(({ head }) => clusterText(head.cluster) === cluster));
  if (last === reseedOf(found)) return null;
  return (
    `the newest backup of ${regionText(found.head.node.region)} is from before reseed ` +
    `${last}, so the reseeded cluster would refuse a node restored from it. To join that ` +
    `cluster with the backup's regional rows, run patina reseed --join ${last} BACKUP; to ` +
    `restore the entire backup anyway, add --name ${found.name}`
  );
}

function reseedOf({ head }: ReadableBackup): number | undefined {
  return head.cluster.reseedId;
}

/** Reseeds are ordered by their first backups. @param backups newest first */
function lastReseed(backups: readonly ReadableBackup[]): number | undefined {
  return [...new Set(backups.map(reseedOf).toReversed())].findLast((id) => id !== undefined);
}

export function clusterText({ id, name }: Head["cluster"]): string {
  return name === null ? `cluster ${id}` : `cluster ${id} (${name})`;
}

/** As `clusterText`, and distinguishes backups from before and after a reseed. */
export function clusterAndReseedText(cluster: Head["cluster"]): string {
  const { reseedId } = cluster;
  return clusterText(cluster) + (reseedId === undefined ? "" : `, reseed ${reseedId}`);
}
