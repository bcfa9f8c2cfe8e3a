/**
 * A hybrid-logical-clock timestamp (Kulkarni, Demirbas, Madappa, Avva, Leone, OPODIS 2014):
 * 48-bit milliseconds since 1970 and a 16-bit counter. All cells of one version share one timestamp
 * object, so equality by reference is a fast path.
 */
export interface Hlc {
  readonly ms: number;
  readonly counter: number;
}

/** The start of 2020: earlier than any write. A wall clock that shows less has lost its setting. */
export const earliestMs = 1_577_836_800_000;

export function compareHlc(a: Hlc, b: Hlc): number {
  return a.ms !== b.ms ? a.ms - b.ms : a.counter - b.counter;
}

/** Formats a timestamp as 16 hex digits, which sort as text in timestamp order. */
export function formatHlc(timestamp: Hlc): string {
  return (
    timestamp.ms.toString(16).padStart(12, "0") + timestamp.counter.toString(16).padStart(4, "0")
  );
}
