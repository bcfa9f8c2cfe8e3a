/** Notices that a peer has more to send on a lane (stream) than the link carries: read after read ends in mid-message. */

/** On a free link a message is complete sooner. Also the time between two reports. */
const backlogMs = 100;

export class LaneBacklog {
  /** When to report next; null between two messages. */
  #dueMs: number | null = null;
  #isReported = false;

  /** Call after each read. @returns what to report, if anything */
  read(nowMs: number, isWithinMessage: boolean): "lasts" | "ended" | null {
    if (!isWithinMessage) {
      const wasReported = this.#isReported;
      this.#dueMs = null;
      this.#isReported = false;
      return wasReported ? "ended" : null;
    }
    this.#dueMs ??= nowMs + backlogMs;
    if (nowMs < this.#dueMs) return null;
    this.#dueMs = nowMs + backlogMs;
    this.#isReported = true;
    return "lasts";
  }
}
