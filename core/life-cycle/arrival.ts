/**
 * Decides when a database that began empty is complete: it holds what a complete peer reported (RD06), or there is no
 * cluster yet, and this node is one that may found it (RD07). A restored database is treated alike (RD12).
 */
import type { Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";
import type { PeerHoldings, Report } from "../sync/peer-holdings.ts";
import { groupsOf, isIn } from "./copies.ts";
import { catchingUp, firstAfterMs, othersHaveMs, stuckMs, transientStates } from "./readiness.ts";
import { addressesOf } from "../members/member-view.ts";
import type { AbsentMember } from "../node/event.ts";

export interface BootstrapNodes {
  /** The bootstrap list without this node. A name that does not resolve stands for itself. */
  readonly others: readonly Address[];
  /** This node's place in that list. `unknown`: none of the names exists, so one may come to mean this node. */
  readonly place: "first" | "listed" | "unlisted" | "unknown";
}

export interface ArrivalFacts {
  readonly bootstrapNodes: BootstrapNodes;
  /** The bootstrap nodes and members that are not alive, and that no operator has forgotten. */
  readonly absent: readonly Address[];
  readonly unlisted: readonly AbsentMember[];
  /** Whether the node has been admitted to a cluster that has data. */
  readonly isBound: boolean;
  /** Whether the node remembers a cluster but its database is in none. It must then not found another. */
  readonly hasLostDatabase: boolean;
  /** Whether an operator has said that no node has data, so that silent bootstrap nodes need not be waited for. */
  readonly isNewCluster: boolean;
  /** How many versions any peers have listed that this node lacks. */
  readonly missing: number;
  /** The time since data last arrived. */
  readonly idleMs: number;
}

/** How long silent bootstrap nodes are waited for before a cluster that is said to be new is founded without them. */
export const withoutSilentMs = 10_000;
/** A headless service of Kubernetes has no name until its first pod is ready. */
const withoutNamesMs = 30_000;
/** In a large new cluster, this many empty members stand for all. */
const reportsToFound = 8;
/** One version that no node can take must not keep every new node out. */
const negligibleShare = 0.01;
/** Advice for the operator. It takes an address, since a node that waits for its first copy knows no names. */
const remedy = "start them, or if they are lost, run patina members forget ADDRESS";
/** The remaining nodes have no data and are rarely a majority, so the command needs `--force` (MR07). */
const forcedRemedy = `${remedy} --force on this node for each`;

export class Arrival {
  /** The database was restored, and no complete peer has reported yet. */
  hasOnlyBackup: boolean;
  /** The database became complete without a complete peer. */
  hasFounded = false;
  /** The members that must return or be forgotten, as of the last `look`. */
  awaited: readonly Address[] = [];
  readonly #replica: Replica;
  readonly #beganMs: number;
  #peers = 0;
  #peersChangedMs: number;

  constructor(nowMs: number, replica: Replica, isRestored = false) {
    this.hasOnlyBackup = isRestored;
    this.#replica = replica;
    this.#beganMs = this.#peersChangedMs = nowMs;
  }

  /** Why the database is not complete; null if it is. */
  look(nowMs: number, facts: ArrivalFacts): string | null {
    const { peerHoldings, ledger: tracker, membership } = this.#replica;
    this.awaited = [];
    if (membership.aliveCount !== this.#peers) this.#peersChangedMs = nowMs;
    this.#peers = membership.aliveCount;
    const known = tracker.heldVersions + facts.missing;
    const complete = this.#completeIn(peerHoldings);
    if (complete.length > 0) this.hasOnlyBackup = false;
    // A peer that founded a cluster while it was cut off is complete too, but lacks most of what others hold.
    const isStuck = facts.idleMs >= othersHaveMs && facts.absent.length === 0;
    const best = Math.max(0, ...complete.map(({ held }) => held.count));
    const sources = complete.filter(({ held }) => 2 * held.count >= (isStuck ? best : known));
    if (sources.length > 0)
      return whyShortOf(peerHoldings, sources, facts) ?? this.#whyRegionIncomplete(nowMs, facts);
    const isFetching = facts.missing > 0 && facts.idleMs < othersHaveMs;
    const isFirst = this.hasOnlyBackup ? !isFetching : known === 0 && !facts.isBound;
    this.hasFounded =
      this.#isNobodyElseLeft(nowMs, facts) || (isFirst && this.#mayFound(nowMs, facts));
    if (this.hasFounded) return null;
    if (isFetching) return catchingUp(facts.missing, known, peerHoldings.tracker.stagedVersions);
    const waits = `${transientStates.joining}: no node with the cluster's data has answered`;
    if (facts.absent.length === 0) return waits;
    this.awaited = facts.absent;
    const otherwise =
      isFirst && !facts.hasLostDatabase
        ? "; if no node has data, found a new cluster: start the first node of gossip.bootstrap with --set gossip.new_cluster=true"
        : "";
    return `${waits} (waiting for ${some(facts.absent)}); ${forcedRemedy}${otherwise}`;
  }

  #completeIn({ reports }: PeerHoldings): Report[] {
    const { members } = this.#replica;
    return [...reports].flatMap(([peer, one]) =>
      one.isIncomplete || members.hasEnded(peer) ? [] : one,
    );
  }

  #whyRegionIncomplete(nowMs: number, facts: ArrivalFacts): string | null {
    const [, group] = groupsOf(this.#replica);
    if (group === undefined) return null;
    const { holdings } = group;
    const sources = this.#completeIn(holdings);
    if (sources.length > 0) return whyShortOf(holdings, sources, facts);
    const waits = `${transientStates.joining}: no node with the region's rows has answered`;
    const { peerHoldings, membership } = this.#replica;
    const unlisted = facts.unlisted.flatMap((one) => (isIn(group, one) ? one.address : []));
    const members = addressesOf(group.members);
    const away = [...new Set([...members, ...unlisted])].filter(
      (peer) => membership.stateOf(peer) !== "alive",
    );
    if (away.length > 0) {
      this.awaited = away;
      return `${waits} (waiting for ${some(away)}); ${remedy} for each, with --force if the rest are no majority`;
    }
    // A member that has no regional tables reports only the shared ones.
    const isEarly = nowMs - this.#peersChangedMs < othersHaveMs;
    const hasAnswered = (peer: Address): boolean =>
      holdings.reports.has(peer) ||
      (!isEarly && peerHoldings.reports.get(peer)?.isRegional === false);
    return members.every(hasAnswered) ? null : waits;
  }

  /** Whether no member has a complete database or waits for an absent member, so that waiting longer can bring no data. */
  #isNobodyElseLeft(nowMs: number, { absent, missing, idleMs }: ArrivalFacts): boolean {
    const { membership, peerHoldings } = this.#replica;
    if (absent.length > 0 || (missing > 0 && idleMs < othersHaveMs)) return false;
    return membership.aliveAddresses().every((peer) => {
      const report = peerHoldings.reports.get(peer);
      const isSettled = nowMs - this.#peersChangedMs >= firstAfterMs;
      return isSettled && report?.isIncomplete === true && !report.awaits;
    });
  }

  #mayFound(nowMs: number, facts: ArrivalFacts): boolean {
    const { bootstrapNodes, absent, hasLostDatabase, isNewCluster } = facts;
    if (hasLostDatabase) return false;
    const { peerHoldings, membership } = this.#replica;
    const { reports } = peerHoldings;
    const waitedMs = nowMs - this.#beganMs;
    // A living member that has not reported may have the data.
    if (reports.size < Math.min(membership.aliveCount, reportsToFound)) return false;
    if (bootstrapNodes.place === "unknown") return isNewCluster && waitedMs >= withoutNamesMs;
    const empty = bootstrapNodes.others.flatMap(
      (bootstrapNode) => reports.get(bootstrapNode) ?? [],
    );
    const isBootstrapNode =
      bootstrapNodes.place !== "unlisted" || empty.some(({ listsAsker }) => listsAsker);
    const unheard = absent.filter((one) => !reports.has(one));
    // An empty bootstrap node may remember a member that this node does not know of, and that has the data.
    const isAllEmpty =
      unheard.length === 0 && (isNewCluster || !empty.some(({ awaits }) => awaits));
    if (isAllEmpty) return isBootstrapNode && waitedMs >= firstAfterMs;
    // A node that does not answer may still have the data, however long it stays silent.
    if (!isNewCluster) return false;
    const present = bootstrapNodes.others.filter(
      (bootstrapNode) => !unheard.includes(bootstrapNode),
    );
    const areMost = 2 * (present.length + 1) > bootstrapNodes.others.length + 1;
    return (
      isBootstrapNode &&
      (bootstrapNodes.place === "first" || areMost) &&
      waitedMs >= withoutSilentMs
    );
  }
}

/** Null if the node holds all that one of the sources reported. */
function whyShortOf(
  holdings: PeerHoldings,
  sources: readonly Report[],
  { idleMs }: ArrivalFacts,
): string | null {
  const missing = Math.min(...sources.map(({ held }) => holdings.lacking(held)));
  const total = holdings.tracker.heldVersions + missing;
  return missing <= (idleMs < stuckMs ? 0 : total * negligibleShare)
    ? null
    : catchingUp(missing, total, holdings.tracker.stagedVersions);
}

function some(addresses: readonly Address[]): string {
  const more = addresses.length > 3 ? ` and ${addresses.length - 3} more` : "";
  return addresses.slice(0, 3).join(", ") + more;
}
