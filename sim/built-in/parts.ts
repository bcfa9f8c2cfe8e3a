/** Pieces that several built-in scenarios share. */

/** `count` numbers from `from`. */
export function range(from: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => from + i);
}

/** The nodes in two halves; the first has one more if their number is odd. */
export function halves(nodes: number): [number[], number[]] {
  const first = Math.ceil(nodes / 2);
  return [range(0, first), range(first, nodes - first)];
}

/** Steady random writes to the default table. */
export function writes(toMs: number, ratePerSec: number, more: object = {}): object {
  return { kind: "random", fromMs: 0, toMs, ratePerSec, ...more };
}

/** A network of one region with a little loss and duplication. */
export const ordinaryNetwork = { latencyMs: { min: 1, max: 20 }, loss: 0.01, duplicate: 0.001 };

/** A run on the ordinary network, with random writes from its start to its end. */
export function steadyWrites(durationMs: number, ratePerSec: number): object {
  return { durationMs, network: ordinaryNetwork, workload: [writes(durationMs, ratePerSec)] };
}
