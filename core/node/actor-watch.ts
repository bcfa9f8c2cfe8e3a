/**
 * Makes sure that no two nodes write as the same actor. The image of a machine includes its actor. If a node is
 * started from such an image while the original runs, both give the same version number to different transactions.
 *
 * Usually the host can tell that its database may be an image. The node then acknowledges nothing until it has asked
 * the others. If a second node with its actor turns up later, the node takes a fresh actor at once.
 *
 * Each start has a higher epoch than all earlier starts from the same disk. So of two nodes with one actor, exactly
 * one sees an epoch above its own, and takes a fresh actor first. The other sees that, and does the same. Both then
 * write their versions again (`write-again.ts`), so that no number that both have used hides a write.
 */
import type { ActorId, Address } from "../base/ids.ts";
import { defaultDriftMs } from "../clock/hybrid-clock.ts";
import type { Identity } from "../swim/identity.ts";
import type { Member } from "../swim/member-list.ts";
import { lastAddressOf } from "../swim/whereabouts.ts";
import type { VersionTracker } from "../sync/version-tracker.ts";
import type { HoldingsEntry } from "../wire/sync-messages.ts";
import type { Effect, FreshAuthor, Now } from "./event.ts";
import { IdSource, machines } from "./ids.ts";
import { TimerSlot } from "./timer-slot.ts";

/**
 * Whether the database may be an image, as far as the host knows. `none`: it is not. `restarted`: the machine was
 * started since the database was last open, or the database is on another device, as after any reboot or with an image.
 * `moved`: the node's address has changed, too.
 */
export type ActorDoubt = "none" | "restarted" | "moved";

/** If no peer answers within this time whether the actor is in use, the node decides without an answer. */
export const askForMs = 2000;
const lookEveryMs = 100;
/** How long a copy may have been partitioned from the others before they saw it. */
const cutBeforeMs = 600_000;
/** How long this node keeps announcing its old actor, so that another node with that actor can notice the clash. */
export const knownForMs = 5000;

/** What the watch needs from membership. */
export interface Others {
  readonly identity: Identity;
  members(): readonly Member[];
  /** Continues under a new identity with this actor. */
  rename(now: Now, actor: ActorId, out: Effect[]): void;
}

export class ActorWatch {
  readonly #doubt: ActorDoubt;
  readonly #others: Others;
  readonly #tracker: VersionTracker;
  readonly #timer: TimerSlot;
  readonly #renaming: TimerSlot;
  #actor: ActorId;
  /** Addresses at which nodes with this actor and a lower epoch were seen: earlier starts of this node, or of a copy. */
  readonly #sharers = new Set<Address>();
  /** No version since the start has an earlier timestamp. */
  #beganWallMs = 0;
  #askedMs = 0;
  #asking = false;
  /** Whether a peer has listed all versions that it holds, so that this node knows of any later versions of its actor. */
  #compared = false;
  /** Why the node needs a fresh actor; null if it does not. */
  #fresh: FreshAuthor | null = null;
  /** Whether another node may have written as this actor without knowing of this node. */
  #isUnheard = false;
  /** The actor that membership still announces. */
  #shown: ActorId;
  /** Whether the host was asked to take a fresh actor and has not done so yet. */
  #replacing = false;

  constructor(
    doubt: ActorDoubt,
    actor: ActorId,
    others: Others,
    tracker: VersionTracker,
    ids = new IdSource(machines.replica),
  ) {
    this.#doubt = doubt;
    this.#others = others;
    this.#tracker = tracker;
    this.#actor = actor;
    this.#shown = actor;
    this.#timer = new TimerSlot(ids);
    this.#renaming = new TimerSlot(ids);
  }

