/**
 * Receives chunks from broadcast: checks the version tracker for duplicates, queues new chunks in the inbox, and reports missed
 * ones to anti-entropy. This is a class rather than a few closures because V8 kept finished simulations alive through
 * such closures.
 */
import type { ActorId, Address } from "../base/ids.ts";
import type { Intake } from "../gossip/broadcast.ts";
import type { Verdict } from "../sync/actor-versions.ts";
import type { Inbox } from "../sync/inbox.ts";
import type { VersionTracker } from "../sync/version-tracker.ts";
import type { Sync } from "../sync/sync.ts";
import type { Effect, Now } from "./event.ts";
import type { Chunk } from "./store.ts";

/** Each pushed chunk keeps anti-entropy off its version for this long. Below 128 kB/s, another peer may be faster. */
const chunkCreditMs = 250;
/** The credit of the first chunk, and the most that adds up: enough for the pauses of a slow start across an ocean. */
const maxCreditMs = 2000;

export class PushIntake implements Intake {
  /** The sender of the latest push, and so the peer to ask about a gap. */
  lastPusher: Address | null = null;
  readonly #tracker: VersionTracker;
  readonly #inbox: Inbox;
  readonly #sync: Sync;
  /** Whether a push has put something into the inbox since the last flush. */
  #taken = false;

  constructor(tracker: VersionTracker, inbox: Inbox, sync: Sync) {
    this.#tracker = tracker;
    this.#inbox = inbox;
    this.#sync = sync;
  }

  verdict(actor: ActorId, version: number, index: number, count: number): Verdict {
    return this.#tracker.verdict(actor, version, index, count);
  }

  take({ monoMs }: Now, chunk: Chunk, from: Address): void {
    this.lastPusher = from;
    this.#inbox.take(chunk, "gossip", monoMs);
    this.#taken = true;
    const part =
      chunk.count > 1 ? this.#tracker.get(chunk.actor)?.partial(chunk.version) : undefined;
    if (part === undefined) return;
    const earnedMs = Math.max(part.pushedUntilMs ?? Infinity, monoMs) + chunkCreditMs;
    part.pushedUntilMs = Math.min(earnedMs, monoMs + maxCreditMs);
  }

  missed(now: Now, peer: Address, out: Effect[]): void {
    this.#sync.missed(now, peer, out);
  }

  /** Sends the pushed chunks in the inbox to the store. */
  flush(out: Effect[]): void {
    if (!this.#taken) return;
    this.#taken = false;
    this.#inbox.flush(out);
  }
}
