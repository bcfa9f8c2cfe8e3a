/**
 * Local transactions, alone or many committed together. In a group each member is a transaction of
 * its own, with its version and its outcome; what one of them does is undone without touching the
 * others. All of them become durable by one commit, which costs as much as that of a single one.
 */
import { OpError } from "../../../core/crdt/op-values.ts";
import type { CommitOutcome } from "../../../core/node/store.ts";
import type { Capture } from "../capture/capture.ts";
import type { Db } from "../file/db.ts";
import { quickCheck } from "../file/quick-check.ts";
import type { Engine } from "../engine/engine.ts";
import { commitChanges } from "./local-commit.ts";
import { placeFreed } from "../merge/row-places.ts";
import { classOfCode } from "../file/error-class.ts";
import { isAboutRow, storeError } from "../file/store-error.ts";

/** What came of one member of a group. `threw`: its body threw what is no error of SQL; rolled back. */
export type MemberOutcome = CommitOutcome | { readonly type: "threw"; readonly error: unknown };

export interface LocalWriterOptions {
  /** For messages. */
  readonly path: string;
  /** Payload at which a version is cut into chunks. */
  readonly chunkBytes: number;
}

export class LocalWriter {
  readonly #engine: Engine;
  readonly #capture: Capture;
  readonly #path: string;
  readonly #chunkBytes: number;

  constructor(engine: Engine, capture: Capture, { path, chunkBytes }: LocalWriterOptions) {
    this.#engine = engine;
    this.#capture = capture;
    this.#path = path;
    this.#chunkBytes = chunkBytes;
  }

  /** @throws what `body` throws if that is no error of SQL; and damage. */
  one(wallMs: number, body: () => void): CommitOutcome {
    const engine = this.#engine;
    const freed = engine.freed.length;
    let inMemory = false;
    try {
      this.#readyTriggers();
      engine.begin("local");
      this.#run(body);
      inMemory = true;
      const outcome = this.#commitChanges(wallMs);
      engine.commit();
      engine.keys.committed();
      this.#placeFreed();
      return outcome;
    } catch (error) {
      engine.freed.length = freed;
      this.#forget();
      if (inMemory) engine.rollback();
      else engine.rollbackRows();
      return this.#failed(error);
    }
  }

  /** An outcome for each body, in their order; when the commit itself fails, each is run again by itself. @throws damage */
  group(wallMs: number, bodies: readonly (() => void)[]): MemberOutcome[] {
    // A foreign key that is checked at the commit would be checked for all of them at once.
    if (bodies.length === 1 || this.#engine.deferred)
      return bodies.map((body) => this.#alone(wallMs, body));
    const outcomes: MemberOutcome[] = [];
    while (outcomes.length < bodies.length) {
      outcomes.push(...this.#together(wallMs, bodies.slice(outcomes.length)));
    }
    return outcomes;
  }

  /** Commits the first of them together: all, or up to one after which rows that stand aside may find a place. */
  #together(wallMs: number, bodies: readonly (() => void)[]): MemberOutcome[] {
    const engine = this.#engine;
    const freed = engine.freed.length;
    const outcomes: MemberOutcome[] = [];
    let begun = false;
    try {
      this.#readyTriggers();
      engine.begin("local");
      begun = true;
      for (const body of bodies) {
        outcomes.push(this.#member(wallMs, body));
        if (engine.freed.length > freed) break;
      }
      engine.commitGroup();
      engine.keys.committed();
    } catch (error) {
      engine.freed.length = freed;
      this.#forget();
      if (begun) engine.rollback();
      const failed = this.#failed(error);
      if (!begun) return bodies.map(() => failed);
      // SQLite gives the whole group up where it finds no room or no memory for one of them.
      return bodies.map((body) => this.#alone(wallMs, body));
    }
    this.#placeFreed();
    return outcomes;
  }

  /**
   * Rows that stand aside for what was committed find their places, as merged rows do: in a transaction
   * that is held to no constraint. When it fails, they find them after the next one.
   */
  #placeFreed(): void {
    const engine = this.#engine;
    const { freed } = engine;
    if (freed.length === 0) return;
    engine.freed = [];
    try {
      engine.inTransaction(() => placeFreed(engine, freed));
    } catch (error) {
      engine.freed = freed;
      if (!isAboutRow(error) && storeError(this.#path, error)?.damaged !== false) throw error;
    }
  }

  #alone(wallMs: number, body: () => void): MemberOutcome {
    try {
      return this.one(wallMs, body);
    } catch (error) {
      return this.#threw(error);
    }
  }

  #member(wallMs: number, body: () => void): MemberOutcome {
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
      this.#forget();
      // SQLite itself has given the whole group up, as it does when a disk fails.
      if (!engine.db.inTransaction) throw error;
      engine.undoMember(inMemory);
      try {
        return this.#failed(error);
      } catch {
        return this.#threw(error);
      }
    }
  }

  /** Between two transactions. */
  #readyTriggers(): void {
    if (this.#engine.hasAsides) this.#capture.reachAside(this.#engine.plansAside());
    else this.#capture.keysAside.follow([]);
  }

  #run(body: () => void): void {
    this.#capture.on = true;
    try {
      body();
    } catch (error) {
      throw unfoundedAlarm(this.#engine.db, error) ?? error;
    }
    this.#capture.on = false;
    this.#engine.keys.save();
  }

  #forget(): void {
    this.#capture.on = false;
    this.#capture.fail();
    this.#engine.keys.failed();
  }

  #commitChanges(wallMs: number): CommitOutcome {
    const engine = this.#engine;
    const changes = this.#capture.take();
    const chunks = commitChanges(engine, wallMs, changes, this.#chunkBytes);
    return { type: "committed", chunks, summary: engine.summary() };
  }

  /** Damage is not one member's affair. @throws it */
  #threw(error: unknown): MemberOutcome {
    if (storeError(this.#path, error)?.damaged === true) throw error;
    return { type: "threw", error };
  }

  /** Errors of the transaction itself are its outcome; damage, and what is not about SQL, is thrown on. */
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
 * SQLite has faults too: a few valid statements make it say that the file is malformed, which it is not
 * (3.54.1: an upsert of several rows beside a generated column in a UNIQUE constraint). Then the statement
 * has failed and nothing else. @returns null where the alarm is real, or is none.
 */
function unfoundedAlarm(db: Db, error: unknown): OpError | null {
  if (classOfCode((error as { code?: unknown }).code) !== "damaged") return null;
  if (quickCheck(db, 1).length > 0) return null;
  return new OpError(
    "SQLITE_ERROR",
    "SQLite cannot run this statement because of a bug in SQLite: it reports damage, but the file is sound",
    "write it in another way, such as one row a statement",
  );
}

const lastKeyGiven: CommitOutcome = {
  type: "failed",
  code: "SQLITE_RANGE",
  error: "a table with AUTOINCREMENT has a row with the last key that there is, and gives no other",
  hint: "say which key the row is to have",
};

/** SQLite then says that the disk is full (sqlite.org/autoinc.html). */
function isSequenceSpent(db: Db): boolean {
  const has = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'").get();
  if (has === undefined) return false;
  const last = "SELECT 1 FROM sqlite_sequence WHERE seq = 9223372036854775807";
  return db.prepare(last).get() !== undefined;
}
