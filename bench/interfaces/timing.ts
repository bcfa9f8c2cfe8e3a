/** One row of the benchmark, and how its times are taken. */
import { median } from "../../runtime/cli/common/format.ts";

export interface Comparison {
  readonly work: string;
  readonly through: string;
  readonly input: string;
  readonly ms: number;
  readonly peer: string;
  readonly peerMs: number;
}

const [enoughMs, maxRuns] = [1000, 25];

export async function timeOnce(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}

/** The median of as many runs as fit into a second. */
export async function timeOften(work: () => Promise<unknown>): Promise<number> {
  const times: number[] = [];
  const untilMs = performance.now() + enoughMs;
  do times.push(await timeOnce(work));
  while (times.length < maxRuns && performance.now() < untilMs);
  return median(times);
}
