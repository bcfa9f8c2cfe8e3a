/**
 * A node's life cycle, which governs `/readyz`, clients' reads and writes, and backups. It runs beside the replica.
 *
 *     joining ──▶ ready ◀──▶ behind        any of them ──▶ leaving
 *
 * The host calls `step` when `dueMs` has come, and may call it sooner. It hands the events that `step` returns to the
 * replica, and stores `isComplete` in the database before it acts on `state`.
 */
import { assert } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Lineage } from "../lineage/lineage.ts";
import type { Event } from "../node/event.ts";
import type { Replica } from "../node/replica.ts";
import { Whereabouts } from "../swim/whereabouts.ts";
import type { Condition, PeerHoldings } from "../sync/peer-holdings.ts";
import { VersionSet } from "../sync/version-set.ts";
import { Arrival, type BootstrapNodes, withoutSilentMs } from "./arrival.ts";
import { copiesIn, type Group, groupsOf, unsharedIn } from "./copies.ts";
import { Departure, type HandedOver } from "./departure.ts";
import { Inquiry, pausesMs } from "./inquiry.ts";
import { JoinWatch, type JoinWatchOptions } from "./join-watch.ts";
import { catchingUp, stuckMs, transientStates } from "./readiness.ts";
import { MissedReseed } from "./missed-reseed.ts";
import { knownMembers } from "./known-members.ts";
import type { Reporters, TableComparison } from "./table-comparison.ts";
import { addressesOf } from "../members/member-view.ts";

export interface LifeCycleState {
  readonly phase: "joining" | "ready" | "behind" | "leaving";
  /** Null if the node is ready. */
  readonly why: string | null;
  /** Whether it has caught up, so that it may act on its rows: no large part is known to be missing. */
  readonly hasData: boolean;
  /** Why readers are turned away; null if it has a complete copy of its cluster's data, however old (RD15). */
  readonly unreadable: string | null;
}

type Standing = Omit<LifeCycleState, "unreadable">;

export interface LifeCycleOptions extends JoinWatchOptions {
  /** False for an empty database, and else as it was last stored. */
  readonly isComplete: boolean;
  /** Whether an incomplete database comes from a backup. */
  readonly isRestored?: boolean;
  /** `sharedVersions` at the end of the node's last run. */
  readonly sharedVersions: number;
  /** Detects a missed reseed from the handshakes that the host reports to it. The default never detects one. */
  readonly missedReseed?: MissedReseed;
  /** Without it, the node's tables are taken to agree with its peers'. */
  readonly tables?: TableComparison;
  readonly rng: Rng;
}

export const starting: LifeCycleState = {
  phase: "joining",
  why: transientStates.joining,
  hasData: false,
  unreadable: transientStates.joining,
};
const ready: Standing = { phase: "ready", why: null, hasData: true };

/** How long a client's write waits for the node to become ready. A bootstrap node that founds a cluster alone is ready well within it. */
export const holdWritesMs = withoutSilentMs + 5000;
/** How long a read waits for a complete copy. It is brief, since the client may have other nodes to turn to. */
export const holdReadsMs = 5000;
/** A backlog that is fetched within this time does not make the node unready. */
const behindAfterMs = 500;
/** A node is shut out if it reaches nobody and this many peers refuse it. A single one may be at fault itself. */
const refusalsToShutOut = 2;
/** A peer that keeps running after a handshake is in the member list by then. */
const listedWithinMs = 15_000;
const stepMs = { changing: 250, calm: 1000 };

