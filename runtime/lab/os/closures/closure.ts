/**
 * A program that is a function. It is a closure of the test's file, which has imported the real Node.js, and cannot be
 * compiled anew. So the real globals and modules lead to the simulated ones while it has its turn.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { runningOrNull, type Thread } from "../kernel/thread.ts";
import { type NodeJs, nodeJsOf } from "../user/node-js.ts";

const threads = new WeakSet<Thread>();
const origin = new AsyncLocalStorage<boolean>();

/** Call in the first turn of a thread. */
export function runClosure<T>(thread: Thread, work: () => T): T {
  threads.add(thread);
  return origin.run(true, work);
}

/** Call when a watchdog has aborted a function, which has left its context entered. */
export function leaveClosure(): void {
  origin.enterWith(false);
}

/** Undefined unless a function has its turn. */
export function runningClosure(): NodeJs | undefined {
  const thread = runningOrNull();
  return thread !== null && threads.has(thread) ? nodeJsOf(thread) : undefined;
}

/** Whether a function goes on outside the simulation, because it has awaited something real. */
export function hasEscaped(): boolean {
  return runningOrNull() === null && origin.getStore() === true;
}
