/** Limits a live query's re-runs to a tenth of a core by pausing between them, as a token bucket does. */
const restTimes = 9;

export class Pause {
  /** The work may go on at this time, by `performance.now`. */
  untilMs = 0;
  /** When the pauses for all work so far would end, at `restTimes` ms of rest for each ms of work. */
  #owedUntilMs = 0;

  /** Records work that has just ended. @param burstMs how much work may be done without a pause after a quiet time. */
  add(workedMs: number, burstMs: number): void {
    const nowMs = performance.now();
    // Work that was done without waiting for the last pause does not lengthen this one.
    const owedMs = Math.min(Math.max(0, this.#owedUntilMs - nowMs), restTimes * burstMs);
    this.#owedUntilMs = nowMs + owedMs + restTimes * workedMs;
    this.untilMs = this.#owedUntilMs - restTimes * burstMs;
  }
}
