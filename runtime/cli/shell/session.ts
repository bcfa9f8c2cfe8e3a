/**
 * Runs the shell's statements on a node. The API has no open transactions, so the statements from BEGIN on are
 * collected here and sent together at COMMIT.
 */
import { OpError } from "../../../core/crdt/op-values.ts";
import { SchemaError } from "../../../core/sql/sql-tokens.ts";
import {
  type PatinaClient,
  PatinaError,
  type QueryOptions,
  type Value,
} from "../../client/client.ts";
import { LastWrite, namesAsWritten } from "../../client/last-write.ts";
import { isWriteVerb } from "../../base/sqlite/text/refused-statements.ts";
import { firstWord, lexemes } from "../../../core/sql/sql-text.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import { formatDuration, plural } from "../common/format.ts";
import { cliErrorOf } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import { errorAt, PlacedError } from "./error-place.ts";
import { type Mode, modeWriter, printingTo } from "./modes.ts";
import { changeSchema, type Consent } from "../schema/schema-change.ts";
import { SchemaDraft, withoutPlace } from "../../base/sqlite/schema-draft.ts";
import { maxRequestChars, type Statement } from "./statements.ts";

export interface SessionOptions {
  readonly connect: () => PatinaClient;
  readonly terminal: Terminal;
  readonly consent: Consent;
  readonly mode: Mode;
  /** In seconds; by default the node's limits. */
  readonly timeout: number | undefined;
}

interface Transaction {
  readonly begin: Statement;
  readonly statements: Statement[];
  chars: number;
  /** Set if the transaction changes the schema; it then has no `statements`. */
  draft: SchemaDraft | null;
}

type Rows = Iterable<readonly Value[]> | AsyncIterable<readonly Value[]>;

const control = /^(BEGIN( DEFERRED| IMMEDIATE| EXCLUSIVE)?|COMMIT|END|ROLLBACK)( TRANSACTION)?$/i;

