/**
 * Applies claims (SWIM's updates, such as "X is suspect") to the member list. It asks three questions in turn: which identity
 * holds the address, which claim about that identity wins (`precedence.ts`), and whether a reported death may be believed at once.
 * A `slot` is the number of an address, and an `entry` the number of an identity (`directory.ts`). A record is a claim in a
 * message. Before a suspect is declared down, it gets a last round of pings (`lastWords` and `questions`; see `final-probes.ts`).
 */
import { assert } from "../base/assert.ts";
import type { Effect, MemberState, Now } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import type { RecordBatch } from "../wire/swim-records.ts";
import { WireError } from "../wire/wire-error.ts";
import { type Context, timerSuspicion } from "./context.ts";
import { compareIdentity, type Identity, protocolOf, readIdentity } from "./identity.ts";
import { oldestProtocolVersion } from "./protocol-version.ts";
import { FinalProbes } from "./final-probes.ts";
import type { Refutation } from "./refutation.ts";
import { beats } from "./precedence.ts";
import type { Retention } from "./retention.ts";
import { minSuspicionMs, suspicionMs } from "./scale.ts";
import { hearsay } from "./suspicions.ts";
import { isDisplaced, isSameMember, placeholderOf } from "./whereabouts.ts";

/** This many suspects at once suggest a partition rather than independent failures. */
const smallestSide = 4;
/** How many times a decision may be postponed because another suspect answered. */
const maxSpared = 3;

/** Suspicions that expire within this time of each other are closed together. */
const expireTogetherMs = 5;

export class Claims {
  /** The suspicion timeout of a custom detector, if it has one. */
  ownTimeout: ((now: Now, slot: number, confirmations: number) => number | undefined) | null = null;
  /** The identities in the current message that were refused for their release (SW44). */
  readonly tooOld: Identity[] = [];
  readonly #context: Context;
  readonly #own: Refutation;
  readonly #retention: Retention;
  readonly #lastWords: FinalProbes;

  constructor(context: Context, own: Refutation, retention: Retention) {
    this.#context = context;
    this.#own = own;
    this.#retention = retention;
    this.#lastWords = new FinalProbes(context);
  }

  /**
   * Judges one record. `exchanged`: the record comes from the sender's member list, not from gossip, so a death in it is only
   * hearsay. Returns the member's slot, −1 if an unknown member is named only by its tag (identity hash), or −2 for a refused
   * record.
   */
  judge(now: Now, batch: RecordBatch, index: number, exchanged: boolean, out: Effect[]): number {
    const { directory, memberList, counters } = this.#context;
    let entry = directory.entryByTag(batch.tagHi[index] as number, batch.tagLo[index] as number);
    if (entry < 0) {
      const body = batch.bodies[index];
      if (!body) {
        counters.unknownTags++;
        return -1;
      }
      entry = this.#introduce(body);
      if (entry < 0) return -2;
    } else {
      // A short record cannot introduce a member, even if other nodes in this process know its tag.
      if (!batch.bodies[index] && memberList.entryAt(directory.slotOfEntry(entry)) !== entry) {
        if (!this.#heldAbove(entry)) {
          counters.unknownTags++;
          return -1;
        }
      }
      directory.retain(entry);
    }
    const slot = directory.slotOfEntry(entry);
    if (slot === memberList.selfSlot) this.#judgeSelf(now, batch, index, entry, out);
    else this.#judgeOther(now, batch, index, entry, slot, exchanged, out);
    directory.release(entry);
    return slot;
  }

  /** Judges all records of a message as gossip, rather than as part of an exchange of member lists. */
  hear(now: Now, batch: RecordBatch, out: Effect[]): void {
    for (let i = 0; i < batch.length; i++) this.judge(now, batch, i, false, out);
  }

  /** This node's own probe failed: raises a suspicion or confirms an existing one. */
  accuse(now: Now, slot: number, out: Effect[]): void {
    const { memberList, counters, selfTag } = this.#context;
    assert(memberList.isPeer(slot), "an accused member is alive or suspect");
    if (memberList.stateAt(slot) === "alive") {
      counters.suspicionsRaised++;
      this.#suspect(now, slot, memberList.entryAt(slot), memberList.incarnationAt(slot), out);
    }
    this.#addAccuser(now, slot, selfTag, out);
  }

