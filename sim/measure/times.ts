import type { Times } from "./result.ts";

/** Percentiles by nearest rank, of durations in microseconds. */
export function timesOf(us: number[]): Times {
  const sorted = us.sort((a, b) => a - b).map((one) => one / 1000);
  const rank = (share: number) => sorted[Math.ceil(share * sorted.length) - 1] ?? null;
  return { medianMs: rank(0.5), p99Ms: rank(0.99), maxMs: rank(1) };
}
