/**
 * Lets the cluster purge tombstones. All members agree on them in rounds (`round.ts`). A member that missed a round
 * may still have rows that were deleted, so the others accept no data from it. They notify it that it was left behind,
 * and it is rebuilt from a snapshot of another member's database.
 */
import { unreachable } from "../base/assert.ts";
import type { Address } from "../base/ids.ts";
import type { Effect, MemberNotice, Now, StoreResponse } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import type { PurgeState, Participant } from "../node/purge-state.ts";
import type { VersionRange } from "../node/store.ts";
import { VersionSet } from "../sync/version-set.ts";
import {
  type PurgeAnswer,
  purgeDecoders,
  type PurgeMessage,
  type PurgeOrder,
  isIntact,
  type Standing,
} from "../wire/purge-messages.ts";
import { decodeMessage } from "../wire/envelope.ts";
import { maxSyncBytes } from "../wire/sync-messages.ts";
import { Admission } from "./admission.ts";
import { awaitedAbsences } from "./awaited.ts";
import type { Start } from "../members/member-records.ts";
import {
  type PurgerOptions,
  historyBeganMs,
  StoredPurgeState,
  leaderOf,
  sendPurge,
} from "./context.ts";
import { Follower, partMs } from "./follower.ts";
import { Leader } from "./leader.ts";
import { LeftBehind, leftOutMs } from "./left-behind.ts";
import { latestOf, Seniority } from "./seniority.ts";
import { SnapshotRequest } from "./snapshot-request.ts";
import { addressesOf } from "../members/member-view.ts";

/** How long members of this node's region have to offer a snapshot before those of other regions are asked. */
const neighboursHaveMs = 200;
/** In a cluster up to this size each new member is asked at once which round it has agreed to. */
const maxAskedEarly = 256;
/** How many members are asked whether this node was left behind. */
const maxAskedAtOnce = 8;
/** The operator is notified once a member has left this many questions unanswered. */
const unansweredToTell = 20;
/** A node that started with an empty database is assumed to know of all rounds after this long. */
const freshMs = 60_000;

export class Purger {
  readonly #options: PurgerOptions;
  readonly #admission = new Admission();
  readonly #kept: StoredPurgeState;
  readonly #leader: Leader;
  readonly #follower: Follower;
  readonly #snapshot: SnapshotRequest;
  /** The round that others have agreed to without this node, and when this node learned of it. */
  #leftOut: { readonly round: number; readonly sinceMs: number } | null = null;
  /** Counts the questions asked about a round whose outcome this node does not know. */
  #questions = 0;
  /** When a member first claimed, unconfirmed, that this node was left behind. */
  #doubtSinceMs = Infinity;
  readonly #leftBehind: LeftBehind;
  readonly #seniority: Seniority;
  /** Members that have purged tombstones of regional tables without this node. */
  #aheadInRegion: ReadonlySet<Address> | null = null;
  /** Whether the node has started from a backup or a copy. */
  isRestored = false;
  #fresh: boolean;
  /** The stable versions (those that all members held at the last purge) as a set, which is built once for each purge. */
  #stable = { ranges: [] as readonly VersionRange[], set: new VersionSet() };
  #startedMs = 0;

