/**
 * The stored state of the rounds in which a cluster agrees to purge tombstones (`core/purge`). Each successful round begins an
 * *era*, which has the round's number. A version is *stable* if every member held it when the round began.
 */
import type { Address, NodeId } from "../base/ids.ts";
import type { RegionMark } from "./region.ts";
import type { VersionRange } from "./store.ts";

/** A member that took part in a purge round. The same node id means the same disk. */
export interface Participant {
  readonly address: Address;
  readonly nodeId: NodeId;
}

/** The last round in which a region purged tombstones of regional tables. Every node stores this for every region. */
export interface RegionRound {
  readonly mark: RegionMark;
  readonly era: number;
  /** The members that took part in the round. Empty once all of them are long gone. */
  readonly members: readonly Participant[];
}

/** The era of one node's regional rows. It is older than its region's if the node missed a round. */
export interface RegionEra {
  readonly mark: RegionMark;
  readonly era: number;
  /** Regional versions that every member of the region held when that round began. */
  readonly stable: readonly VersionRange[];
}

/** A purge round that this node has agreed to. */
export interface AgreedRound {
  readonly round: number;
  /** Versions that every member held when the round began. */
  readonly stable: readonly VersionRange[];
  readonly members: readonly Participant[];
  readonly beganMs?: number | undefined;
  readonly hasAbsentees?: boolean;
  readonly hasRetired?: boolean;
  readonly erases?: true;
  readonly regions?: readonly RegionRound[] | undefined;
  /** Set if the round covers this node's regional rows too. */
  readonly region?: RegionEra | undefined;
}

/**
 * A row that a stable version deleted is deleted on every node permanently. All changes from before the delete are
 * already held, so a change that arrives later belongs to a new insert, even if its causal length is not higher.
 */
export interface PurgeState {
  /** The last round that this node knows all members to have agreed to; 0 if there was none. */
  readonly era: number;
  readonly stable: readonly VersionRange[];
  readonly members: readonly Participant[];
  /** Whether all members are in this era, so that tombstones of stable versions may be dropped. */
  readonly free: boolean;
  /** A round that has not begun an era yet, as far as this node knows. */
  readonly agreed: AgreedRound | null;
  /** When the oldest of the members' databases was last empty, by the wall clock; 0 if that was not recorded. */
  readonly beganMs?: number | undefined;
  /** Whether the round went ahead without a member that may still return. The store keeps what its writes may need. */
  readonly hasAbsentees?: boolean;
  /** Whether it went ahead without a retired member. That may return too, with writes to a table that has been recreated. */
  readonly hasRetired?: boolean;
  /** Whether the store drops the contents of stable versions. */
  readonly erases?: true;
  /** The last round of each region. Absent until a round has covered a region. */
  readonly regions?: readonly RegionRound[] | undefined;
  /** The era of this node's regional rows. Absent until a round has covered them. */
  readonly region?: RegionEra | undefined;
}

/** The state of a cluster that has never purged a tombstone. */
export const nothingPurged: PurgeState = {
  era: 0,
  stable: [],
  members: [],
  free: false,
  agreed: null,
};

/**
 * The era of rows purged in rounds unknown to the cluster, as after a reseed. It sorts before every round, but still
 * makes nodes that have purged nothing take a snapshot.
 */
export const reseededEra = 1;

/** The stable versions of the cluster and of this node's region. */
export function allStable({ stable, region }: PurgeState): readonly VersionRange[] {
  return region === undefined ? stable : [...stable, ...region.stable];
}

/** Whether two purge states have different stable versions. */
export function differInEra(a: PurgeState, b: PurgeState): boolean {
  return a.era !== b.era || a.region?.era !== b.region?.era;
}

/** The era of this node's rows of the region; 0 if no round has covered them. */
export function ownEra({ region }: PurgeState, mark: RegionMark): number {
  return region?.mark === mark ? region.era : 0;
}

/** The round that this node has agreed to for its rows of the region, and whose era has not begun; else 0. */
export function ownAgreed({ agreed }: PurgeState, mark: RegionMark): number {
  return agreed?.region?.mark === mark ? agreed.round : 0;
}

export function lastRoundOf(
  { regions }: Pick<PurgeState, "regions">,
  mark: RegionMark,
): RegionRound | undefined {
  return regions?.find((one) => one.mark === mark);
}

/** The purge state with its regional part replaced. Returns the same object if that changes nothing. */
export function withRegion(
  collection: PurgeState,
  region?: RegionEra,
  next?: RegionEra,
): PurgeState {
  const { agreed } = collection;
  if (collection.region === region && agreed?.region === next) return collection;
  return { ...collection, region, agreed: agreed === null ? null : { ...agreed, region: next } };
}
