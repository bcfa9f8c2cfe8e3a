/** Upkeep of the database file, done by the writer process between transactions, a few milliseconds at a time. */
import { ExpiryGuard } from "../../../../core/clock/expiry-guard.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { Scrub } from "../../store/check/scrub.ts";
import { Statistics } from "../../store/database/statistics.ts";
import { storeError } from "../../../base/sqlite/store-error.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { FileErasure } from "../erase/erase-files.ts";
import { Erasure, type ErasureStatus } from "../erase/erasure.ts";
import { HistoryErasure } from "../erase/history-erasure.ts";
import type { OutcomeTable } from "./outcome-table.ts";
import { WalUpkeep } from "./wal-upkeep.ts";
import { thresholds } from "../../../base/process/thresholds.ts";
import { type LogMark, Retention } from "../../../../core/revoke/retention.ts";

/** Interval of checkpoints, which make everything safe against power loss and drop content that is no longer needed. */
const saveEveryMs = 15_000;
const expireEveryMs = 60_000;
/** How often to check whether versions held back for canary tables are due. */
const releaseEveryMs = 1000;
/** How often to retry a schema change that ran out of disk space. */
const finishEveryMs = 10_000;

/** A purge round needs tombstones for at least this fraction of all rows. */
const deadShare = 1 / 20;

/** A purge round is also worthwhile once the file has grown by this fraction since the last purge. */
const growthShare = 1 / 2;

/** A purge gets a step of a few milliseconds for each such time that it has waited, up to a limit. */
const purgeStepEveryMs = 25;
const maxPurgeSteps = 40;

export type Purgeable = "shared" | "regional";

/** The log is scrubbed in slices of this length, at most one a second. */
const scrubSliceMs = 4;

export interface ScrubTimes {
  /** The delay from startup to the first scrub. */
  readonly firstMs: number;
  /** The interval from the end of one scrub to the start of the next. */
  readonly everyMs: number;
}

export class Maintenance {
  readonly files: FileErasure;
  readonly history: HistoryErasure;
  readonly #expiry = new ExpiryGuard();
  readonly #store: SqliteStore;
  readonly #wal: WalUpkeep;
  readonly #erasure: Erasure;
  readonly #path: string;
  readonly #outcomes: OutcomeTable;
  readonly #statistics: Statistics;
  readonly #scrub: Scrub;
  readonly #scrubTimes: ScrubTimes | null;
  #scrubDueMs: number;
  readonly #retention = new Retention();
  readonly #pageBytes: number;
  /** The last measurement of the file. */
  #measured: LogMark = { atMs: -Infinity, versions: 0, bytes: 0 };
  /** The smallest used size of the file in the current era (since the last purge round). */
  #smallest: { readonly era: number; readonly bytes: number };
  #unsaved = false;
  #savedMs = machineMs();
  /** When the last slice of a purge ended; null if it left nothing to do. */
  #purgedMs: number | null = null;
  #expiredMs = 0;
  #releasedMs = 0;
  #finishedMs = -Infinity;
  /** Wall-clock time of the last finished scrub; 0 if none since startup. */
  #scrubbedMs = 0;
  #scrubDamage = 0;

  /** @param scrub when to scan the log for damage; null: never */
  constructor(store: SqliteStore, path: string, outcomes: OutcomeTable, scrub: ScrubTimes | null) {
    this.#store = store;
    this.#pageBytes = this.#read("PRAGMA page_size");
    this.#smallest = { era: store.collection.era, bytes: this.#usedBytes() };
    this.#wal = new WalUpkeep(store.file);
    this.files = new FileErasure(store, outcomes);
    this.history = new HistoryErasure(store);
    // A snapshot may have brought a request. It is obeyed before clients write, whose history would go too.
    this.history.run(false);
    this.#erasure = new Erasure(store, (era) => this.files.step(era));
    this.#path = path;
    this.#outcomes = outcomes;
    this.#scrub = new Scrub(store.engine);
    this.#scrubTimes = scrub;
    this.#scrubDueMs = scrub === null ? Infinity : machineMs() + scrub.firstMs;
    this.#statistics = new Statistics(store.engine);
    // Update the statistics now, so that the first query gets a good plan even if many writes preceded this start.
    this.#updateStatistics();
  }

