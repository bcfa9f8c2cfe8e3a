/**
 * The rest of an open transaction, from its first schema change on. Like any other it keeps a log, whose results must
 * repeat. It takes no row locks: the writer keeps it open while other writes wait. See `writer/DESIGN.md`.
 */
import { randomUUID } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { waitForNumbers } from "../store/sequences/number-wait.ts";
import { withCurrentSchema } from "./held-rights.ts";
import {
  type LoggedStatement,
  ServiceError,
  type Statement,
  type TransactResult,
  Withdrawal,
} from "./node-service.ts";
import type { Ran, RunOptions, TransactionHost } from "./open-transaction.ts";
import type { Caller } from "./permissions.ts";
import { cancelled, conflict } from "./transaction-error.ts";
import { TransactionLog } from "./transaction-log.ts";

/** The text of the statement whose parameters are the cluster's next schema. It is valid only in a migration. */
export const changeSchemaSql = "CHANGE SCHEMA";

/** Rewriting one large table can take all the time that a transaction has for running again. */
const minReplays = 10;

/** What the transaction was before. */
interface Start {
  readonly id: number;
  readonly timeMs: number;
  readonly schema: readonly string[];
  readonly log: readonly LoggedStatement[];
}

export class Migration {
  /** Truncating it rolls back. */
  readonly log: TransactionLog;
  readonly #host: TransactionHost;
  readonly #caller: Caller;
  readonly #start: Start;

  constructor(host: TransactionHost, caller: Caller, start: Start) {
    this.#host = host;
    this.#caller = caller;
    this.#start = start;
    this.log = new TransactionLog(host.room);
  }

  /** Rolls back, unless it has committed. */
  end(): void {
    if (this.log.truncate(0).length === 0) return;
    // Any other request ends the wait of the writes that are queued behind it.
    this.#send([], { timeoutMs: null }, false, false).catch(() => {});
  }

  /** As `OpenTransaction.run` and `commit`. */
  async run(given: readonly Statement[], options: RunOptions, commits: boolean): Promise<Ran> {
    if (given.length === 0 && !commits) return { results: [], error: null };
    try {
      const statements = given.map((one) =>
        one.sql === changeSchemaSql ? one : this.#host.binder.bind(one),
      );
      if (!commits) this.log.admit(statements, true);
      for (let waits = 0, sendsLog = this.log.entries.length === 0; ; sendsLog = true) {
        const result = await this.#send(statements, options, commits, sendsLog);
        if (result.type === "committed") {
          this.log.truncate(0);
          return { results: result.results, error: null };
        }
        const { replay: report, error } = result;
        if (report === undefined) throw options.signal?.aborted ? cancelled() : error;
        const numbers = waitForNumbers(result, waits++, options.timeoutMs);
        await numbers;
        if (numbers !== null || report.isIncomplete) continue;
        if (report.end === "conflict") throw conflict("update");
        this.log.replayed(report.replayMs, minReplays);
        report.records.forEach((record, i) => {
          const [statement, ms] = [
            statements[i] as Statement,
            (report.results[i]?.seconds ?? 0) * 1000,
          ];
          this.log.add({ logged: { ...statement, ...record }, statement, writes: true, ms });
        });
        return { results: report.results, error: report.end === "rehearsed" ? null : error };
      }
    } catch (error) {
      if (error instanceof ServiceError) return { results: [], error };
      throw error;
    }
  }

  #send(
    statements: readonly Statement[],
    options: RunOptions,
    commits: boolean,
    sendsLog: boolean,
  ): Promise<TransactResult> {
    const { node, permissions } = this.#host;
    const { id, timeMs, schema, log: earlier } = this.#start;
    const { entries, ms: costMs } = this.log;
    const log = sendsLog ? [...earlier, ...entries.map(({ logged }) => logged)] : [];
    const migration = { id, costMs, after: sendsLog ? null : (entries.at(-1)?.logged.seed ?? "") };
    const replay = { log, commits, timeMs, seed: randomUUID(), migration };
    const timeoutMs = options.timeoutMs === null ? null : options.timeoutMs + costMs;
    const withdrawal = new Withdrawal();
    const cancel = (): void => withdrawal.withdraw(cancelled(), true);
    if (options.signal?.aborted) cancel();
    options.signal?.addEventListener("abort", cancel);
    const permit = (): void => {
      permissions.access(this.#caller, "admin");
      if (!isDeepStrictEqual(node.schema().statements, schema)) throw conflict("schema change");
    };
    return withCurrentSchema(node, permit, async (_, schemaVersion) => {
      const { limit } = permissions.principalOf(this.#caller);
      const request = { statements, timeoutMs, withdrawal, schemaVersion, replay, limit };
      const result = await node.transact({ ...request, idempotencyKey: null });
      if (result.type === "failed" && result.error.code === "schema_changed") throw result.error;
      return result;
    }).finally(() => options.signal?.removeEventListener("abort", cancel));
  }
}
