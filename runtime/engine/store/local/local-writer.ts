/**
 * Commits local transactions, singly or as a group. Each member of a group is a transaction with its own version and outcome, and
 * can be rolled back without affecting the others. One commit makes them all durable, and costs no more than the commit of a
 * single transaction.
 */
import { OpError } from "../../../../core/crdt/op-values.ts";
import type { CommitOutcome } from "../../../../core/node/store.ts";
import type { Capture } from "../capture/capture.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { quickCheck } from "../file/quick-check.ts";
import type { Engine } from "../database/engine.ts";
import { commitChanges } from "./local-commit.ts";
import { placeFreed } from "../merge/row-places.ts";
import { classOfCode } from "../../../base/sqlite/error-class.ts";
import { isAboutRow, storeError } from "../../../base/sqlite/store-error.ts";
import { noteIfDamage } from "../file/damage-note.ts";

/** The outcome of one member of a group. `threw`: its body threw a non-SQL error, and it was rolled back. */
export type MemberOutcome = CommitOutcome | { readonly type: "threw"; readonly error: unknown };

export interface LocalWriterOptions {
  /** The database's path, for error messages. */
  readonly path: string;
  /** The payload size at which a version is split into chunks. */
  readonly chunkBytes: number;
}

export class LocalWriter {
  readonly #engine: Engine;
  readonly #capture: Capture;
  readonly #path: string;
  readonly #chunkBytes: number;
  /** While a rehearsal is open: the length of `engine.freed` before it. */
  #freedBefore: number | null = null;

  constructor(engine: Engine, capture: Capture, { path, chunkBytes }: LocalWriterOptions) {
    this.#engine = engine;
    this.#capture = capture;
    this.#path = path;
    this.#chunkBytes = chunkBytes;
  }

  /** Runs `body` as one transaction, and commits it. @throws non-SQL errors from `body`, and errors about a damaged file. */
  one(wallMs: number, body: () => void): CommitOutcome {
    const engine = this.#engine;
    const freed = engine.freed.length;
    let inMemory = false;
    try {
      this.#prepareTriggers();
      engine.begin("local");
      this.#run(body);
      inMemory = true;
      const outcome = this.#commitChanges(wallMs);
      engine.commit();
      if (!engine.isEnclosed) {
        engine.keys.committed();
        engine.sequences.positions.committed();
      }
      this.#placeFreed();
      return outcome;
    } catch (error) {
      engine.freed.length = freed;
      this.#discard();
      if (inMemory) engine.rollback();
      else engine.rollbackRows();
      return this.#failed(error);
    } finally {
      this.#stopDeferring();
    }
  }

