/**
 * Delivers a live query's events to one client, in order, on the main thread. A subscriber that is behind requests pages of rows
 * or changes. Once it has caught up, it receives broadcasts: the new changes, which go to all subscribers at once.
 */
import { assert } from "../../../../core/base/assert.ts";
import type { LiveEvent, LiveSink, LiveStart, ShownTables } from "../../service/live.ts";
import type { ServiceError } from "../../service/node-service.ts";

export type HostSubscribers = Map<number, Set<HostSubscriber>>;

interface Callbacks {
  /** Requests the next page: of rows, or of the changes after `after`. */
  read(after: number | null): void;
  /** Called when the subscriber has stopped. */
  over(): void;
}

export interface RunResult {
  readonly changes: LiveEvent | null;
  /** Null if no subscriber wants versions, or more changes of this run follow. */
  readonly applied: LiveEvent | null;
  /** The number of the last change; null if the run changed nothing. */
  readonly last: number | null;
}

interface Joining {
  readonly number: number;
  readonly subscription: number;
  readonly id: string;
  readonly sink: LiveSink;
  /** The options that it subscribed with. */
  readonly start: LiveStart;
}

export class HostSubscriber {
  readonly number: number;
  readonly id: string;
  readonly start: LiveStart;
  readonly #sink: LiveSink;
  readonly #callbacks: Callbacks;
  subscription: number;
  /** The last change sent to the sink; null until all initial rows are sent. */
  last: number | null = null;
  /** Whether the sink is still busy with earlier events. */
  #delivering = false;
  /** Whether a page has been requested and has not arrived. */
  #reading = true;
  /** Whether a broadcast was skipped while the subscriber was busy. */
  #missed = false;
  /** Whether the live query process has exited, and no new one has restored the subscription yet. */
  #isCutOff = false;
  #over = false;

  constructor({ number, subscription, id, sink, start }: Joining, callbacks: Callbacks) {
    this.number = number;
    this.subscription = subscription;
    this.id = id;
    this.start = start;
    this.#sink = sink;
    this.#callbacks = callbacks;
  }

  /**
   * Delivers a requested page, which covers all broadcasts so far.
   * @param joined if not null, the change that the subscriber has caught up to; it receives broadcasts from now on.
   */
  async page(events: readonly LiveEvent[], joined: number | null): Promise<void> {
    this.#reading = false;
    this.#missed = false;
    this.#delivering = true;
    for (const event of events) {
      if (event.type === "applied" && !this.start.versions) continue;
      const taken = this.#sink.take(event);
      if (taken !== undefined) await taken;
      if (this.#over) return;
      if (event.type === "ready") this.last = event.change;
      if (event.type === "changes") this.last = event.changes.at(-1)?.change ?? this.last;
    }
    this.#delivering = false;
    if (joined !== null) this.last = joined;
    if (joined === null || this.#missed) this.#read();
  }

  announce(shown: ShownTables): void {
    this.#sink.announce?.(shown);
  }

  /** Delivers a broadcast, which goes to all subscribers that have caught up. */
  hear({ changes, applied, last }: RunResult): void {
    if (this.#delivering || this.#reading) {
      this.#missed = true;
      return;
    }
    if (changes?.type === "changes") {
      const next = (this.last ?? 0) + 1;
      assert(changes.changes[0]?.change === next, "a subscriber gets every change once, in order");
    }
    const taken = changes === null ? undefined : this.#sink.take(changes);
    this.last = last ?? this.last;
    const also = applied !== null && this.start.versions ? this.#sink.take(applied) : undefined;
    if (taken !== undefined || also !== undefined) void this.#awaitSink([taken, also]);
  }

  async #awaitSink(taken: readonly (void | Promise<void>)[]): Promise<void> {
    this.#delivering = true;
    for (const one of taken) await one;
    this.#delivering = false;
    if (this.#missed && !this.#over) this.#read();
  }

  /** Records that the live query process has exited. @returns false if the subscriber was already waiting to rejoin. */
  cutOff(): boolean {
    const isNews = !this.#isCutOff;
    this.#isCutOff = true;
    return isNews;
  }

  /** Resumes after a new process has taken over the subscription. */
  rejoin(subscription: number): void {
    this.#isCutOff = false;
    this.subscription = subscription;
    if (this.#delivering) this.#missed = true;
    else this.#read();
  }

  #read(): void {
    this.#reading = true;
    // `rejoin` reads again, and two replies would deliver the same events twice.
    if (!this.#isCutOff) this.#callbacks.read(this.last);
  }

  end(why: ServiceError): void {
    if (this.#over) return;
    this.stop();
    this.#sink.end(why);
  }

  stop(): void {
    if (this.#over) return;
    this.#over = true;
    this.#callbacks.over();
  }
}