export class LifeCycle {
  state: LifeCycleState;
  dueMs = 0;
  readonly join: JoinWatch;
  bootstrapNodes: BootstrapNodes = { others: [], place: "first" };
  /** If the node has found no peer with the data in this run, and gone on: the bootstrap nodes and members that were silent. */
  foundedWithout: readonly Address[] | null = null;
  /** The nodes that were silent, if the node went on from a backup. They may have joined the cluster since the backup (SQ12). */
  restoredWithout: readonly Address[] = [];
  /** Whether the node has met a cluster that has data (`Lineage.isBound`). */
  isBound = false;
  /**
   * The database is in no cluster, and the bootstrap nodes are not configured, but are members that the node
   * remembers. So a cluster exists, and neither this node nor a bootstrap node of it may found another (RD07).
   */
  hasLostDatabase = false;
  /** Set by the host: an operator has said that no node has data, so silent bootstrap nodes need not be waited for (RD07). */
  isNewCluster = false;
  /** Set by the host: why the node must be rebuilt from a snapshot, and why its certificate is not valid. */
  readonly faults: Record<"rebuild" | "certificate", string | null> = {
    rebuild: null,
    certificate: null,
  };
  /** Set by the host: why its merge policies keep versions in quarantine. */
  policyFault: string | null = null;
  readonly #replica: Replica;
  readonly #missedReseed: MissedReseed;
  readonly #tables: TableComparison | undefined;
  readonly #activity: () => number;
  readonly #inquiry: Inquiry;
  readonly #sharedBefore: VersionSet;
  #arrival: Arrival | null;
  #departure: Departure | null = null;
  /** The peer for whose cluster the node has given up its own (LN07), until the member list has that peer. */
  #yieldedTo: Address[] = [];
  #yieldedMs = -Infinity;
  #steppedMs: number;
  #awaits = true;
  #aheadSinceMs: number | null = null;
  /** Whether the node has served the data that it has, if only until it fell behind. */
  #hasServed = false;
  /** Whether the database has been incomplete in this run, and the node has not caught up since. */
  #isFilling: boolean;
  #progress = 0;
  #progressMs: number;

