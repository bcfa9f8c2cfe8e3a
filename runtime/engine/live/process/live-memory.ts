/**
 * Keeps live queries within their share of the node's memory, so that the memory guard need not kill the process in which they all
 * run. Subscriptions without clients are dropped first, then the largest.
 */
import type { LiveRoom } from "../../config/memory.ts";
import { ServiceError } from "../../service/node-service.ts";
import { resultTooLarge } from "./results/run-memory.ts";
import type { Subscription } from "./subscription.ts";
import type { Subscriptions } from "./subscriptions.ts";

/** When the node is short of memory, subscriptions that use less than this fraction of their share are left alone. */
const harmlessPart = 1 / 16;
/** A subscription is `waiting` before its first run, `new` right after it, and `known` from then on. */
export type Stage = "waiting" | "new" | "known";

/** The fraction of the memory budget usable at each stage. New subscriptions leave room for existing ones to grow. */
const usablePart: Readonly<Record<Stage, number>> = { waiting: 0.95, new: 0.9, known: 1 };
/** A new subscription displaces only one that is this many times larger. */
const displaceTimes = 2;

export interface LiveMemoryOptions {
  readonly room: LiveRoom;
  readonly subscriptions: Subscriptions;
  /** Removes a subscription that has no clients. */
  readonly drop: (live: Subscription) => void;
  /** Ends a subscription, and sends its clients the reason. */
  readonly end: (live: Subscription, why: ServiceError) => void;
}

export class LiveMemory {
  readonly #options: LiveMemoryOptions;

  constructor(options: LiveMemoryOptions) {
    this.#options = options;
  }

  /**
   * Makes room for a subscription whose rows have changed.
   * @returns why it cannot be kept, in which case the caller must end it; null if it fits.
   */
  fit(live: Subscription, stage: Stage): ServiceError | null {
    const isNew = stage !== "known";
    const { room, subscriptions, end } = this.#options;
    subscriptions.weigh(live);
    if (live.query.result.bytes > room.oneBytes) return resultTooLarge(room.oneBytes);
    const limit = room.allBytes * usablePart[stage];
    this.#dropUnused(subscriptions.bytes - limit, live);
    const rank = isNew ? live.bytes * displaceTimes : live.bytes;
    while (subscriptions.bytes > limit) {
      const largest = this.#largest();
      if (largest === null || largest.bytes <= rank) return noRoom(isNew);
      // Many small subscriptions may displace large ones only until they use half of the share.
      if (isNew && this.#bytesUpTo(rank) > limit / 2) return noRoom(isNew);
      end(largest, noRoom());
    }
    return null;
  }

  /** The memory of all subscriptions that are no larger than this. */
  #bytesUpTo(max: number): number {
    let sum = 0;
    for (const { bytes } of this.#options.subscriptions) if (bytes <= max) sum += bytes;
    return sum;
  }

  /**
   * The node is near its limit: drops all but a few of the subscriptions without clients.
   * @returns whether the rest use so much memory that no large subscriptions should be added.
   */
  giveBack(): boolean {
    const { room, subscriptions } = this.#options;
    let unused = 0;
    for (const live of subscriptions) if (isUnused(live)) unused += live.bytes;
    this.#dropUnused(unused - room.allBytes * harmlessPart, null);
    return subscriptions.bytes > room.allBytes / 3;
  }

  /** The previous process was killed for its memory. Ends the largest subscriptions, so that this process is not killed too. */
  halve(): void {
    const { room, subscriptions, end } = this.#options;
    const limit = Math.max(subscriptions.bytes / 2, room.allBytes * harmlessPart);
    while (subscriptions.bytes > limit) {
      const largest = this.#largest();
      if (largest === null) return;
      end(largest, noRoom());
    }
  }

  /** Frees `bytes` if it can, starting with the subscription whose last client left longest ago. */
  #dropUnused(bytes: number, except: Subscription | null): void {
    if (bytes <= 0) return;
    const { subscriptions, drop } = this.#options;
    const unused = [...subscriptions].filter((live) => live !== except && isUnused(live));
    let left = bytes;
    for (const live of unused.sort((a, b) => a.heardMs - b.heardMs)) {
      if (left <= 0) return;
      left -= live.bytes;
      drop(live);
    }
  }

  #largest(): Subscription | null {
    let largest: Subscription | null = null;
    for (const live of this.#options.subscriptions) {
      if (live.opening === null && live.bytes > (largest?.bytes ?? 0)) largest = live;
    }
    return largest;
  }
}

function isUnused({ listeners, opening, isAwaited }: Subscription): boolean {
  return listeners.size === 0 && opening === null && !isAwaited;
}

function noRoom(isNew = false): ServiceError {
  const which = isNew ? "cannot add another" : "this one is among the largest and was ended";
  const why = `live queries have used up their share of limits.memory; ${which}`;
  return new ServiceError("overloaded", why, {
    hint: "select fewer rows or columns, or raise limits.memory",
  });
}
