/** A broken invariant is a bug in this program. The message is the condition that was expected. Not for invalid input. */
export class InvariantError extends Error {
  override name = "InvariantError";
}

export function assert(condition: boolean, expected: string): asserts condition {
  if (!condition) throw new InvariantError(expected);
}

/** The default case of an exhaustive switch: a missing case is a type error here. */
export function unreachable(value: never): never {
  throw new InvariantError(`unreachable case: ${JSON.stringify(value)}`);
}
