/**
 * When a node is rebuilt from a snapshot of another node's database, this carries over what the snapshot lacks:
 * versions that only this node has, and the rows of its region.
 */
import { VersionSet } from "../sync/version-set.ts";
import {
  type PurgeState,
  lastRoundOf,
  ownAgreed,
  ownEra,
  type RegionEra,
  reseededEra,
} from "../node/purge-state.ts";
import { copyRegion, copyVersions, regionalVersions } from "./copy-region.ts";
import { knownTo } from "../sync/receipts.ts";
import { markOf, type RegionMark } from "../node/region.ts";
import type { Store, VersionRange } from "../node/store.ts";
import { rejoin } from "./rejoin.ts";
import { type CarriedOver, findUnseen, type SealOf, type UnseenOptions } from "./unseen.ts";
import { writeUnseen } from "./write-unseen.ts";
import type { VoidVersions } from "../revoke/void-versions.ts";
import { runStore } from "../node/run-store.ts";
import { servedBy } from "./unseen-versions.ts";

const nothing: CarriedOver = { versions: [], leftOut: [] };

/**
 * @param from the stale store, which has missed a purge
 * @param into a snapshot of another node's store, under an actor that has written nothing yet
 * @param sealOf signs chunks; needed where versions are signed
 * @param voided versions of revoked members, which are left behind
 */
export function carryOver(
  from: Store,
  into: Store,
  wallMs: number,
  sealOf?: SealOf,
  voided?: VoidVersions,
): CarriedOver {
  const carried = copyOrRewrite(from, into, wallMs, sealOf, voided);
  // The copies bypass the gate, so staged versions that wait for them must be retried here. No peer would send them again.
  if (into.gate.staged().length > 0) {
    const empty = { type: "receive", via: "sync", chunks: [], overwritten: [] } as const;
    runStore(into, wallMs, empty);
    runStore(into, wallMs, { ...empty, region: into.region });
  }
  return carried;
}

function copyOrRewrite(
  from: Store,
  into: Store,
  wallMs: number,
  sealOf: SealOf | undefined,
  voided: VoidVersions | undefined,
): CarriedOver {
  const mark = markOf(from.region);
  const regional = regionalVersions(from);
  const own = settled(from.collection, into.collection, mark);
  const isBehind = isAhead(into.collection, own, mark);
  const isRegionTainted = (voided?.among(regional).count ?? 0) > 0;
  const takesRegion =
    into.region === from.region && (regional.length === 0 || isBehind || isRegionTainted);
  if (!takesRegion) into.enterRegion(from.region);
  const held = VersionSet.heldIn(into.holdings());
  const carry = (all: VersionSet, asTheyAre: boolean, how: UnseenOptions = {}) => {
    const taint = voided?.among(all.ranges()) ?? new VersionSet();
    const versions = all.without(taint);
    const revoked = new Set(taint.ranges().map(({ actor }) => actor));
    const missing = versions.without(held).ranges();
    if (asTheyAre && revoked.size === 0) {
      copyVersions(from, into, wallMs, missing);
      return nothing;
    }
    // What builds on a void (revoked) version cannot be taken as it is, and neither can its actor's later versions.
    if (asTheyAre && copyInOrder(from, into, wallMs, missing, how.actor !== undefined))
      return nothing;
    const unseen = findUnseen(from, into, wallMs, { ...how, versions, sealOf, revoked });
    return rejoin(unseen) ?? writeUnseen(unseen);
  };
  const ofRegion = VersionSet.of(regional);
  // Shared versions come first, since the regional rows may need a schema that only this node has.
  const others = VersionSet.heldIn(from.holdings()).without(ofRegion);
  const shared = carry(others, isSameEra(from.collection, into.collection));
  if (!takesRegion) {
    copyRegion(from, into, wallMs, own.region, own.next);
    return shared;
  }
  // The region now consists of new nodes. They never had this node's rows, so they cannot have deleted any.
  const known = knownTo(into, regional);
  const isUnrelated = own.region === undefined && ofRegion.common(known).ranges().length === 0;
  const isLevel =
    isRegionTainted && ownEra(from.collection, mark) === ownEra(into.collection, mark);
  // Old versions must not arrive during a round: some members would merge them before its era begins, some after.
  const asTheyAre = (isUnrelated || isLevel) && ownAgreed(into.collection, mark) === 0;
  const {
    versions,
    copied = 0,
    leftOut,
  } = carry(ofRegion, asTheyAre, { actor: into.regionalActor });
  return {
    versions: [...shared.versions, ...versions],
    copied: (shared.copied ?? 0) + copied,
    leftOut: [...shared.leftOut, ...leftOut],
  };
}

/**
 * Copies versions unchanged, as far as they are in order without the void ones. Markers (versions without content) are skipped: a
 * void version may have overwritten one, and this node would then never fetch the content that another member has.
 * @returns whether all contents were copied
 */
function copyInOrder(
  from: Store,
  into: Store,
  wallMs: number,
  versions: readonly VersionRange[],
  isRegional: boolean,
): boolean {
  const scope = isRegional ? { region: into.region } : {};
  const request = { type: "receive", via: "sync", overwritten: [], ...scope } as const;
  for (const { chunks } of servedBy(from, versions)) runStore(into, wallMs, { ...request, chunks });
  const stuck = VersionSet.of(into.gate.staged()).common(VersionSet.of(versions));
  const discarded = [...new Set(stuck.ranges().map(({ actor }) => actor))];
  runStore(into, wallMs, { ...request, chunks: [], discarded });
  return discarded.length === 0;
}

/** Whether neither store has purged, or is about to purge, a tombstone that the other may need. */
function isSameEra(a: PurgeState, b: PurgeState): boolean {
  return a.era === b.era && a.agreed === null && b.agreed === null;
}

interface OwnRegion {
  readonly region: RegionEra | undefined;
  /** The era of a round that is still in progress. */
  readonly next: RegionEra | undefined;
}

/**
 * The era (last purge round) of this node's regional rows, given what the snapshot shows about the outcome of the last round that
 * the node agreed to.
 */
function settled(own: PurgeState, snapshot: PurgeState, mark: RegionMark): OwnRegion {
  let region = ownEra(own, mark) === 0 ? undefined : own.region;
  const latest = Math.max(lastRoundOf(snapshot, mark)?.era ?? 0, snapshot.agreed?.round ?? 0);
  // Both sides of a long partition have had rounds. Those of this node's side no longer count.
  if (region !== undefined && region.era > latest) region = { ...region, era: reseededEra };
  const round = ownAgreed(own, mark);
  const next = round === 0 ? undefined : own.agreed?.region;
  if (lastRoundOf(snapshot, mark)?.era === round) return { region: next, next: undefined };
  return { region, next: snapshot.agreed?.round === round ? next : undefined };
}

/** Whether the snapshot's regional rows were in a round that this node's were not. */
function isAhead(snapshot: PurgeState, { region, next }: OwnRegion, mark: RegionMark): boolean {
  const [theirs, ours] = [ownEra(snapshot, mark), region?.era ?? 0];
  return theirs === ours ? ownAgreed(snapshot, mark) > (next?.era ?? 0) : theirs > ours;
}
