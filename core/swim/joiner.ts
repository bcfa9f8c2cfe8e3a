/**
 * Joining through bootstrap nodes, and finding members again. A node asks all its bootstrap nodes, and members that it knew before it was
 * stopped, for their lists until one answers. From time to time it pings a member that is down, or a bootstrap node that it has
 * not met or that has left. So a partition of any length ends by itself, and a bootstrap node that restarts with no bootstrap nodes of its
 * own is found again. The rate is constant for the cluster as a whole.
 */
import { Backoff } from "../base/backoff.ts";
import { assert } from "../base/assert.ts";
import { type Address, stemOf } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import { beginMessage } from "../wire/envelope.ts";
import { beginNews, beginPing, type SwimMessage } from "../wire/swim-messages.ts";
import { Writer } from "../wire/writer.ts";
import type { Claims } from "./claims.ts";
import { type Context, timerJoin, timerReconnect } from "./context.ts";
import type { Prober } from "./prober.ts";
import type { MemberKey } from "./whereabouts.ts";

/** Maximum bootstrap nodes asked at once. If there are more, this many are picked at random. */
const maxBootstrapAsked = 5;

/** How many members a joiner is sent when the reply budget is used up: enough for it to ask others. */
const sampleMembers = 32;

/**
 * In a large cluster a node's turn to ping comes only every few minutes. It decides at random this often instead of waiting that
 * long: all nodes begin to wait at the same moment, and a partition may raise the rate meanwhile.
 */
const maxReconnectGapMs = 2000;

const records = new Writer(4096);

export class Joiner {
  /** Whether the peers are known to be the cluster, although no bootstrap node has answered. */
  trustsPeers = false;
  readonly #context: Context;
  readonly #claims: Claims;
  readonly #prober: Prober;
  #bootstrapNodes: Address[] = [];
  /** Members known before the last stop and not met since. */
  #known: Address[] = [];
  #knownUntilMs = 0;
  /** The stems of former members' node ids (the part that survives a rebuild), by which they are recognized at other addresses. */
  #former: ReadonlySet<unknown> = new Set();
  /** True until a bootstrap node has answered. */
  #joining = false;
  readonly #backoff: Backoff;
  #replyBudget = 0;
  #replyBudgetMs = 0;

  constructor(context: Context, claims: Claims, prober: Prober) {
    this.#context = context;
    this.#claims = claims;
    this.#prober = prober;
    this.#backoff = new Backoff(context.config.joinRetryMs, context.config.joinRetryMaxMs);
  }

  get joining(): boolean {
    return this.#joining;
  }

