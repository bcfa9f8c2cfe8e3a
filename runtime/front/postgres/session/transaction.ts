/**
 * A session's transaction as its client sees it: implicit or a block, its savepoints, and the settings and notifications
 * that share its fate. The statements themselves are in the service's `OpenTransaction`.
 */
import { assert } from "../../../../core/base/assert.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import type { ClientService } from "../../../engine/service/client-service.ts";
import type {
  Isolation,
  OpenTransaction,
  Ran,
  RunOptions,
} from "../../../engine/service/open-transaction.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import type { Caller } from "../../../engine/service/permissions.ts";
import { PgError } from "../errors.ts";
import { bytesIn } from "../offload/jobs.ts";
import type { Origin, TransactionModes } from "../sql/statement.ts";
import type { AdvisoryLocks } from "./advisory-locks.ts";
import type { Changes, Settings } from "./settings.ts";
import type { Migration } from "../../../engine/service/migration.ts";
import { type DraftState, schemaStatement } from "../ddl/draft.ts";

const maxSavepoints = 10_000;
const maxActions = 10_000;

type Drafted = DraftState & Origin["schema"];

/** Drafts (schemas with uncommitted DDL) get negative version numbers, which no committed schema has. */
let draftVersion = -1;
export const draftSchema = (statements: readonly string[]): Origin["schema"] => ({
  statements,
  version: --draftVersion,
});

/** A point to which the transaction can roll back. If there is a draft, `position` counts the statements of the migration. */
interface Mark {
  readonly position: number;
  readonly draft: Drafted | null;
}

interface Savepoint extends Mark {
  readonly name: string;
  readonly advisory: number;
  readonly changes: Changes;
  readonly actions: number;
  readonly bytes: number;
  /** The number of the last portal before it. */
  readonly portal: number;
}

export class Transaction {
  /** `implicit`: everything up to a Sync, or in one Query message, outside a block. */
  state: "none" | "implicit" | "block" | "failed" = "none";
  /** When it began, in ms since 1970. */
  startedMs = 0;
  /** Whether a query has run, which fixes the isolation level. */
  hasQueried = false;
  readonly advisory: AdvisoryLocks;
  readonly #service: ClientService;
  readonly #caller: Caller;
  readonly #settings: Settings;
  readonly #ended: (isCommitted: boolean) => void;
  readonly #hold: (bytes: number) => void;
  /** The size of the notifications, and of the settings that savepoints keep. */
  #bytes = 0;
  #open: OpenTransaction | null = null;
  /** Set once the transaction becomes a migration: its statements, and its uncommitted schema (the draft). */
  #migration: Migration | null = null;
  #draft: Drafted | null = null;
  #changesAtStart: Changes;
  #savepoints: Savepoint[] = [];
  #actions: (readonly [key: unknown, action: () => unknown])[] = [];

  /** @param ended called at each commit and rollback. @param hold see `SessionState.holder`. */
  constructor(
    service: ClientService,
    caller: Caller,
    settings: Settings,
    ended: (isCommitted: boolean) => void,
    hold: (bytes: number) => void,
    advisory: AdvisoryLocks,
  ) {
    this.advisory = advisory;
    this.#hold = hold;
    this.#service = service;
    this.#caller = caller;
    this.#settings = settings;
    this.#ended = ended;
    this.#changesAtStart = settings.changes;
  }

  get isBlock(): boolean {
    return this.state === "block" || this.state === "failed";
  }

  get isReadOnly(): boolean {
    return this.#settings.get("transaction_read_only") === "on";
  }

