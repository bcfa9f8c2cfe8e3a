/**
 * Time-slices writes to thousands of clients. After a few milliseconds the rest wait for the next turn of the event
 * loop, so that other requests are served in between.
 */
const turnMs = 4;
/** The number of writes between checks of the clock. */
const atOnce = 16;

export class Turns {
  readonly #waiting: (() => void)[] = [];
  #next = 0;
  #endMs = 0;
  #count = 0;
  #begun = false;

  /** Whether this turn has time left for another write. */
  take(): boolean {
    if (!this.#begun) this.#begin();
    return this.#waiting.length === 0 && this.#hasTime();
  }

  /** @param write is called in one of the next turns, in the order of the calls. */
  wait(write: () => void): void {
    this.#waiting.push(write);
  }

  #begin(): void {
    this.#begun = true;
    this.#count = 0;
    this.#endMs = performance.now() + turnMs;
    setImmediate(() => this.#end());
  }

  #end(): void {
    this.#begun = false;
    if (this.#waiting.length === 0) return;
    this.#begin();
    while (this.#next < this.#waiting.length && this.#hasTime()) {
      (this.#waiting[this.#next++] as () => void)();
    }
    if (this.#next < this.#waiting.length) return;
    this.#waiting.length = 0;
    this.#next = 0;
  }

  #hasTime(): boolean {
    return ++this.#count % atOnce !== 0 || performance.now() < this.#endMs;
  }
}
