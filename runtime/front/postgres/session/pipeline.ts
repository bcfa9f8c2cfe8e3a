/**
 * Holds a client's writes until it waits for their results, at a Sync or a Flush, so that they reach the writer
 * together. The answers to the messages between them wait too, to keep their order.
 */
import { usualMs } from "../../../engine/service/client-service.ts";
import type { Statement, StatementResult } from "../../../engine/service/node-service.ts";
import { sizeOfStatements } from "../../../engine/service/query-rules.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import { PgError, toPgError } from "../errors.ts";
import { checkSize } from "../offload/jobs.ts";
import type { SessionState } from "./state.ts";
import { awaitPeer } from "./synchronous-commit.ts";
import { OutdatedTranslation } from "../../../engine/service/transaction-error.ts";

export interface Step {
  /** What the step runs, if anything. @throws PgError */
  readonly statements?: () => readonly Statement[] | Promise<readonly Statement[]>;
  /** Whether `statements` translates again if the schema has changed. */
  readonly followsSchema?: boolean;
  /** The tables in which the step takes explicit locks, as with SELECT … FOR UPDATE or LOCK TABLE. */
  readonly locks?: readonly string[];
  /** Sends the step's answer to the client. It is given one result for each of the step's statements. */
  readonly reply: (results: readonly StatementResult[]) => void | Promise<void>;
  /** Adds to the error of the step's statements what only the step knows. */
  readonly detailed?: (error: unknown, failed: Statement | undefined) => unknown;
  /** Called instead of `reply` if an earlier step fails: the client takes this step's message to be skipped. */
  readonly undo?: (() => void) | undefined;
}

/** What a step costs beyond its message, roughly. */
const stepBytes = 128;

export class Pipeline {
  readonly #session: SessionState;
  readonly #hold: (bytes: number) => void;
  #steps: Step[] = [];
  #bytes = 0;
  /** The schema at the first step. */
  #schema: readonly string[] = [];
  /** Used until it is aborted, since signals are slow to make. */
  #controller = new AbortController();
  /** Whether the statements that are running will commit. */
  isCommitting = false;

  constructor(session: SessionState) {
    this.#session = session;
    this.#hold = session.holder("pipeline");
  }

  get isEmpty(): boolean {
    return this.#steps.length === 0;
  }

  add(step: Step): void {
    if (this.isEmpty) this.#schema = this.#session.schema.statements;
    this.#steps.push(step);
    this.#bytes += stepBytes;
  }

  /** Answers a message now, or after the steps that are waiting. */
  reply(reply: () => void, undo?: () => void): void {
    if (this.isEmpty) reply();
    else this.add({ reply, undo });
  }

  /** Counts a message against the limit, if steps are waiting. @throws PgError */
  count(messageBytes: number): void {
    if (this.isEmpty) return;
    try {
      this.#hold((this.#bytes += messageBytes));
    } catch (error) {
      // Running this much only to roll it back would keep the writer from others.
      undo(this.#take());
      throw error;
    }
  }

  clear(): void {
    this.#take();
  }

  #take(): Step[] {
    const steps = this.#steps;
    this.#steps = [];
    this.#hold((this.#bytes = 0));
    return steps;
  }

