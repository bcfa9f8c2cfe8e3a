/**
 * Runs an open transaction's statements in the writer. Those of earlier requests were rolled back and run again, and must write
 * what they wrote at first. If one does not, its first changes are *rewritten* (at READ COMMITTED), or else it is *recomputed*
 * from the changed rows. If neither is safe, the transaction fails with a conflict. See "Writing the same again" in
 * `writer/DESIGN.md`.
 */
import type {
  LoggedStatement,
  StatementRecord,
  StatementResult,
} from "../../service/node-service.ts";
import { isSqlError, type StatementRunner } from "../../service/replay-run.ts";
import type { Engine } from "../../store/database/engine.ts";
import type { OpenTransaction } from "../../store/local/local-transaction.ts";
import type { RowLocks } from "./row-locks.ts";
import { Effects, isSameWrite, type Kept, writeAgain } from "./statement-effects.ts";
import { type Reach, reachOf } from "./statement-reach.ts";

export class Repeater implements StatementRunner {
  readonly locks: RowLocks;
  readonly #engine: Engine;
  readonly #transaction: OpenTransaction;
  /** Whether a statement's first changes were written again, and whether one was computed from a changed row. */
  #hasRewritten = false;
  #hasRecomputed = false;

  constructor(engine: Engine, transaction: OpenTransaction, locks: RowLocks) {
    this.#engine = engine;
    this.#transaction = transaction;
    this.locks = locks;
  }

  run(
    index: number,
    sql: string,
    execute: () => StatementResult,
  ): [StatementResult, Partial<StatementRecord>] {
    const { locks } = this;
    if (locks.commits) return locks.run(index, execute);
    const reach = reachOf(this.#engine, sql);
    const [[result, record], effects] = this.#observe(reach, () => locks.run(index, execute));
    if (record.reads !== undefined) return [result, record];
    const { changes, bytes, sum } = effects;
    if (reach.isClosed || changes === null) return [result, { ...record, effects: sum.hex() }];
    const rows = effects.isComplete && !reach.writesLocal ? locks.rowsMet() : null;
    const kept = { changes, rows, bytes: bytes + (rows?.bytes ?? 0) };
    return [result, { ...record, effects: sum.hex(), kept }];
  }

  /** Runs a statement of an earlier request again. @returns false on a conflict */
  repeat(logged: LoggedStatement, again: () => boolean): boolean {
    const { undone } = logged;
    for (let i = 0; i < (undone?.opens ?? 0); i++) this.#transaction.mark();
    const repeats = this.#repeat(logged, again);
    if (undone === undefined) this.locks.accept();
    for (let i = 0; i < (undone?.closes ?? 0); i++) this.#transaction.unmark(false);
    // Rewriting and recomputing together would order another client's write both before and after this transaction.
    return repeats && !(this.#hasRewritten && this.#hasRecomputed);
  }

  #repeat(logged: LoggedStatement, again: () => boolean): boolean {
    const { locks } = this;
    const { effects: first, kept, undone } = logged;
    const held = logged.locks ?? undone?.locks;
    if (first === undefined) return locks.repeat(held, held !== undefined, again);
    const reach = reachOf(this.#engine, logged.sql);
    /** Null if the result differs. */
    const run = (work: () => boolean, filters = true): Effects | null => {
      const [isSame, effects] = this.#observe(reach, () => locks.repeat(held, filters, work));
      return isSame ? effects : null;
    };
    const isExact = (now: Effects | null) => now?.sum.hex() === first && locks.holdsRowsMet();
    if (!reach.isClosed) {
      let now: Effects | null = null;
      if (this.#attempt(() => isExact((now = run(again))))) return true;
      // Random values are drawn in sequence, so leaving out rows gives the others different ones.
      if (reach.isRandom && this.#attempt(() => isExact(run(again, false)))) return true;
      if (now === null && !reach.isRandom) return false;
      const mayRewrite = locks.locking.isReadCommitted && kept !== undefined;
      if (mayRewrite && this.#attempt(() => isExact(run(() => this.#rewrite(kept))))) {
        this.#hasRewritten ||= kept.changes.length > 0;
        return true;
      }
    }
    const now = run(again);
    if (now === null) return false;
    if (undone !== undefined || isExact(now)) return true;
    this.#hasRecomputed = true;
    if (reach.isClosed) return now.sum.hex() !== first;
    if (!locks.holdsRowsMet()) return false;
    if (!reach.queries && !reach.isRandom && reach.watched === null) return true;
    return !!kept && !!now.changes && isSameWrite(this.#engine, kept.changes, now.changes);
  }

  /** Writes the changes of a statement's first run again. @returns whether its rows are then as they were after that run */
  #rewrite({ changes, rows }: Kept): boolean {
    if (rows === null) return false;
    this.#transaction.withoutTriggers(() => writeAgain(this.#engine, this.#transaction, changes));
    return this.locks.meet(rows);
  }

  /** Undoes `work` unless it returns true. */
  #attempt(work: () => boolean): boolean {
    this.#transaction.mark();
    let keeps = false;
    try {
      keeps = work();
    } catch (error) {
      if (!isSqlError(error)) throw error;
    }
    this.#transaction.unmark(keeps);
    return keeps;
  }

  #observe<T>({ watched }: Reach, work: () => T): [T, Effects] {
    const { changes } = this.#transaction;
    const [from, effects] = [changes.length, new Effects()];
    const result = watched === null ? work() : effects.watch(this.#engine.db, watched, work);
    for (let at = from; at < changes.length; at++) effects.add(changes.at(at));
    return [result, effects];
  }
}