  start(
    now: Now,
    bootstrapNodes: readonly Address[],
    known: readonly Address[],
    former: readonly MemberKey[],
    out: Effect[],
  ): void {
    this.#former = new Set(former.map(({ nodeId }) => stemOf(nodeId)));
    this.#bootstrapNodes = this.#usable(bootstrapNodes);
    this.#known = this.#usable(known).filter((address) => !this.#bootstrapNodes.includes(address));
    this.#knownUntilMs = now.monoMs + this.#context.config.downRetentionMs;
    this.#replyBudget = this.#context.config.joinReplyBytesPerSec;
    this.#replyBudgetMs = now.monoMs;
    if (this.#bootstrapNodes.length + this.#known.length > 0) this.#begin(now, out);
  }

  /** Replaces the bootstrap nodes. A node that is alone joins through the new ones. */
  reseed(now: Now, bootstrapNodes: readonly Address[], out: Effect[]): void {
    const before = new Set(this.#bootstrapNodes);
    this.#bootstrapNodes = this.#usable(bootstrapNodes);
    const { memberList, leaving } = this.#context;
    if (this.#bootstrapNodes.length + this.#known.length === 0) this.#joining = false;
    // A node that already has peers reaches new bootstrap nodes with its reconnect pings.
    if (
      this.#bootstrapNodes.every((bootstrapNode) => before.has(bootstrapNode)) ||
      memberList.peers > 0 ||
      leaving
    )
      return;
    this.#begin(now, out);
  }

  #usable(bootstrapNodes: readonly Address[]): Address[] {
    const own = this.#context.self.address;
    return [...new Set(bootstrapNodes)].filter(
      (bootstrapNode) => bootstrapNode !== own && bootstrapNode.length > 0,
    );
  }

  #begin(now: Now, out: Effect[]): void {
    this.#joining = true;
    this.#backoff.reset();
    this.ask(now, out);
  }

  /** Asks the bootstrap nodes, and again later while none has answered. */
  ask(now: Now, out: Effect[]): void {
    if (!this.#joining) return;
    const { timingRng, writer, memberList } = this.#context;
    const chosen = [...this.#some(this.#bootstrapNodes), ...this.#some(this.#known)];
    // A bootstrap node that has left never answers. The members that reported this belong to its cluster, so ask one of them.
    if (
      memberList.peers > 0 &&
      (this.trustsPeers || chosen.some((bootstrapNode) => this.#hasLeft(bootstrapNode)))
    )
      chosen.push(
        this.#context.directory.addressOf(memberList.peerAt(timingRng.below(memberList.peers))),
      );
    chosen.push(...this.#some(this.#moved()));
    beginMessage(writer, "join");
    this.#context.force(memberList.selfSlot, true);
    this.#context.writeUpdates(now, 1);
    const bytes = writer.finish();
    for (const bootstrapNode of chosen)
      this.#context.sendBytes(bootstrapNode, "join", true, bytes, out);
    const delay = this.#backoff.next() * this.#context.pace.factor * (0.75 + timingRng.unit() / 2);
    this.#context.arm(timerJoin, now, delay, out);
  }

  /** Members of the last run that have found this node from new addresses. Any other peer may be a newcomer. */
  #moved(): Address[] {
    const { memberList } = this.#context;
    const asked = new Set([...this.#bootstrapNodes, ...this.#known]);
    return Array.from({ length: memberList.peers }, (_, i) =>
      memberList.memberAt(memberList.peerAt(i)),
    )
      .filter(({ address, nodeId }) => !asked.has(address) && this.#former.has(stemOf(nodeId)))
      .map(({ address }) => address);
  }

  #some(addresses: readonly Address[]): Address[] {
    const chosen = addresses.slice();
    while (chosen.length > maxBootstrapAsked) {
      chosen.splice(this.#context.timingRng.below(chosen.length), 1);
    }
    return chosen;
  }

  /** Answers a joiner with the whole list, while the budget lasts. */
  reply(now: Now, joiner: Address, out: Effect[]): void {
    const { config, memberList, writer, selfTag, gossipRng } = this.#context;
    const since = now.monoMs - this.#replyBudgetMs;
    const earned = (since * config.joinReplyBytesPerSec) / 1000;
    this.#replyBudget = Math.min(config.joinReplyBytesPerSec, this.#replyBudget + earned);
    this.#replyBudgetMs = now.monoMs;
    records.reset();
    let count = 0;
    const tell = (slot: number): void => {
      this.#context.writeMember(records, slot, true, now);
      count++;
    };
    if (this.#replyBudget > 0) {
      for (let slot = 0; slot < memberList.capacity; slot++)
        if (memberList.entryAt(slot) >= 0) tell(slot);
    } else {
      tell(memberList.selfSlot);
      for (let i = 0; i < sampleMembers && memberList.peers > 0; i++) {
        tell(memberList.peerAt(gossipRng.below(memberList.peers)));
      }
    }
    beginNews(writer, "joinReply", 0, selfTag);
    writer.varint(count);
    writer.varint(this.#context.clusterSize(now));
    writer.append(records);
    this.#replyBudget -= writer.length;
    this.#context.send(joiner, "joinReply", true, out);
  }

  replied(now: Now, m: SwimMessage, out: Effect[]): void {
    for (let i = 0; i < m.records.length; i++) this.#claims.judge(now, m.records, i, true, out);
    if (this.#context.memberList.peers > 0) this.#joining = false;
  }

  /** Sets the timer for the next ping of a member that is down or a bootstrap node that is away, if there is any. */
  ensureReconnect(now: Now, out: Effect[]): void {
    const { memberList, timingRng } = this.#context;
    if (memberList.downs === 0 && this.#bootstrapNodes.length + this.#known.length === 0) return;
    if (this.#context.dueMs(timerReconnect) < Infinity || this.#context.leaving) return;
    if (memberList.downs === 0 && (this.#joining || !this.#anyAway(now))) return;
    const gapMs = Math.min(this.#meanReconnectMs, maxReconnectGapMs);
    this.#context.arm(timerReconnect, now, gapMs * (0.5 + timingRng.unit()), out);
  }

  /** The mean time between this node's pings, for its share of the cluster's rate. */
  get #meanReconnectMs(): number {
    const { memberList, config, sparesSilent } = this.#context;
    const most = memberList.downs > 0 && sparesSilent ? memberList.downs : Infinity;
    return (1000 * memberList.size) / Math.min(most, config.reconnectsPerSec);
  }

  /** Pings one down member or absent bootstrap node, picked at random. */
  reconnect(now: Now, out: Effect[]): void {
    const { memberList, timingRng, pace } = this.#context;
    const chance = maxReconnectGapMs / this.#meanReconnectMs;
    if (chance < 1 && timingRng.unit() >= chance) return;
    const bootstrapNodes = this.#joining ? [] : this.#away(now);
    const candidates = memberList.downs + bootstrapNodes.length;
    if (candidates === 0 || !pace.allows("reconnect")) return;
    const choice = timingRng.below(candidates);
    if (choice >= memberList.downs)
      this.#pingBootstrapNode(now, bootstrapNodes[choice - memberList.downs] as Address, out);
    else if (!pace.isSlow(now, memberList.downAt(choice)))
      this.#prober.pingOnce(now, memberList.downAt(choice), out);
  }

  #anyAway(now: Now): boolean {
    for (const bootstrapNode of this.#bootstrapNodes) if (this.#isAway(bootstrapNode)) return true;
    this.#discardMet(now);
    return this.#known.length > 0;
  }

  #away(now: Now): readonly Address[] {
    this.#discardMet(now);
    return [
      ...this.#bootstrapNodes.filter((bootstrapNode) => this.#isAway(bootstrapNode)),
      ...this.#known,
    ];
  }

  /** Whether the bootstrap node was never met or has left. It may be back with no bootstrap nodes of its own. */
  #isAway(bootstrapNode: Address): boolean {
    const { directory, memberList } = this.#context;
    const slot = directory.slotOf(bootstrapNode);
    return memberList.entryAt(slot) < 0 || memberList.stateAt(slot) === "left";
  }

  #hasLeft(bootstrapNode: Address): boolean {
    const { directory, memberList } = this.#context;
    const slot = directory.slotOf(bootstrapNode);
    return memberList.entryAt(slot) >= 0 && memberList.stateAt(slot) === "left";
  }

  #discardMet(now: Now): void {
    if (this.#known.length === 0) return;
    const { directory, memberList } = this.#context;
    if (now.monoMs >= this.#knownUntilMs) this.#known = [];
    else this.#known = this.#known.filter((at) => memberList.entryAt(directory.slotOf(at)) < 0);
  }

  /** The identity at this address is unknown, so the ping carries no valid tag (identity hash). The answer will supply it. */
  #pingBootstrapNode(now: Now, bootstrapNode: Address, out: Effect[]): void {
    const { writer, memberList, selfTag } = this.#context;
    assert(bootstrapNode !== this.#context.self.address, "no node pings itself");
    const seq = this.#prober.nextSeq();
    this.#context.pace.pinged(now, seq);
    beginPing(writer, 0, seq, selfTag, 0, memberList.root);
    this.#context.force(memberList.selfSlot, true);
    this.#context.writeUpdates(now, 1);
    this.#context.send(bootstrapNode, "ping", false, out);
  }
}