  /**
   * Runs the waiting steps and sends their answers.
   * @param commits whether to commit the transaction's statements too.
   * @throws the first error, after the answers to the steps before it.
   */
  async settle(commits: boolean): Promise<void> {
    if (this.isEmpty && !(commits && this.#session.transaction.hasStatements)) return;
    const steps = this.#take();
    // As in PostgreSQL, a statement that has waited for a migration is meant for the table as it is afterwards.
    while (!(await this.#run(steps, commits))) this.#schema = this.#session.schema.statements;
  }

  /** @returns false if the steps must be translated again */
  async #run(steps: readonly Step[], commits: boolean): Promise<boolean> {
    const { transaction, interrupt, connection, settings } = this.#session;
    const { statements, ends, failure } = await gather(
      steps,
      this.#session.shared.maxExpandedBytes,
    );
    const timeoutMs = Math.min(this.#session.timeoutMs ?? Infinity, usualMs.transaction);
    const locks = [...new Set(steps.flatMap((step) => step.locks ?? []))];
    const isLast = commits && failure === null;
    const isFirst = !transaction.hasStatements;
    let answered = 0;
    let isCommitted = false;
    if (connection.out.hasResults) connection.flush();
    if (this.#controller.signal.aborted) this.#controller = new AbortController();
    try {
      const lockTimeoutMs = settings.milliseconds("lock_timeout");
      const options = {
        timeoutMs,
        lockTimeoutMs,
        locks,
        locksCluster: settings.locksCluster,
        translatedFor: this.#schema,
        allowedAbsence: settings.allowedAbsence,
        ignoresOtherRegions: settings.get("patina.ignore_other_regions") === "on",
        signal: interrupt.arm(null, this.#controller),
      };
      this.isCommitting = isLast;
      const { results, error, committed } = await transaction.run(statements, options, isLast);
      this.isCommitting = false;
      if (error instanceof OutdatedTranslation && steps.every(followsSchema)) return false;
      for (const { currentValues } of results)
        currentValues?.forEach((value, name) => this.#session.currentValues.set(name, value));
      const cause = error === null ? failure : interrupt.causeOf(error);
      isCommitted = isLast && error === null;
      const unconfirmed =
        committed !== undefined && settings.awaitsPeer
          ? await awaitPeer(this.#session, committed, {
              ...options,
              timeoutMs: this.#session.timeoutMs,
            })
          : null;
      interrupt.clear();
      // If an implicit commit failed, its error replaces the last result: some clients stop reading at that.
      const isCommitFailure =
        (error ?? unconfirmed) !== null &&
        results.length >= statements.length &&
        !transaction.isBlock;
      const shown = isCommitFailure ? statements.length - 1 : results.length;
      const slice = new TimeSlice();
      for (const [i, end] of ends.entries()) {
        if (end > shown) break;
        await steps[i]?.reply(results.slice(ends[i - 1] ?? 0, end));
        answered++;
        if (connection.isFull) await connection.drain();
        if (slice.isOver) await slice.next();
      }
      if (unconfirmed !== null) throw unconfirmed;
      if (cause !== null) {
        // The failed statement, if it can be run again to explain the error. It cannot if a failed commit undid earlier ones.
        const failed =
          !isLast || (isFirst && results.length === 0) ? statements[results.length] : undefined;
        throw (await steps[answered]?.detailed?.(cause, failed)) ?? cause;
      }
      return true;
    } catch (error) {
      undo(steps.slice(answered));
      if (!isCommitted) throw error;
      // A stored value did not fit its column's type, or no peer has confirmed the commit.
      await transaction.commit();
      const { code, message, fields } = toPgError(error);
      throw new PgError(code, message, { ...fields, detail: "The transaction was committed." });
    }
  }
}

/** Collects the statements of the steps, stopping at a step that fails. `ends` has the number of statements up to each step. */
async function gather(
  steps: readonly Step[],
  maxBytes: number,
): Promise<{ statements: Statement[]; ends: number[]; failure: PgError | null }> {
  const statements: Statement[] = [];
  const ends: number[] = [];
  const slice = new TimeSlice();
  let bytes = 0;
  for (const step of steps) {
    try {
      const given = step.statements?.() ?? [];
      const more = given instanceof Promise ? await given : given;
      checkSize((bytes += sizeOfStatements(more)), maxBytes);
      for (const statement of more) statements.push(statement);
    } catch (error) {
      return { statements, ends, failure: toPgError(error) };
    }
    ends.push(statements.length);
    if (slice.isOver) await slice.next();
  }
  return { statements, ends, failure: null };
}

function followsSchema(step: Step): boolean {
  return step.statements === undefined || step.followsSchema === true;
}

function undo(steps: readonly Step[]): void {
  for (const step of steps.toReversed()) step.undo?.();
}
