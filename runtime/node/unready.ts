/** Tracks why the node is not ready for clients: it has not joined, needs a rebuild, or cannot write to disk. */
import type { Logger } from "../engine/observe/logger.ts";
import {
  ofClients,
  StoreFailures,
  LastStoreFailure,
} from "../engine/replication/store-failures.ts";
import type { TransactResult } from "../engine/service/node-service.ts";
import { isFileTrouble } from "../base/sqlite/error-class.ts";
import { transientStates } from "../../core/wait/readiness.ts";

export class Unready {
  /** Why the node has not joined its cluster; null once it has. */
  joining: string | null = transientStates.joining;
  /** Set if the node missed a purge of tombstones by its peers. It then refuses writes until it is rebuilt. */
  behind: string | null = null;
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

  /** Why the node is not ready; null if it is ready. */
  get why(): string | null {
    if (this.behind !== null) return this.behind;
    if (this.joining !== null) return this.joining;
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
