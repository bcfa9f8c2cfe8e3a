/**
 * Shares a thread's time among clients: work that can wait runs in slices, and the event loop serves other clients between them.
 * `TaskQueue` is for many small tasks, `TimeSlice` for one long loop.
 */
import { FairQueue } from "./fair-queue.ts";

/** How long all of a thread's queues together may run in one turn of the event loop. */
const sliceMs = 4;
/** The slice length while connections keep arriving. */
const shortSliceMs = 0.1;

/** The queues that have a backlog. They share a slice equally. */
const backlogged = new Set<TaskQueue>();
let accepted = 0;

/**
 * Call for each accepted connection. Node.js accepts one per turn of the event loop, so a client behind a burst of
 * connections waits one turn for each of them. Queues keep those turns short.
 */
export function noteConnection(): void {
  accepted++;
}

/** @returns a function that reports whether a connection has been accepted since its last call. */
export function watchConnections(): () => boolean {
  let seen = accepted;
  return () => {
    const before = seen;
    seen = accepted;
    return seen > before;
  };
}

export interface TaskQueueOptions {
  /** Runs one task per turn. For tasks that only start their work, so that its cost cannot be measured here. */
  readonly onePerTurn?: boolean;
  /** How long the next turn's tasks must wait. Timers count whole ms, so less than 1 only skips a turn. */
  readonly delayMs?: () => number;
}

/** Runs tasks for a slice of each turn of the event loop. Groups take turns; within a group, the oldest task is first. */
export class TaskQueue {
  readonly #waiting = new FairQueue<() => void>();
  readonly #onePerTurn: boolean;
  readonly #delayMs: () => number;
  readonly #areConnectionsArriving = watchConnections();
  /** When this turn's slice ends; null if no next turn is scheduled. */
  #endMs: number | null = null;
  #delay: NodeJS.Timeout | null = null;

  constructor({ onePerTurn = false, delayMs = () => 0 }: TaskQueueOptions = {}) {
    this.#onePerTurn = onePerTurn;
    this.#delayMs = delayMs;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** Runs the task at once if its turn allows, otherwise later. */
  run(task: () => void, group = ""): void {
    if (this.take()) task();
    else this.defer(task, group);
  }

  /** Whether the caller may do one task's work right now. If not, the caller should pass the task to `defer`. */
  take(): boolean {
    if (this.#waiting.size > 0) return false;
    if (this.#endMs !== null) return performance.now() < this.#endMs;
    if (this.#delayMs() > 0) return false;
    this.#begin(sliceMs);
    return true;
  }

  /** Runs the task in a later turn. */
  defer(task: () => void, group = ""): void {
    this.#waiting.push(task, group);
    if (this.#endMs === null && this.#delay === null) this.#begin(0);
  }

  /** Ends a delay early, because `delayMs` may have changed. */
  wake(): void {
    if (this.#delay === null) return;
    clearTimeout(this.#delay);
    this.#delay = null;
    this.#begin(0);
  }

  clear(): void {
    this.#waiting.clear();
    this.wake();
  }

  #begin(ms: number): number {
    setImmediate(() => this.#turn());
    const share = this.#onePerTurn ? 0 : ms / Math.max(1, backlogged.size);
    return (this.#endMs = performance.now() + share);
  }

  #turn(): void {
    this.#endMs = null;
    this.#delay = null;
    backlogged.delete(this);
    if (this.#waiting.size === 0) return;
    const delayMs = this.#delayMs();
    if (delayMs >= 1) this.#delay = setTimeout(() => this.#turn(), delayMs);
    else if (delayMs > 0) this.#begin(0);
    else {
      if (!this.#onePerTurn) backlogged.add(this);
      const endMs = this.#begin(this.#areConnectionsArriving() ? shortSliceMs : sliceMs);
      do this.#waiting.shift()?.();
      while (this.#waiting.size > 0 && performance.now() < endMs);
    }
  }
}

/** Long loops that have yielded. One resumes per turn, so many of them delay other clients no more than one does. */
const yielded = new TaskQueue({ onePerTurn: true });

const messages = new TaskQueue();

/**
 * Await before the work for a client's message. Hundreds of connections may each have a costly one ready in the same
 * turn of the event loop, and those that miss its slice get a later turn.
 */
export async function turn(): Promise<void> {
  // Node.js finishes what one immediate has resumed before it runs the next, so each sees the time that is left.
  while (!messages.take()) await new Promise((resolve) => setImmediate(resolve));
}

const gathered: (() => void)[] = [];
/** The callers of `gatherInput` that are being resumed in this turn (a batch), then `afterBatch`'s callbacks; otherwise null. */
let batch: (() => void)[] | null = null;

/**
 * Resolves once this turn's sockets have all been read. The callers then resume one after another, with no I/O between
 * them, so their queries can share a snapshot.
 */
export function gatherInput(): Promise<void> {
  if (gathered.length === 0) setImmediate(() => runBatch((batch = gathered.splice(0)), 0));
  return new Promise((resolve) => gathered.push(resolve));
}

function runBatch(steps: readonly (() => void)[], at: number): void {
  const step = steps[at];
  if (step === undefined) batch = null;
  // A tick that a microtask schedules follows all microtasks, so `turn` sees what each caller has spent.
  else void Promise.resolve().then(() => process.nextTick(runBatch, steps, at + 1));
  step?.();
}

export const isInBatch = (): boolean => batch !== null;

/** Calls back after the running batch, if there is one, and before any socket is read again. */
export function afterBatch(callback: () => void): void {
  if (batch === null) process.nextTick(callback);
  else batch.push(callback);
}

/** For a long loop: `if (slice.isOver) await slice.next()` after each step. */
export class TimeSlice {
  #sinceMs = performance.now();

  get isOver(): boolean {
    return performance.now() - this.#sinceMs > sliceMs;
  }

  /** Yields to the event loop, then starts the next slice. */
  async next(): Promise<void> {
    await new Promise<void>((resolve) => yielded.defer(resolve));
    this.#sinceMs = performance.now();
  }
}
