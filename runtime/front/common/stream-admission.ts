/**
 * Admits, one by one, the clients that open streams such as live queries. Thousands may come at once, as after a restart. They
 * wait here, where they cost little, so that other requests go first. Groups of similar requests take turns.
 */
import { TaskQueue, watchConnections } from "../../base/process/time-slice.ts";

/** Slots for streams that are admitted and have no answer yet. More would only queue in the live query process. */
const maxSlots = 8;
/** A stream without an answer after this long is presumed to wait for a reader process, and gives its slot to the next stream. */
const slotMs = 25;
/** A long statement gets one more slot, and one more `slotMs`, per this many bytes. */
const bytesPerSlot = 32 * 1024;
/** While connections keep arriving, one stream is admitted per this interval. */
const whileArrivingMs = 10;
const nextTurnMs = 0.5;

export class StreamAdmission {
  readonly #maxWaiting: number;
  readonly #queue = new TaskQueue({ onePerTurn: true, delayMs: () => this.#delayMs() });
  readonly #admitted = new Map<object, { readonly slots: number; readonly untilMs: number }>();
  readonly #areConnectionsArriving = watchConnections();
  #lastAdmittedMs = -Infinity;

  /** @param maxWaiting the limit on live streams. Further clients skip the queue, to be served or refused. */
  constructor(maxWaiting: number) {
    this.#maxWaiting = maxWaiting;
  }

  stop(): void {
    this.#queue.clear();
  }

  /** Queues a stream. @param begin resolves once the stream has its first answer, and never rejects. */
  stream(group: string, bytes: number, begin: () => Promise<void>): void {
    this.wait(group, () => {
      this.enter(begin, bytes);
      void begin().then(() => this.leave(begin));
    });
  }

  /** The steps of `stream`, for a front end that queues a connection before it has parsed the request. */
  wait(group: string, serve: () => void): void {
    if (this.#queue.size >= this.#maxWaiting) {
      serve();
      return;
    }
    this.#queue.run(() => {
      this.#lastAdmittedMs = performance.now();
      serve();
    }, group);
  }

  enter(stream: object, bytes: number): void {
    const slots = 1 + Math.min(Math.floor(bytes / bytesPerSlot), maxSlots);
    this.#admitted.set(stream, { slots, untilMs: performance.now() + slots * slotMs });
  }

  leave(stream: object): void {
    if (this.#admitted.delete(stream)) this.#queue.wake();
  }

  #delayMs(): number {
    const nowMs = performance.now();
    let taken = 0;
    for (const [stream, { slots, untilMs }] of this.#admitted) {
      if (nowMs < untilMs) taken += slots;
      else this.#admitted.delete(stream);
    }
    if (taken >= maxSlots) return slotMs / maxSlots;
    const isEarly = nowMs - this.#lastAdmittedMs < whileArrivingMs;
    return this.#areConnectionsArriving() && isEarly ? nextTurnMs : 0;
  }
}
