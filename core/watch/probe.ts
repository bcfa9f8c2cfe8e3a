/** Pings a subject (a host or a region) to find out whether it is silent, for its watcher or for the witness that confirms that. */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Effect, Now } from "../node/event.ts";
import type { Membership } from "../swim/membership.ts";
import type { Subject } from "../wire/watch-messages.ts";
import type { Contacts } from "./contacts.ts";
import type { Ring } from "./ring.ts";
import { pingGapMs } from "./timing.ts";

/** What the parts of the watch share. */
export interface WatchParts {
  readonly members: Membership;
  readonly ring: Ring;
  readonly contacts: Contacts;
  readonly rng: Rng;
}

/** With 5 % loss, the pings of a watcher and a witness all fail by chance once in a hundred million times. */
export const leastPings = 4;
/** Each ping may need a handshake, so more would make this node late. */
const pingsPerRound = 24;
/** The most subjects that a watcher or a witness probes. Overflow policy: the others are left to SWIM. */
export const maxProbes = 256;

export class Probe {
  readonly subject: Subject;
  pings = 0;
  pingedMs = -Infinity;
  readonly #parts: WatchParts;
  /** The members of a region are pinged in turn. Each node begins elsewhere, so that together they try many. */
  readonly #firstTurn: number;
  #failsMs = Infinity;

  constructor(parts: WatchParts, subject: Subject) {
    this.#parts = parts;
    this.subject = subject;
    this.#firstTurn = parts.rng.uint32();
  }

  /** Whether enough pings have timed out. The owner discards a probe that is answered. */
  hasFailed(now: Now): boolean {
    return now.monoMs >= this.#failsMs;
  }

  ping(now: Now, out: Effect[]): void {
    const { members, ring, contacts } = this.#parts;
    const targets = ring.membersOf(this.subject);
    if (targets.length === 0) return;
    members.ping(now, targets[(this.#firstTurn + this.pings) % targets.length] as Address, out);
    this.pingedMs = now.monoMs;
    if (++this.pings === leastPings)
      this.#failsMs = now.monoMs + contacts.timeoutMs(ring.regionOf(this.subject));
  }
}

/** Pings the subjects that have waited longest. */
export function pingInTurn(now: Now, probes: readonly Probe[], out: Effect[]): void {
  const due = probes.filter(({ pingedMs }) => now.monoMs - pingedMs > pingGapMs - 1);
  due.sort((a, b) => Number(a.pingedMs > b.pingedMs) - Number(a.pingedMs < b.pingedMs));
  for (const probe of due.slice(0, pingsPerRound)) probe.ping(now, out);
}