  /**
   * Call when the node starts.
   * @param alone whether there is no other member to ask
   */
  start(now: Now, alone: boolean, out: Effect[]): void {
    this.#beganWallMs = now.wallMs;
    if (this.#doubt === "none") return;
    this.#asking = true;
    this.#askedMs = now.monoMs;
    if (alone) this.#decide(now, out);
    else this.#timer.arm(now.monoMs, lookEveryMs, out);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (this.#renaming.take(token)) this.#show(now, out);
    if (!this.#timer.take(token) || !this.#asking) return;
    const asked = now.monoMs - this.#askedMs >= askForMs;
    if (asked || (this.#doubt === "restarted" && this.#compared)) this.#decide(now, out);
    else this.#timer.arm(now.monoMs, lookEveryMs, out);
  }

  /** Call when another member is seen. */
  met(now: Now, { address, actor, epoch }: Identity, out: Effect[]): void {
    const { identity } = this.#others;
    // While another node claims its address, this one is listed at a placeholder.
    if (lastAddressOf(address) === identity.address) return;
    if (this.#renaming.armed) {
      // The node that started later learns from the new actor that this node has given up the shared one.
      if (actor === this.#shown && epoch > identity.epoch) this.#show(now, out);
    } else if (actor !== this.#actor) {
      // The other node has just taken a fresh actor, so until now both have written as this one.
      if (this.#sharers.delete(address)) {
        this.#need(
          `the node at ${address} has been writing under the same actor id`,
          this.#beganWallMs,
        );
      }
    } else if (epoch > identity.epoch || (epoch === identity.epoch && address > identity.address)) {
      // An epoch is the time of the start, unless a clock has once been ahead.
      const startedMs = Math.min(epoch, now.wallMs);
      this.#need(`a copy of this node was started at ${address}`, startedMs - cutBeforeMs);
    } else this.#sharers.add(address);
  }

  /** Handles one page of a peer's holdings (its list of the versions that it holds). */
  told(peer: Address, entries: readonly HoldingsEntry[], last: boolean): void {
    if (last) this.agreed();
    this.compare(peer, entries, this.#actor, this.#tracker);
  }

  /** Checks for later versions of this node's actor. @param own this node's actor in `tracker` */
  compare(
    peer: Address,
    entries: readonly HoldingsEntry[],
    own: ActorId,
    tracker: VersionTracker,
  ): void {
    const head = tracker.get(own)?.head ?? 0;
    for (const { actor, held } of entries) {
      if (actor !== own || (held.at(-1)?.[1] ?? 0) <= head) continue;
      const why = `${peer} has later versions written by this node than this node's database, which must be an older copy`;
      this.#isUnheard ||= this.#fresh === null;
      this.#need(why, this.#beganWallMs);
    }
  }

  /** Records that a peer holds nothing unknown to this node. */
  agreed(): void {
    this.#compared = true;
  }

  /** To be called after each event. */
  settle(now: Now, out: Effect[]): void {
    // Timestamps follow a clock that is set back, and the store may have read it a little earlier.
    if (now.wallMs < this.#beganWallMs) this.#beganWallMs = now.wallMs - defaultDriftMs;
    if (this.#fresh !== null && !this.#replacing) this.#answer(this.#fresh, out);
  }

  /** Call when the host has switched to the fresh actor `actor`. */
  replaced(now: Now, actor: ActorId, out: Effect[]): void {
    this.#actor = actor;
    this.#sharers.clear();
    this.#fresh = null;
    this.#replacing = false;
    if (this.#isUnheard) this.#renaming.arm(now.monoMs, knownForMs, out);
    else this.#show(now, out);
    this.#isUnheard = false;
  }

  #show(now: Now, out: Effect[]): void {
    this.#renaming.disarm();
    this.#shown = this.#actor;
    this.#others.rename(now, this.#actor, out);
  }

  #need(why: string, sinceMs: number): void {
    this.#fresh ??= { why, sinceMs };
  }

  #decide(now: Now, out: Effect[]): void {
    const why = this.#whyMoved();
    if (why !== null) this.#need(why, now.wallMs);
    this.#answer(this.#fresh, out);
    if (this.#fresh === null && this.#doubt === "moved") this.#show(now, out);
  }

  /** If machine and address are new, the actor may be kept only if some member knows that the original has left. */
  #whyMoved(): string | null {
    if (this.#doubt !== "moved") return null;
    const { identity } = this.#others;
    const entries = this.#others
      .members()
      .filter(({ actor, address }) => actor === this.#actor && address !== identity.address);
    const running = entries.find(({ state }) => state !== "left");
    if (running !== undefined) return `this node may be a copy of the one at ${running.address}`;
    if (entries.length > 0 && this.#compared) return null;
    return "its machine and address have changed, so it may be a copy: no other node has seen the original leave";
  }

  /**
   * Tells the host whether it may write.
   * @param fresh why it needs a fresh actor; null if no other node uses this one
   */
  #answer(fresh: FreshAuthor | null, out: Effect[]): void {
    // The node wrote nothing while it was asking, so there is nothing to write again.
    const told = fresh !== null && this.#asking ? { ...fresh, sinceMs: Infinity } : fresh;
    this.#asking = false;
    this.#timer.disarm();
    this.#replacing = fresh !== null;
    out.push({ type: "author", fresh: told });
  }
}