  /** Whether reads must go through `run` too, so that they see the transaction's writes and are checked again at its commit. */
  get isLogging(): boolean {
    if (this.#draft !== null) return true;
    if (this.#open === null && this.#isolation === "read committed") return false;
    return this.#statements.isLogging;
  }

  get draft(): Drafted | null {
    return this.#draft;
  }

  setDraft(draft: Drafted): void {
    const { migrationLock } = this.advisory;
    this.#migration ??= this.#statements.migrate(migrationLock.claim, migrationLock.client);
    this.#draft = draft;
  }

  get #isolation(): Isolation {
    const level = this.#settings.get("transaction_isolation");
    return level === "read uncommitted" ? "read committed" : (level as Isolation);
  }

  get #statements(): OpenTransaction {
    this.hasQueried = true;
    const modes = { isolation: this.#isolation, readOnly: this.isReadOnly, timeMs: this.startedMs };
    return (this.#open ??= this.#service.begin(this.#caller, {
      ...modes,
      owner: this.advisory.owner,
    }));
  }

  /** Begins an implicit transaction if there is none. */
  enter(): void {
    if (this.state !== "none") return;
    this.state = "implicit";
    this.startedMs = Date.now();
    this.advisory.migrationLock.transactionBegan();
    this.#changesAtStart = this.#settings.changes;
  }

  /** The statements of an implicit transaction become part of the block. */
  begin(modes: TransactionModes): void {
    assert(this.state !== "failed", "only a rollback ends the failure of a block");
    this.enter();
    // Later changes of the defaults are for later transactions.
    this.setModes({ readOnly: this.isReadOnly, ...modes });
    this.set("transaction_isolation", this.#settings.get("transaction_isolation"), true);
    this.state = "block";
  }

  get modes(): TransactionModes {
    return { isolation: this.#isolation, readOnly: this.isReadOnly };
  }

  /** @param prefix "default_" for the session's later transactions. @throws PgError */
  setModes({ isolation, readOnly }: TransactionModes, prefix = ""): void {
    if (isolation !== undefined) this.set(`${prefix}transaction_isolation`, isolation, false);
    if (readOnly !== undefined) this.set(`${prefix}transaction_read_only`, String(readOnly), false);
  }

  /** SET. @returns the new value @throws PgError */
  set(key: string, value: string | null, isLocal: boolean): string {
    const before = this.#settings.get(key);
    const after = this.#settings.set(key, value, isLocal);
    if (this.hasQueried && key.startsWith("transaction_") && after !== before && after !== "on")
      throw new PgError("25001", `${key} must be set before any query`);
    return after;
  }

  /** @param action runs once the transaction has committed, and once for all with the same key. @throws PgError */
  atCommit(action: () => unknown, key: unknown = action): void {
    if (this.#actions.length >= maxActions) {
      const why = `too many notifications in one transaction: the limit is ${maxActions}`;
      throw new PgError("54000", why);
    }
    if (typeof key === "string") this.#resize(this.#bytes + key.length);
    this.#actions.push([key, action]);
  }

  #resize(bytes: number): void {
    this.#hold(bytes);
    this.#bytes = bytes;
  }

  /** @param isLast commits in the same step, so that a transaction of one step cannot conflict. `commit` must follow. */
  run(statements: readonly Statement[], options: RunOptions, isLast: boolean): Promise<Ran> {
    assert(this.state !== "failed", "a failed block runs no statements");
    if (this.#migration !== null)
      return this.#migrate(this.#migration, statements, options, isLast);
    const open = this.#statements;
    if (!isLast) return open.run(statements, options);
    return open.commit(statements, options).finally(() => (this.#open = null));
  }

  /** Runs statements of a migration. If the draft has edits that the writer process has not been sent, those go first. */
  async #migrate(
    migration: Migration,
    statements: readonly Statement[],
    options: RunOptions,
    isLast: boolean,
  ): Promise<Ran> {
    const draft = this.#draft as Drafted;
    if (isLast) await this.#open?.confirmLocks(options);
    const first = draft.unsent === null ? [] : [schemaStatement(draft.objects)];
    const { results, error, committed } = await migration.run(
      [...first, ...statements],
      options,
      isLast,
    );
    if (results.length > 0) this.#draft &&= { ...draft, unsent: null };
    if (isLast && error === null) {
      this.advisory.migrationLock.owesRecord = migration.owesRecord;
      this.#endMigration();
      this.#open?.rollback();
      this.#open = null;
    }
    return { results: results.slice(first.length), error, committed };
  }

  #mark(): Mark {
    return {
      position: this.#migration?.log.entries.length ?? this.#statements.savepoint(),
      draft: this.#draft,
    };
  }

  #returnTo({ position, draft }: Mark): void {
    this.#draft = draft;
    if (draft !== null) return void this.#migration?.log.truncate(position);
    this.#endMigration();
    this.#open?.rollbackTo(position);
  }

  #endMigration(): void {
    this.#migration?.end();
    this.#migration = this.#draft = null;
  }

  /** Runs a statement, and undoes it. */
  tryOut(statement: Statement, options: RunOptions): Promise<Ran> {
    const mark = this.#mark();
    return this.run([statement], options, false).finally(() => this.#returnTo(mark));
  }

  /** Whether `commit` must be preceded by a last `run`. */
  get hasStatements(): boolean {
    return this.#open !== null;
  }

  /** Ends the transaction, whose statements are committed. */
  commit(): void | Promise<void> {
    assert(this.state !== "failed", "a failed block never commits");
    assert(this.#open === null, "statements are committed before their transaction ends");
    const actions = this.#actions;
    this.#end(true);
    return actions.length === 0 ? undefined : runAll(new Map(actions).values());
  }

  rollback(): void {
    if (this.state === "none") return;
    this.#settings.changes = this.#changesAtStart;
    this.#end(false);
  }

  /** After an error. A block then waits for its rollback. */
  fail(): void {
    if (!this.isBlock) return this.rollback();
    this.state = "failed";
    // Undo the work since the last savepoint now, which releases its locks. Otherwise a deadlock would last until ROLLBACK.
    const last = this.#savepoints.at(-1);
    if (last === undefined) this.#dropStatements();
    else this.#undoAfter(last);
  }

  savepoint(name: string, portal: number): void {
    assert(this.state === "block", "savepoints are set in a block that has not failed");
    if (this.#savepoints.length >= maxSavepoints)
      throw new PgError("54000", `too many savepoints: the limit is ${maxSavepoints}`);
    const { changes } = this.#settings;
    const isKept = changes === (this.#savepoints.at(-1)?.changes ?? changes);
    if (!isKept) this.#resize(this.#bytes + bytesIn([...changes.session, ...changes.local]));
    this.#savepoints.push({
      name,
      ...this.#mark(),
      advisory: this.advisory.position,
      changes,
      actions: this.#actions.length,
      bytes: this.#bytes,
      portal,
    });
  }

  release(name: string): void {
    this.#savepoints.length = this.#indexOf(name);
  }

  /** @returns the number of the last portal that survives */
  rollbackTo(name: string): number {
    this.#savepoints.length = this.#indexOf(name) + 1;
    const savepoint = this.#savepoints.at(-1) as Savepoint;
    const { changes, actions, bytes, portal } = savepoint;
    this.#undoAfter(savepoint);
    this.#settings.changes = changes;
    this.#actions.length = actions;
    this.#resize(bytes);
    this.state = "block";
    return portal;
  }

  #indexOf(name: string): number {
    const i = this.#savepoints.findLastIndex((savepoint) => savepoint.name === name);
    if (i < 0) throw new PgError("3B001", `savepoint "${name}" does not exist`);
    return i;
  }

  #undoAfter({ advisory, ...mark }: Savepoint): void {
    this.#returnTo(mark);
    this.advisory.releaseFrom(advisory);
  }

  #dropStatements(): void {
    this.#endMigration();
    this.#open?.rollback();
    this.advisory.releaseFrom(0);
    this.advisory.migrationLock.transactionEnded();
    this.#open = null;
  }

  #end(isCommitted: boolean): void {
    this.#dropStatements();
    this.state = "none";
    this.hasQueried = false;
    this.#savepoints = [];
    this.#actions = [];
    this.#resize(0);
    this.#settings.endTransaction();
    this.#ended(isCommitted);
  }
}

async function runAll(actions: Iterable<() => unknown>): Promise<void> {
  const slice = new TimeSlice();
  for (const action of actions) {
    await action();
    if (slice.isOver) await slice.next();
  }
}
