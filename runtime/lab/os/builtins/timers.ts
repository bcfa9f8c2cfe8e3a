/** Node.js's timers, on the virtual time of the running thread. */
import { running } from "../kernel/thread.ts";

type Callback = (...args: unknown[]) => void;

const maxDelayMs = 2 ** 31 - 1;

/** A `Timeout` or an `Immediate`. A simulated process never ends for lack of work, so `unref` changes nothing. */
export class Timer {
  readonly #thread = running();
  readonly #delayUs: number;
  readonly #repeats: boolean;
  #callback: (() => void) | null;
  #dueUs = 0;
  #isScheduled = false;

  constructor(callback: () => void, delayMs: number, repeats = false) {
    this.#callback = callback;
    this.#delayUs = Math.ceil((delayMs * 1000) / this.#thread.machine.clock.rate);
    this.#repeats = repeats;
    this.refresh();
  }

  refresh(): this {
    this.#dueUs = this.#thread.nowUs + this.#delayUs;
    if (!this.#isScheduled) this.#schedule();
    return this;
  }

  close(): this {
    this.#callback = null;
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  #schedule(): void {
    const thread = this.#thread;
    this.#isScheduled = true;
    thread.machine.scheduler.at(this.#dueUs, () => {
      if (this.#callback !== null) thread.deliver(() => this.#fire());
    });
  }

  #fire(): void {
    // It has been refreshed since it was scheduled.
    if (this.#dueUs > this.#thread.nowUs) return this.#schedule();
    this.#isScheduled = false;
    if (this.#repeats) this.refresh();
    this.#callback?.();
  }
}

/** Node.js takes any delay that it cannot keep for 1 ms. */
function wholeMs(ms = 1): number {
  return ms >= 1 && ms <= maxDelayMs ? Math.trunc(ms) : 1;
}

function clear(timer?: Timer | null): void {
  timer?.close();
}

export const timers = {
  setTimeout: (callback: Callback, ms?: number, ...args: unknown[]): Timer =>
    new Timer(() => callback(...args), wholeMs(ms)),
  setInterval: (callback: Callback, ms?: number, ...args: unknown[]): Timer =>
    new Timer(() => callback(...args), wholeMs(ms), true),
  setImmediate: (callback: Callback, ...args: unknown[]): Timer =>
    new Timer(() => callback(...args), 0),
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
};

/** `setTimeout` of `node:timers/promises`. */
export function sleep<T = void>(
  ms: number,
  value?: T,
  { signal }: { readonly signal?: AbortSignal } = {},
): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => {
      timer.close();
      const error = new Error("The operation was aborted", { cause: signal?.reason });
      reject(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
    };
    const timer = new Timer(() => {
      signal?.removeEventListener("abort", abort);
      resolve(value as T);
    }, wholeMs(ms));
    if (signal?.aborted === true) abort();
    else signal?.addEventListener("abort", abort, { once: true });
  });
}

export const timerPromises = {
  setTimeout: sleep,
  setImmediate: (value?: unknown): Promise<unknown> =>
    new Promise((resolve) => void new Timer(() => resolve(value), 0)),
};

/** `AbortSignal.timeout`. */
export function timeoutSignal(ms: number): AbortSignal {
  const controller = new AbortController();
  timers.setTimeout(() => {
    controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError"));
  }, ms);
  return controller.signal;
}
