/**
 * Makes the limits on requests apply to the whole node, however many processes serve its clients. Each process reports its usage
 * to the others. Near a limit it reports in the same turn of the event loop; otherwise a little later, so that small queries pay
 * nothing extra. A burst that hits several processes in one turn can exceed a limit, because each admits requests that the others
 * do not know of yet.
 */
import type { Shortage } from "../../engine/config/memory.ts";
import type { ConcurrencyLimit } from "../../engine/service/limits/concurrency-limit.ts";
import { places, type RequestSlots } from "../../engine/service/limits/request-slots.ts";

/** The usage of one process, or the sum over several. */
export interface Counts {
  /** The requests in progress, for each pool of request slots, in the order of `places`. */
  readonly requests: readonly number[];
  readonly streams: number;
  /** The number of request bodies that are still arriving. */
  readonly bodies: number;
  readonly bodyBytes: number;
  readonly connections: number;
  /** Whether the node has too little memory for many new streams. */
  readonly isFull: boolean;
}

export const noCounts: Counts = {
  requests: places.map(() => 0),
  streams: 0,
  bodies: 0,
  bodyBytes: 0,
  connections: 0,
  isFull: false,
};

export function sumOf(all: Iterable<Counts>): Counts {
  let { requests, streams, bodies, bodyBytes, connections, isFull } = noCounts;
  for (const one of all) {
    requests = requests.map((count, i) => count + (one.requests[i] ?? 0));
    streams += one.streams;
    bodies += one.bodies;
    bodyBytes += one.bodyBytes;
    connections += one.connections;
    isFull ||= one.isFull;
  }
  return { requests, streams, bodies, bodyBytes, connections, isFull };
}

export function areSame(a: Counts, b: Counts): boolean {
  return (
    a.requests.every((count, i) => count === b.requests[i]) &&
    a.streams === b.streams &&
    a.bodies === b.bodies &&
    a.bodyBytes === b.bodyBytes &&
    a.connections === b.connections &&
    a.isFull === b.isFull
  );
}

const laterMs = 50;

/** Request data that clients are still sending, or that is held in memory. */
export interface RequestBodies {
  /** The number of bodies that are still arriving. */
  readonly moving: number;
  readonly heldBytes: number;
  /** Whether usage is near a limit, so that changes must be reported to the other processes at once. */
  readonly isNear: boolean;
  /** Set while the node has no memory for further request bodies. */
  isShort: boolean;
  /** The usage of the other processes. */
  elsewhere: { bodies: number; bytes: number };
  changed: () => void;
}

export interface LimitedParts {
  readonly slots: RequestSlots;
  readonly streams: ConcurrencyLimit;
  readonly bodies: RequestBodies;
  readonly listeners: { readonly connections: number };
}

export class SharedLimits {
  readonly #parts: LimitedParts;
  readonly #requests: readonly ConcurrencyLimit[];
  #report: ((own: Counts) => void) | null = null;
  #reported = noCounts;
  #isFull = false;
  #isReportScheduled = false;
  #reportTimer: NodeJS.Timeout | null = null;

  constructor(parts: LimitedParts) {
    this.#parts = parts;
    this.#requests = places.map((place) => parts.slots.of[place]);
  }

  get own(): Counts {
    const { streams, bodies, listeners } = this.#parts;
    return {
      requests: this.#requests.map(({ inside }) => inside),
      streams: streams.inside,
      bodies: bodies.moving,
      bodyBytes: bodies.heldBytes,
      connections: listeners.connections,
      isFull: this.#isFull,
    };
  }

  /** @param report called with this process's usage whenever it changes; null stops the reports. */
  share(report: ((own: Counts) => void) | null): void {
    this.#report = report;
    this.#reported = noCounts;
    const changed = report === null ? (): void => {} : (): void => this.#changed();
    const { streams, bodies } = this.#parts;
    for (const limit of this.#requests) limit.changed = changed;
    streams.changed = changed;
    bodies.changed = changed;
    if (report !== null) this.reportNow();
  }

  /** Sets what is refused for lack of memory. It applies to all of the node's processes. */
  short(shortage: Shortage): void {
    this.#isFull = shortage !== "none";
    this.#parts.streams.isLowered = this.#isFull;
    this.#parts.bodies.isShort = shortage === "requests";
    this.reportNow();
  }

  /** Records the usage of the other processes. */
  takeElsewhere({ requests, streams, bodies, bodyBytes, isFull }: Counts): void {
    this.#parts.streams.isLowered = this.#isFull || isFull;
    for (const [i, limit] of this.#requests.entries()) limit.elsewhere = requests[i] ?? 0;
    this.#parts.streams.elsewhere = streams;
    this.#parts.bodies.elsewhere = { bodies, bytes: bodyBytes };
  }

  reportNow(): void {
    this.#isReportScheduled = false;
    if (this.#reportTimer !== null) clearTimeout(this.#reportTimer);
    this.#reportTimer = null;
    const { own } = this;
    if (this.#report === null || areSame(own, this.#reported)) return;
    this.#reported = own;
    this.#report(own);
  }

  #changed(): void {
    if (this.#isReportScheduled) return;
    const { streams, bodies } = this.#parts;
    if (this.#requests.some(({ isNear }) => isNear) || streams.isNear || bodies.isNear) {
      this.#isReportScheduled = true;
      setImmediate(() => this.reportNow());
    } else if (this.#reportTimer === null) {
      this.#reportTimer = setTimeout(() => this.reportNow(), laterMs);
      this.#reportTimer.unref();
    }
  }
}
