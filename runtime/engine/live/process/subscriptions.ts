/** All subscriptions of the live query process, indexed by number, id, request and query. */
import { assert } from "../../../../core/base/assert.ts";
import type { LiveRequest } from "../../service/live.ts";
import type { SubscribedQuery } from "./queries/live-query.ts";
import { type Subscription, subscriptionOf, textOf } from "./subscription.ts";

/** The memory of a subscription without rows: mostly its prepared statements. */
const emptyBytes = 20 * 1024;
/** The memory per bytecode instruction, which dominates for long queries. */
const instructionBytes = 400;
/** The SQL and parameters are kept in several forms. */
const textCopies = 4;

export class Subscriptions implements Iterable<Subscription> {
  readonly #byNumber = new Map<number, Subscription>();
  readonly #byId = new Map<string, Subscription>();
  readonly #byText = new Map<string, Subscription>();
  readonly #byQuery = new Map<SubscribedQuery, Subscription>();
  /** Numbers are never reused. */
  #lastNumber = 0;
  #bytes = 0;

  get size(): number {
    return this.#byNumber.size;
  }

  get nextNumber(): number {
    return this.#lastNumber + 1;
  }

  /** The estimated memory of all subscriptions, as last measured. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Updates the memory estimate. Call when the subscription's rows have changed. */
  weigh(live: Subscription): void {
    const { text, query } = live;
    const prepared = Math.max(emptyBytes, instructionBytes * query.plan.instructions);
    const bytes = prepared + textCopies * text.length + query.result.bytes;
    this.#bytes += bytes - live.bytes;
    live.bytes = bytes;
  }

  [Symbol.iterator](): IterableIterator<Subscription> {
    return this.#byNumber.values();
  }

  has({ n }: Subscription): boolean {
    return this.#byNumber.has(n);
  }

  withId(id: string): Subscription | undefined {
    return this.#byId.get(id);
  }

  /** The subscription for an equal request, if there is one. */
  asking(request: LiveRequest): Subscription | undefined {
    return this.#byText.get(textOf(request));
  }

  of(query: SubscribedQuery): Subscription | undefined {
    return this.#byQuery.get(query);
  }

  add(
    query: SubscribedQuery,
    { n, id, heardMs }: Pick<Subscription, "n" | "id" | "heardMs">,
  ): Subscription {
    assert(!this.#byNumber.has(n), "a subscription's number is unique");
    const live = subscriptionOf(query, n, id, heardMs);
    this.#lastNumber = Math.max(this.#lastNumber, n);
    this.#byNumber.set(n, live);
    this.#byId.set(id, live);
    this.#byText.set(live.text, live);
    this.#byQuery.set(query, live);
    return live;
  }

  remove(live: Subscription): void {
    if (this.#byNumber.delete(live.n)) this.#bytes -= live.bytes;
    this.#byId.delete(live.id);
    this.#byQuery.delete(live.query);
    // A newer subscription may have taken over this request.
    if (this.#byText.get(live.text) === live) this.#byText.delete(live.text);
  }
}