  /**
   * Begins or continues a rehearsal: a trial transaction that is rolled back unless `keepRehearsal` is called. Unless `body`
   * fails, it stays open until `endRehearsal`.
   * @returns null if it stays open
   */
  rehearse(body: () => void): MemberOutcome | null {
    try {
      if (this.#freedBefore === null) {
        this.#freedBefore = this.#engine.freed.length;
        this.#prepareTriggers();
        this.#engine.begin("local");
        this.#capture.on = true;
        this.#capture.firesTriggers = true;
      }
      body();
      return null;
    } catch (thrown) {
      const error = falseCorruptionError(this.#engine.db, thrown) ?? thrown;
      this.endRehearsal();
      return this.#outcomeOf(error);
    }
  }

  /** Commits the rehearsal into the transaction that encloses it. If this throws, roll the enclosing transaction back. */
  keepRehearsal(wallMs: number): CommitOutcome {
    this.#run(() => {});
    const outcome = this.#commitChanges(wallMs);
    this.#engine.commit();
    this.#freedBefore = null;
    this.#stopDeferring();
    this.#placeFreed();
    return outcome;
  }

  endRehearsal(): void {
    if (this.#freedBefore === null) return;
    this.#engine.freed.length = this.#freedBefore;
    this.#discard();
    this.#engine.rollbackRows();
    this.#freedBefore = null;
    this.#stopDeferring();
  }

  /** SQLite resets the pragma itself, but only setting it recompiles the statements that were prepared without RESTRICT. */
  #stopDeferring(): void {
    if (!this.#engine.deferring) return;
    this.#engine.deferring = false;
    this.#engine.db.exec("PRAGMA defer_foreign_keys = OFF");
  }

  /**
   * Commits a group, and returns one outcome per body, in order. If the commit itself fails, each is run again on its
   * own.
   * @throws if the file is damaged
   */
  group(wallMs: number, bodies: readonly (() => void)[]): MemberOutcome[] {
    // With a deferred foreign key, each transaction commits alone: SQLite would check it only once for the whole group.
    if (bodies.length === 1 || this.#engine.deferred)
      return bodies.map((body) => this.#commitAlone(wallMs, body));
    const outcomes: MemberOutcome[] = [];
    while (outcomes.length < bodies.length) {
      outcomes.push(...this.#commitTogether(wallMs, bodies.slice(outcomes.length)));
    }
    return outcomes;
  }

  /** Commits the bodies as a group, stopping after the first one that may let aside rows return to their table. */
  #commitTogether(wallMs: number, bodies: readonly (() => void)[]): MemberOutcome[] {
    const engine = this.#engine;
    const freed = engine.freed.length;
    const outcomes: MemberOutcome[] = [];
    let begun = false;
    try {
      this.#prepareTriggers();
      engine.begin("local");
      begun = true;
      for (const body of bodies) {
        outcomes.push(this.#runMember(wallMs, body));
        if (engine.deferring) throw new OpError("SQLITE_ABORT", "this member must commit alone");
        if (engine.freed.length > freed) break;
      }
      engine.commitGroup();
      engine.keys.committed();
      engine.sequences.positions.committed();
    } catch (error) {
      engine.freed.length = freed;
      this.#discard();
      if (begun) engine.rollback();
      this.#stopDeferring();
      const failed = this.#outcomeOf(error);
      if (!begun) return bodies.map(() => failed);
      // SQLite aborts the whole group if one of its transactions runs out of disk space or memory.
      return bodies.map((body) => this.#commitAlone(wallMs, body));
    }
    this.#placeFreed();
    return outcomes;
  }

  /**
   * Moves aside rows back to their tables if the commit freed their values. Like a merge, this runs in a transaction
   * with constraints off. If it fails, it is retried after the next commit.
   */
  #placeFreed(): void {
    const engine = this.#engine;
    const { freed } = engine;
    if (freed.length === 0) return;
    engine.freed = [];
    try {
      engine.inTransaction(() => placeFreed(engine, freed));
    } catch (error) {
      if (this.#endsStore(error)) throw error;
      if (isAboutRow(error) || storeError(this.#path, error) !== null) engine.freed = freed;
      else engine.lateError = error as Error;
    }
  }

  #commitAlone(wallMs: number, body: () => void): MemberOutcome {
    try {
      return this.one(wallMs, body);
    } catch (error) {
      return this.#outcomeOf(error);
    }
  }

  #runMember(wallMs: number, body: () => void): MemberOutcome {
    const engine = this.#engine;
    const freed = engine.freed.length;
    engine.beginMember();
    let inMemory = false;
    try {
      this.#run(body);
      inMemory = true;
      const outcome = this.#commitChanges(wallMs);
      engine.endMember();
      return outcome;
    } catch (error) {
      engine.freed.length = freed;
      this.#discard();
      // SQLite has rolled back the whole group, as it does when a disk fails.
      if (!engine.db.inTransaction) throw error;
      engine.undoMember(inMemory);
      return this.#outcomeOf(error);
    }
  }

  /** Call between transactions. */
  #prepareTriggers(): void {
    this.#capture.prepare(this.#engine.hasAsides ? this.#engine.plansAside() : []);
  }

  #run(body: () => void): void {
    this.#capture.on = true;
    this.#capture.firesTriggers = true;
    try {
      body();
    } catch (error) {
      throw falseCorruptionError(this.#engine.db, error) ?? error;
    }
    this.#capture.on = false;
    this.#engine.keys.save();
    this.#engine.sequences.positions.save();
    this.#engine.numbers.save();
  }

  #discard(): void {
    this.#capture.on = false;
    this.#capture.fail();
    this.#engine.keys.failed();
    this.#engine.sequences.positions.failed();
  }

  #commitChanges(wallMs: number): CommitOutcome {
    const engine = this.#engine;
    const changes = this.#capture.take();
    const chunks = commitChanges(engine, wallMs, changes, this.#chunkBytes);
    return { type: "committed", chunks, summary: engine.summary() };
  }

  /** Whether the file is damaged, or the in-memory state could not be reloaded from it. */
  #endsStore(error: unknown): boolean {
    return !this.#engine.usable || storeError(this.#path, error)?.damaged === true;
  }

  /**
   * Converts an error to a transaction's outcome.
   * @throws `error` if it concerns the whole store, not one transaction
   */
  #outcomeOf(error: unknown): MemberOutcome {
    if (this.#endsStore(error)) throw error;
    try {
      return this.#failed(error);
    } catch {
      return { type: "threw", error };
    }
  }

  /** Returns the transaction's own errors as its outcome. Rethrows damage and non-SQL errors. */
  #failed(error: unknown): CommitOutcome {
    const told = storeError(this.#path, error);
    if (told?.code === "SQLITE_FULL" && isSequenceSpent(this.#engine.db)) return lastKeyGiven;
    if (told !== null && !told.damaged)
      return { type: "failed", code: told.code, error: told.message };
    const { code, message } = error as { code?: unknown; message?: string };
    const sql =
      error instanceof OpError || (typeof code === "string" && code.startsWith("SQLITE_"));
    if (told !== null || !sql) throw error;
    const hint = error instanceof OpError ? error.hint : null;
    const failed = { type: "failed", code: code as string, error: message ?? "" } as const;
    return hint === null ? failed : { ...failed, hint };
  }
}

/**
 * Works around SQLite bugs: a few valid statements make it report an intact file as malformed (3.54.1: a multi-row
 * upsert with a generated column in a UNIQUE constraint). Then only the statement fails.
 * @returns null if the damage is real, or the error is not about damage.
 */
function falseCorruptionError(db: Db, error: unknown): OpError | null {
  if (classOfCode((error as { code?: unknown }).code) !== "damaged") return null;
  // The quick check misses an index that disagrees with its table. The node's own check does not.
  noteIfDamage(db.name, error);
  if (quickCheck(db, 1).length > 0) return null;
  return new OpError(
    "SQLITE_ERROR",
    "SQLite cannot run this statement because of a bug in SQLite: it reports corruption, but the file is intact",
    "rewrite the statement, for example with one row per statement",
  );
}

const lastKeyGiven: CommitOutcome = {
  type: "failed",
  code: "SQLITE_RANGE",
  error: "a table with AUTOINCREMENT has reached the largest possible key",
  hint: "give the row an explicit key",
};

/** Whether an AUTOINCREMENT sequence is exhausted, which SQLite reports as a full disk (sqlite.org/autoinc.html). */
function isSequenceSpent(db: Db): boolean {
  const has = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'").get();
  if (has === undefined) return false;
  const last = "SELECT 1 FROM sqlite_sequence WHERE seq = 9223372036854775807";
  return db.prepare(last).get() !== undefined;
}
