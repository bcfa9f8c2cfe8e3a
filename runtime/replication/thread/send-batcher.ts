/**
 * Batches this node's commits when the machine is overloaded. Waking an idle process then costs many times the work it
 * does, and every version wakes two processes on every node. So if this node's timers run late, a sign that its cores
 * are busy, commits wait briefly and go out together. Peers then handle them together too, with one signature check and
 * one transaction. On a machine with spare CPU nothing waits.
 */
import type { Contention } from "../../transport/contention.ts";
import { assert } from "../../../core/base/assert.ts";

/** The wait on a fully busy machine. A batch has reached thirty nodes on two cores by the time the next one leaves. */
const maxWaitMs = 50;
/** A batch of this size leaves at once: sending it takes a few milliseconds. */
const maxItems = 256;

export class SendBatcher<T> {
  readonly #contention: Contention;
  readonly #release: (item: T) => void;
  #items: T[] = [];
  #timer: NodeJS.Timeout | null = null;
  #dueMs = 0;

  /** @param release receives the items in the order in which they were put */
  constructor(contention: Contention, release: (item: T) => void) {
    this.#contention = contention;
    this.#release = release;
  }

  put(item: T): void {
    const waitMs = this.#timer === null ? this.#contention.busy * maxWaitMs : 0;
    if (this.#timer === null && waitMs < 1) {
      assert(this.#items.length === 0, "no commit overtakes a batched one");
      this.#release(item);
      return;
    }
    this.#items.push(item);
    if (this.#items.length >= maxItems) this.flush();
    else if (this.#timer === null) {
      this.#dueMs = performance.now() + waitMs;
      this.#timer = setTimeout(() => this.#due(), waitMs);
    }
  }

  /** Releases all waiting items. */
  flush(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const items = this.#items;
    this.#items = [];
    for (const item of items) this.#release(item);
  }

  #due(): void {
    this.#contention.late(Math.max(0, performance.now() - this.#dueMs));
    this.flush();
  }
}
