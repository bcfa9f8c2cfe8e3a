/**
 * Tracks the open transactions that hold row locks. The writer process checks locks against a copy, which each request brings up
 * to date (`writer/process/open-logs.ts`). So a release needs no message, and a restart of the writer loses no lock.
 */
import { LockOwner } from "./lock-owner.ts";
import type { Replay } from "../node-service.ts";
import type { TransactionLog } from "../transaction-log.ts";

export type Locking = NonNullable<Replay["locking"]>;

export interface Holder {
  readonly id: number;
  readonly owner: LockOwner;
  readonly log: Pick<TransactionLog, "entries" | "lockedLength">;
  /** The locks held by sessions of other nodes. Set only on a placeholder that represents those sessions (see `standIn`). */
  readonly foreign?: readonly string[];
  /** Whether a request is under way, which may take locks that the log does not have yet. */
  isRunning: boolean;
  /** The number of the last request sent before this holder released a lock. Requests up to that one saw outdated locks. */
  releasedAt: number;
  /** Its entry in the last request. Requests that share an entry serialize it once for their whole group. */
  listed?: Locking["holders"][number];
}

export class LockHolders {
  readonly #holders = new Map<number, Holder>();
  #ids = 0;
  #requests = 0;
  /** The number of the request that resends every lock to a writer that has lost its copy. Other requests send only log lengths. */
  #restoresAt = 0;

  create(owner: LockOwner, log: Holder["log"]): Holder {
    return { id: ++this.#ids, owner, log, isRunning: false, releasedAt: 0 };
  }

  /**
   * Adds a placeholder that holds the locks of other nodes' sessions, so that the writer respects them until `released` is called.
   */
  standIn(foreign: readonly string[]): Holder {
    const holder = { ...this.create(new LockOwner(), { entries: [], lockedLength: 1 }), foreign };
    this.#holders.set(holder.id, holder);
    return holder;
  }

  get isEmpty(): boolean {
    return this.#holders.size === 0;
  }

  /** Call before a request that may take locks. */
  add(holder: Holder): void {
    this.#holders.set(holder.id, holder);
    holder.isRunning = true;
  }

  /** Wakes those who wait for the holder. Call when its log was truncated, or when a request took locks that the log did not keep. */
  released(holder: Holder): void {
    if (holder.log.entries.length === 0) this.#holders.delete(holder.id);
    holder.releasedAt = this.#requests;
    holder.owner.released();
  }

  /** Numbers the next request to the writer, and lists the current holders for it. */
  next(): Pick<Locking, "request" | "holders"> {
    const request = ++this.#requests;
    const holders = [...this.#holders.values()].map((holder) => {
      const { id, isRunning, log, listed, foreign } = holder;
      const locks =
        request === this.#restoresAt ? log.entries.map(({ logged }) => logged.locks ?? []) : null;
      const length = log.lockedLength;
      if (listed?.length === length && listed.isRunning === isRunning && listed.locks === locks)
        return listed;
      return (holder.listed = { id, length, isRunning, locks, ...(foreign && { foreign }) });
    });
    return { request, holders };
  }

  /** Makes the next request resend all locks. Call if the writer's copy was incomplete at the given request, as after a restart. */
  restore(request: number): void {
    if (request >= this.#restoresAt) this.#restoresAt = this.#requests + 1;
  }

  /** Whom a blocked request must wait for: nobody, if one of them has released locks since it was sent. */
  ownersOf(ids: readonly number[], request: number): LockOwner[] {
    const owners = ids.flatMap((id) => {
      const holder = this.#holders.get(id);
      return holder !== undefined && holder.releasedAt < request ? [holder.owner] : [];
    });
    return owners.length === ids.length ? owners : [];
  }
}
