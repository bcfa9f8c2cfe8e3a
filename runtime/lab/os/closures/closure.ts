/**
 * Runs a simulated program that a test gives as a function rather than as a file. The function has closed over the real Node.js
 * and cannot be recompiled, so the real globals and modules are redirected to the simulated ones while it runs.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { runningOrNull, type Thread } from "../kernel/thread.ts";
import { type NodeJs, nodeJsOf } from "../user/node-js.ts";

const threads = new WeakSet<Thread>();
const origin = new AsyncLocalStorage<boolean>();

/** Call in the thread's first turn (one run of its event loop). */
export function runClosure<T>(thread: Thread, work: () => T): T {
  threads.add(thread);
  return origin.run(true, work);
}

/** Call when a watchdog has aborted a function, which has left its context entered. */
export function leaveClosure(): void {
  origin.enterWith(false);
}

/** The simulated Node.js of the program that is running now, if that program was given as a function. */
export function runningClosure(): NodeJs | undefined {
  const thread = runningOrNull();
  return thread !== null && threads.has(thread) ? nodeJsOf(thread) : undefined;
}

/** Whether a function goes on outside the simulation, because it has awaited something real. */
export function hasEscaped(): boolean {
  return runningOrNull() === null && origin.getStore() === true;
}
