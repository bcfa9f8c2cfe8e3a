/**
 * Chooses what a recovered group of voters starts from: an index above all earlier ones (AG24), and the newest state within reach
 * (AG23). That state is in a voter's file or in a *mirror*, a node's copy of the agreed keys in a replicated table.
 */
import {
  checkpointKey,
  ephemeralKey,
  hashRow,
  type MirrorRow,
  parseCheckpoint,
} from "./checkpoint.ts";
import type { VoterStatus } from "./commands.ts";
import { isMirrored, type MirrorTable } from "./mirror.ts";
import { blankEntry } from "./operations.ts";
import {
  compareGroupPositions,
  type Entry,
  type Group,
  type GroupPosition,
  isAgreed,
  isRelated,
} from "./state.ts";

export interface Copy {
  readonly kind: "voter" | "mirror";
  readonly address: string;
  readonly at: GroupPosition;
}

export type Source =
  | { readonly is: "voter"; readonly address: string }
  /** The asking node's mirror. */
  | { readonly is: "mirror"; readonly keys: readonly Entry[] }
  /** The mirror at `address` is newer than the asking node's. */
  | { readonly is: "behind"; readonly address: string }
  /** The newest mirror mixes several states. */
  | { readonly is: "torn" }
  | { readonly is: "noVoter" };

/** Newest first. @param found the nodes that answer, by address */
export function copiesOf(old: Group, found: ReadonlyMap<string, VoterStatus>): Copy[] {
  const copies: Copy[] = [];
  for (const [address, { group, stamp, mirror }] of found) {
    if (group !== null && isRelated(group, old))
      copies.push({ kind: "voter", address, at: { group: group.id, ...stamp } });
    if (mirror !== undefined) copies.push({ kind: "mirror", address, at: mirror });
  }
  return copies.toSorted((a, b) => compareGroupPositions(b.at, a.at));
}

/**
 * Chooses the copy of the keys to recover from: a voter's file, unless a mirror is newer. @param table one snapshot of the asking
 * node's mirror @param forced the operator's choice, however old or torn
 */
export function chooseSource(
  old: Group,
  copies: readonly Copy[],
  table: MirrorTable,
  forced?: Copy["kind"],
): Source {
  const voter = copies.find(({ kind }) => kind === "voter");
  const other = copies.find(({ kind }) => kind === "mirror");
  const checkpoint = parseCheckpoint(table.get(checkpointKey));
  const reaches = (at: GroupPosition | null, goal: GroupPosition | null = null): boolean =>
    goal === null || (at !== null && compareGroupPositions(at, goal) >= 0);
  if (voter !== undefined && forced !== "mirror") {
    // A mirror that an older release wrote has no checkpoint, but it has the group's last change.
    const isNewest =
      voter.at.index >= (table.group?.version ?? 0) &&
      [checkpoint, other?.at].every((at) => reaches(voter.at, at));
    if (isNewest || forced === "voter") return { is: "voter", address: voter.address };
  }
  if (forced === "voter") return { is: "noVoter" };
  if (forced === undefined && other !== undefined && !reaches(checkpoint, other.at))
    return { is: "behind", address: other.address };
  const keys: Entry[] = [];
  let digest = 0n;
  for (const key of table.keys()) {
    if (key === checkpointKey || !isMirrored(old, key)) continue;
    const row = table.get(key) as MirrorRow;
    digest ^= hashRow(key, row);
    if (isAgreed(old, key) && table.get(ephemeralKey(key)) === undefined)
      keys.push({ ...blankEntry(key, 0), value: row.value, flags: row.flags });
  }
  // A group begins without keys. Only a release that keeps no origin writes keys without a checkpoint.
  const expected = checkpoint?.digest ?? (old.origin === undefined ? null : "0");
  const isTorn = expected !== null && expected !== String(digest);
  return isTorn && forced === undefined ? { is: "torn" } : { is: "mirror", keys };
}

/** Converts the wall clock to an index. A group uses fewer indexes than this on average, so it stays behind the clock. */
const indexesPerMs = 20;
/** Covers the rounds that only lost voters knew, when the clock cannot. Older releases added it at every recovery. */
const lostIndexes = 1e10;
/** An index that is further ahead of the clock is not waited for. */
const maxSkewMs = 10_000;

/** The offset puts it above groups that an older release has recovered up to 18 times in a row. */
const clockIndex = (wallMs: number): number => Math.floor(wallMs * indexesPerMs) + 20 * lostIndexes;

/**
 * Derives a new group's id (its first index) from the wall clock, so that fencing tokens keep rising. The group must not be
 * founded before `waitMs` have passed. Then the clock is above its indexes, also for a later recovery that has lost every record
 * of them. `isAhead` means that this guarantee fails, because a known index is far ahead of the clock: some clock is or was wrong.
 * @param marginMs is added in the clock's units. Make it random, so that two recoveries do not take one id.
 */
export function nextGroupId(
  wallMs: number,
  marginMs: number,
  known: number,
  found: Iterable<VoterStatus>,
): { id: number; waitMs: number; isAhead: boolean } {
  let highest = known;
  for (const { stamp, fence, mirror, voidIndex = 0 } of found)
    highest = Math.max(highest, stamp.index, fence, mirror?.index ?? 0, voidIndex);
  const now = clockIndex(wallMs);
  const isAhead = highest > now + maxSkewMs * indexesPerMs;
  const above = isAhead ? highest + lostIndexes : Math.max(now, highest);
  const id = above + 1 + Math.floor(marginMs * indexesPerMs);
  return { id, waitMs: isAhead ? 0 : Math.ceil((id - now) / indexesPerMs), isAhead };
}