  /** Announces on behalf of a down member that it has left. If the member is in fact alive, it will refute that. */
  dismiss(now: Now, slot: number, out: Effect[]): void {
    const { memberList } = this.#context;
    this.#become(
      now,
      slot,
      memberList.entryAt(slot),
      "left",
      memberList.incarnationAt(slot),
      0,
      out,
    );
    this.#tell(slot, false);
  }

  /** Starts the final pings of suspects whose time is up, and declares them down if none answers. */
  expire(now: Now, out: Effect[]): void {
    const { questions } = this.#context;
    const words = this.#lastWords;
    if (!words.open && this.#context.suspicions.nextDeadline() <= now.monoMs + 0.001)
      words.begin(now, this.#onTrial(now));
    if (words.open && words.isVoid(now)) for (const slot of words.asked()) this.#adjourn(now, slot);
    if (words.open && words.isOver(now)) this.#declareDown(now, out);
    if (words.open) words.questions(now, questions);
    this.#armSuspicion(now, words.open ? 0 : expireTogetherMs, out);
  }

  /** Selects for the final pings the expired suspects, and all that have been suspect for a while. If overloaded, only one. */
  #onTrial(now: Now): number[] {
    const { suspicions, config, pace } = this.#context;
    const slots: number[] = [];
    const share = suspicions.size >= smallestSide ? 4 : 2;
    const waitsForEach = config.lastWordMs === 0 || this.ownTimeout !== null;
    const ripeMs = waitsForEach ? -Infinity : now.monoMs - this.#minMs() / share;
    for (let i = 0; i < suspicions.size; i++) {
      const slot = suspicions.slotAt(i);
      const isDue = suspicions.deadlineAt(i) <= now.monoMs + 0.001;
      const isWanted = pace.sheds
        ? isDue && slots.length === 0
        : isDue || suspicions.startedAt(i) <= ripeMs;
      if (isWanted && !pace.isSlow(now, slot) && pace.allows("finalPing")) slots.push(slot);
      else if (isDue) this.#adjourn(now, slot);
    }
    return slots;
  }

  /** Postpones the decision on a suspect by at least one probe period. */
  #adjourn(now: Now, slot: number): void {
    const { memberList, suspicions, config } = this.#context;
    const index = memberList.noteAt(slot);
    suspicions.setDeadline(
      index,
      Math.max(suspicions.deadlineAt(index), now.monoMs + config.periodMs),
    );
    this.#lastWords.release(slot);
  }

  /** No pinged suspect answered: declares them all down at the same moment. */
  #declareDown(now: Now, out: Effect[]): void {
    const { memberList } = this.#context;
    for (const slot of this.#lastWords.asked()) {
      this.#become(
        now,
        slot,
        memberList.entryAt(slot),
        "down",
        memberList.incarnationAt(slot),
        0,
        out,
      );
      this.#tell(slot, false);
    }
  }

  /**
   * A message came from this slot. If it is a suspect in the final check, the partition is over: all suspects get more
   * time.
   */
  signOfLife(now: Now, slot: number, out: Effect[]): void {
    const { memberList, suspicions, config } = this.#context;
    if (!this.#lastWords.has(slot)) return;
    for (const other of this.#lastWords.asked()) {
      const index = memberList.noteAt(other);
      // A member that can send but not receive must not delay the decision on the others for ever.
      if (other !== slot && suspicions.sparedAt(index) >= maxSpared) continue;
      suspicions.spare(index, now.monoMs + config.periodMs);
      this.#lastWords.release(other);
      if (other !== slot && !this.#context.pace.sheds) this.#context.questions.push(other);
    }
    this.#armSuspicion(now, 0, out);
  }

  /** Others hear this suspect again, so its refutation is on the way: the suspicion begins anew. */
  reprieve(now: Now, slot: number, out: Effect[]): void {
    const { memberList, suspicions } = this.#context;
    suspicions.restart(memberList.noteAt(slot), now.monoMs, this.#minMs());
    this.#lastWords.release(slot);
    this.#armSuspicion(now, 0, out);
  }

  /** Extends all suspicions by a time in which refutations could not arrive. */
  postpone(now: Now, byMs: number, out: Effect[]): void {
    const { suspicions, config } = this.#context;
    suspicions.postpone(byMs, now.monoMs + config.periodMs);
    this.#armSuspicion(now, 0, out);
  }

  /** Interns a received identity. Returns −1 if the bytes are not a valid identity, or its release is too old. */
  #introduce(body: Uint8Array): number {
    try {
      const identity = readIdentity(body);
      if (protocolOf(identity) >= oldestProtocolVersion)
        return this.#context.directory.internRead(identity, body);
      this.tooOld.push(identity);
      return -1;
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.#context.counters.rejected++;
      return -1;
    }
  }

  /** Whether this list holds a larger identity at the address of `entry`, so that a short record is stale. */
  #heldAbove(entry: number): boolean {
    const { directory, memberList } = this.#context;
    const held = memberList.entryAt(directory.slotOfEntry(entry));
    return (
      held >= 0 && compareIdentity(directory.identityOf(held), directory.identityOf(entry)) > 0
    );
  }

  #judgeSelf(now: Now, batch: RecordBatch, index: number, entry: number, out: Effect[]): void {
    const { directory, selfEntry } = this.#context;
    if (entry === selfEntry) {
      this.#own.hear(now, batch.stateAt(index), batch.incarnations[index] as number, out);
    } else {
      this.#own.contested(now, directory.identityOf(entry), out);
    }
  }

  #judgeOther(
    now: Now,
    batch: RecordBatch,
    index: number,
    entry: number,
    slot: number,
    exchanged: boolean,
    out: Effect[],
  ): void {
    const { directory, memberList } = this.#context;
    const held = memberList.entryAt(slot);
    const state = batch.stateAt(index);
    if (held < 0) {
      this.#admit(now, batch, index, entry, slot, exchanged, out);
      return;
    }
    if (held !== entry) {
      const order = compareIdentity(directory.identityOf(entry), directory.identityOf(held));
      // Same epoch and node but different labels: the larger tag wins, only so that all nodes agree.
      if (order > 0 || (order === 0 && directory.tagLo(entry) > directory.tagLo(held))) {
        this.#replace(now, batch, index, entry, slot, out);
      } else if (state === "alive") this.#context.answer(slot);
      return;
    }
    const incarnation = batch.incarnations[index] as number;
    const heldState = memberList.stateAt(slot);
    const heldIncarnation = memberList.incarnationAt(slot);
    if (!beats(state, incarnation, heldState, heldIncarnation)) {
      if (state === heldState && incarnation === heldIncarnation) {
        this.#hearAgain(now, batch, index, slot, out);
      } else if (state === "alive" && heldState === "down") this.#context.answer(slot);
      return;
    }
    if (state === "alive") this.#context.pace.refuted(now, slot);
    this.#change(now, batch, index, entry, slot, exchanged, out);
  }

  /** Applies a winning claim about a known identity. */
  #change(
    now: Now,
    batch: RecordBatch,
    index: number,
    entry: number,
    slot: number,
    exchanged: boolean,
    out: Effect[],
  ): void {
    const { memberList, suspicions, config } = this.#context;
    const state = batch.stateAt(index);
    const incarnation = batch.incarnations[index] as number;
    const ageSec = batch.agesSec[index] as number;
    if (state === "suspect") {
      this.#suspect(now, slot, entry, incarnation, out);
      this.#addAccusers(now, batch, index, slot, out);
    } else if (
      state === "down" &&
      memberList.isPeer(slot) &&
      !this.#credible(now, slot, incarnation, exchanged)
    ) {
      // This node has not seen the member fail, so the member gets a chance to refute the claim first.
      if (memberList.stateAt(slot) === "alive" || incarnation > memberList.incarnationAt(slot)) {
        this.#suspect(now, slot, entry, incarnation, out);
      }
      this.#addAccuser(now, slot, hearsay, out);
      // A partition that considers this member dead is reachable: the sooner the member refutes, the sooner the sides
      // merge.
      this.#context.fresh = true;
      this.#context.probeSoon(slot);
    } else if (state === "down" && memberList.isPeer(slot) && config.lastWordMs > 0) {
      // The node that declared the member down could not reach it, but this node may be able to by now.
      const note = memberList.noteAt(slot);
      if (suspicions.sparedAt(note) === 0) {
        suspicions.setDeadline(note, now.monoMs);
        this.#armSuspicion(now, 0, out);
      }
    } else {
      this.#become(now, slot, entry, state, incarnation, ageSec, out);
      this.#tell(slot, false);
    }
  }

  /**
   * Whether to believe a death at once. It must come by gossip, and this node must have suspected that incarnation on more than
   * hearsay, long enough for a refutation to arrive. The node that declared it waited the full minimum timeout.
   */
  #credible(now: Now, slot: number, incarnation: number, exchanged: boolean): boolean {
    const { memberList, suspicions, config } = this.#context;
    if (!config.weighDeaths) return true;
    if (exchanged || memberList.stateAt(slot) !== "suspect") return false;
    if (incarnation !== memberList.incarnationAt(slot)) return false;
    const index = memberList.noteAt(slot);
    if (now.monoMs - suspicions.startedAt(index) < this.#minMs() / 2) return false;
    return suspicions.accusersAt(index) > 1 || suspicions.accuserAt(index, 0) !== hearsay;
  }

  #minMs(): number {
    const { memberList, config } = this.#context;
    return minSuspicionMs(config.suspicionFactor, memberList.size, config.periodMs);
  }

  /** Handles a repeated claim: counts it as spread and merges its accusers. */
  #hearAgain(now: Now, batch: RecordBatch, index: number, slot: number, out: Effect[]): void {
    const { memberList, rumors, suspicions, config } = this.#context;
    if (memberList.stateAt(slot) === "suspect") {
      this.#addAccusers(now, batch, index, slot, out);
      // A record that lacks an accuser known here does not count as a repeat of this node's rumor.
      const told = batch.accuserCounts[index] as number;
      if (told < suspicions.accusersAt(memberList.noteAt(slot))) return;
    }
    // The last round is never skipped: it reaches the few members that the initial burst missed.
    const most = this.#context.retransmitLimit(now) - config.gossipFanout;
    if (rumors.has(slot) && rumors.sent(slot) < most) rumors.advance(slot, 1, most + 1);
  }

  /** Adds a member that was not known. */
  #admit(
    now: Now,
    batch: RecordBatch,
    index: number,
    entry: number,
    slot: number,
    exchanged: boolean,
    out: Effect[],
  ): void {
    const state = batch.stateAt(index);
    if (this.#retention.isPast(state, batch.agesSec[index] as number)) return;
    if (!this.#retention.makeRoom(state, out)) {
      this.#context.counters.refused++;
      return;
    }
    const incarnation = batch.incarnations[index] as number;
    if (state === "suspect") {
      this.#suspect(now, slot, entry, incarnation, out);
      this.#addAccusers(now, batch, index, slot, out);
    } else {
      this.#become(now, slot, entry, state, incarnation, batch.agesSec[index] as number, out);
    }
    // A member learned from a peer's list is not gossiped. Nodes that lack it find it through digests.
    if (!exchanged) this.#tell(slot, true);
  }

  /** Replaces the identity at an address with a new one. */
  #replace(
    now: Now,
    batch: RecordBatch,
    index: number,
    entry: number,
    slot: number,
    out: Effect[],
  ): void {
    const { rumors, directory } = this.#context;
    this.#keepDisplaced(now, slot, entry, out);
    rumors.remove(slot);
    this.#context.pace.discard(slot);
    notify({ type: "forgotten", about: directory.addressOf(slot) }, out);
    const state = batch.stateAt(index);
    const incarnation = batch.incarnations[index] as number;
    if (state === "suspect") {
      this.#suspect(now, slot, entry, incarnation, out);
      this.#addAccusers(now, batch, index, slot, out);
    } else {
      this.#become(now, slot, entry, state, incarnation, batch.agesSec[index] as number, out);
    }
    this.#tell(slot, batch.bodies[index] !== null);
  }

  /** If `entry` takes the address from another member, lists the displaced member at a placeholder address (SW38). */
  #keepDisplaced(now: Now, slot: number, entry: number, out: Effect[]): void {
    const { directory, memberList, config } = this.#context;
    const { state, incarnation, ...held } = memberList.memberAt(slot);
    if (!isDisplaced(held, directory.identityOf(entry)) || memberList.known >= config.maxMembers)
      return;
    if (this.#laterSlots(memberList.entryAt(slot)).length > 0) return;
    const kept = directory.intern({ ...held, address: placeholderOf(held.address, held.name) });
    const to = directory.slotOfEntry(kept);
    if (memberList.entryAt(to) !== kept && !this.#heldAbove(kept)) {
      const ageSec = memberList.isPeer(slot)
        ? 0
        : this.#context.clockSec(now) - memberList.noteAt(slot);
      this.#become(now, to, kept, state === "left" ? state : "down", incarnation, ageSec, out);
      this.#tell(to, true);
    }
    directory.release(kept);
  }

  /** A member that is down at one address and has since started at another has left the first (SW39). */
  #dismissMoved(now: Now, entries: readonly number[], out: Effect[]): void {
    const { directory, memberList } = this.#context;
    const isUp = (slot: number): boolean => slot === memberList.selfSlot || memberList.isPeer(slot);
    for (const entry of entries) {
      const slot = directory.slotOfEntry(entry);
      const isDown = memberList.entryAt(slot) === entry && memberList.stateAt(slot) === "down";
      if (isDown && this.#laterSlots(entry).some(isUp)) this.dismiss(now, slot, out);
    }
  }

  /** Where this list has later identities of the same member. */
  #laterSlots(entry: number): number[] {
    const { directory, memberList } = this.#context;
    const known = directory.identityOf(entry);
    return directory.entriesOf(known.nodeId).flatMap((other) => {
      const [identity, slot] = [directory.identityOf(other), directory.slotOfEntry(other)];
      const isLater = identity.epoch > known.epoch && isSameMember(known, identity);
      return isLater && memberList.entryAt(slot) === other ? slot : [];
    });
  }

  #become(
    now: Now,
    slot: number,
    entry: number,
    state: MemberState,
    incarnation: number,
    ageSec: number,
    out: Effect[],
  ): void {
    const { memberList, probeRng } = this.#context;
    assert(slot !== memberList.selfSlot, "only this node changes its own state");
    this.#closeSuspicion(slot);
    memberList.set(slot, entry, state, incarnation, probeRng);
    if (state === "down" || state === "left") {
      const since = Math.max(0, this.#context.clockSec(now) - ageSec);
      memberList.setNote(slot, since);
      this.#retention.note(state, since);
    }
    this.#changed(now, slot, out);
  }

  #suspect(now: Now, slot: number, entry: number, incarnation: number, out: Effect[]): void {
    const { memberList, suspicions, probeRng } = this.#context;
    assert(slot !== memberList.selfSlot, "no node suspects itself");
    this.#closeSuspicion(slot);
    memberList.set(slot, entry, "suspect", incarnation, probeRng);
    memberList.setNote(slot, suspicions.open(slot, now.monoMs));
    this.#changed(now, slot, out);
  }

  #changed(now: Now, slot: number, out: Effect[]): void {
    const { memberList, directory } = this.#context;
    this.#context.changedMs = now.monoMs;
    const { address, nodeId, epoch } = directory.identityOf(memberList.entryAt(slot));
    notify(
      {
        type: "member",
        about: address,
        nodeId,
        state: memberList.stateAt(slot),
        incarnation: memberList.incarnationAt(slot),
        epoch,
      },
      out,
    );
    const entries = directory.entriesOf(nodeId);
    if (entries.length > 1) this.#dismissMoved(now, entries, out);
  }

  /** Queues the member's state for immediate gossip. With `full`, its whole identity is sent, and not only the hash. */
  #tell(slot: number, full: boolean): void {
    this.#context.rumors.add(slot, full);
    this.#context.fresh = true;
  }

  #closeSuspicion(slot: number): void {
    const { memberList, suspicions } = this.#context;
    if (memberList.entryAt(slot) < 0 || memberList.stateAt(slot) !== "suspect") return;
    this.#lastWords.release(slot);
    const index = memberList.noteAt(slot);
    const moved = suspicions.close(index);
    if (moved >= 0) memberList.setNote(moved, index);
  }

  #addAccusers(now: Now, batch: RecordBatch, index: number, slot: number, out: Effect[]): void {
    const count = batch.accuserCounts[index] as number;
    for (let i = 0; i < count; i++) this.#addAccuser(now, slot, batch.accuserAt(index, i), out);
    if (count === 0) this.#addAccuser(now, slot, hearsay, out);
  }

  /** Adds an accuser, recomputes the deadline and gossips the change. */
  #addAccuser(now: Now, slot: number, accuser: number, out: Effect[]): void {
    const { memberList, suspicions, config } = this.#context;
    const index = memberList.noteAt(slot);
    if (!suspicions.accuse(index, accuser)) return;
    const size = memberList.size;
    const min = this.#minMs();
    // A small cluster may have too few other members to confirm.
    const wanted = Math.min(config.suspicionConfirmations, Math.max(0, size - 2));
    const confirmed = suspicions.confirmations(index, wanted);
    const timeout =
      this.ownTimeout?.(now, slot, confirmed) ??
      suspicionMs(min, min * config.suspicionMaxFactor, confirmed, wanted);
    const deadlineMs = suspicions.startedAt(index) + timeout - config.lastWordMs;
    suspicions.setDeadline(index, Math.max(now.monoMs, deadlineMs));
    this.#armSuspicionBy(now, suspicions.deadlineAt(index), 0, out);
    // Gossip the change, but not urgently: it has the whole minimum suspicion timeout to arrive.
    this.#context.rumors.add(slot, false);
  }

  #armSuspicion(now: Now, soonestMs: number, out: Effect[]): void {
    this.#context.disarm(timerSuspicion);
    const { suspicions } = this.#context;
    const dueMs = this.#lastWords.open ? this.#lastWords.dueMs : suspicions.nextDeadline();
    this.#armSuspicionBy(now, dueMs, soonestMs, out);
  }

  #armSuspicionBy(now: Now, deadlineMs: number, soonestMs: number, out: Effect[]): void {
    if (deadlineMs >= this.#context.dueMs(timerSuspicion)) return;
    this.#context.arm(timerSuspicion, now, Math.max(soonestMs, deadlineMs - now.monoMs), out);
  }
}
