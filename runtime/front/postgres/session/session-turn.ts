/**
 * A session's use of the cluster's turn to migrate. Tools take an advisory lock, read their history, migrate and record
 * that. So the turn lasts as long as the lock, and a tool fails if what it has read is outdated.
 */
import { Claim, type ClaimSession } from "../../../engine/service/turn/claim.ts";
import type { NodeTurn } from "../../../engine/service/turn/node-turn.ts";
import type { Fences } from "../../../engine/service/turn/fences.ts";

/** A session may hold a lock for life, so its turn ends this long after its last migration. */
const idleMs = 10_000;
/** A client that waits this long is told why. */
const noticeMs = 2000;

export class SessionTurn {
  readonly #turn: NodeTurn;
  readonly claim: Claim;
  /** The number of other nodes' changes when the transaction began, and when the first advisory lock was taken. */
  #atBegin = 0;
  #atLock: number | null = null;
  #locks = 0;
  #isInTransaction = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(turn: NodeTurn, session: ClaimSession) {
    this.claim = new Claim(session);
    this.#turn = turn;
  }

  get fences(): Fences {
    return this.#turn.fences;
  }

  transactionBegan(): void {
    this.#atBegin = this.#turn.history.foreign;
  }

  /** Call for each advisory lock that the client takes, and `unlocked` for each that it releases. */
  locked(): void {
    this.#locks++;
    this.#atLock ??= this.#turn.history.foreign;
  }

  unlocked(): void {
    if (--this.#locks > 0) return;
    this.#atLock = null;
    if (!this.#isInTransaction) this.#end();
  }

  /**
   * Takes the turn for the rest of the transaction.
   * @returns whether another node has migrated since the transaction began or its lock was taken
   * @throws TransactionError
   */
  async take(
    locks: readonly string[],
    timeoutMs: number,
    signal: AbortSignal,
    notice: (message: string) => void,
  ): Promise<boolean> {
    clearTimeout(this.#timer);
    this.#isInTransaction = true;
    this.claim.locks = locks;
    const explain = (): void => {
      const { holder } = this.fences;
      notice(`waiting for ${holder === null ? "other members" : `a migration on node ${holder}`}`);
    };
    const timer = setTimeout(explain, noticeMs);
    await this.#turn.hold(this.claim, timeoutMs, signal).finally(() => clearTimeout(timer));
    const { foreign } = this.#turn.history;
    const isOvertaken = foreign !== (this.#atLock ?? this.#atBegin);
    // The client is told once, and may then try again under the same lock.
    if (this.#atLock !== null) this.#atLock = foreign;
    return isOvertaken;
  }

  transactionEnded(): void {
    if (!this.#isInTransaction) return;
    this.#isInTransaction = false;
    if (this.#atLock === null) return this.#end();
    if (this.claim.tables.size > 0) void this.#turn.publish(this.claim);
    this.#timer = setTimeout(() => this.#end(), idleMs).unref();
  }

  #end(): void {
    clearTimeout(this.#timer);
    this.#turn.end(this.claim);
    this.claim.tables.clear();
  }
}
