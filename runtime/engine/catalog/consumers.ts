/**
 * Tracks the programs that pass this node's catalog on to a proxy, such as `patina template`. Each asks regularly which changes of
 * maintenance mode it should confirm, so that a drain can wait until no proxy sends requests any more.
 */
import { ServiceError } from "../service/node-service.ts";

/** A program that has not asked for this long is taken to have ended. */
const goneAfterMs = 5000;
const maxConsumers = 1000;
/** Older changes are discarded: nobody waits for them any more. */
const maxChanges = 256;

interface Consumer {
  readonly name: string;
  readonly unconfirmed: Set<string>;
  heardMs: number;
}

export class Consumers {
  readonly #byId = new Map<string, Consumer>();
  readonly #changes = new Set<string>();

  /** @returns the changes that the program has yet to confirm @throws ServiceError */
  confirm(id: string, name: string, changes: readonly string[]): string[] {
    let consumer = this.#byId.get(id);
    if (consumer === undefined) {
      this.#dropGone();
      if (this.#byId.size >= maxConsumers)
        throw new ServiceError("overloaded", `${maxConsumers} programs already confirm changes`);
      consumer = { name, unconfirmed: new Set(), heardMs: 0 };
      this.#byId.set(id, consumer);
    }
    consumer.heardMs = performance.now();
    for (const change of changes) consumer.unconfirmed.delete(change);
    return [...consumer.unconfirmed];
  }

  /** Call once the catalog shows the change, and as often as needed. @returns the names of those that have not confirmed it */
  lateFor(change: string): string[] {
    this.#dropGone();
    const consumers = [...this.#byId.values()];
    if (!this.#changes.has(change)) {
      this.#changes.add(change);
      for (const { unconfirmed } of consumers) unconfirmed.add(change);
    }
    const [oldest = ""] = this.#changes;
    if (this.#changes.size > maxChanges) {
      this.#changes.delete(oldest);
      for (const { unconfirmed } of consumers) unconfirmed.delete(oldest);
    }
    return consumers.filter(({ unconfirmed }) => unconfirmed.has(change)).map(({ name }) => name);
  }

  #dropGone(): void {
    for (const [id, { heardMs }] of this.#byId)
      if (performance.now() - heardMs > goneAfterMs) this.#byId.delete(id);
  }
}
