/** Why clients are not to be sent to this node: it has not joined, was left behind, or cannot store. */
import type { Logger } from "../observe/logger.ts";
import { ofClients, StoreFailures, Storing } from "../replication/store-failures.ts";
import type { TransactResult } from "../service/node-service.ts";
import { isFileTrouble } from "../store/file/error-class.ts";

export class Unready {
  /** Why it has not come into its cluster; null: it has. */
  joining: string | null = "the node has not joined yet";
  /** It missed that the others forgot deleted rows, and takes no writes before it is rebuilt. */
  behind: string | null = null;
  readonly #ofPeers = new Storing();
  readonly #ofClients = new Storing();
  readonly #failures: StoreFailures;
  readonly #log: Logger;

  constructor(log: Logger) {
    this.#log = log;
    this.#failures = new StoreFailures(
      (level, message, fields) => log[level](fields, message),
      (why) => this.#ofClients.note(performance.now(), why),
      ofClients,
    );
  }

  /** Null: it is ready. */
  get why(): string | null {
    if (this.behind !== null) return this.behind;
    if (this.joining !== null) return this.joining;
    const peers = this.#ofPeers.whyNot(performance.now());
    if (peers !== null) return `what peers send cannot be stored: ${peers}`;
    const clients = this.#ofClients.whyNot(performance.now());
    return clients === null ? null : `what clients write cannot be stored: ${clients}`;
  }

  get storeFailing(): string | null {
    const nowMs = performance.now();
    return this.#ofPeers.whyNot(nowMs) ?? this.#ofClients.whyNot(nowMs);
  }

  /** @param failing why the store did not take what a peer sent last; null: it did. */
  received(failing: string | null): void {
    this.#ofPeers.note(performance.now(), failing);
  }

  /** The last transaction that had something to store says whether the disk takes it. */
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
