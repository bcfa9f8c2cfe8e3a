/**
 * Runs `core/life-cycle`, which decides whether the node is joining, ready, behind or leaving. Gives it the bootstrap nodes, the
 * peers of earlier runs and the time, and reports its state to the main thread.
 */
import { Alarm } from "../../../../base/process/alarm.ts";
import type { Address } from "../../../../../core/base/ids.ts";
import type { AllocatorView } from "../../../../../core/sequence/peers.ts";
import type { HandedOver } from "../../../../../core/life-cycle/departure.ts";
import { LifeCycle, type LifeCycleState } from "../../../../../core/life-cycle/life-cycle.ts";
import { MissedReseed, type Relation } from "../../../../../core/life-cycle/missed-reseed.ts";
import { SystemRng } from "../../../../base/process/random.ts";
import type { NetOptions } from "../../net-messages.ts";
import { KnownPeers, knownPeersPath, type PeersExcerpt } from "./known-peers.ts";
import { differingIds, unreachedOf } from "./other-cluster.ts";
import type { ReplicaHost } from "../replica-host.ts";
import type { Reports } from "../reports.ts";
import { TableComparison } from "../../../../../core/life-cycle/table-comparison.ts";
import type { PeerQuestions } from "./peer-questions.ts";
import { BootstrapWatch } from "./bootstrap-watch.ts";
import type { Cause } from "../../../transport/transport.ts";
import { assert } from "../../../../../core/base/assert.ts";
import type { DecreeHost } from "./decree-host.ts";
import type { Admission } from "./admission.ts";
import type { SavedLineage } from "../../../../../core/lineage/lineage.ts";
import { isStrangerReason } from "../../../transport/control.ts";

export interface LifeCycleHostOptions {
  readonly net: NetOptions;
  readonly self: Address;
  readonly isComplete: boolean;
  readonly isRestored: boolean;
  /** Records in the database whether it has the cluster's data. Resolves with whether that was stored. */
  readonly saveComplete: (isComplete: boolean) => Promise<boolean>;
  /** When the node's certificate expires, in ms since 1970. */
  readonly expiresMs: () => number;
  /** Knows whether the members refuse the node's certificate although it is valid. Null without TLS. */
  readonly exclusion: Pick<DecreeHost, "whyExcluded" | "toSave" | "recall"> | null;
  /** Why the node's merge policies keep versions in quarantine; null if they do not. */
  readonly policyFault: () => string | null;
  /** Whether the peers have yet to say if this host's clock is right. */
  readonly isClockDeciding: () => boolean;
  readonly host: ReplicaHost;
  readonly admission: Admission;
  readonly questions: Pick<PeerQuestions, "shared" | "askSchema">;
  readonly lineage: SavedLineage | null;
  readonly peersExcerpt: PeersExcerpt;
  readonly reports: Reports;
}

/** Poll often at first: a node joins a healthy cluster within moments. */
const soonMs = 20;
const soonForMs = 2000;
/** A sequence that appears this long after the node caught up is new to the cluster. */
const schemaKnownMs = 5000;
const expiredMessage =
  "the node's certificate has expired, so no peer accepts its writes: the log says why no issuer renews it; if it was made by hand, run patina tls rotate and patina reload";
const unmetMessage =
  "some members known before the restart have not been seen yet: wait=decided answers 202 until they are";
const fileLostMessage =
  "the file of known peers is missing or damaged: the node looks for the members that its database names";
const foundedMessage =
  "the node begins without some bootstrap nodes or members, which have not answered: if they hold data, start them before clients write here";
const newClusterMessage =
  "gossip.new_cluster is set, but the cluster exists: remove the setting, or the node may found a second cluster if it loses its database";

export class LifeCycleHost {
  readonly lifeCycle: LifeCycle;
  readonly known: KnownPeers;
  readonly #options: LifeCycleHostOptions;
  readonly #watch: BootstrapWatch;
  readonly #missedReseed: MissedReseed;
  readonly #beganMs = performance.now();
  /** The other nodes of `gossip.bootstrap`, by name and by address. */
  #bootstrapNodes: readonly Address[];
  #settledMs = Infinity;
  #leftEarlier: readonly Address[] | undefined;
  #reported: LifeCycleState | undefined;
  /** The last reason logged, with its numbers removed. */
  #logged = "";
  readonly #alarm = new Alarm(() => this.#poll());
  #stopped = false;
  /** The value of `isComplete` that the database has; null while it is being written. */
  #savedComplete: boolean | null;
  #handedOver: PromiseWithResolvers<HandedOver> | null = null;

