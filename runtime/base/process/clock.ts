/** The clocks of a process: monotonic time, CPU time and wall-clock time. */
import type { Now } from "../../../core/node/event.ts";

/** A clock that all processes of a machine share and that never jumps, in milliseconds. */
export function machineMs(): number {
  const time = process.hrtime();
  return time[0] * 1e3 + time[1] / 1e6;
}

/** Operating systems count a thread's CPU time in ticks of this length. */
const tickMs = 4;

/**
 * Starts measuring this thread's CPU time in ms. Spans of up to one tick use the wall clock, because the CPU counter
 * would show zero or a whole tick. Longer spans use the counter, because other threads may have had the core.
 */
export function beginWork(): () => number {
  const beganMs = performance.now();
  const before = process.threadCpuUsage();
  return () => {
    const pastMs = performance.now() - beganMs;
    if (pastMs <= tickMs) return pastMs;
    const now = process.threadCpuUsage();
    const workedMs = (now.user + now.system - before.user - before.system) / 1000;
    return Math.min(pastMs, workedMs);
  };
}

/** The time as the state machines take it. */
export function readClocks(): Now {
  return { monoMs: performance.now(), wallMs: Date.now() };
}
