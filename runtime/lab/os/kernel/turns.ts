/**
 * Runs a "turn" of a simulated thread: a callback and all the ticks and promise jobs that it causes, synchronously. Whatever a
 * simulated thread begins is then over before another thread runs, so shared code can always tell whose turn it is.
 */
import { AsyncResource } from "node:async_hooks";
import { ScenarioError } from "../../../../sim/scenario/json-reader.ts";

/** The only way that Node.js has to empty the microtask queue synchronously. Its documentation deprecates it (DEP0134). */
export const drainName = "_tickCallback";

export function findDrain(): (() => void) | undefined {
  return Reflect.get(process, drainName) as (() => void) | undefined;
}

const drainMicrotasks = findDrain();
let ticks: (() => void)[] = [];
let failed: Uncaught = () => {};
let keepsContexts = false;
let endTurns = (): void => {};

/** Gets an exception that nothing has caught, or the reason of a rejected promise that nothing handles. */
export type Uncaught = (error: unknown, promise?: Promise<unknown>) => void;

/** Binds a callback to the present values of all `AsyncLocalStorage`, if the running thread may have any. */
export function inContext<Args extends unknown[]>(
  callback: (...args: Args) => void,
): (...args: Args) => void {
  if (!keepsContexts) return callback;
  const context = new AsyncResource("Callback");
  return (...args) => context.runInAsyncScope(callback, undefined, ...args);
}

/** `process.nextTick` within a turn. */
export function nextTick(callback: (...args: unknown[]) => void, ...args: unknown[]): void {
  ticks.push(inContext(args.length === 0 ? callback : () => callback(...args)));
}

/**
 * Calls `work`, which may call `runTurn`. Node.js's streams get our queue of ticks meanwhile, since an exception from its
 * own queue would end the real process.
 * @throws ScenarioError if called from a microtask, where V8 does not empty the queue
 */
export function withTurns<T>(work: () => T): T {
  let isDrained = false;
  void Promise.resolve().then(() => (isDrained = true));
  drainMicrotasks?.();
  if (!isDrained)
    throw new ScenarioError("wholeNodes", "call the run within allowAwait, on Node.js 24 or 26");
  const realNextTick: unknown = Reflect.get(process, "nextTick");
  const listeners = process.listeners("unhandledRejection");
  process.removeAllListeners("unhandledRejection");
  process.on("unhandledRejection", (reason, promise) => nextTick(() => failed(reason, promise)));
  Reflect.set(process, "nextTick", nextTick);
  endTurns = () => {
    endTurns = () => {};
    ticks = [];
    failed = () => {};
    keepsContexts = false;
    Reflect.set(process, "nextTick", realNextTick);
    process.removeAllListeners("unhandledRejection");
    for (const listener of listeners) process.on("unhandledRejection", listener);
  };
  try {
    return work();
  } finally {
    endTurns();
  }
}

/** Call when a watchdog has aborted a turn, which skips every `finally` on the stack. */
export function abortTurns(): void {
  endTurns();
  // Node.js would abort on finding an `AsyncResource` still entered. Only a handled fatal error makes it discard them.
  process.setUncaughtExceptionCaptureCallback(() => {});
  (Reflect.get(process, "_fatalException") as (error: Error) => void)(new Error("aborted"));
  process.setUncaughtExceptionCaptureCallback(null);
}

/**
 * @param hasContexts whether the thread may use `AsyncLocalStorage`, which makes each callback slower
 * @param isOver drops the remaining ticks
 */
export function runTurn(
  callback: () => void,
  uncaught: Uncaught,
  hasContexts: boolean,
  isOver?: () => boolean,
): void {
  failed = uncaught;
  keepsContexts = hasContexts;
  nextTick(callback);
  while (ticks.length > 0) {
    // The loop also takes the ticks that are added while it runs.
    for (const tick of ticks) {
      try {
        tick();
      } catch (error) {
        uncaught(error);
      }
      if (isOver?.() === true) break;
    }
    ticks = [];
    drainMicrotasks?.();
    if (isOver?.() === true) ticks = [];
  }
}
