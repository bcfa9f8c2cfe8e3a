/** How long writes at a steady rate take while something else goes on. Latency counts from when a write was due. */
import { setTimeout as sleep } from "node:timers/promises";
import { percentile } from "../../runtime/cli/common/format.ts";

/**
 * Starts a write whenever one is due, without waiting for earlier ones, until `work` is done.
 * Prints a line.
 */
export async function writeDuring(
  what: string,
  work: () => Promise<unknown>,
  rate: number,
  write: () => Promise<unknown>,
): Promise<void> {
  const latencies: number[] = [];
  const beganMs = performance.now();
  const over = new AbortController();
  const open = [work().finally(() => over.abort())];
  for (let i = 0; !over.signal.aborted; i++) {
    const dueMs = beganMs + (i * 1000) / rate;
    const waitMs = dueMs - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    open.push(write().then(() => latencies.push(performance.now() - dueMs)));
  }
  const tookSec = ((performance.now() - beganMs) / 1000).toFixed(1);
  await Promise.all(open);
  const [half, most, all] = [0.5, 0.99, 1].map((part) => percentile(latencies, part).toFixed(1));
  process.stdout.write(
    `${what.padEnd(28)} ${tookSec} s, writes: median ${half} ms, p99 ${most} ms, max ${all} ms\n`,
  );
}
