/** The queue of client transactions that wait for the store. Groups them so that they share commits. */
import { assert } from "../../../../core/base/assert.ts";
import type { Withdrawal } from "../../service/node-service.ts";
import type { PlainResult } from "../../service/result.ts";
import type { GroupTransaction } from "../messages.ts";
import { thresholds } from "../../../base/process/thresholds.ts";
import { mark } from "../../../base/process/marks.ts";

/** A client's transaction. */
export interface Waiting {
  /** The form that is sent to the writer process. */
  transaction: GroupTransaction;
  /** The approximate size of the statements. */
  readonly bytes: number;
  /** When the transaction was queued, by `machineMs`. */
  readonly queuedMs: number;
  readonly withdrawal: Withdrawal | null;
  /** Called once, with the transaction's result. */
  readonly done: (result: PlainResult) => void;
  /**
   * How often the writer process died with this transaction in flight. After the first time it runs in its own group.
   */
  crashes: number;
  /** Whether the writer process was killed because this transaction used too much memory. It is then not retried. */
  isTooLarge?: boolean;
  answered: boolean;
  /** When it was first delayed so that another client's transaction could stay open (`precedence.ts`), by `machineMs`. */
  deferredMs?: number;
}

/** Transactions that are committed together. */
export interface Group {
  readonly group: number;
  readonly members: readonly Waiting[];
}

/** Limits on the number and total size of queued transactions. More are refused. */
export const maxWaiting = 10_000;
export const maxWaitingBytes = 256 * 1024 * 1024;

export class TransactionQueue {
  #waiting: Waiting[] = [];
  #bytes = 0;
  #nextGroup: number;

  /** @param firstGroup higher than any group number used on this database before, if the clock was right */
  constructor(firstGroup: number) {
    this.#nextGroup = firstGroup;
  }

  /** Keeps future group numbers above one that the database already has. */
  numberAfter(group: number): void {
    this.#nextGroup = Math.max(this.#nextGroup, group + 1);
  }

  get size(): number {
    return this.#waiting.length;
  }

  /** Queues a transaction. Returns false if the queue is full. */
  add(waiting: Waiting): boolean {
    const full =
      this.#waiting.length >= maxWaiting || this.#bytes + waiting.bytes > maxWaitingBytes;
    if (full && this.#waiting.length > 0) return false;
    this.#waiting.push(waiting);
    this.#bytes += waiting.bytes;
    return true;
  }

  /** Requeues transactions that were not run, at the front and in order. */
  putBack(list: readonly Waiting[]): void {
    if (list.length === 0) return;
    this.#waiting = [...list, ...this.#waiting];
    for (const { bytes } of list) this.#bytes += bytes;
  }

  next(): Group | null {
    if (this.#waiting.length === 0) return null;
    const members: Waiting[] = [];
    let bytes = 0;
    for (const waiting of this.#waiting) {
      const alone = waiting.crashes > 0 || keptBy(waiting) !== null;
      const full =
        members.length >= thresholds.groupTransactions ||
        bytes + waiting.bytes > thresholds.groupBytes;
      if (members.length > 0 && full) mark("writer: group full");
      if (members.length > 0 && (alone || full)) break;
      members.push(waiting);
      bytes += waiting.bytes;
      if (alone) break;
    }
    this.#waiting.splice(0, members.length);
    this.#bytes -= bytes;
    assert(this.#waiting.length > 0 || this.#bytes === 0, "an empty queue holds no bytes");
    return { group: this.#nextGroup++, members };
  }

  get first(): Waiting | undefined {
    return this.#waiting[0];
  }

  /** Moves the request of this open transaction to the front. @returns false if there is none */
  prefer(id: number): boolean {
    const found = this.#waiting.find(
      ({ transaction: { replay } }) => (replay?.migration ?? replay?.locking)?.id === id,
    );
    if (found !== undefined && this.take(found)) this.putBack([found]);
    return found !== undefined;
  }

  /** Removes the transactions that are past their deadline. */
  takeOverdue(nowMs: number): Waiting[] {
    const late = ({ transaction: { deadlineMs } }: Waiting): boolean =>
      deadlineMs !== null && deadlineMs <= nowMs;
    const overdue = this.#waiting.filter(late);
    if (overdue.length === 0) return overdue;
    this.#waiting = this.#waiting.filter((waiting) => !late(waiting));
    for (const { bytes } of overdue) this.#bytes -= bytes;
    return overdue;
  }

  /** @returns false if it is not in the queue */
  take(waiting: Waiting): boolean {
    const at = this.#waiting.indexOf(waiting);
    if (at < 0) return false;
    this.#waiting.splice(at, 1);
    this.#bytes -= waiting.bytes;
    return true;
  }

  /** Removes all transactions, for a store that is gone. */
  takeAll(): Waiting[] {
    const all = this.#waiting;
    this.#waiting = [];
    this.#bytes = 0;
    return all;
  }

  earliestMs(): number {
    return earliestOf(this.#waiting);
  }
}

/** The rehearsal (uncommitted run of an open transaction) that the writer will keep open after this request; null if none. */
export function keptBy({
  transaction,
}: Waiting): { id: number; costMs: number; isMigration?: true } | null {
  if (transaction.replay?.migration) return { ...transaction.replay.migration, isMigration: true };
  const locking = transaction.replay?.locking;
  if (locking === undefined || locking.costMs === null) return null;
  return { id: locking.id, costMs: locking.costMs };
}

/** The earliest deadline of the unanswered transactions, by `machineMs`; Infinity if none has one. */
export function earliestOf(list: readonly Waiting[]): number {
  let earliest = Infinity;
  for (const { transaction, answered } of list) {
    const { deadlineMs } = transaction;
    if (!answered && deadlineMs !== null && deadlineMs < earliest) earliest = deadlineMs;
  }
  return earliest;
}
