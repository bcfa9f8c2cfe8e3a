/** The errors of the simulated system. */

/** An error as Node.js reports a failed system call. */
export function systemError(code: string, syscall: string, detail = ""): NodeJS.ErrnoException {
  return Object.assign(new Error(`${syscall} ${code} ${detail}`.trim()), { code, syscall });
}

/** For a function that would reach the real machine. */
export function notSimulated(what: string): () => never {
  // Not an arrow function, since it may stand for a class.
  return function () {
    throw new Error(`${what} is not available on a simulated host`);
  };
}

/**
 * Unwinds the code of a thread that must not go on, as after `process.exit`. The code may catch it, but each further call
 * of the system throws it again.
 */
export const halted: Error = new Error("the simulated thread has halted");
