/**
 * Malformed bytes. Thrown by readers and caught in one place (`core/wire/envelope.ts`), where it becomes a counted,
 * tagged result.
 */
export class WireError extends Error {
  override name = "WireError";
}
