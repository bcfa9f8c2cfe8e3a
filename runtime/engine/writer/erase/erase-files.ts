/**
 * Removes the values that a purge covers from the node's files, once the store has dropped them from its tables
 * (docs/reference/erasure.md). Other copies in the database go first, since removing them leaves free space that must be cleared
 * too. An *era* is the period that a purge round begins.
 */
import { backoffMs } from "../../../../core/base/backoff.ts";
import { type SchemaStep, stepsIn } from "../../../../core/schema/schema-history.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { thresholds } from "../../../base/process/thresholds.ts";
import { storeError } from "../../../base/sqlite/store-error.ts";
import { countLeftOut } from "../../store/database/left-out-table.ts";
import { freePagesOf } from "../../store/database/upkeep.ts";
import { areCurrentRows } from "../../store/erase/current-rows.ts";
import type { Erasing } from "../../store/erase/free-space.ts";
import {
  eraseSavedRows,
  discardFormerTables,
  keptForChanges,
} from "../../store/erase/saved-rows.ts";
import { awaitTemporaryFiles, keptCopies, removeOldCopies } from "../../store/erase/side-files.ts";
import { eraseVirtualTables } from "../../store/erase/virtual-tables.ts";
import { followRecreatedRows } from "../../store/erase/recreated-rows.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { isTable } from "../../store/tables/rowid-clocks.ts";
import type { EraseStep } from "./erasure.ts";
import { HiddenCells } from "./hidden-cells.ts";
import { MigrationStatements } from "./migration-statements.ts";
import type { OutcomeTable } from "../process/outcome-table.ts";

/** After each failure the pause doubles, since another attempt may read the whole file. */
const pauseMs = { first: 1000, longest: 3_600_000 };
const sliceShare = 0.05;
const maxSliceMs = 100;

export class FileErasure {
  readonly hiddenCells: HiddenCells;
  readonly statements: MigrationStatements;
  readonly #store: SqliteStore;
  readonly #outcomes: OutcomeTable;
  #steps: Erasing | null = null;
  /** When the last slice ended, if the next could have run at once. */
  #advancedMs: number | null = null;
  #failure: { readonly why: string; readonly untilMs: number; readonly pauseMs: number } | null =
    null;
  /** The copies of old rows that existed when free space was last cleared. Dropping one later leaves its bytes in free space. */
  #spared: readonly string[] = [];
  /** The era that the node's other processes are asked to erase from their files, and the last era that they have erased. */
  askedEra = 0;
  othersErasedEra = 0;
  /** Descriptions of the copies of old values that the node keeps on purpose, each with how long, for the operator. */
  kept: string[] = [];

  constructor(store: SqliteStore, outcomes: OutcomeTable) {
    this.hiddenCells = new HiddenCells(store);
    this.statements = new MigrationStatements(store);
    this.#store = store;
    this.#outcomes = outcomes;
  }

  /** Whether the erasure waits for this node to write versions. */
  get awaitsVersions(): boolean {
    return this.hiddenCells.isDue || this.statements.isDue;
  }

