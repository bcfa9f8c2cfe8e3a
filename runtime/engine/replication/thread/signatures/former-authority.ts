/**
 * Decides which versions to accept that were signed under a former, since replaced, certificate authority. The holder of such a
 * key may have been expelled, and the current authority does not vouch for the key. So it may prove history, but not extend it on
 * one member's claim. Such a version is accepted:
 *
 * - if it fills a gap below the newest version held;
 * - by a node that started empty, for as long as such versions keep arriving;
 * - otherwise only from the actor's own node, or when two members have it, or when one has offered it for a while and the actor's
 *   node is not up.
 */
import type { ActorId, Address } from "../../../../../core/base/ids.ts";
import type { Peer } from "../../../transport/transport.ts";

/** How many members must offer a version beyond those that this node holds. */
const witnesses = 2;
/** One member's claim is accepted after this long, if the actor's own node is not up. */
const soleWitnessMs = 30_000;
/** A node that started empty has finished fetching history once none has arrived for this long. */
const fetchedMs = 600_000;
/**
 * Limits on the members remembered per actor, and on actors. Overflow policy: all claims are discarded and must be made
 * again.
 */
const maxClaims = 64;
const maxPasts = 65_536;

export interface PastsOptions {
  /** This node held nothing when it started. */
  readonly isEmpty: boolean;
  /** A monotonic clock, in ms. */
  readonly nowMs: () => number;
  /** The highest version held of an actor, signed with any key; 0 if there is none. */
  readonly head: (actor: ActorId) => number;
  /** The number of other members that are believed to be up. */
  readonly others: () => number;
  /** Whether the member that writes as this actor is up. */
  readonly isUp: (actor: ActorId) => boolean;
}

export interface PastActor {
  readonly actor: ActorId;
  /** The name of the actor's node. */
  readonly name: string;
}

interface Claim {
  upTo: number;
  readonly sinceMs: number;
}

interface Past {
  /** The highest version of the actor that is confirmed. `claims` has the highest that each member has offered. */
  upTo: number;
  readonly claims: Map<Address, Claim>;
}

export class Pasts {
  readonly #options: PastsOptions;
  readonly #pasts = new Map<ActorId, Past>();
  /** While an empty node accepts all history: when some last arrived. Null once that phase is over. */
  #fetchingMs: number | null;

  constructor(options: PastsOptions) {
    this.#options = options;
    this.#fetchingMs = options.isEmpty ? options.nowMs() : null;
  }

  /** Whether a version signed under a former authority may be accepted from this peer. */
  mayTake(from: Peer, { actor, name }: PastActor, version: number): boolean {
    const nowMs = this.#options.nowMs();
    if (this.#fetchingMs !== null && nowMs - this.#fetchingMs < fetchedMs) {
      this.#fetchingMs = nowMs;
      return true;
    }
    this.#fetchingMs = null;
    if (version <= this.#options.head(actor) || from.name === name) return true;
    const past = this.#pastOf(actor);
    if (version <= past.upTo) return true;
    this.#recordClaim(past, from.address, version);
    past.upTo = Math.max(past.upTo, this.#confirmedUpTo(actor, past));
    return version <= past.upTo;
  }

  #pastOf(actor: ActorId): Past {
    const known = this.#pasts.get(actor);
    if (known !== undefined) return known;
    if (this.#pasts.size >= maxPasts) this.#pasts.clear();
    const past: Past = { upTo: 0, claims: new Map() };
    this.#pasts.set(actor, past);
    return past;
  }

  #recordClaim({ claims }: Past, from: Address, version: number): void {
    const claim = claims.get(from);
    if (claim !== undefined) {
      claim.upTo = Math.max(claim.upTo, version);
      return;
    }
    if (claims.size >= maxClaims) claims.clear();
    claims.set(from, { upTo: version, sinceMs: this.#options.nowMs() });
  }

  /** The highest version that the members' claims confirm. */
  #confirmedUpTo(actor: ActorId, { claims }: Past): number {
    const { nowMs, others, isUp } = this.#options;
    const said = [...claims.values()].sort((a, b) => b.upTo - a.upTo);
    const confirmed = said[witnesses - 1]?.upTo ?? 0;
    if (isUp(actor)) return confirmed;
    const alone = said.find(({ sinceMs }) => {
      return others() < witnesses || nowMs() - sinceMs >= soleWitnessMs;
    });
    return Math.max(confirmed, alone?.upTo ?? 0);
  }
}