  constructor(nowMs: number, options: LifeCycleOptions) {
    const { replica } = options;
    this.#replica = replica;
    this.#missedReseed = options.missedReseed ?? new MissedReseed(null, null);
    this.#tables = options.tables;
    this.#activity = options.activity;
    this.#inquiry = new Inquiry(replica, options.rng);
    this.#progressMs = this.#steppedMs = nowMs;
    this.join = new JoinWatch(nowMs, options);
    this.#arrival = options.isComplete ? null : new Arrival(nowMs, replica, options.isRestored);
    this.#isFilling = !options.isComplete;
    this.state = { ...starting, unreadable: this.#whyUnreadable(starting) };
    if (this.hasOnlyBackup) replica.markRestored();
    const held = replica.peerHoldings.held();
    for (const range of replica.regional?.peerHoldings.held().ranges() ?? []) held.add(range);
    this.#sharedBefore = held.count === options.sharedVersions ? held : new VersionSet();
    replica.reportCondition((asker) => this.#conditionFor(asker));
    replica.peerHoldings.introductions = {
      isWanted: () => !this.isComplete,
      give: (asker) => knownMembers(replica, this.#steppedMs, asker),
      take: (members) => replica.hearOf(this.#steppedMs, members),
    };
  }

  /** Whether the database has held all of the cluster's data at some time. */
  get isComplete(): boolean {
    return this.#arrival === null;
  }

  /** Whether a backup is all that the node knows of its cluster, whose members may all be others by now. */
  get hasOnlyBackup(): boolean {
    return this.#arrival?.hasOnlyBackup === true && !this.#replica.outdated;
  }

  /** The members that are away, and for whose data the node waits. */
  get awaited(): readonly Address[] {
    return this.#arrival?.awaited ?? [];
  }

  /** How the hand-over has ended; null until then. */
  get handedOver(): HandedOver | null {
    return this.#departure?.result ?? null;
  }

  /** How many versions no other member is known to hold. */
  get unsharedVersions(): number {
    return groupsOf(this.#replica).reduce((sum, group) => sum + this.#unshared(group), 0);
  }

  /** Saved for the next run: the number of versions that the node holds, if other members have them all too. Otherwise 0. */
  get sharedVersions(): number {
    if (this.handedOver?.abandoned !== 0) return 0;
    return this.#holdings().reduce((sum, { tracker }) => sum + tracker.heldVersions, 0);
  }

  /** Whether the node has its data, and knows what was decided while it was down (RD05). */
  isCurrent(nowMs: number): boolean {
    return this.state.hasData && this.join.isCurrent(nowMs);
  }

  /** Call before each step. @param hasOnlyContacts whether remembered members stand in for configured bootstrap nodes */
  noteLineage({ isBound, isInCluster }: Lineage, hasOnlyContacts: boolean): void {
    this.isBound = isBound;
    this.hasLostDatabase = hasOnlyContacts && !isInCluster;
  }

  /** Call when the node has yielded to the peer's cluster (LN07). Its database then no longer counts as complete. */
  joinAgain(nowMs: number, peer: Address): void {
    this.#arrival = new Arrival(nowMs, this.#replica);
    this.#yieldedTo = [peer];
    this.#yieldedMs = nowMs;
    this.isBound = true;
    this.dueMs = nowMs;
    for (const holdings of this.#holdings()) holdings.discardReports();
  }

  /** Begins a hand-over. The host must have stopped its clients' writes. */
  leave(nowMs: number): void {
    this.#departure = new Departure(nowMs, this.#replica);
  }

  /** Calls off a departure that has not been announced. */
  stay(): void {
    assert(!this.#replica.membership.leaving, "a node that has announced its leave does not stay");
    this.#departure = null;
  }

  step(nowMs: number): Event[] {
    this.#steppedMs = nowMs;
    const progress = this.#activity() + this.#replica.ledger.heldVersions;
    if (progress !== this.#progress) this.#progressMs = nowMs;
    this.#progress = progress;
    this.#missedReseed.review(this.#replica.members);
    const standing = this.#look(nowMs);
    this.#isFilling = !this.isComplete || (this.#isFilling && !standing.hasData);
    this.state = { ...standing, unreadable: this.#whyUnreadable(standing) };
    this.#hasServed = this.state.hasData || (this.#hasServed && this.state.phase === "behind");
    const isReady = this.state.phase === "ready";
    assert(this.isComplete || !isReady, "a node with an incomplete database is not ready");
    const isCalm = isReady && this.join.isOver && this.#aheadSinceMs === null;
    const pauses = this.isComplete && this.#departure === null ? pausesMs.routine : pausesMs.urgent;
    const peers = this.#inquiry.round(nowMs, pauses, () => this.#peersToAsk());
    this.dueMs = nowMs + (isCalm ? stepMs.calm : stepMs.changing);
    if (this.#inquiry.dueMs > nowMs) this.dueMs = Math.min(this.dueMs, this.#inquiry.dueMs);
    return peers.map((peer): Event => ({ type: "askHoldings", peer }));
  }

  /** Why reads are refused (RD15). Outdated data may be read, but not an incomplete copy, or one that a reseed has discarded. */
  #whyUnreadable({ why }: Standing): string | null {
    return this.#missedReseed.why ?? (this.#isFilling ? why : null);
  }

  #look(nowMs: number): Standing {
    if (this.#departure !== null) {
      this.#departure.look(nowMs, this.#sharedBefore);
      return { phase: "leaving", why: transientStates.stopping, hasData: this.state.hasData };
    }
    const replaced = this.#missedReseed.why ?? this.faults.rebuild;
    if (replaced !== null) return { phase: "behind", why: replaced, hasData: false };
    const backlog = this.#whyFarBehind(nowMs);
    const joining = this.#whyJoining(nowMs);
    if (joining !== null) return { phase: "joining", why: joining, hasData: false };
    if (backlog !== null) return { phase: "behind", why: backlog, hasData: false };
    // RD14. A node that is serving continues, or the first host with a new merge policy would put all others out of service.
    if (this.policyFault !== null && !this.state.hasData) {
      const why = cannotApply(this.policyFault);
      return { phase: this.state.phase === "joining" ? "joining" : "behind", why, hasData: false };
    }
    const shutOut = this.#whyShutOut();
    return shutOut === null ? ready : { phase: "behind", why: shutOut, hasData: true };
  }

  #whyJoining(nowMs: number): string | null {
    const { readiness } = this.join;
    const { catchUp, peerHoldings, membership, members } = this.#replica;
    if (this.#arrival !== null) {
      const absent = this.#absent(nowMs);
      this.#awaits = absent.length > 0;
      const { ahead } = peerHoldings;
      const why = this.#arrival.look(nowMs, {
        bootstrapNodes: this.bootstrapNodes,
        absent,
        unlisted: members.unlisted(nowMs),
        isBound: this.isBound,
        hasLostDatabase: this.hasLostDatabase,
        isNewCluster: this.isNewCluster,
        missing: Math.max(catchUp.missing(), ahead === null ? 0 : peerHoldings.lacking(ahead.held)),
        idleMs: nowMs - this.#progressMs,
      });
      const [refusal] = membership.aliveCount > 0 ? [] : readiness.refusals(absent, false);
      this.#tables?.meet(nowMs, this.#reporters());
      if (refusal !== undefined || why !== null) return refusal ?? why;
      // A version in quarantine counts as held, but its rows are missing.
      if (this.policyFault !== null) return cannotApply(this.policyFault);
      const otherTables = this.#tables?.look(nowMs, this.#reporters()) ?? null;
      if (otherTables !== null) return otherTables;
      if (this.#arrival.hasFounded) this.foundedWithout = absent;
      if (this.#arrival.hasOnlyBackup) this.restoredWithout = absent;
      this.#arrival = null;
      if (peerHoldings.reports.values().some((one) => !one.isIncomplete)) membership.trustPeers();
    }
    // Nobody that the node could join through is coming back.
    if (
      membership.joining &&
      this.join.bootstrapNodes.every((bootstrapNode) => members.hasEnded(bootstrapNode))
    )
      membership.trustPeers();
    const why = this.join.look(nowMs);
    // What the present members write from now on is load, however much it is.
    if (why === null && this.state.phase === "joining")
      for (const { compared } of this.#holdings())
        for (const peer of membership.aliveAddresses()) compared.add(peer);
    return why;
  }

  #reporters(): Reporters {
    const { membership, peerHoldings } = this.#replica;
    const alive = membership.aliveAddresses();
    const reporting = (isIncomplete: boolean): Address[] =>
      alive.filter((peer) => peerHoldings.reports.get(peer)?.isIncomplete === isIncomplete);
    return { complete: reporting(false), incomplete: reporting(true) };
  }

  /** Why the node is too far behind to serve (RD08). Only a first comparison with a peer can show that; load never does. */
  #whyFarBehind(nowMs: number): string | null {
    const { membership, peerHoldings } = this.#replica;
    const isAlive = (peer: Address): boolean => membership.aliveAddresses().includes(peer);
    // The smaller side of a partition meets the others anew. The larger one keeps serving when it heals.
    if (membership.stats().down >= membership.size)
      for (const { compared } of this.#holdings())
        for (const peer of compared) if (!isAlive(peer)) compared.delete(peer);
    for (const holdings of this.#holdings()) {
      const { ahead, tracker } = holdings;
      if (ahead === null || !this.isComplete) continue;
      const missing = holdings.lacking(ahead.held);
      const sinceMs = (this.#aheadSinceMs ??= nowMs);
      if (missing === 0 || nowMs - Math.max(this.#progressMs, sinceMs) >= stuckMs) {
        holdings.ahead = null;
        continue;
      }
      if (nowMs - sinceMs < behindAfterMs) return null;
      if (ahead.wasEmpty) this.#hasServed = false;
      if (this.#servesOn) return null;
      // It took itself for a new cluster, so it has no data to serve if the peer goes away again.
      if (ahead.wasEmpty && holdings === peerHoldings && this.state.phase === "ready")
        this.#arrival = new Arrival(nowMs, this.#replica);
      holdings.ahead = { ...ahead, wasEmpty: false };
      return isAlive(ahead.peer)
        ? catchingUp(missing, tracker.heldVersions + missing, tracker.stagedVersions)
        : null;
    }
    this.#aheadSinceMs = null;
    return null;
  }

  /**
   * Whether a stalled node keeps serving despite a backlog. The stall has caused that backlog, and a new peer only reveals it. The
   * stall may be noticed after the backlog, so a node that is behind already serves again, unless it is the backlog that occupies
   * its store.
   */
  get #servesOn(): boolean {
    const stall = this.#replica.stallOf(this.#replica.membership.identity.address);
    if (stall === null || !this.#hasServed) return false;
    return this.state.hasData || (stall.cause !== "merging" && stall.cause !== "migrating");
  }

  /** Why peers refuse this node, if they do (RD09). Unlike a partition this does not end by itself, so no write would ever spread. */
  #whyShutOut(): string | null {
    const { membership, members } = this.#replica;
    const { readiness } = this.join;
    const { certificate } = this.faults;
    if (membership.aliveCount > 0) {
      readiness.reached();
      return certificate;
    }
    const others = [...new Set([...this.join.bootstrapNodes, ...addressesOf(members.others())])];
    const refusals = this.join.refusals(others);
    if (certificate !== null && others.length > 0) return certificate;
    return refusals.length >= refusalsToShutOut ? (refusals[0] as string) : null;
  }

  #absent(nowMs: number): Address[] {
    const { membership, members } = this.#replica;
    const alive = new Set(membership.aliveAddresses());
    const whereabouts = new Whereabouts(membership.members());
    // A bootstrap node that has moved is awaited as a member, at its new address.
    const bootstrapNodes = this.bootstrapNodes.others.filter((bootstrapNode) => {
      const member = membership.memberOf(bootstrapNode);
      return member === undefined || whereabouts.of(bootstrapNode, member) === bootstrapNode;
    });
    this.#yieldedTo = this.#yieldedTo.filter((peer) => membership.memberOf(peer) === undefined);
    const all = [
      ...bootstrapNodes,
      ...this.#yieldedTo,
      ...members.unmet(nowMs),
      ...addressesOf(members.others()),
    ];
    // A forgotten member that has just connected to this node is back, though membership has yet to say so.
    const back = nowMs - this.#yieldedMs < listedWithinMs ? this.#yieldedTo : [];
    const isForgotten = (one: Address): boolean => members.hasEnded(one) && !back.includes(one);
    return [...new Set(all)].filter((one) => !alive.has(one) && !isForgotten(one));
  }

  #conditionFor(asker: Address): Condition {
    return {
      isIncomplete: !this.isComplete,
      isLeaving: this.#departure !== null,
      awaits: this.#awaits,
      listsAsker: !this.hasLostDatabase && this.bootstrapNodes.others.includes(asker),
    };
  }

  #peersToAsk(): Address[] {
    const inquiry = this.#inquiry;
    if (this.#departure !== null)
      return this.handedOver === null ? inquiry.forDeparture(this.#departure.takers) : [];
    return groupsOf(this.#replica).flatMap((group) => {
      if (!this.isComplete) return inquiry.forArrival(group, this.bootstrapNodes.others);
      return this.#unshared(group) > 0 ? inquiry.forConfirmation(group) : [];
    });
  }

  #unshared(group: Group): number {
    const known = [this.#sharedBefore, ...copiesIn(group)];
    return unsharedIn(group, group.holdings.heldWithout(known)).count;
  }

  #holdings(): PeerHoldings[] {
    const { peerHoldings, regional } = this.#replica;
    return regional === null ? [peerHoldings] : [peerHoldings, regional.peerHoldings];
  }
}

function cannotApply(policyFault: string): string {
  return `the node cannot apply its cluster's writes: ${policyFault}`;
}