  /** Runs the next time slice of the erasure of this era. @throws StoreError if the file is damaged */
  step(era: number): EraseStep {
    const failure = this.#failure;
    if (failure !== null && machineMs() < failure.untilMs)
      return { type: "waiting", why: failure.why };
    try {
      const { done, value } = this.#advance((this.#steps ??= this.#erase(era)));
      if (done !== true) return value === null ? { type: "more" } : { type: "waiting", why: value };
      [this.#steps, this.#failure] = [null, null];
      return { type: this.review(0) ? "more" : "done" };
    } catch (error) {
      // The disk may be full, or a schema change may have dropped a table between two steps.
      this.#steps = null;
      const told = storeError(this.#store.engine.db.name, error);
      if (told?.damaged === true) throw told;
      const why = `clearing its files has failed: ${(told ?? (error as Error)).message}`;
      const ms = failure === null ? pauseMs.first : backoffMs(failure.pauseMs, pauseMs.longest, 1);
      this.#failure = { why, untilMs: machineMs() + ms, pauseMs: ms };
      return { type: "waiting", why };
    }
  }

  /** Runs one time slice. Under load slices are rare, so each grows with the time since the last, and erasure still finishes. */
  #advance(steps: Erasing): IteratorResult<string | null> {
    const nowMs = machineMs();
    const endMs = nowMs + Math.min(maxSliceMs, (nowMs - (this.#advancedMs ?? nowMs)) * sliceShare);
    let step = steps.next();
    // The slice ends early if values must be overwritten, because versions can be written only between slices.
    while (step.value === null && !this.awaitsVersions && machineMs() < endMs) step = steps.next();
    this.#advancedMs = step.value === null ? machineMs() : null;
    return step;
  }

  *#erase(era: number): Erasing {
    const store = this.#store;
    const { engine, file } = store;
    const { db } = engine;
    const keptStatements = this.statements.kept().map(withEnd);
    yield* this.statements.erase();
    // This also lists the values that must be kept, which is not stored, so it runs even if the era is already erased.
    yield* this.hiddenCells.erase();
    // The record must be this actor's: one that came with a snapshot or a backup says nothing about this node's files.
    const isErased = "SELECT 1 FROM patina_erased WHERE actor = ? AND era >= ?";
    if (isTable(db, "patina_erased") && db.prepare(isErased).get(store.actor, era)) return;
    this.askedEra = era;
    // A row that was written while its hidden cells awaited their turn has left them in that version's redo record.
    engine.flushNow();
    yield* engine.log.dropRedoRecords(engine.lastId);
    yield* this.#outcomes.eraseRows((answer) => areCurrentRows(engine, answer));
    store.schemaChanges.undoing.discardOldUndo(0);
    yield* eraseSavedRows(engine, this.#changes());
    yield* followRecreatedRows(engine, this.#changes());
    if (store.schemaChanges.late.waiting().length === 0)
      discardFormerTables(engine, this.#changes());
    yield* eraseVirtualTables(engine);
    // Only another program's ANALYZE takes samples of the indexes.
    if (isTable(db, "sqlite_stat4")) db.exec("DELETE FROM sqlite_stat4");
    // Statements whose time has run out meanwhile are still there.
    this.#spared = [...keptStatements, ...this.#copiesWithin()];
    const pages = Math.ceil(thresholds.erasedPages / 4);
    for (let free = freePagesOf(db); free > 0 && file.vacuumSome(pages) > 0; free -= pages)
      yield null;
    yield* file.freeSpace.clear();
    yield* awaitTemporaryFiles(db.name);
    while (this.othersErasedEra < era)
      yield "the log of live queries, which waits for slow clients, or the voter's file is not cleared yet";
    // Do not record the era as erased while copies remain: the next start could not tell whether one was dropped since.
    if (this.#spared.length > 0) return;
    engine.inTransaction(() => {
      db.exec("CREATE TABLE IF NOT EXISTS patina_erased (one INTEGER PRIMARY KEY, actor, era)");
      db.prepare("REPLACE INTO patina_erased VALUES (1, ?, ?)").run(store.actor, era);
    });
  }

  #changes(): readonly SchemaStep[] {
    return stepsIn(this.#store.cluster.rows());
  }

  /**
   * Removes the copies of the database that are old by this time, and lists what is left. Call about once a minute.
   * @returns whether the files must be cleared again
   */
  review(wallMs: number): boolean {
    const { engine, purgedEra } = this.#store;
    if (purgedEra === 0) return false;
    const path = engine.db.name;
    removeOldCopies(path, wallMs);
    if (wallMs > 0) this.statements.steadyMs = wallMs;
    const within = this.#copiesWithin();
    this.kept = [...within, ...keptCopies(path).map(withEnd), ...this.hiddenCells.kept];
    return this.#spared.some((copy) => !within.includes(copy));
  }

  #copiesWithin(): string[] {
    const { engine } = this.#store;
    const saved = keptForChanges(engine, () => this.#changes());
    const copies = [...saved, ...this.statements.kept()].map(withEnd);
    if (countLeftOut(engine.statements) > 0)
      copies.push("left-out writes, until you apply or discard them");
    return copies;
  }
}

function withEnd([what, until]: readonly [string, number | string | null]): string {
  if (typeof until !== "number") return `${what}, until ${until ?? "you delete it"}`;
  return `${what}, until ${new Date(until).toISOString().slice(0, 16)}Z`;
}
