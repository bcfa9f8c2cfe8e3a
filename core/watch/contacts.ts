/** Records for the watch (the fast failure detector) when each peer was last heard, and how long an answer may take. */
import type { Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import type { Membership } from "../swim/membership.ts";
import { encodeWatch, type WatchMessage } from "../wire/watch-messages.ts";
import { freshMs } from "./timing.ts";

/** Assumed for a region until a round trip is measured: more than the longest way through fibre. */
const unknownRttMs = 400;
/** Added to timeouts, for delays by the scheduler and the garbage collector. */
const slackMs = 50;
/** How quickly shorter round trips lower a region's estimate, as in TCP (RFC 6298, section 2). */
const fallWeight = 1 / 8;
/** Longer round trips were measured across a pause or a cut. */
const maxRttMs = 2000;
/** Old times are dropped only once there are this many, since most peers are heard again soon. */
const sweepAbove = 32;

export class Contacts {
  readonly #members: Membership;
  readonly #datagramBytes: number;
  readonly #heardMs = new Map<Address, number>();
  #anyHeardMs = -Infinity;
  /** The longest recent round trip to each region. */
  readonly #rttsMs = new Map<string, number>();

  constructor(members: Membership, datagramBytes: number) {
    this.#members = members;
    this.#datagramBytes = datagramBytes;
  }

  heard(now: Now, member: Address): void {
    this.#heardMs.set(member, now.monoMs);
    this.#anyHeardMs = now.monoMs;
  }

  isAlone(now: Now): boolean {
    return now.monoMs - this.#anyHeardMs > freshMs;
  }

  /** Exact up to `freshMs`; beyond that it may be Infinity. */
  silentMs(now: Now, member: Address): number {
    return now.monoMs - (this.#heardMs.get(member) ?? -Infinity);
  }

  rtt(peer: Address, rttMs: number): void {
    if (rttMs > maxRttMs) return;
    const region = this.#members.regionOf(peer);
    const beforeMs = this.#rttsMs.get(region) ?? 0;
    this.#rttsMs.set(region, Math.max(rttMs, beforeMs + (rttMs - beforeMs) * fallWeight));
  }

  roundTripMs(region: string): number {
    return this.#rttsMs.get(region) ?? unknownRttMs;
  }

  /** How long a member of this region may take to answer a ping, perhaps after a handshake. */
  timeoutMs(region: string): number {
    return 2 * this.roundTripMs(region) + slackMs;
  }

  send(to: Address, message: WatchMessage, out: Effect[]): void {
    for (const bytes of encodeWatch(message, this.#datagramBytes))
      out.push({ type: "send", to, plane: "swim", reliable: false, kind: message.kind, bytes });
  }

  sweep(now: Now): void {
    if (this.#heardMs.size <= sweepAbove) return;
    for (const [member, atMs] of this.#heardMs)
      if (now.monoMs - atMs > freshMs) this.#heardMs.delete(member);
  }
}
