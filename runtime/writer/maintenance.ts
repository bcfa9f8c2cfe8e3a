/** What the writer process does for its file between two transactions, a few milliseconds at a time. */
import { machineMs } from "../process/clock.ts";
import { Scrub } from "../store/check/scrub.ts";
import { Statistics } from "../store/engine/statistics.ts";
import { freePagesOf } from "../store/engine/upkeep.ts";
import { storeError } from "../store/file/store-error.ts";
import type { SqliteStore } from "../store/sqlite-store.ts";
import type { OutcomeTable } from "./outcome-table.ts";

/** Everything is made safe against power loss so often, and content that nobody needs is dropped. */
const saveEveryMs = 15_000;
const forgetEveryMs = 60_000;
/** What canary tables hold back for a time is looked at so often. */
const releaseEveryMs = 1000;
/** A change of the schema that found no room is tried again so often. */
const finishEveryMs = 10_000;
/** A write-ahead log of this length is copied into the database… */
const walWorthCopying = 4 * 1024 * 1024;
/** …and one of this length begun anew, for which readers are waited for a moment. */
const maxWalBytes = 64 * 1024 * 1024;
/** So many free pages are given back, in steps of so many. */
const freePagesWorth = 256;
const vacuumPages = 64;

/** Clocks of rows looked at in a slice, for those that may be forgotten. */
const clocksAtOnce = 2048;
/** So many tombstones are worth a round of collection, and at least so large a part of all rows. */
const worthCollecting = { tombstones: 1000, ofRows: 1 / 20 };

/** The log is looked through in slices of this length, one a second at the most. */
const scrubSliceMs = 4;

export interface ScrubTimes {
  /** From the start to the first look. */
  readonly firstMs: number;
  /** From the end of one to the next. */
  readonly everyMs: number;
}

export class Maintenance {
  readonly #store: SqliteStore;
  readonly #path: string;
  readonly #outcomes: OutcomeTable;
  readonly #statistics: Statistics;
  readonly #scrub: Scrub;
  readonly #scrubTimes: ScrubTimes | null;
  #scrubDueMs: number;
  #unsaved = false;
  #savedMs = machineMs();
  #forgotMs = 0;
  #releasedMs = 0;
  #finishedMs = -Infinity;
  /** When the log was last looked through, by the wall clock; 0: not since the start. */
  #scrubbedMs = 0;
  #scrubDamage = 0;

  /** @param scrub when the log is looked through for damage; null: never */
  constructor(store: SqliteStore, path: string, outcomes: OutcomeTable, scrub: ScrubTimes | null) {
    this.#store = store;
    this.#path = path;
    this.#outcomes = outcomes;
    this.#scrub = new Scrub(store.engine);
    this.#scrubTimes = scrub;
    this.#scrubDueMs = scrub === null ? Infinity : machineMs() + scrub.firstMs;
    this.#statistics = new Statistics(store.engine);
    // Who asks first gets a good plan, also after a start that followed many writes.
    this.#keepStatistics();
  }

  /** When the log was last looked through, by the wall clock (0: not since the start), and what was damaged then. */
  get scrubbed(): { readonly scrubbedMs: number; readonly scrubDamage: number } {
    return { scrubbedMs: this.#scrubbedMs, scrubDamage: this.#scrubDamage };
  }

  /** So many deleted rows are remembered that a round of collection is worth it. */
  get forgettable(): boolean {
    let [rows, dead] = [0, 0];
    for (const plan of this.#store.engine.plans.values()) {
      rows += plan.sum.rows;
      dead += plan.dead;
    }
    const { tombstones, ofRows } = worthCollecting;
    return dead >= tombstones && dead >= rows * ofRows;
  }

  /**
   * One slice of upkeep, some milliseconds long. @param dirty something was written since the last.
   * @returns whether another slice would find work.
   */
  run(wallMs: number, dirty: boolean): "now" | "later" | "no" {
    const nowMs = machineMs();
    this.#unsaved ||= dirty;
    if (this.#unsaved && nowMs - this.#savedMs >= saveEveryMs) {
      this.#store.checkpoint();
      this.#savedMs = nowMs;
      this.#unsaved = false;
      return "now";
    }
    if (this.#store.forgetDead(clocksAtOnce)) {
      this.#unsaved = true;
      return "now";
    }
    if (this.#store.file.walBytes() > walWorthCopying) {
      this.#store.file.checkpointWal({ maxBytes: maxWalBytes, waitMs: 20 });
    }
    if (this.#store.engine.held.size > 0 && nowMs - this.#releasedMs >= releaseEveryMs) {
      this.#releasedMs = nowMs;
      if (this.#store.schemaChanges.releaseDue(wallMs) !== null) return "now";
    }
    const { schemaChanges } = this.#store;
    if (schemaChanges.isUnfinished && nowMs - this.#finishedMs >= finishEveryMs) {
      schemaChanges.finish(wallMs);
      this.#finishedMs = machineMs();
    }
    if (nowMs - this.#forgotMs >= forgetEveryMs) {
      if (this.#outcomes.forgetSome(wallMs)) return "now";
      this.#store.schemaChanges.forgetOldUndo(wallMs);
      this.#forgotMs = nowMs;
    }
    if (dirty && this.#keepStatistics()) return "now";
    const free = freePagesOf(this.#store.engine.db);
    if (free >= freePagesWorth && this.#store.file.vacuumSome(vacuumPages) > 0) return "now";
    if (this.#lookForDamage(wallMs, nowMs)) return "later";
    const waits = this.#outcomes.answers > 0 || this.#store.engine.held.size > 0;
    return this.#unsaved || waits || schemaChanges.isUnfinished ? "later" : "no";
  }

  /** @returns whether there was something to do. A disk that has no room is no reason to stop for. */
  #keepStatistics(): boolean {
    try {
      return this.#statistics.run(machineMs());
    } catch (error) {
      if (storeError(this.#path, error)?.damaged === false) return false;
      throw error;
    }
  }

  /** @returns whether the look through the log goes on */
  #lookForDamage(wallMs: number, nowMs: number): boolean {
    if (nowMs < this.#scrubDueMs) return false;
    const done = this.#scrubSlice();
    this.#scrubDamage = done ? this.#scrub.damage : Math.max(this.#scrubDamage, this.#scrub.damage);
    if (!done) return true;
    this.#scrubbedMs = wallMs;
    this.#scrubDueMs = nowMs + (this.#scrubTimes?.everyMs ?? Infinity);
    // The log's pages are not what the next transactions need.
    this.shrink();
    return false;
  }

  /** @throws StoreError for damage to pages of the file */
  #scrubSlice(): boolean {
    try {
      return this.#scrub.run(scrubSliceMs);
    } catch (error) {
      throw storeError(this.#path, error) ?? error;
    }
  }

  /** Damage that was found since the last call, a line each. */
  takeDamage(): readonly string[] {
    return this.#scrub.takeTold();
  }

  /** Gives back the pages that SQLite keeps; the next that are read come from the system's cache. */
  shrink(): void {
    this.#store.engine.db.pragma("shrink_memory");
  }
}
