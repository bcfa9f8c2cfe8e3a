/** Tracks whether the node can write to its disk. Writes are still tried while it cannot, since only they can tell. */
import type { Logger } from "../engine/observe/logger.ts";
import {
  ofClients,
  StoreFailures,
  LastStoreFailure,
} from "../engine/replication/store-failures.ts";
import type { TransactResult } from "../engine/service/node-service.ts";
import { isFileTrouble } from "../base/sqlite/error-class.ts";

export class DiskHealth {
  readonly #peerWrites = new LastStoreFailure();
  readonly #clientWrites = new LastStoreFailure();
  readonly #failures: StoreFailures;
  readonly #log: Logger;

  constructor(log: Logger) {
    this.#log = log;
    this.#failures = new StoreFailures(
      (level, message, fields) => log[level](fields, message),
      (why) => this.#clientWrites.note(performance.now(), why),
      ofClients,
    );
  }

  /** Why the disk makes the node unready; null if it works. */
  get why(): string | null {
    const peers = this.#peerWrites.whyNot(performance.now());
    if (peers !== null) return `could not store changes from peers: ${peers}`;
    const clients = this.#clientWrites.whyNot(performance.now());
    return clients === null ? null : `could not store writes from clients: ${clients}`;
  }

  get storeFailing(): string | null {
    const nowMs = performance.now();
    return this.#peerWrites.whyNot(nowMs) ?? this.#clientWrites.whyNot(nowMs);
  }

  /** @param failing why the store could not write the latest data from a peer; null if it could */
  received(failing: string | null): void {
    this.#peerWrites.note(performance.now(), failing);
  }

  /** The last transaction that had something to write shows whether the disk works. */
  transacted(result: TransactResult): void {
    if (result.type === "failed") {
      const { code, message, sqlite } = result.error;
      if (code === "disk_full" || isFileTrouble(sqlite)) {
        this.#failures.note(performance.now(), message);
      } else if (code === "internal") {
        const what = "a transaction failed because of a bug in Patina; nothing was changed";
        this.#log.error({ why: message }, what);
      }
    } else if (result.version !== null) this.#failures.note(performance.now(), null);
  }
}
