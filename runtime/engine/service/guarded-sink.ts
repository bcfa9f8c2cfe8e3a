/**
 * Passes a live query's events on while the caller may read the tables that they come from. After a view has changed,
 * its new rows may arrive before this process knows of the change, or has rechecked the statement.
 */
import type { LiveEvent, LiveSink, LiveSubscription, ShownTables } from "./live.ts";
import type { ServiceError } from "./node-service.ts";
import type { Caller, Permissions } from "./permissions.ts";

export class GuardedSink implements LiveSink {
  readonly #sink: LiveSink;
  readonly #permissions: Permissions;
  readonly #caller: Caller;
  /** The tables that were checked. `HeldRights` handles permissions that are revoked later. */
  #checked: readonly string[] = [];
  #subscription: LiveSubscription | null = null;
  #isEnded = false;

  constructor(sink: LiveSink, permissions: Permissions, caller: Caller) {
    this.#sink = sink;
    this.#permissions = permissions;
    this.#caller = caller;
  }

  /** @returns the subscription, which is stopped if a table is refused. */
  follows(subscription: LiveSubscription): LiveSubscription {
    return (this.#subscription = subscription);
  }

  take(event: LiveEvent): void | Promise<void> {
    if (!this.#isEnded) return this.#sink.take(event);
  }

  announce({ tables }: ShownTables): void {
    const added = tables.filter((table) => !this.#checked.includes(table));
    this.#checked = tables;
    try {
      if (added.length > 0) this.#permissions.tables(this.#caller, added);
    } catch (error) {
      this.#subscription?.stop();
      this.end(error as ServiceError);
    }
  }

  end(why: ServiceError): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#sink.end(why);
  }
}
