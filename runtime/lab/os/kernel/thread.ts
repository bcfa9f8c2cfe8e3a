/**
 * A simulated thread: an event loop on virtual time. A turn (one callback with its ticks and promise jobs) runs uninterrupted, and
 * adds up the virtual time that it takes. Its messages leave at the time reached so far, and incoming ones wait until it ends.
 */
import { assert } from "../../../../core/base/assert.ts";
import type { Rng } from "../../../../core/base/rng.ts";
import { costs } from "./costs.ts";
import type { Machine } from "./machine.ts";
import type { Process } from "./process.ts";
import type { Scheduler } from "./scheduler.ts";
import { abortTurns, inContext, runTurn, type Uncaught } from "./turns.ts";

/**
 * Unwinds the code of a thread that must not go on, as after `process.exit`. The code may catch it, but each further system call
 * throws it again.
 */
export const halted: Error = new Error("the simulated thread has halted");

let current: Thread | null = null;

/** The thread whose turn it is. */
export function running(): Thread {
  assert(current !== null, "the simulated system is called from a simulated thread");
  return current;
}

/** As `running`; null between turns. */
export function runningOrNull(): Thread | null {
  return current;
}

/** As `running`, for a call with an effect that others could see at once. @throws if the thread has halted */
export function acting(): Thread {
  const thread = running();
  if (thread.hasHalted) throw halted;
  return thread;
}

/** Call when a watchdog has aborted the simulation. @returns the thread whose turn it was */
export function abortTurn(): Thread | null {
  const thread = current;
  if (thread === null) return null;
  thread.loop?.leave();
  thread.halt();
  current = null;
  abortTurns();
  return thread;
}

/** Hooks that run around each turn of a thread that belongs to a user's program. */
export interface EventLoop {
  enter(): void;
  leave(): void;
  /** Called when nothing keeps the thread alive. It may give the thread more work. */
  beforeExit(): void;
  exit(): void;
}

/** A timer or a socket, as libuv sees it: it keeps its thread alive while it is active and has a reference. */
export class Handle {
  readonly #thread: Thread;
  #isActive = false;
  #hasRef = true;

  constructor(thread: Thread) {
    this.#thread = thread;
  }

  get hasRef(): boolean {
    return this.#hasRef;
  }

