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
  /** Set if it stands in for sessions of other nodes: their locks. */
  readonly foreign?: readonly string[];
  /** Whether a request is under way, which may take locks that the log does not have yet. */
  isRunning: boolean;
  /** The number of the last request before it released a lock. */
  releasedAt: number;
  /** Its entry in the last request. Requests that share an entry serialize it once for their whole group. */
  listed?: Locking["holders"][number];
}

export class LockHolders {
  readonly #holders = new Map<number, Holder>();
  #ids = 0;
  #requests = 0;
  /** The number of the request that carries all locks, or will. */
  #restoresAt = 0;

  create(owner: LockOwner, log: Holder["log"]): Holder {
    return { id: ++this.#ids, owner, log, isRunning: false, releasedAt: 0 };
  }

  /** Shows the writer what sessions of other nodes hold, until `released`. */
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

  /** Call when its log has become shorter, or a request's locks have not entered it. */
  released(holder: Holder): void {
    if (holder.log.entries.length === 0) this.#holders.delete(holder.id);
    holder.releasedAt = this.#requests;
    holder.owner.released();
  }

  /** What the next request tells the writer. */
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

  /** Call if the writer lacked locks at this request. */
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
