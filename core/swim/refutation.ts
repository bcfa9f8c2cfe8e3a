/**
 * Handles other nodes' claims about this node. It refutes a suspicion with a higher incarnation, and renews its identity (takes a
 * higher epoch, see `identity.ts`) when another identity claims its address.
 */
import { assert } from "../base/assert.ts";
import type { ActorId, NodeId } from "../base/ids.ts";
import type { Effect, MemberState, Now } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import type { Context } from "./context.ts";
import { compareIdentity, epochCeiling, type Identity, incarnationCeiling } from "./identity.ts";

/**
 * The minimum time between two renewals. It doubles up to a maximum, so that two nodes with one address do not flood
 * the others.
 */
const renewAfterMs = 1000;
const renewAfterMaxMs = 60_000;
/** After this long without a renewal the delay is reset to its minimum. */
const renewCalmMs = 300_000;

export class Refutation {
  readonly #context: Context;
  #renewedMs = -Infinity;
  #waitMs = 0;
  /** The highest epoch above this node's that another identity claims at its address, or −1. */
  #claimedEpoch = -1;
  #claimedByOlderSelf = false;
  /** The conflicting claim that was reported last. */
  #toldNode: NodeId | null = null;
  #toldEpoch = -1;
  /** What to send in answer to the current message: nothing, this node's record, or its whole identity. */
  owed: "nothing" | "record" | "identity" = "nothing";
  /** The region that this node's next identity will have. */
  region: string;

  constructor(context: Context) {
    this.#context = context;
    this.region = context.self.region;
  }

  /** Handles a peer's claim of `state` at `incarnation` about this node's current identity. */
  hear(now: Now, state: MemberState, incarnation: number, out: Effect[]): void {
    const { memberList } = this.#context;
    const own = memberList.incarnationAt(memberList.selfSlot);
    if (this.#context.leaving) {
      // A leaving node refutes nothing, but its own claim must keep the highest incarnation.
      if (incarnation > own) this.#raise(now, incarnation, out);
      return;
    }
    if (state === "alive") {
      // No correct peer claims a higher incarnation: only this node raises it.
      if (incarnation > own) this.#raise(now, incarnation + 1, out);
      return;
    }
    if (incarnation >= own) {
      this.#worsen();
      this.#context.counters.refutations++;
      this.#raise(now, incarnation + 1, out);
    }
    // Answer even an outdated claim: its sender does not know yet that it was refuted.
    if (this.owed === "nothing") this.owed = "record";
  }

  /** Call when another identity claims this node's address. */
  contested(now: Now, other: Identity, out: Effect[]): void {
    const { self } = this.#context;
    assert(other.address === self.address, "the contested address is this node's own");
    if (other.nodeId !== self.nodeId) {
      this.#tellConflict(other, out);
    }
    this.owed = "identity";
    if (compareIdentity(other, self) < 0 || other.epoch <= this.#claimedEpoch) return;
    // The claim cannot be outbid: other members would reject any higher epoch.
    if (other.epoch + 1 >= epochCeiling) return;
    this.#claimedEpoch = other.epoch;
    this.#claimedByOlderSelf = other.nodeId === self.nodeId;
    this.renewIfDue(now, out);
  }

  /** Reports each conflicting claim once, however many peers repeat it. */
  #tellConflict({ address, nodeId, epoch }: Identity, out: Effect[]): void {
    if (this.#toldNode === nodeId && this.#toldEpoch >= epoch) return;
    this.#toldNode = nodeId;
    this.#toldEpoch = epoch;
    notify({ type: "identityConflict", address, other: nodeId }, out);
  }

  /** Takes a higher epoch if one is needed and the last renewal is long enough ago. */
  renewIfDue(now: Now, out: Effect[]): void {
    const { self, leaving } = this.#context;
    if (this.#claimedEpoch < self.epoch || leaving) return;
    const since = now.monoMs - this.#renewedMs;
    if (since > renewCalmMs) this.#waitMs = 0;
    if (since < this.#waitMs) return;
    const why = this.#claimedByOlderSelf
      ? "met its own earlier identity"
      : "another node claims its address";
    this.#renew(now, this.#claimedEpoch + 1, why, out);
  }

  /** Switches to another actor, with a higher epoch. */
  rename(now: Now, actor: ActorId, out: Effect[]): void {
    const epoch = Math.max(this.#context.self.epoch, this.#claimedEpoch) + 1;
    this.#renew(now, epoch, "it writes as another actor", out, actor);
  }

  #renew(
    now: Now,
    epoch: number,
    why: string,
    out: Effect[],
    actor: ActorId = this.#context.self.actor,
  ): void {
    const { directory, memberList, rumors, self, probeRng } = this.#context;
    assert(epoch > self.epoch, "an epoch only grows");
    const entry = directory.intern({ ...self, epoch, actor, region: this.region });
    memberList.set(memberList.selfSlot, entry, "alive", 0, probeRng);
    directory.release(entry);
    rumors.add(memberList.selfSlot, true);
    this.#context.fresh = true;
    this.#context.changedMs = now.monoMs;
    this.#context.counters.renewals++;
    this.#renewedMs = now.monoMs;
    this.#waitMs = Math.min(Math.max(renewAfterMs, this.#waitMs * 2), renewAfterMaxMs);
    this.#claimedEpoch = -1;
    this.owed = "identity";
    notify({ type: "renewed", epoch, why }, out);
  }

  /** Sets this node's incarnation and gossips it. Every change of incarnation must go through here. */
  #raise(now: Now, incarnation: number, out: Effect[]): void {
    const { memberList, rumors, self, probeRng } = this.#context;
    if (incarnation >= incarnationCeiling) {
      // Incarnations are used up, by corruption or malice. A new epoch counts from 0 again.
      if (!this.#context.leaving) this.#renew(now, self.epoch + 1, "incarnations used up", out);
      return;
    }
    const slot = memberList.selfSlot;
    assert(incarnation >= memberList.incarnationAt(slot), "an incarnation only grows");
    memberList.set(slot, this.#context.selfEntry, memberList.stateAt(slot), incarnation, probeRng);
    rumors.add(slot, false);
    this.#context.fresh = true;
    this.#context.changedMs = now.monoMs;
  }

  #worsen(): void {
    const context = this.#context;
    context.health = Math.min(context.config.localHealthMax, context.health + 1);
  }
}
