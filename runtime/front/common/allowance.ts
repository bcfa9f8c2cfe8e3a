/**
 * Bounds the CPU time that one message may take on the thread that serves all clients. A front end spends from an *allowance*
 * (budget) before each step whose cost the client controls. Work that exceeds it goes to another process, or is refused.
 */

/** The slowest parsers read this much in some tens of milliseconds. */
export const allowedBytes = 64 * 1024;

export class OverAllowance extends Error {
  override name = "OverAllowance";
}

export class Allowance {
  readonly #bytes: number;
  spent = 0;

  constructor(bytes = allowedBytes) {
    this.#bytes = bytes;
  }

  /** @param bytes the cost, as the length of a text that takes as long to parse @throws OverAllowance */
  spend(bytes: number): void {
    if ((this.spent += bytes) > this.#bytes) throw new OverAllowance();
  }
}

/** For a process that serves no clients, and can be ended. */
export const unlimited = new Allowance(Infinity);

/** Runs `here` with a new allowance, and `otherwise` if it exceeds that. */
export function withinAllowance<A, B>(
  here: (allowance: Allowance) => A,
  otherwise: () => B,
): A | B {
  try {
    return here(new Allowance());
  } catch (error) {
    if (error instanceof OverAllowance) return otherwise();
    throw error;
  }
}