  constructor(options: PurgerOptions) {
    this.#options = options;
    this.#kept = new StoredPurgeState(options.collection, options.ids, () => this.#gate());
    this.#leader = new Leader(options, this.#kept, (now, order, to, out) =>
      this.#give(now, order, to, out),
    );
    this.#follower = new Follower(options, this.#kept, {
      answer: (now, to, answer, out) => this.#answer(now, to, answer, out),
      leads: () => this.#leader.round,
      whyWait: (now, present) => this.#leader.whyWait(now, present),
      joined: (members, round) => this.#joined(members, round),
      changed: () => this.#gate(),
      elsewhere: (_now, from, era, out) => {
        if (era > this.era && era === this.#kept.agreed) this.#follower.begin(null, out);
        else this.#tellStanding(from, era > this.era, out);
      },
      late: (from, out) => this.#tellStanding(from, false, out),
    });
    this.#snapshot = new SnapshotRequest(options, {
      ahead: () => this.#ahead(),
      isLevel: (now, member, out) => {
        if (!this.#admission.admits(member)) this.#ask(now, member, out);
        return this.#admission.admits(member);
      },
    });
    this.#leftBehind = new LeftBehind(options);
    this.#seniority = new Seniority(options.tracker);
    this.#fresh = options.beganEmpty;
    this.#gate();
  }

  /** The last round after which this node has purged tombstones; 0 if there was none. */
  get era(): number {
    return this.#kept.value.era;
  }

  /** Whether the others have purged tombstones without this node. */
  get outdated(): boolean {
    return this.#leftBehind.sure || this.#aheadInRegion !== null;
  }

  get collection(): PurgeState {
    return this.#kept.value;
  }

  /** The round for which this node has reported its regional versions but not yet agreed; otherwise 0. */
  get closingRegion(): number {
    return this.#follower.closingRegion;
  }

  /** Asks a member that is not part of the round this node has agreed to. It may know that the round has failed. */
  askAboutRound(now: Now, member: Address, out: Effect[]): void {
    if (this.#kept.agreed !== 0 && this.#ask(now, member, out)) this.#askWhetherOver(now, out);
  }

  /**
   * A member is being refused because of a round that may have failed long ago. Only the round's members know, so each
   * is asked in turn.
   */
  #askWhetherOver(now: Now, out: Effect[]): void {
    const { self, membership } = this.#options;
    const others = (this.#kept.value.agreed?.members ?? []).filter(
      ({ address, nodeId }) =>
        address !== self && membership.identityOf(address)?.nodeId === nodeId,
    );
    if (others.length === 0) return;
    this.#ask(now, (others[this.#questions++ % others.length] as Participant).address, out);
  }

  /** Whether a member that is out of reach may still return with its versions as they are (CT03). */
  awaitsMember(now: Now): boolean {
    const { members, membership, records, forgetAfterMs } = this.#options;
    // Without purging, a member that is down counts for as long as membership lists it.
    const counted = forgetAfterMs === 0 ? members.possiblyRunning() : members.running();
    if (membership.joining || counted.some(({ state }) => state !== "alive")) return true;
    if (forgetAfterMs === 0) return false;
    return awaitedAbsences(records, now.monoMs, counted, this.collection).some(() => true);
  }

  /** Call when the store has dropped its region. */
  leftRegion(): void {
    this.#kept.leftRegion();
  }

  /** Records that the members in `ahead` have purged tombstones of regional tables without this node. */
  behindInRegion(now: Now, ahead: ReadonlySet<Address>, out: Effect[]): void {
    if (this.outdated) return;
    this.#aheadInRegion = ahead;
    this.#leader.end();
    this.#follower.end();
    this.#snapshot.ask(now, out);
  }

  /** Whether `settle` must be called: a round waits for versions that this node does not hold yet. */
  get waits(): boolean {
    return this.#follower.waits;
  }

  start(now: Now, start: Start): void {
    const { known = [] } = start;
    this.#startedMs = now.monoMs;
    if (known.length > 0 || this.collection.members.length > 1) this.#seniority.met(0);
    if (this.#options.membership.aliveCount > 0) this.#seniority.met(now.wallMs);
    this.#leader.start();
  }

  memberChanged(now: Now, notice: MemberNotice, out: Effect[]): void {
    const { about, state, epoch } = notice;
    this.#admission.restarted(about, epoch);
    this.#leader.memberChanged(now, notice, out);
    this.#follower.memberChanged(now, notice, out);
    // Ask now, so that the member's first data is not refused. Not in a large cluster, where few members ever send data
    // to this one.
    const { membership, self } = this.#options;
    if (about !== self) this.#seniority.met(now.wallMs);
    if (state !== "alive" || about === self || membership.aliveCount > maxAskedEarly) return;
    this.admits(now, about, out);
  }

  forgotten(about: Address): void {
    this.#admission.discard(about);
    this.#leftBehind.discard(about);
    this.#seniority.discard(about);
  }

  /** Whether this member's data is accepted. If not, it is asked which round it has agreed to. */
  admits(now: Now, from: Address, out: Effect[]): boolean {
    if (this.outdated) return false;
    // A restored node reports first. Otherwise the peer would admit it on the report of the database that it replaced (CT04).
    const isUnannounced = this.isRestored && !this.#admission.hasReported(from);
    const isInDoubt =
      isUnannounced || this.#leftBehind.isSaidBy(from) || this.#seniority.disputes(from);
    if (this.#admission.admits(from) && !isInDoubt) return true;
    const asked = this.#admission.ask(now, from, this.#epochOf(from));
    if (asked > 0) this.#tellStanding(from, true, out);
    if (asked > 0) this.#askWhetherOver(now, out);
    if (asked === unansweredToTell) {
      const why = "it does not report which tombstones it has purged";
      notify({ type: "rejected", from, plane: "sync", why }, out);
    }
    return false;
  }

  /**
   * Whether an admitted member's request is served (CT28). One that lacks a stable version is probably a new database
   * at the address of the one that was admitted. It would take purged deletes for overwritten versions, and pass that on.
   */
  serves(now: Now, from: Address, wants: readonly VersionRange[], out: Effect[]): boolean {
    const { stable } = this.collection;
    if (this.#stable.ranges !== stable)
      this.#stable = { ranges: stable, set: VersionSet.of(stable) };
    const lacksStable =
      stable.length > 0 && VersionSet.of(wants).common(this.#stable.set).count > 0;
    if (!lacksStable || !this.#admission.doubt(from)) return true;
    this.#ask(now, from, out);
    return false;
  }

  /**
   * Another node is about to start from a snapshot of this node's database. That node takes no part in a round that is
   * under way, so this node leaves the round, too. @returns false if a member has a newer database
   */
  giveSnapshot(): boolean {
    if (this.outdated) {
      // If all that are ahead are gone, the others would wait for each other forever.
      const peers = this.#ahead().peers.filter((peer) => !this.#leftBehind.isSaidByFormer(peer));
      return !this.#options.members.running().some(({ address }) => peers.includes(address));
    }
    if (this.#follower.round !== 0) this.#follower.end();
    return true;
  }

  /** Called when the store has enough tombstones for a round. */
  collect(now: Now, out: Effect[]): void {
    if (!this.outdated && this.#follower.round === 0) this.#leader.collect(now, out);
  }

  stallChanged(now: Now, out: Effect[]): void {
    this.#leader.stallChanged(now, out);
  }

  /** Called when the regional tables have enough tombstones for a round. */
  purgeRegion(now: Now, out: Effect[]): void {
    const { self, members } = this.#options;
    const leader = leaderOf(members);
    if (this.outdated || leader === undefined) return;
    if (leader === self) this.#wished(now, self, out);
    else sendPurge(leader, { type: "wish", round: this.era }, out);
  }

  #wished(now: Now, by: Address, out: Effect[]): void {
    if (!this.outdated && this.#follower.round === 0) this.#leader.wished(now, by, out);
  }

  message(now: Now, from: Address, bytes: Uint8Array, out: Effect[]): void {
    if (now.monoMs - this.#startedMs >= freshMs) this.#fresh = false;
    const decoded = decodeMessage(bytes, purgeDecoders, maxSyncBytes);
    if (decoded.type !== "message" || !isIntact(bytes)) {
      const why = decoded.type === "rejected" ? decoded.why : "damaged in transit";
      notify({ type: "rejected", from, plane: "sync", why }, out);
      return;
    }
    this.#dispatch(now, from, decoded.message, out);
  }

  /** Handles the store's answer to request `id`. False if the request was not the purger's. */
  stored(now: Now, id: number, response: StoreResponse, out: Effect[]): boolean {
    return this.#kept.stored(now, id, response, out);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    this.#leader.timer(now, token, out);
    this.#follower.timer(token);
    this.#snapshot.timer(now, token, out);
  }

  settle(now: Now, out: Effect[]): void {
    this.#follower.settle(now, out);
  }

  #dispatch(now: Now, from: Address, message: PurgeMessage, out: Effect[]): void {
    switch (message.type) {
      case "standing":
        this.#heardStanding(now, from, message, out);
        return;
      case "close":
      case "agree":
      case "begin":
      case "free":
      case "cancel":
        this.#leader.heardOf(message.round);
        if (!this.outdated) this.#follower.obey(now, from, message, out);
        // The members take no data from newcomers while they wait for an answer.
        else if (message.type === "close") {
          const why = "it has missed a purge, and is not rebuilt yet";
          sendPurge(from, { type: "refused", round: message.round, why }, out);
        }
        return;
      case "held":
      case "agreed":
      case "begun":
      case "refused":
        this.#leader.answered(now, from, message, out);
        return;
      case "retired":
        this.#options.heardRecords(now, from, message, out);
        return;
      case "wish":
        if (message.round === this.era) this.#wished(now, from, out);
        return;
      default:
        unreachable(message);
    }
  }

  #give(now: Now, order: PurgeOrder, to: readonly Participant[], out: Effect[]): void {
    const { self } = this.#options;
    for (const { address } of to) if (address !== self) sendPurge(address, order, out);
    // This node handles its own order last, because its answer may end the step.
    if (to.some(({ address }) => address === self)) this.#follower.obey(now, self, order, out);
  }

  #answer(now: Now, to: Address, answer: PurgeAnswer, out: Effect[]): void {
    if (to === this.#options.self) this.#leader.answered(now, to, answer, out);
    else sendPurge(to, answer, out);
  }

  /** Sets the round that a member must have agreed to before its data is accepted. */
  #gate(): void {
    const { era } = this.#kept.value;
    this.#admission.round = this.#follower.round || this.#kept.agreed || era;
  }

  #joined(members: readonly Participant[], round: number): void {
    this.#gate();
    const epochs = new Map(members.map(({ address }) => [address, this.#epochOf(address)]));
    this.#admission.joined(round, epochs, this.#kept.agreed || this.#kept.value.era);
  }

  /** Handles a member's *standing* (its report of its era and rounds): admits the member, or finds that one of the two is behind. */
  #heardStanding(now: Now, from: Address, told: Standing, out: Effect[]): void {
    const kept = this.#kept;
    this.#leader.heardOf(Math.max(told.era, told.agreed, told.closing));
    this.#seniority.heard(from, told);
    if (told.era > kept.value.era) this.#isBehind(now, from, told, out);
    const { era } = kept.value;
    if (told.overrules === Math.max(era, kept.agreed)) {
      if (told.asks) this.#tellStanding(from, false, out, told);
      this.#isLeftBehind(now, from, told.era, out);
      return;
    }
    const wasLeftBehind = told.era < era && told.agreed !== era;
    if (told.asks || (wasLeftBehind && !this.outdated)) {
      this.#tellStanding(from, false, out, told);
    }
    if (this.outdated) {
      this.#admission.told(from, this.#epochOf(from), Math.max(told.era, told.agreed));
      return;
    }
    if (this.#isOver(from, told)) kept.keep({ ...kept.value, agreed: null }, out);
    // The round that this node has agreed to may still begin, so a later round must not admit a member that missed it.
    const { round } = this.#follower;
    const isLevel = kept.agreed === 0 || kept.agreed === round || told.agreed === kept.agreed;
    const took = told.closing === round && isLevel ? round : 0;
    const upTo = Math.max(told.era, this.#mayGoAhead(now, from, told) ? 0 : told.agreed, took);
    const isNew = this.#admission.told(from, this.#epochOf(from), upTo);
    // The sender claims a later era, which is not confirmed yet.
    if (told.era > kept.value.era) return;
    if (isNew) this.#options.admitted(now, from, out);
    this.#noteLeftOut(now, from, told, out);
  }

  /**
   * Whether the round that this node has agreed to has failed: another of its members left it without agreeing. Then no
   * member can have started to purge tombstones.
   */
  #isOver(from: Address, told: Standing): boolean {
    const { agreed } = this.#kept.value;
    if (agreed === null || told.about !== agreed.round) return false;
    if (Math.max(told.agreed, told.closing, told.era) >= agreed.round) return false;
    return this.#isAmong(agreed.members, from);
  }

  /**
   * Whether the sender may yet purge tombstones in a round that does not wait for this node, whose agreement came with
   * an image (CT19). Once one of its members has left the round, that cannot happen.
   */
  #mayGoAhead(now: Now, from: Address, told: Standing): boolean {
    const { mayBeImage = false, collection } = this.#options;
    const { agreed } = collection;
    if (!mayBeImage || agreed === null || now.monoMs - this.#startedMs > partMs) return false;
    if (agreed.round !== this.#kept.agreed || agreed.round !== told.agreed) return false;
    return told.closing === agreed.round || !this.#isAmong(agreed.members, from);
  }

  #isAmong(members: readonly Participant[], address: Address): boolean {
    const nodeId = this.#options.membership.identityOf(address)?.nodeId;
    return members.some((member) => member.address === address && member.nodeId === nodeId);
  }

  /** Notes that others have agreed to a round without this node. If that lasts, they have left it behind. */
  #noteLeftOut(now: Now, from: Address, told: Standing, out: Effect[]): void {
    const own = Math.max(this.#kept.value.era, this.#kept.agreed);
    const waitMs = this.#options.tracker.heldVersions === 0 ? leftOutMs.whenEmpty : leftOutMs.usual;
    if (told.agreed <= own || told.agreed === this.#follower.round) {
      this.#leftOut = null;
      this.#leftBehind.denies(from, !told.fresh && told.era === this.#kept.value.era);
      if (this.outdated) this.#needsRebuild(now, out);
    } else if (this.#leftOut?.round !== told.agreed) {
      this.#leftOut = { round: told.agreed, sinceMs: now.monoMs };
    } else if (now.monoMs - this.#leftOut.sinceMs >= waitMs) {
      this.#missedRound(now, from, told, out);
    }
  }

  /**
   * Handles a member that is in a later era. If this node has agreed to that round, it only missed the message that
   * began the era.
   */
  #isBehind(now: Now, from: Address, told: Standing, out: Effect[]): void {
    if (this.#kept.agreed === told.era) this.#follower.begin(null, out);
    else this.#missedRound(now, from, told, out);
  }

  /** `from` reports a round without this node. One of the two has to be rebuilt. */
  #missedRound(now: Now, from: Address, told: Standing, out: Effect[]): void {
    const wasOverruled = this.#seniority.overruled(from) !== 0;
    // A node that has to be rebuilt gives no snapshot, so whoever it overruled would wait forever.
    const decision = this.outdated
      ? "believed"
      : this.#seniority.judge(from, told, historyBeganMs(this.#options, this.#kept));
    if (decision === "believed") this.#isLeftBehind(now, from, told.era, out);
    else if (decision === "unexplained") this.#ask(now, from, out);
    else if (!wasOverruled) {
      const why =
        "it began with an empty database and has purged tombstones apart from this cluster; it has to be rebuilt";
      notify({ type: "rejected", from, plane: "sync", why }, out);
      this.#tellStanding(from, false, out);
    }
  }

  /** A member reports that the others have purged tombstones without this node, or overrules this node's round. */
  #isLeftBehind(now: Now, from: Address, era: number, out: Effect[]): void {
    const wasSure = this.outdated;
    this.#leftBehind.says(from, era);
    if (wasSure) return;
    if (this.outdated) this.#needsRebuild(now, out);
    else this.#askOthers(now, from, out);
  }

  #needsRebuild(now: Now, out: Effect[]): void {
    this.#leader.end();
    this.#follower.end();
    const { self, members, membership } = this.#options;
    const own = membership.identityOf(self)?.region;
    const near = addressesOf(members.alivePeers().filter(({ region }) => region === own));
    if (near.length === 0 || near.some((address) => this.#leftBehind.isSaidBy(address))) {
      this.#snapshot.ask(now, out);
      return;
    }
    // Only members of other regions have reported that this node is behind. Ask this region too: its snapshots are
    // faster to transfer.
    for (const address of near.slice(0, maxAskedAtOnce)) this.#tellStanding(address, true, out);
    this.#snapshot.askAfter(now, neighboursHaveMs, out);
  }

  #ahead(): { readonly peers: readonly Address[]; readonly era: number } {
    if (this.#leftBehind.sure)
      return { peers: this.#leftBehind.senders(), era: this.#leftBehind.era };
    return { peers: [...(this.#aheadInRegion ?? [])], era: Math.max(this.era, this.#kept.agreed) };
  }

  /** Asks a member which rounds it has agreed to, unless it was asked a moment ago. @returns whether it did */
  #ask(now: Now, member: Address, out: Effect[]): boolean {
    const isDue = this.#admission.ask(now, member, this.#epochOf(member)) > 0;
    if (isDue) this.#tellStanding(member, true, out);
    return isDue;
  }

  /** Asks other members to confirm: if members may lie, one claim is not enough. */
  #askOthers(now: Now, from: Address, out: Effect[]): void {
    if (this.#doubtSinceMs === Infinity) this.#doubtSinceMs = now.monoMs;
    // Wait before reporting the unconfirmed claim: usually another member confirms it shortly.
    if (now.monoMs - this.#doubtSinceMs >= leftOutMs.usual) {
      const why =
        "it reports that tombstones were purged without this node; waiting for another node to confirm this";
      notify({ type: "rejected", from, plane: "sync", why }, out);
    }
    const others = addressesOf(this.#options.members.alivePeers()).filter((one) => one !== from);
    for (const address of others.slice(0, maxAskedAtOnce)) this.#ask(now, address, out);
  }

  /** Reports which rounds this node has agreed to. @param told the receiver's own report, if this answers it */
  #tellStanding(to: Address, asks: boolean, out: Effect[], told?: Standing): void {
    const { era } = this.#kept.value;
    const { agreed } = this.#kept;
    const closing = this.#follower.round;
    const about = told?.agreed ?? 0;
    const own = { asks, fresh: this.#fresh, era, agreed, closing, about } as const;
    const isBehind = told !== undefined && (told.era < era || latestOf(told) < agreed);
    const { stable } = this.collection.agreed ?? this.collection;
    const history = { beganMs: historyBeganMs(this.#options, this.#kept), stable };
    const overrules = this.outdated ? 0 : this.#seniority.overruled(to);
    const more = { ...(isBehind && { history }), ...(overrules !== 0 && { overrules }) };
    sendPurge(to, { type: "standing", ...own, ...more }, out);
  }

  #epochOf(address: Address): number {
    return this.#options.membership.identityOf(address)?.epoch ?? 0;
  }
}
