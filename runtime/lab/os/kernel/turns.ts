/**
 * Runs a callback with all the ticks and promise jobs that it causes, synchronously. Whatever a simulated thread begins
 * is then over before another thread runs, so shared code can always tell whose turn it is.
 */
import { ScenarioError } from "../../../../sim/scenario/json-reader.ts";

/** The only way that Node.js has to empty the microtask queue synchronously. Its documentation deprecates it (DEP0134). */
export const drainName = "_tickCallback";

export function findDrain(): (() => void) | undefined {
  return Reflect.get(process, drainName) as (() => void) | undefined;
}

const drainMicrotasks = findDrain();
let ticks: (() => void)[] = [];
let failed: (error: unknown) => void = () => {};

/** `process.nextTick` within a turn. */
export function nextTick(callback: (...args: unknown[]) => void, ...args: unknown[]): void {
  ticks.push(args.length === 0 ? callback : () => callback(...args));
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
  process.on("unhandledRejection", (reason) => failed(reason));
  Reflect.set(process, "nextTick", nextTick);
  try {
    return work();
  } finally {
    ticks = [];
    failed = () => {};
    Reflect.set(process, "nextTick", realNextTick);
    process.removeAllListeners("unhandledRejection");
    for (const listener of listeners) process.on("unhandledRejection", listener);
  }
}

/** @param uncaught gets each exception and each rejection that nothing handles */
export function runTurn(callback: () => void, uncaught: (error: unknown) => void): void {
  failed = uncaught;
  ticks.push(callback);
  while (ticks.length > 0) {
    // The loop also takes the ticks that are added while it runs.
    for (const tick of ticks) {
      try {
        tick();
      } catch (error) {
        uncaught(error);
      }
    }
    ticks = [];
    drainMicrotasks?.();
  }
}