  /** The wall-clock time of the last scrub (0 if none since startup), and how much damage it found. */
  get scrubbed(): { readonly scrubbedMs: number; readonly scrubDamage: number } {
    return { scrubbedMs: this.#scrubbedMs, scrubDamage: this.#scrubDamage };
  }

  get erasure(): ErasureStatus {
    return { ...this.#erasure.status, kept: this.files.kept };
  }

  /** Which tables have enough tombstones to be worth a purge round; null if none. */
  get purgeable(): Purgeable | null {
    if (this.#hasManyDead(false)) return "shared";
    return this.#hasManyDead(true) ? "regional" : null;
  }

  /**
   * Whether a purge would free much of the file. A write is stored in its rows and in its version, so the contents of
   * versions make up about half of the growth since the last purge, and all of it if rows are only overwritten.
   */
  hasGrown(): boolean {
    const [{ era }, bytes] = [this.#store.collection, this.#usedBytes()];
    if (era !== this.#smallest.era || bytes < this.#smallest.bytes) this.#smallest = { era, bytes };
    const least = Math.max(thresholds.purgeAtGrowthBytes, this.#smallest.bytes * growthShare);
    return bytes - this.#smallest.bytes >= least;
  }

  #usedBytes(): number {
    return (
      (this.#read("PRAGMA page_count") - this.#read("PRAGMA freelist_count")) * this.#pageBytes
    );
  }

  #hasManyDead(isRegional: boolean): boolean {
    let [rows, dead] = [0, 0];
    for (const plan of this.#store.engine.plans.values()) {
      if ((plan.schema.regional === true) !== isRegional) continue;
      rows += plan.sum.rows;
      dead += plan.dead + Math.max(0, plan.buried);
    }
    return dead >= thresholds.purgeAtTombstones && dead >= rows * deadShare;
  }

  /**
   * Runs one slice of upkeep, a few milliseconds long.
   * @param dirty whether anything was written since the last slice
   * @param isCutOff whether a member is out of reach; absent if no member can be revoked
   * @param isClockOff whether the wall clock differs from those of most peers
   * @returns when another slice would find work
   */
  run(
    wallMs: number,
    dirty: boolean,
    isCutOff?: boolean,
    isClockOff = false,
  ): "now" | "later" | "no" {
    const nowMs = machineMs();
    const mayExpire = this.#expiry.mayExpire(nowMs, wallMs, isClockOff);
    this.#unsaved ||= dirty;
    const { lateError } = this.#store.engine;
    this.#store.engine.lateError = null;
    if (lateError !== null) throw lateError;
    // The write history must not outlive its retention time, so unlike other expiry this does not wait for a steady clock.
    if (!isClockOff) this.#store.engine.history?.files.expire();
    if (dirty) this.#store.unlistApplied();
    if (isCutOff !== undefined) this.#retain(nowMs, isCutOff);
    if (this.#unsaved && nowMs - this.#savedMs >= saveEveryMs) {
      this.#savedMs = nowMs;
      this.#store.checkpoint(isCutOff === undefined ? Infinity : this.#retention.after);
      this.#unsaved = false;
      return "now";
    }
    if (this.#store.engine.log.tailSize >= thresholds.idleFlushAtVersions) this.#store.fold();
    const isPurging = this.#purge(nowMs);
    // Erasing a large file takes minutes, so the other work goes on beside it.
    const isErasing = this.#erasure.step();
    if (isPurging) {
      this.#unsaved = true;
      return "now";
    }
    const wasWritten = dirty || this.#wal.isDue;
    if (!this.#store.file.freeSpace.isClearing) {
      this.#wal.run(dirty);
      if (this.#wal.isDue) return "now";
    }
    if (this.#store.engine.held.size > 0 && nowMs - this.#releasedMs >= releaseEveryMs) {
      this.#releasedMs = nowMs;
      if (this.#store.schemaChanges.follower.releaseDue(wallMs) !== null) return "now";
    }
    const { schemaChanges } = this.#store;
    if (schemaChanges.own.isUnfinished && nowMs - this.#finishedMs >= finishEveryMs) {
      schemaChanges.own.finish(wallMs);
      this.#finishedMs = machineMs();
    }
    if (nowMs - this.#expiredMs >= expireEveryMs) {
      if (this.#outcomes.discardSome(wallMs, mayExpire)) return "now";
      this.review(mayExpire ? wallMs : 0);
      this.#expiredMs = nowMs;
    }
    if ((wasWritten && this.#updateStatistics()) || isErasing) return "now";
    const free = this.#read("PRAGMA freelist_count");
    if (free >= thresholds.vacuumAtPages && this.#store.file.vacuumSome(thresholds.vacuumPages) > 0)
      return "now";
    if (this.#scrubIfDue(wallMs, nowMs)) return "later";
    // Idempotency keys need no "later": they expire in the slice that even an idle node runs every minute.
    const waits = this.#store.engine.held.size > 0 || this.#erasure.isDue;
    return this.#unsaved || waits || schemaChanges.own.isUnfinished ? "later" : "no";
  }

  /**
   * Checks which copies of purged rows are left, and schedules the erasure of what the dropped copies left in the file.
   * @param wallMs the current time; with 0 nothing expires, and only what is of no more use is freed
   */
  review(wallMs = 0): void {
    this.#store.schemaChanges.undoing.discardOldUndo(wallMs);
    if (this.files.review(wallMs)) this.#erasure.repeat();
  }

  /** A busy writer runs few slices, so each takes more steps. @returns whether there is more to do */
  #purge(nowMs: number): boolean {
    const waitedMs = nowMs - (this.#purgedMs ?? nowMs);
    const steps = Math.min(maxPurgeSteps, Math.max(1, Math.floor(waitedMs / purgeStepEveryMs)));
    const hasMore = this.#store.forgetDead(steps * thresholds.purgeClocks);
    this.#purgedMs = hasMore ? machineMs() : null;
    return hasMore;
  }

  /** Keeps the content of recent overwritten versions, since it is needed again if the member that overwrote it is revoked. */
  #retain(atMs: number, isCutOff: boolean): void {
    const versions = this.#store.engine.lastId;
    if (this.#measured.versions !== versions || atMs - this.#measured.atMs >= saveEveryMs) {
      this.#measured = { atMs, versions, bytes: this.#usedBytes() };
    }
    const { bytes } = this.#measured;
    const { after } = this.#retention;
    this.#retention.note({ atMs, versions, bytes }, isCutOff);
    this.#unsaved ||= this.#retention.after > after;
  }

  #read(pragma: string): number {
    return this.#store.engine.statements.pluck(pragma).get() as number;
  }

  /** @returns whether there was work to do. A full disk is not treated as an error. */
  #updateStatistics(): boolean {
    try {
      return this.#statistics.run(machineMs());
    } catch (error) {
      if (storeError(this.#path, error)?.damaged === false) return false;
      throw error;
    }
  }

  /** @returns whether a scrub is still in progress */
  #scrubIfDue(wallMs: number, nowMs: number): boolean {
    if (nowMs < this.#scrubDueMs) return false;
    const done = this.#scrubSlice();
    this.#scrubDamage = done ? this.#scrub.damage : Math.max(this.#scrubDamage, this.#scrub.damage);
    if (!done) return true;
    this.#scrubbedMs = wallMs;
    this.#scrubDueMs = nowMs + (this.#scrubTimes?.everyMs ?? Infinity);
    // The scrub filled the page cache with pages that the next transactions do not need.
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

  /** Damage found since the last call, one line each. */
  takeDamage(): readonly string[] {
    return this.#scrub.takeTold();
  }

  /** Frees SQLite's page cache. Later reads come from the operating system's cache. */
  shrink(): void {
    this.#store.engine.db.pragma("shrink_memory");
  }
}
