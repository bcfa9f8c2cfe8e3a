/**
 * Limits concurrent client requests, counting them by what they wait for. Each kind of wait has its own limit, so that requests
 * which wait for one table, member or lock never keep out those that could be answered.
 */
import { ConcurrencyLimit } from "./concurrency-limit.ts";
import { ServiceError } from "../node-service.ts";

const descriptions = {
  running: "requests in progress",
  writer: "write requests in progress",
  migration: "requests are waiting for a migration",
  numbers: "requests are waiting for sequence numbers",
  peers: "requests are waiting for peers",
  members: "requests are waiting for all members",
  version: "requests are waiting for a version",
  copy: "requests are waiting for the node to get the cluster's data",
  voters: "requests are waiting for the voters",
  catalog: "requests to the catalog in progress",
} as const;

export type Place = keyof typeof descriptions;
export const places = Object.keys(descriptions) as readonly Place[];

export class RequestSlots {
  readonly of: Readonly<Record<Place, ConcurrencyLimit>>;
  /** How many more bytes of statements may wait. All request bodies share one limit, and waiting ones may use only half of it. */
  freeBytes: number;

  constructor(max: number, bodyBytes = Infinity) {
    const limits = places.map((place) => [place, new ConcurrencyLimit(max, descriptions[place])]);
    this.of = Object.fromEntries(limits);
    this.freeBytes = bodyBytes / 2;
  }

  get inside(): number {
    return places.reduce((sum, place) => sum + this.of[place].inside, 0);
  }

  /** The caller must release the slot. @throws ServiceError */
  take(place: Place): Slot {
    return new Slot(this, place);
  }
}

export class Slot {
  readonly #slots: RequestSlots;
  #place: Place | null = null;
  #bytes = 0;

  constructor(slots: RequestSlots, place: Place) {
    this.#slots = slots;
    this.moveTo(place);
  }

  /** Counts the request under another limit. `bytes` is its size, if it may wait long. @throws ServiceError, leaving it in place */
  moveTo(place: Place, bytes = 0): void {
    if (place === this.#place) return;
    const slots = this.#slots;
    if (bytes > 0 && slots.freeBytes + this.#bytes <= 0) {
      const hint = "try again in a moment";
      throw new ServiceError("overloaded", `too many large ${descriptions[place]}`, { hint });
    }
    slots.of[place].enter();
    this.release();
    slots.freeBytes -= bytes;
    this.#place = place;
    this.#bytes = bytes;
  }

  /** @returns false if there is no room */
  tryMoveTo(place: Place): boolean {
    if (this.#slots.of[place].isFull) return false;
    this.moveTo(place);
    return true;
  }

  /** May be called more than once. */
  release(): void {
    if (this.#place === null) return;
    this.#slots.of[this.#place].leave();
    this.#slots.freeBytes += this.#bytes;
    this.#place = null;
    this.#bytes = 0;
  }
}
