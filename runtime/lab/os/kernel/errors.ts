/** Makes the errors that the simulated operating system gives to programs: failed system calls, and features that it lacks. */
import { runningOrNull } from "./thread.ts";

/** An error as Node.js reports a failed system call. */
export function systemError(code: string, syscall: string, detail = ""): NodeJS.ErrnoException {
  return Object.assign(new Error(`${syscall} ${code} ${detail}`.trim()), { code, syscall });
}

/** Node.js's error for an argument that should have been a function. */
export function requireFunction(callback: unknown): void {
  if (typeof callback === "function") return;
  const error = new TypeError('The "callback" argument must be of type function');
  throw Object.assign(error, { code: "ERR_INVALID_ARG_TYPE" });
}

/** The error for something that would reach the real machine. */
export function refusal(what: string, remedy = ""): NodeJS.ErrnoException {
  const message = `${what} is not available on a simulated host${remedy && `; ${remedy}`}`;
  const error = Object.assign(new Error(message), { code: "ERR_NOT_SIMULATED" });
  runningOrNull()?.process.options.refused?.(error);
  return error;
}

/** Makes a stub that throws, to replace a function that would reach the real machine. */
export function notSimulated(what: string, remedy?: string): () => never {
  // Not an arrow function, since it may stand for a class.
  return function () {
    throw refusal(what, remedy);
  };
}