  constructor(options: LifeCycleHostOptions) {
    this.#options = options;
    this.#savedComplete = options.isComplete;
    const { net, self, host, reports } = options;
    const { membership } = host.replica;
    this.known = new KnownPeers({
      dbPath: net.db.path,
      excerpt: options.peersExcerpt,
      clusterId: net.gossip.reseedId ?? net.gossip.clusterId,
      alive: () => membership.aliveAddresses(),
      absent: () => (begun ? host.absentMembers() : null),
      retired: () => (begun ? host.replica.retired.list() : null),
      members: () => host.replica.members.toSave(performance.now()),
      sharedVersions: () => this.lifeCycle.sharedVersions,
      excluded: () => options.exclusion?.toSave ?? null,
      reseed: () => this.#missedReseed.ofMember,
      failed: (why) =>
        reports.rareLog("warn", "could not save the list of known peers for the next start", {
          why,
        }),
    });
    const { absent, retired, members: former } = this.known;
    if (this.known.isFileLost)
      reports.log("warn", fileLostMessage, { file: knownPeersPath(net.db.path) });
    options.exclusion?.recall(this.known.excluded);
    this.#missedReseed = new MissedReseed(net.gossip.reseedId, this.known.reseed);
    const gone = new Set(retired.map(({ address }) => address));
    // The known peers are moved away with the database, as for a restore, and the bootstrap nodes may be gone by then.
    const { addresses } = this.known;
    const lastSeen = addresses.length > 0 ? addresses : ((net.gossip.contacts ?? []) as Address[]);
    const known = lastSeen.filter((address) => address !== self && !gone.has(address));
    const tables: TableComparison = new TableComparison({
      own: () => options.questions.shared,
      ask: (peer) =>
        void options.questions.askSchema(peer).then((statements) => {
          tables.heard(peer, statements);
          this.#pollSoon();
        }),
    });
    this.lifeCycle = new LifeCycle(this.#beganMs, {
      tables,
      replica: host.replica,
      isComplete: options.isComplete,
      isRestored: options.isRestored,
      sharedVersions: this.known.sharedVersions,
      missedReseed: this.#missedReseed,
      rng: new SystemRng(),
      isReseeded: net.gossip.reseedId !== null,
      activity: () => host.received,
    });
    this.lifeCycle.isNewCluster = net.gossip.newCluster === true;
    if (this.lifeCycle.isNewCluster && options.isComplete) reports.log("warn", newClusterMessage);
    // Readers of a node that has its data need not wait until the bootstrap nodes' names are resolved.
    this.#send(this.lifeCycle.state);
    const names = net.gossip.bootstrap.filter(
      (bootstrapNode) => bootstrapNode !== self,
    ) as Address[];
    this.#bootstrapNodes = names;
    options.admission.start(host.replica, options.lineage, {
      former: this.known.members,
      bootstrapNodes: () => this.#bootstrapNodes,
      knows: (address) => this.#knows(address),
      joinAgain: (peer) => {
        this.lifeCycle.joinAgain(performance.now(), peer);
        this.#pollSoon();
      },
    });
    let begun = false;
    this.#watch = new BootstrapWatch({
      bootstrap: net.gossip.bootstrap,
      self,
      knows: (address) => membership.memberOf(address) !== undefined,
      alone: () => membership.size === 1,
      onBootstrap: (bootstrapNodes) => {
        this.#bootstrapNodes = this.#watch.isEmpty
          ? []
          : [...new Set([...names, ...bootstrapNodes])];
        this.lifeCycle.join.bootstrapNodes = [...new Set([...bootstrapNodes, ...known])];
        host.handle(
          begun
            ? { type: "seeds", seeds: bootstrapNodes }
            : { type: "start", seeds: bootstrapNodes, known, absent, former, retired },
        );
        if (begun) reports.log("info", "the bootstrap addresses have changed", { bootstrapNodes });
        begun = true;
      },
      failing: (name, why) => {
        if (why === null) reports.log("info", "a bootstrap name resolves again", { name });
        else reports.log("warn", "could not resolve a bootstrap name", { name, why });
      },
    });
  }

  async start(): Promise<void> {
    assert(this.#reported === undefined, "a node joins once per start");
    await this.#watch.start();
    this.#poll();
  }

  /** Call when a member joins, leaves or changes state. */
  memberChanged(): void {
    this.known.changed();
    if (this.lifeCycle.state.phase !== "ready") this.#pollSoon();
  }

  needsRebuild(why: string): void {
    this.lifeCycle.faults.rebuild = why;
    this.#pollSoon();
  }

  handOver(): Promise<HandedOver> {
    this.#options.host.handle({ type: "hurry" });
    this.lifeCycle.leave(performance.now());
    this.#pollSoon();
    return (this.#handedOver ??= Promise.withResolvers()).promise;
  }

  stay(): void {
    if (this.#handedOver === null && !this.#stopped) this.lifeCycle.stay();
    this.#pollSoon();
  }

  /** The membership as the allocator of sequence numbers needs it. @param away its voters that are not running or were removed */
  view(away: readonly Address[]): AllocatorView {
    const { self, host, net, admission } = this.#options;
    const { membership, members } = host.replica;
    const listed = members.addressLists(away);
    const hasPeers = !membership.joining && membership.size > 1 && !this.lifeCycle.hasOnlyBackup;
    // This method is first called once the schema has a sequence. Members that left before that own no numbers.
    const isLater = performance.now() > this.#settledMs + schemaKnownMs;
    const leftEarlier = (this.#leftEarlier ??= isLater ? listed.left : []);
    // Contacts stand in for bootstrap nodes only until the database is complete: they may all be gone for good.
    const hasNoBootstrap =
      this.#watch.isEmpty ||
      (net.gossip.bootstrapsByContacts === true && this.lifeCycle.isComplete);
    return {
      self,
      bootstrapNodes: hasNoBootstrap
        ? 0
        : net.gossip.bootstrap.filter((bootstrapNode) => bootstrapNode !== self).length,
      hasJoined: hasNoBootstrap || (hasPeers && admission.lineage?.isInCluster === true),
      claims: admission.lineage?.claims ?? [],
      ...listed,
      down: [...listed.down, ...members.unmet(performance.now())],
      left: listed.left.filter((address) => !leftEarlier.includes(address)),
      remembered: [...this.#bootstrapNodes, ...this.known.saved],
      unheard: this.lifeCycle.restoredWithout,
    };
  }

  unreached(to: Address, why: string, cause: Cause): void {
    // A peer of another cluster keeps this node from serving only if it is a bootstrap node, and none of those is in this cluster.
    const isAtHome =
      !this.#bootstrapNodes.includes(to) ||
      this.#bootstrapNodes.some((bootstrapNode) => this.#knows(bootstrapNode));
    const isIgnored = isAtHome && isStrangerReason(why);
    this.lifeCycle.join.readiness.unreached(to, unreachedOf(why, isIgnored ? "closed" : cause));
    const ids = differingIds(why, cause);
    if (ids !== null) this.metOtherCluster(to, ids.peer);
  }

  /** Call when a handshake has shown that the peer has another cluster id, whichever side dialled. */
  metOtherCluster(peer: Address, id: number): void {
    this.#noteReseed(() => this.#missedReseed.hear({ peer, id }, this.#relation(peer)));
  }

  /** Call when a peer has passed the handshake. */
  admitted(peer: Address): void {
    this.#noteReseed(() => this.#missedReseed.admitted(peer));
  }

  #noteReseed(change: () => void): void {
    const before = this.#missedReseed.why;
    change();
    if (this.#missedReseed.why === before) return;
    this.known.saveNow();
    this.#pollSoon();
  }

  #relation(peer: Address): Relation {
    const { membership, members } = this.#options.host.replica;
    if (members.hasEnded(peer)) return "stranger";
    if (this.#knows(peer)) return "member";
    // An empty node has missed nothing, and the refusal tells it how to join.
    const isAlone = membership.aliveCount === 0 && this.lifeCycle.isComplete;
    // One that has just founded a cluster may be an emptied bootstrap node, which the reseeded members still dial.
    const mayBeOwn = this.#bootstrapNodes.includes(peer) || this.lifeCycle.foundedWithout !== null;
    return isAlone && mayBeOwn ? "bootstrap" : "stranger";
  }

  #knows(address: Address): boolean {
    const { membership } = this.#options.host.replica;
    return membership.memberOf(address) !== undefined || this.known.addresses.includes(address);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#alarm.cancel();
    this.#watch.stop();
    await this.known.close();
  }

  /** Not at once, since the replica may be in the middle of an event. */
  #pollSoon(): void {
    if (this.#alarm.dueMs === Infinity) return;
    this.#alarm.cancel();
    setImmediate(() => this.#poll());
  }

  #poll(): void {
    if (this.#stopped) return;
    const { lifeCycle } = this;
    const { net, host, expiresMs, admission } = this.#options;
    const nowMs = performance.now();
    lifeCycle.bootstrapNodes = this.#watch.list(net.gossip.addr);
    if (admission.lineage !== null)
      lifeCycle.noteLineage(admission.lineage, net.gossip.bootstrapsByContacts === true);
    lifeCycle.faults.certificate =
      Date.now() > expiresMs()
        ? expiredMessage
        : (this.#options.exclusion?.whyExcluded(nowMs) ?? null);
    lifeCycle.policyFault = this.#options.policyFault();
    for (const event of lifeCycle.step(nowMs)) host.handle(event);
    // After a crash, a node that has taken writes must not wait for its data again.
    if (lifeCycle.isComplete === this.#savedComplete || lifeCycle.state.why !== null)
      this.#report(lifeCycle.state);
    if (lifeCycle.isComplete !== this.#savedComplete) void this.#saveComplete(lifeCycle.isComplete);
    if (lifeCycle.join.readiness.settled && this.#settledMs === Infinity) this.#settled(nowMs);
    if (lifeCycle.handedOver !== null) {
      this.#handedOver?.resolve(lifeCycle.handedOver);
      this.#handedOver = null;
    }
    if (lifeCycle.state.why === null) this.#alarm.setRoughly(lifeCycle.dueMs - nowMs);
    else this.#alarm.set(nowMs - this.#beganMs < soonForMs ? nowMs + soonMs : lifeCycle.dueMs);
  }

  async #saveComplete(isComplete: boolean): Promise<void> {
    if (this.#savedComplete === null) return;
    this.#savedComplete = null;
    const isSaved = await this.#options.saveComplete(isComplete);
    this.#savedComplete = isSaved ? isComplete : !isComplete;
    if (isSaved) this.#pollSoon();
  }

  #settled(nowMs: number): void {
    const { host, reports } = this.#options;
    this.#settledMs = nowMs;
    const { gaveUp: versions } = this.lifeCycle.join.readiness;
    if (versions > 0) {
      const what = "the node is ready, but its peers did not send some versions that they hold";
      reports.log("warn", what, { versions });
    }
    const silent = this.lifeCycle.foundedWithout ?? [];
    if (silent.length > 0) reports.log("warn", foundedMessage, { silent });
    const members = host.replica.members.unmet(nowMs);
    if (members.length > 0) reports.log("warn", unmetMessage, { members });
  }

  #send(state: LifeCycleState): void {
    const { isComplete } = this.lifeCycle;
    const missedReseed = this.#missedReseed.why;
    this.#options.reports.send({
      type: "joining",
      why: state.why,
      state,
      isComplete,
      missedReseed,
      isClockDeciding: this.#options.isClockDeciding(),
    });
  }

  #report(state: LifeCycleState): void {
    const { phase, why } = state;
    if (why === this.#reported?.why && state.unreadable === this.#reported.unreadable) return;
    const first = this.#reported === undefined;
    this.#reported = state;
    const { reports } = this.#options;
    if (why === null) this.#options.admission.lineage?.ready();
    this.#send(state);
    if (why === null) reports.log("info", "the node is ready");
    // Skip the first reason, as most nodes are ready in a moment, and reasons that differ only in a number.
    const reason = why?.replace(/\d+/g, "") ?? "";
    if (first || reason === this.#logged) return;
    this.#logged = reason;
    if (phase === "behind" && this.lifeCycle.faults.rebuild === null)
      reports.rareLog("warn", "the node is not ready any more", { why });
    else if (phase === "joining") reports.rareLog("info", "the node is not ready yet", { why });
  }
}
