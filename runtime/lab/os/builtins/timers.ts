/** Replaces Node.js's timers for simulated programs. They run on virtual time, on the simulated thread that started them. */
import { promisify } from "node:util";
import { requireFunction } from "../kernel/errors.ts";
import { Handle, running, type Thread } from "../kernel/thread.ts";
import { inContext } from "../kernel/turns.ts";

type Callback = (...args: unknown[]) => void;

interface SleepOptions {
  readonly signal?: AbortSignal;
  readonly ref?: boolean;
}

const maxDelayMs = 2 ** 31 - 1;

/** The timers that a program has converted to numbers. */
const numbered = new WeakMap<Thread, Timer[]>();

/** A `Timeout` or an `Immediate`. */
export class Timer {
  readonly #thread = running();
  readonly #handle = new Handle(this.#thread);
  readonly #delayUs: number;
  readonly #repeats: boolean;
  #callback: (() => void) | null;
  #dueUs = 0;
  #isScheduled = false;
  #number = 0;

  constructor(callback: () => void, delayMs: number, repeats = false) {
    this.#callback = inContext(callback);
    this.#delayUs = Math.ceil((delayMs * 1000) / this.#thread.machine.clock.rate);
    this.#repeats = repeats;
    this.refresh();
  }

  refresh(): this {
    this.#dueUs = this.#thread.nowUs + this.#delayUs;
    this.#handle.setActive(this.#callback !== null);
    if (!this.#isScheduled) this.#schedule();
    return this;
  }

  close(): this {
    this.#callback = null;
    this.#handle.setActive(false);
    return this;
  }

  ref(): this {
    this.#handle.setRef(true);
    return this;
  }

  unref(): this {
    this.#handle.setRef(false);
    return this;
  }

  hasRef(): boolean {
    return this.#handle.hasRef;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  [Symbol.toPrimitive](): number {
    if (!numbered.has(this.#thread)) numbered.set(this.#thread, []);
    return (this.#number ||= (numbered.get(this.#thread) as Timer[]).push(this));
  }

  #schedule(): void {
    const thread = this.#thread;
    this.#isScheduled = true;
    thread.machine.scheduler.at(this.#dueUs, () => {
      if (this.#callback !== null) thread.deliver(() => this.#fire());
    });
  }

  #fire(): void {
    // The timer has been refreshed since it was scheduled, so it is not due yet.
    if (this.#dueUs > this.#thread.nowUs) return this.#schedule();
    this.#isScheduled = false;
    if (this.#repeats) this.refresh();
    else this.#handle.setActive(false);
    this.#callback?.();
  }
}

/** As in Node.js, a delay that is out of range becomes 1 ms. */
function wholeMs(ms = 1): number {
  return ms >= 1 && ms <= maxDelayMs ? Math.trunc(ms) : 1;
}

function start(callback: Callback, args: unknown[], delayMs: number, repeats = false): Timer {
  requireFunction(callback);
  const timer: Timer = new Timer(() => callback.apply(timer, args), delayMs, repeats);
  return timer;
}

function clear(timer?: Timer | number | null): void {
  if (timer instanceof Timer) timer.close();
  else if (timer) numbered.get(running())?.[timer - 1]?.close();
}

export const timers = {
  setTimeout: (callback: Callback, ms?: number, ...args: unknown[]): Timer =>
    start(callback, args, wholeMs(ms)),
  setInterval: (callback: Callback, ms?: number, ...args: unknown[]): Timer =>
    start(callback, args, wholeMs(ms), true),
  setImmediate: (callback: Callback, ...args: unknown[]): Timer => start(callback, args, 0),
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
};

function abortError(signal?: AbortSignal): Error {
  const error = new Error("The operation was aborted", { cause: signal?.reason });
  return Object.assign(error, { name: "AbortError", code: "ABORT_ERR" });
}

function after<T>(ms: number, value: T, { signal, ref = true }: SleepOptions = {}): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      timer.close();
      reject(abortError(signal));
    };
    const timer = new Timer(() => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    }, ms);
    if (!ref) timer.unref();
    if (signal?.aborted === true) abort();
    else signal?.addEventListener("abort", abort, { once: true });
  });
}

export function sleep<T = void>(ms: number, value?: T, options?: SleepOptions): Promise<T> {
  return after(wholeMs(ms), value as T, options);
}

function immediate(value?: unknown, options?: SleepOptions): Promise<unknown> {
  return after(0, value, options);
}

/** `setInterval` of `node:timers/promises`. Intervals that elapse while the consumer is busy are yielded afterwards. */
async function* every<T>(ms: number, value: T, options: SleepOptions = {}): AsyncGenerator<T> {
  const { signal, ref = true } = options;
  let due = 0;
  let wake = (): void => {};
  const abort = (): void => {
    timer.close();
    wake();
  };
  const timer = timers.setInterval(() => {
    due++;
    wake();
  }, ms);
  if (!ref) timer.unref();
  signal?.addEventListener("abort", abort);
  try {
    for (;;) {
      if (signal?.aborted === true) throw abortError(signal);
      if (due === 0) await new Promise<void>((resolve) => (wake = resolve));
      for (; due > 0; due--) yield value;
    }
  } finally {
    timer.close();
    signal?.removeEventListener("abort", abort);
  }
}

Object.assign(timers.setTimeout, { [promisify.custom]: sleep });
Object.assign(timers.setImmediate, { [promisify.custom]: immediate });

export const timerPromises: object = {
  setTimeout: sleep,
  setImmediate: immediate,
  setInterval: every,
  scheduler: {
    wait: (ms: number, options?: SleepOptions) => sleep(ms, undefined, options),
    yield: () => immediate(),
  },
};

export function timeoutSignal(ms: number): AbortSignal {
  const controller = new AbortController();
  const reason = "The operation was aborted due to timeout";
  timers.setTimeout(() => controller.abort(new DOMException(reason, "TimeoutError")), ms).unref();
  return controller.signal;
}
