/** What the simulated and the real scenarios have in common. */

/** The lengths of the cuts. With 0 nothing is cut. */
export const cutSecs = [0, 1, 3, 5, 8, 15];
/** The cluster is quiet for this long, and up to a second more, before each cut. */
export const quietMs = 4000;
/** Node 0 writes a row this long after the cut begins. */
export const writeAfterMs = 100;

export function halvesOf(nodes: number): [number[], number[]] {
  const all = Array.from({ length: nodes }, (_, i) => i);
  return [all.slice(0, nodes >> 1), all.slice(nodes >> 1)];
}

/** One transaction of this many rows crosses the slow link. */
export const link = { bytesPerSec: 50_000, delayMs: 10, rows: 300, characters: 1000 } as const;

/** On the shared core, this many of each second's writes are timed. */
export const timedPerSec = 5;

export interface Measured {
  readonly ms: readonly number[];
  /** How much of the scarce resource was used: kB on the link for each transaction, or per cent of the core. */
  readonly used?: number;
}
