/**
 * Catching up after a partition (SY32, SY33). If every node compared and fetched for itself, the versions from the other
 * side would need two and a half round trips for each step through the cluster. Instead a few of the first nodes that
 * hear the other side fetch at once, and broadcast what they get on their own side.
 */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import type { Now } from "../node/event.ts";
import type { Chunk } from "../node/store.ts";
import { healingMs } from "../watch/timing.ts";
import { isAbridged } from "../wire/changes.ts";
import type { Members } from "./contacts.ts";

/** What the watch (the fast failure detector, `core/watch`) knows of partitions. */
export interface Sides {
  /** How many members are silent, but not down yet. */
  silentCount(): number;
  /** Whether the member is, or has just been, on the other side of a partition. */
  wasApart(now: Now, member: Address): boolean;
  /** Whether the member is in this node's region. */
  isNear(member: Address): boolean;
}

/** The most payload bytes that a node broadcasts after one partition. Overflow policy: the others fetch the rest. */
export const maxForwardedBytes = 512 * 1024;
/** A small version costs a receiver about as much as this many further bytes. */
const versionCostBytes = 128;

export class Healing {
  readonly #fetchers: number;
  readonly #members: Members;
  readonly #sides: Sides;
  readonly #rng: Rng;
  /** Members that return before this time belong to the same partition. */
  #untilMs = -Infinity;
  #takesPart = false;
  #bytesLeft = 0;

  /** @param fetchers about how many nodes of each side take part */
  constructor(fetchers: number, members: Members, sides: Sides, rng: Rng) {
    this.#fetchers = fetchers;
    this.#members = members;
    this.#sides = sides;
    this.#rng = rng;
  }

  /** Call at the first message of a member that was silent. @returns whether to fetch from it at once */
  returned({ monoMs }: Now): boolean {
    if (monoMs >= this.#untilMs) {
      this.#untilMs = monoMs + healingMs;
      const ownSide = Math.max(1, this.#members.aliveCount - this.#sides.silentCount());
      this.#takesPart = this.#rng.below(ownSide) < this.#fetchers;
      this.#bytesLeft = this.#takesPart ? maxForwardedBytes : 0;
    }
    return this.#takesPart;
  }

  /** Call for each new chunk that was fetched from `peer`. @returns whether to broadcast it */
  forwards(now: Now, peer: Address, { count, payload }: Chunk): boolean {
    if (now.monoMs >= this.#untilMs || !this.#sides.wasApart(now, peer)) return false;
    // Within a region round trips are so short that the duplicates would cost more than they save.
    if (this.#sides.isNear(peer)) return false;
    // An abridged version (one without its overwritten values) is valid only together with all else that its sender holds (OR04).
    if (count > 1 || isAbridged(payload)) return false;
    this.#bytesLeft -= payload.length + versionCostBytes;
    return this.#bytesLeft >= 0;
  }
}
