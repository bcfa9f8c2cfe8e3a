/**
 * Measures a thread's share of a core. Unlike event loop utilization, it does not count the time that the thread spends
 * waiting for a core on a busy machine.
 */
export class ThreadUse {
  #before = process.threadCpuUsage();
  #sinceMs = performance.now();

  /** The calling thread's CPU share since the last call, 0 to 1. */
  part(): number {
    const { user, system } = process.threadCpuUsage(this.#before);
    const nowMs = performance.now();
    const part = (user + system) / 1000 / (nowMs - this.#sinceMs);
    this.#before = process.threadCpuUsage();
    this.#sinceMs = nowMs;
    return Math.min(1, part);
  }
}
