/**
 * A node that moves to another region drops the rows of its current region. Before that, another member of the region
 * has to confirm that it holds all of them, so that nothing is lost. This class requests that confirmation repeatedly.
 * A node that is about to move confirms nothing itself: two of them could rely on each other, and both drop the same
 * rows.
 */
import type { ActorId, Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Members } from "../sync/contacts.ts";
import type { VersionTracker } from "../sync/version-tracker.ts";
import { emptyBuckets, firstToken } from "../sync/peer-holdings.ts";
import { VersionSet } from "../sync/version-set.ts";
import { decodeMessage } from "../wire/envelope.ts";
import { encodeAsk, maxSyncBytes, syncDecoders, type SyncMessage } from "../wire/sync-messages.ts";
import type { Effect, Now } from "./event.ts";
import type { IdSource } from "./ids.ts";
import { TimerSlot } from "./timer-slot.ts";

const askEveryMs = 250;

interface Asked {
  readonly peer: Address;
  readonly token: number;
  nextPage: number;
  readonly held: VersionSet;
}

export class Handover {
  readonly #tracker: VersionTracker;
  readonly #members: Members;
  readonly #rng: Rng;
  readonly #timer: TimerSlot;
  #nextToken: number;
  #asked: Asked | null = null;

  constructor(tracker: VersionTracker, members: Members, ids: IdSource, rng: Rng) {
    this.#tracker = tracker;
    this.#members = members;
    this.#rng = rng;
    this.#timer = new TimerSlot(ids);
    // An answer to a question from before a restart must not count now.
    this.#nextToken = firstToken.ofMove + rng.uint32();
  }

  start(now: Now, out: Effect[]): void {
    this.#timer.arm(now.monoMs, askEveryMs, out);
  }

  timer(now: Now, token: number, out: Effect[]): void {
    if (!this.#timer.take(token)) return;
    this.#timer.arm(now.monoMs, askEveryMs, out);
    const count = this.#members.aliveCount;
    if (count === 0) return;
    const peer = this.#members.aliveAt(this.#rng.below(count));
    const asked = { peer, token: this.#nextToken++, nextPage: 0, held: new VersionSet() };
    this.#asked = asked;
    const bytes = encodeAsk(asked.token, this.#tracker.hash, emptyBuckets);
    out.push({ type: "send", to: peer, plane: "sync", reliable: true, kind: "syncSummary", bytes });
  }

  /**
   * Handles a message from a peer.
   * @param own this node's regional actor
   * @returns whether the message belongs to a handover
   */
  message(from: Address, bytes: Uint8Array, own: ActorId, out: Effect[]): boolean {
    const decoded = decodeMessage(bytes, syncDecoders, maxSyncBytes);
    if (decoded.type !== "message") return false;
    const { message } = decoded;
    if (message.type !== "tell" && message.type !== "ask") return false;
    if (message.token < firstToken.ofMove || message.token >= firstToken.ofReport) return false;
    if (message.type === "tell") this.#told(from, message, own, out);
    return true;
  }

  #told(
    from: Address,
    { token, page, last, entries }: Extract<SyncMessage, { type: "tell" }>,
    own: ActorId,
    out: Effect[],
  ): void {
    const asked = this.#asked;
    if (asked?.token !== token || asked.peer !== from || asked.nextPage !== page) return;
    asked.nextPage++;
    for (const { actor, held } of entries) {
      for (const [first, end] of held) asked.held.add({ actor, from: first, to: end });
    }
    if (!last) return;
    this.#asked = null;
    const isHeld = this.#tracker.actors().every(({ actor, held }) => {
      return held.ranges().every(([from, to]) => asked.held.hasAll({ actor, from, to }));
    });
    if (isHeld) out.push({ type: "handedOver", upTo: this.#tracker.get(own)?.head ?? 0 });
  }
}
