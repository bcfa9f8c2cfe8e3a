/**
 * Reader processes that are none: the real server of queries, in virtual time, behind pipes that take
 * any time, on cores that are taken. They are killed, end by themselves, and the thread that asks
 * them stands still now and then.
 */
import type { Rng } from "../../../../../core/base/rng.ts";
import type {
  ReaderAnswer,
  ReaderCommand,
} from "../../../../../runtime/engine/readers/messages.ts";
import type {
  ReaderEvents,
  ReaderHost,
  ReaderProcess,
} from "../../../../../runtime/engine/readers/reader-host.ts";
import { ReaderServer } from "../../../../../runtime/engine/readers/reader-server.ts";

interface Event {
  readonly atMs: number;
  readonly call: () => void;
  discarded: boolean;
}

export interface Weather {
  /** How often a step takes long. */
  readonly slow: number;
  /** How often a process ends by itself at a step. */
  readonly crash: number;
  /** 0: the schema stays. */
  readonly changes: number;
  /** The part of a core that an endless statement gets. Default: 1. */
  readonly share?: number;
}

/** Statements with this in them never end. */
export const endless = "/* endless */";

export class SimulatedReaders implements ReaderHost {
  readonly rng: Rng;
  readonly weather: Weather;
  readonly #events: Event[] = [];
  #nowMs = 1000;
  crashes = 0;

  constructor(rng: Rng, weather: Weather) {
    this.rng = rng;
    this.weather = weather;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  later(delayMs: number, call: () => void): () => void {
    const event = { atMs: this.#nowMs + Math.max(0, delayMs), call, discarded: false };
    this.#events.push(event);
    return () => {
      event.discarded = true;
    };
  }

  start(events: ReaderEvents): ReaderProcess {
    return new SimulatedReader(this, events);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.later(ms, resolve));
  }

  /** Mostly short, seldom very long. */
  delay(): number {
    const { rng } = this;
    return rng.unit() < this.weather.slow ? rng.below(400) : rng.unit() * 3;
  }

  /** Until `done`, or `untilMs` of virtual time. */
  async run(done: () => boolean, untilMs: number): Promise<void> {
    while (!done() && this.#nowMs < untilMs) {
      let next = -1;
      this.#events.forEach((event, i) => {
        if (next < 0 || event.atMs < (this.#events[next] as Event).atMs) next = i;
      });
      if (next < 0) return;
      const [event] = this.#events.splice(next, 1) as [Event];
      if (event.discarded) continue;
      this.#nowMs = Math.max(this.#nowMs, event.atMs);
      event.call();
      // What waits for promises goes on.
      for (let i = 0; i < 12; i++) await Promise.resolve();
    }
  }
}

class SimulatedReader implements ReaderProcess {
  readonly pid = 0;
  readonly #readers: SimulatedReaders;
  readonly #events: ReaderEvents;
  readonly #server: ReaderServer;
  readonly #inbox: ReaderCommand[] = [];
  #dead = false;
  /** It is at a step, and takes nothing in. */
  #busy = false;
  /** Its steps to come, as the server has them. */
  readonly #steps: ReaderCommand[] = [];
  readonly #cancelled = new Set<number>();
  #worked = 0;
  #inMs = 0;
  #outMs = 0;

  constructor(readers: SimulatedReaders, events: ReaderEvents) {
    this.#readers = readers;
    this.#events = events;
    this.#server = new ReaderServer(
      (answer) => this.#send(answer),
      (step) => this.#step(step),
    );
  }

  /** Frames arrive in their order. */
  send(command: ReaderCommand): void {
    this.#inMs = Math.max(this.#inMs, this.#readers.nowMs() + this.#readers.delay());
    this.#readers.later(this.#inMs - this.#readers.nowMs(), () => {
      if (this.#dead) return;
      this.#inbox.push(command);
      if (!this.#busy) this.#takeIn();
    });
  }

  kill(): void {
    if (this.#dead) return;
    this.#dead = true;
    this.#server.close();
    // What it had written still arrives, and then its end.
    this.#outMs = Math.max(this.#outMs, this.#readers.nowMs() + this.#readers.delay());
    this.#readers.later(this.#outMs - this.#readers.nowMs(), () => this.#events.ended());
  }

  workedMs(): number {
    return this.#worked;
  }

  #takeIn(): void {
    for (const command of this.#inbox.splice(0)) {
      if (command.type === "cancel") this.#cancelled.add(command.id);
      else this.#steps.push(command);
      this.#server.take(command);
    }
  }

  #step(step: () => void): void {
    const { weather, rng } = this.#readers;
    this.#busy = true;
    const command = this.#steps.shift();
    const isEndless = command?.type === "query" && command.sql.includes(endless);
    const tookMs = isEndless && !this.#cancelled.has(command.id) ? Infinity : this.#readers.delay();
    if (tookMs === Infinity) {
      // SQLite is at it for good, and all the while it works.
      const work = (): void => {
        this.#worked += 20 * (weather.share ?? 1);
        if (!this.#dead) this.#readers.later(20, work);
      };
      work();
      return;
    }
    this.#readers.later(tookMs, () => {
      if (this.#dead) return;
      this.#worked += tookMs;
      if (rng.unit() < weather.crash) {
        this.#readers.crashes++;
        this.kill();
        return;
      }
      this.#busy = false;
      step();
      this.#takeIn();
    });
  }

  #send(answer: ReaderAnswer): void {
    if (this.#dead) return;
    this.#outMs = Math.max(this.#outMs, this.#readers.nowMs() + this.#readers.delay());
    const frame = structuredClone(answer);
    this.#readers.later(this.#outMs - this.#readers.nowMs(), () => this.#events.answer(frame));
  }
}