const foreignKeysOn = /^PRAGMA foreign_keys [=(] ['"]?(ON|1|TRUE|YES)['"]?( \))?$/i;

export class Session {
  mode: Mode;
  headers = true;
  nullValue: string | null = null;
  /** Whether a table that is too wide for the screen may be shown with each column on its own line. */
  mayTurn = true;
  timer = false;
  /** Set by `.quit`. */
  isDone = false;
  client: PatinaClient;
  terminal: Terminal;
  readonly #options: SessionOptions;
  readonly #lastWrite = new LastWrite();
  #interruption = new AbortController();
  #transaction: Transaction | null = null;

  constructor(options: SessionOptions) {
    this.#options = options;
    this.mode = options.mode;
    this.terminal = options.terminal;
    this.client = options.connect();
  }

  get isInTransaction(): boolean {
    return this.#transaction !== null;
  }

  /** Aborts when the running statement is interrupted. */
  get signal(): AbortSignal {
    return this.#interruption.signal;
  }

  /** Ends the running statement. The node cancels it when its connection closes. */
  interrupt(): void {
    this.#interruption.abort();
    this.client.close();
    this.#interruption = new AbortController();
    this.client = this.#options.connect();
  }

  /** Sends rows to this file from now on; without one, to standard output. @throws CliError */
  redirect(path: string | undefined): void {
    const { terminal } = this.#options;
    this.terminal = path === undefined ? terminal : printingTo(path, terminal);
  }

  /** Runs `work`, and adds the statement's position to any error. @throws PlacedError */
  async placing(statement: Statement, work: () => Promise<void>): Promise<void> {
    const { signal } = this;
    try {
      await work();
    } catch (error) {
      if (error instanceof PlacedError) throw error;
      if (error instanceof CliError && !signal.aborted)
        throw errorAt(statement, error.exitCode, error.message);
      if (signal.aborted)
        throw new PlacedError(
          exitCodes.interrupted,
          error instanceof CliError ? error.message : "interrupted",
        );
      if (error instanceof SchemaError)
        throw errorAt(statement, exitCodes.schemaRefused, error.message);
      if (error instanceof OpError) throw errorAt(statement, exitCodes.failure, error.message);
      if (!(error instanceof PatinaError)) throw error;
      const { exitCode, message } = cliErrorOf(error);
      throw errorAt(statement, exitCode, message);
    }
  }

  /** Runs one SQL statement, as opposed to a dot command. @throws CliError, PatinaError */
  async run(statement: Statement): Promise<void> {
    const verb = firstWord(statement.text);
    // Many scripts begin by turning on foreign keys, which are always on here.
    if (verb === "PRAGMA" && foreignKeysOn.test(wordsOf(statement.text))) return;
    const began = performance.now();
    if (/^(BEGIN|COMMIT|END|ROLLBACK)$/.test(verb) && !isRollbackTo(statement.text))
      await this.#control(verb, statement);
    else if (/^(CREATE|ALTER|DROP)$/.test(verb)) await this.#define(statement);
    else if (this.#transaction !== null) await this.#collect(this.#transaction, statement);
    else if (/^(SAVEPOINT|RELEASE|ROLLBACK)$/.test(verb))
      throw failure("savepoints work only between BEGIN and COMMIT");
    else if (isWriteVerb(verb) || !(await this.#query(statement)))
      await this.#write([statement], false);
    if (this.timer && !this.isInTransaction)
      this.terminal.talk(`time: ${formatDuration(performance.now() - began)}`);
  }

  /** Call it at the end of the input. @throws PlacedError if a transaction is open */
  finish(): void {
    if (this.#transaction === null) return;
    const why = "BEGIN without COMMIT; nothing of this transaction was written";
    throw errorAt(this.#transaction.begin, exitCodes.failure, why);
  }

  async #control(verb: string, statement: Statement): Promise<void> {
    const open = this.#transaction;
    if (!control.test(wordsOf(statement.text)))
      throw failure(`syntax error after ${verb}; is a semicolon missing?`);
    if (verb === "BEGIN") {
      if (open !== null) throw failure("cannot start a transaction within a transaction");
      this.#transaction = { begin: statement, statements: [], chars: 0, draft: null };
      this.#tell(statement, "statements are collected, and run together at COMMIT");
      return;
    }
    if (open === null)
      throw failure(
        `cannot ${verb === "ROLLBACK" ? "roll back" : "commit"}: no transaction is active`,
      );
    this.#transaction = null;
    if (verb === "ROLLBACK") this.#tell(statement, "rolled back; nothing was written");
    else if (open.draft !== null) await this.#apply(open.draft, statement);
    else if (open.statements.length > 0) await this.#write(open.statements, true);
  }

  async #collect(open: Transaction, statement: Statement): Promise<void> {
    if (open.draft !== null) throw mixed();
    if (open.chars + statement.text.length > maxRequestChars)
      throw failure("the transaction is larger than 64 MiB; split it, or use patina import");
    // A typing error should not cost the whole transaction. This request only prepares the statement.
    if (statement.source === null) {
      await this.client.textParameters(statement.text).catch((error: unknown) => {
        if (!(error instanceof PatinaError) || error.code === "sql") throw error;
      });
    }
    open.statements.push(statement);
    open.chars += statement.text.length;
    if (/^(SELECT|VALUES|WITH)$/.test(firstWord(statement.text)))
      this.#tell(statement, "its rows are shown at COMMIT");
  }

  async #define(statement: Statement): Promise<void> {
    const open = this.#transaction;
    if (open !== null && open.statements.length > 0) throw mixed();
    const draft = open?.draft ?? new SchemaDraft(await this.client.schema());
    draft.run(statement.text);
    if (open === null) await this.#apply(draft, statement);
    else open.draft = draft;
  }

  async #apply(draft: SchemaDraft, statement: Statement): Promise<void> {
    const change = { base: draft.base, files: draft.files() };
    const { signal } = this;
    try {
      const changed = await changeSchema(this.client, change, this.#options.consent, this.terminal);
      this.#tell(statement, changed ? "applied" : "the cluster already has this schema");
    } catch (error) {
      if (signal.aborted)
        throw failure("interrupted; a confirmed change may still be applied, see .schema");
      if (!(error instanceof PatinaError) || error.code !== "schema_refused") throw error;
      throw new CliError(exitCodes.schemaRefused, withoutPlace(error.message, change.files));
    }
  }

  /** @returns false if the statement writes, as one that begins with WITH may */
  async #query(statement: Statement): Promise<boolean> {
    try {
      const answer = await this.client.query(
        this.#lastWrite.carry(statement.text),
        [],
        this.#requestOptions(),
      );
      this.#tell(statement, plural(await this.#print(answer.columns, answer), "row"));
      return true;
    } catch (error) {
      if (error instanceof PatinaError && error.code === "not_readonly") return false;
      throw error;
    }
  }

  async #write(statements: readonly Statement[], isCommit: boolean): Promise<void> {
    const { signal } = this;
    const texts = statements.map(({ text }) => text);
    const results = await this.#lastWrite
      .transaction(this.client, texts, { ...this.#requestOptions(), cancelOnClose: true })
      .catch((error: unknown) => {
        if (signal.aborted)
          throw failure("interrupted; the write is rolled back unless it had already committed");
        if (!(error instanceof PatinaError)) throw error;
        const rolledBack = isCommit ? "\nthe transaction was rolled back" : "";
        const outcome = error.mayHaveRun ? "\nthe write may have committed" : rolledBack;
        const failed = statements[error.statement ?? (isCommit ? -1 : 0)];
        const { exitCode: code, message } = cliErrorOf(error);
        if (failed === undefined) throw new CliError(code, message + outcome);
        throw new PlacedError(code, errorAt(failed, code, message, isCommit).message + outcome);
      });
    for (const { columns, rows } of results)
      if (columns !== undefined && rows !== undefined) await this.#print(columns, rows);
    const count = results.reduce((sum, result) => sum + result.rows_affected, 0);
    this.#tell(
      statements[0] as Statement,
      `${isCommit ? "committed, " : ""}${plural(count, "row")} affected`,
    );
  }

  /** @returns the number of rows */
  async #print(columns: readonly string[], rows: Rows): Promise<number> {
    const { signal } = this;
    const writer = modeWriter(this, namesAsWritten(columns));
    let count = 0;
    try {
      for await (const row of rows) {
        writer.row(row);
        // Writing to a terminal blocks, so let Ctrl-C in now and then.
        if (++count % 256 === 0) await new Promise(setImmediate);
        signal.throwIfAborted();
      }
    } catch (error) {
      // A table holds back its first rows. JSON stays unclosed, so that no program takes it for complete.
      if (this.mode === "table" && count > 0) writer.end();
      throw error;
    }
    writer.end();
    return count;
  }

  #requestOptions(): Pick<QueryOptions, "exact" | "timeout"> {
    const { timeout } = this.#options;
    return { exact: true, ...(timeout === undefined ? {} : { timeout }) };
  }

  /** Prints a status message, but only for a statement typed at the prompt. Scripts print only their rows. */
  #tell({ source }: Statement, text: string): void {
    if (source === null) this.terminal.talk(this.terminal.paintTalk("dim", text));
  }
}

function wordsOf(sql: string): string {
  return Array.from(lexemes(sql), ({ text }) => text).join(" ");
}

function isRollbackTo(sql: string): boolean {
  return /^ROLLBACK( TRANSACTION)? TO\b/i.test(wordsOf(sql));
}

function mixed(): CliError {
  return failure(
    "a transaction can change either the schema or rows, not both; use two transactions, or load a dump with patina import --create",
  );
}

function failure(why: string): CliError {
  return new CliError(exitCodes.failure, why);
}