  setActive(isActive: boolean): void {
    if (this.#hasRef) this.#thread.handles += Number(isActive) - Number(this.#isActive);
    this.#isActive = isActive;
  }

  setRef(hasRef: boolean): void {
    if (this.#isActive) this.#thread.handles += Number(hasRef) - Number(this.#hasRef);
    this.#hasRef = hasRef;
  }
}

export class Thread {
  readonly process: Process;
  readonly machine: Machine;
  readonly rng: Rng;
  readonly startedUs: number;
  /** The time that its turns have taken. */
  workedUs = 0;
  /** Gets an exception or rejection that nothing has handled. */
  uncaught: Uncaught;
  beforeTurn: (() => void) | null = null;
  /** Null for the threads of a node, which end by themselves. */
  loop: EventLoop | null = null;
  /** How many handles and posted callbacks keep it alive. */
  handles = 0;
  readonly #scheduler: Scheduler;
  readonly #waiting: (() => void)[] = [];
  readonly #resources = new Set<() => void>();
  #busyUntilUs = 0;
  #haltedUs = Infinity;
  #isSpinning = false;
  #isWakeDue = false;

  constructor(process: Process, rng: Rng) {
    this.process = process;
    this.machine = process.machine;
    this.rng = rng;
    this.#scheduler = process.machine.scheduler;
    this.startedUs = this.#scheduler.nowUs;
    this.uncaught = (error) => process.crash(error);
  }

  /** Within a turn, the time that the turn has reached. */
  get nowUs(): number {
    return current === this ? this.#busyUntilUs : this.#scheduler.nowUs;
  }

  get hasHalted(): boolean {
    return this.#haltedUs !== Infinity;
  }

  /** Its processor time, as `/proc` reports it. A blocked thread still wakes now and then, so 0.01% of the elapsed time is added. */
  get ranUs(): number {
    const { nowUs } = this.#scheduler;
    const untilUs = this.process.isStopped ? this.startedUs : nowUs;
    const spunUs = this.#isSpinning ? Math.max(0, untilUs - this.#haltedUs) : 0;
    return this.workedUs + spunUs + (Math.min(nowUs, this.#busyUntilUs) - this.startedUs) / 1e4;
  }

  /** Adds processor time to the current turn. */
  work(us: number): void {
    const slowedUs = Math.ceil(us * this.machine.slowFactor);
    this.workedUs += slowedUs;
    this.#busyUntilUs += slowedUs;
  }

  /** Adds waiting time to the current turn, without using the processor. */
  block(us: number): void {
    this.#busyUntilUs += Math.ceil(us);
  }

  /** Gives `callback` a turn, no sooner than after `afterUs`. */
  post(callback: () => void, afterUs = 0): void {
    if (this.hasHalted) return;
    const bound = current === this ? inContext(callback) : callback;
    const turn = (): void => {
      this.handles--;
      bound();
    };
    this.handles++;
    this.#scheduler.at(this.nowUs + afterUs, () => this.deliver(turn));
  }

  /** Gives `callback` a turn now, or queues it if the thread is not free. Only for events of the scheduler. */
  deliver(callback: () => void): void {
    if (this.hasHalted) return;
    if (this.#waiting.length === 0 && this.#isFree) this.#run(callback);
    else {
      this.#waiting.push(callback);
      this.wake();
    }
  }

  /** Schedules an effect, such as a send, for the virtual time that the turn has reached. It is dropped if the thread dies first. */
  output(effect: () => void): void {
    if (this.hasHalted) return;
    const atUs = this.nowUs;
    this.#scheduler.at(atUs, () => {
      if (atUs <= this.#haltedUs) effect();
    });
  }

  /** Runs the next queued callback. Call when the thread may have become free. */
  wake(): void {
    if (this.#isWakeDue || this.#waiting.length === 0 || this.process.isStopped) return;
    this.#isWakeDue = true;
    this.#scheduler.at(this.#busyUntilUs, () => {
      this.#isWakeDue = false;
      const next = this.#isFree ? this.#waiting.shift() : undefined;
      if (next !== undefined) this.#run(next);
      this.wake();
    });
  }

  /** Has `release` called when the thread ends. @returns a function that cancels this */
  hold(release: () => void): () => void {
    this.#resources.add(release);
    return () => void this.#resources.delete(release);
  }

  /** The thread does nothing more, but keeps its files, locks and connections. */
  halt(): void {
    this.#haltedUs = Math.min(this.#haltedUs, this.nowUs);
    this.#waiting.length = 0;
  }

  /** As `halt`, for an endless loop. */
  spin(): void {
    this.halt();
    this.#isSpinning = true;
  }

  /** Halts the thread, and releases what it holds. */
  end(): void {
    this.halt();
    this.#scheduler.at(this.nowUs, () => {
      this.#busyUntilUs = 0;
      // In a turn, because Node.js frees its HTTP parsers only when their sockets report the close.
      for (const release of this.#resources) this.#run(release);
      this.#resources.clear();
    });
  }

  get #isFree(): boolean {
    return this.#busyUntilUs <= this.#scheduler.nowUs && !this.process.isStopped;
  }

  #run(callback: () => void): void {
    this.#busyUntilUs = this.#scheduler.nowUs;
    this.work(costs.turnUs);
    // oxlint-disable-next-line typescript/no-this-alias -- the point of `current`
    current = this;
    try {
      this.beforeTurn?.();
      if (this.loop === null) runTurn(callback, this.#failed, false);
      else this.#runIn(this.loop, callback);
    } finally {
      current = null;
    }
  }

  #runIn(loop: EventLoop, callback: () => void): void {
    const isIdle = (): boolean => this.handles === 0 && !this.hasHalted;
    const turn = (work: () => void): void => {
      loop.enter();
      try {
        // A program that has ended must not hear that its sockets close.
        runTurn(work, this.#failed, true, () => this.hasHalted);
      } finally {
        loop.leave();
      }
    };
    turn(callback);
    if (isIdle()) turn(() => loop.beforeExit());
    if (isIdle()) turn(() => loop.exit());
  }

  readonly #failed: Uncaught = (error, promise) => {
    if (!this.hasHalted) this.uncaught(error, promise);
  };
}
