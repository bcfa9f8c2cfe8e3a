/**
 * Drops the tombstones of stable versions (`database/collected.ts`) from the clock tables, a few thousand clocks at a
 * time. The log id alone identifies them (`stable-ids.ts`).
 */
import { InvariantError } from "../../../../core/base/assert.ts";
import type { Engine } from "../database/engine.ts";
import { tombstoneOf, type ClockCell } from "../clocks/clock-cell.ts";
import {
  addRange,
  cellAt,
  checkLength,
  type ClockRange,
  maxRangeKey,
  rangeClockSql,
  readRanges,
  removeRange,
} from "../clocks/clock-ranges.ts";
import { placeholders } from "../../../base/sqlite/db.ts";
import type { SqlValue } from "../../../base/sqlite/sql-value.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { mark } from "../../../base/process/marks.ts";
import { BuriedTombstones } from "./buried-tombstones.ts";
import { StableIds } from "./stable-ids.ts";
import { dropEmptySpans } from "../tables/rowid-clocks.ts";

type Key = readonly SqlValue[];

export class DeadRows {
  readonly #engine: Engine;
  /** The era whose tombstones are being dropped; 0 if none. */
  #era = 0;
  /** For shared tables and for regional tables, since a round may cover only the shared ones. Null before the first era. */
  #stable: Record<"shared" | "regional", StableIds> | null = null;
  #scanning: "shared" | "regional" = "shared";
  /** Numbers of the tables still to scan. */
  #tablesLeft: number[] = [];
  /** The last key scanned in the first of those tables; null before the first batch. */
  #after: Key | null = null;
  /** The scan of that table's rows with several slots, which comes first. */
  #buried: BuriedTombstones | null = null;
  /** Tombstones dropped from the current table in this step. */
  #count = 0;
  /** Progress of the log cleanup: the last log id handled by stripping, and by joining packs; null when done. */
  #stripped: number | null = null;
  #joined: number | null = null;

  constructor(engine: Engine) {
    this.#engine = engine;
    engine.db.function("patina_is_over", { directOnly: true }, (cell) =>
      Number(this.#droppableId(cell as ClockCell) !== 0),
    );
  }

  /** Scans up to `maxRows` clocks. @returns whether there are more to scan. */
  forgetSome(maxRows: number): boolean {
    const engine = this.#engine;
    const { era, free } = engine.collected.collection;
    if (!free) return false;
    if (this.#era === era && this.#isDone) return false;
    try {
      engine.inTransaction(() => {
        engine.fold();
        if (this.#era !== era) this.#begin(era);
        this.#scan(Math.max(1, maxRows));
        engine.fold();
      });
    } catch (error) {
      // A bug would recur in every step and block all other maintenance, so the remaining work waits for the next era.
      if (error instanceof InvariantError) [this.#tablesLeft, this.#joined] = [[], null];
      throw error;
    }
    return !this.#isDone;
  }

  get #isDone(): boolean {
    return this.#tablesLeft.length === 0 && this.#joined === null;
  }

  #begin(era: number): void {
    const { db, plans } = this.#engine;
    this.#era = era;
    this.#stable = {
      shared: new StableIds(this.#engine, false),
      regional: new StableIds(this.#engine, true),
    };
    this.#listTables();
    [this.#stripped, this.#joined] = [0, 0];
    const { censuses, collected } = this.#engine;
    censuses.drop((origin, census) => census.isSpent(origin, collected.purged.stable));
    for (const plan of plans.values()) if (plan.rowids !== null) dropEmptySpans(db, plan);
  }

  #listTables(): void {
    const { plans, collected, origins } = this.#engine;
    this.#tablesLeft = [...plans.values()]
      .filter(({ dead, schema }) => (dead > 0 || origins.names.hasAny) && collected.covers(schema))
      .map(({ n }) => n);
    this.#after = null;
    this.#buried = null;
  }

  /** The log id of the version that wrote this tombstone, if it may be dropped. Otherwise 0. */
  #droppableId(cell: ClockCell): number {
    const id = tombstoneOf(cell);
    return this.#isStable(id) ? id : 0;
  }

  #isStable(id: number): boolean {
    return this.#stable?.[this.#scanning].has(id) === true;
  }

  #scan(maxRows: number): void {
    const [n] = this.#tablesLeft;
    if (n === undefined) {
      this.#compactLog(maxRows);
      return;
    }
    const plan = [...this.#engine.plans.values()].find((one) => one.n === n);
    if (plan === undefined) {
      // A schema change may have rewritten the table, with its tombstones, under another number.
      mark("collection: table rewritten");
      this.#listTables();
      return;
    }
    this.#scanning = plan.schema.regional === true ? "regional" : "shared";
    if (this.#engine.origins.names.hasAny) {
      this.#buried ??= new BuriedTombstones(this.#engine, (id) => this.#isStable(id));
      if (this.#buried.dropSome(plan, maxRows)) return;
    }
    if (plan.dead === 0) {
      this.#nextTable();
      return;
    }
    this.#count = 0;
    if (plan.byInteger && this.#after === null) this.#dropSpans(plan);
    const last = plan.byInteger
      ? this.#dropByInteger(plan, maxRows)
      : this.#dropByKey(plan, maxRows);
    // Update the count last, because no span may ever cover more rows than `plan.known`.
    plan.dead -= this.#count;
    if (last === null) this.#nextTable();
    else this.#after = last;
  }

  /**
   * Drops the contents of stable versions. No peer will request them: every member holds them, and new nodes start from
   * a snapshot. All their tombstones must be dropped first: without its version's number, a tombstone no longer counts
   * as stable, and would hide a row that another node inserts again.
   */
  #compactLog(maxRows: number): void {
    const { log, packs, actors, region, collected } = this.#engine;
    if (this.#stripped !== null) {
      // First removes the versions that only the dropped tombstones still referred to.
      if (this.#stripped === 0) log.shrink();
      // Signed contents are kept: they prove to a node that starts from a snapshot who wrote the rows. So are regional
      // ones: a node that is rebuilt from another region's snapshot recreates its own region's rows from them.
      // An absent member may return with a migration, for which this node must convert its own writes (TU06).
      const keepsOwn = collected.collection.hasAbsentees === true;
      const kept = [...actors.logs]
        .filter((one) => region.has(one.actor) || (keepsOwn && this.#engine.ownHeadOf(one) > 0))
        .map(({ n }) => n);
      const most = Math.min(maxRows, this.#engine.thresholds.strippedVersions);
      this.#stripped =
        this.#engine.sealer === null
          ? log.strip(this.#stripped, this.#stable?.shared.unbrokenTo ?? 0, most, kept)
          : null;
    } else if (this.#joined !== null) {
      this.#joined = packs.join(this.#joined);
    }
  }

  #nextTable(): void {
    this.#tablesLeft.shift();
    this.#after = null;
    this.#buried = null;
  }

  #countDropped(id: number, rows: number): void {
    // If all rows of a span have clocks of their own, its version may be gone and must not be counted again.
    if (rows === 0) return;
    this.#engine.live.add(id, -rows);
    this.#count += rows;
  }

  /** @returns the last key scanned; null at the end of the table. */
  #dropByKey(plan: TablePlan, maxRows: number): Key | null {
    const { statements } = this.#engine;
    const { clock, clockKeys } = plan;
    const list = clockKeys.join(", ");
    const values = `(${clockKeys.map(() => "?").join(", ")})`;
    const after = this.#after ?? [];
    const beyond = after.length === 0 ? "true" : `(${list}) > ${values}`;
    const last = statements
      .get(`SELECT ${list} FROM ${clock} WHERE ${beyond} ORDER BY ${list} LIMIT 1 OFFSET ?`)
      .raw()
      .safeIntegers()
      .get(...after, maxRows - 1) as SqlValue[] | undefined;
    const upTo = last === undefined ? "true" : `(${list}) <= ${values}`;
    const cells = statements
      .get(`DELETE FROM ${clock} WHERE ${beyond} AND ${upTo} AND patina_is_over(c) RETURNING c`)
      .pluck()
      .safeIntegers(false)
      .all(...after, ...(last ?? [])) as ClockCell[];
    for (const cell of cells) this.#countDropped(tombstoneOf(cell), 1);
    return last ?? null;
  }

  /**
   * Drops the tombstones that are in spans. A span of many versions may be only partly stable. A row's own clock
   * overrides the span, so such rows are not counted.
   */
  #dropSpans(plan: TablePlan): void {
    const { statements } = this.#engine;
    const spans = statements
      .get(
        "SELECT first, last, c, step FROM patina_span WHERE n = ? AND min(c, c + step * (last - first)) < 0 ORDER BY first",
      )
      .raw()
      .all(plan.n) as [number, number, number, number][];
    for (const [first, last, cell, step] of spans) {
      const span = { first, last, cell, step };
      if (step === 0 && this.#droppableId(cell) === 0) continue;
      checkLength(plan, span);
      const hidden = statements
        .get(`SELECT k0 FROM ${plan.clock} WHERE k0 BETWEEN ? AND ?`)
        .pluck()
        .all(first, last) as number[];
      if (step === 0) {
        mark("collection: span dropped");
        this.#countDropped(tombstoneOf(cell), last - first + 1 - hidden.length);
        removeRange(statements, plan, span);
        continue;
      }
      const others = new Set(hidden);
      const holes: number[] = [];
      for (let key = first; key <= last; key++) {
        const id = this.#droppableId(cellAt(span, key));
        if (id === 0) continue;
        holes.push(key);
        if (!others.has(key)) this.#countDropped(id, 1);
      }
      if (holes.length === 0) continue;
      if (holes.length <= last - first) mark("collection: span stable in part");
      this.#cut(plan, holes);
    }
  }

  /** @returns the last key scanned; null at the end of the table. */
  #dropByInteger(plan: TablePlan, maxRows: number): Key | null {
    const { statements } = this.#engine;
    const { clock } = plan;
    const after = this.#after ?? [-(2n ** 63n)];
    const from = this.#after === null ? ">=" : ">";
    const found = statements
      .get(
        `SELECT k0, c, ${rangeClockSql(plan, "k0")} IS NOT NULL FROM ${clock} WHERE k0 ${from} ? ORDER BY k0 LIMIT ?`,
      )
      .raw()
      .safeIntegers()
      .all(...after, maxRows) as [bigint, bigint | string | Uint8Array, bigint][];
    const gone: bigint[] = [];
    const holes: number[] = [];
    for (const [key, stored, inSpan] of found) {
      const cell = typeof stored === "bigint" ? Number(stored) : stored;
      const id = this.#droppableId(cell);
      if (id === 0) continue;
      this.#countDropped(id, 1);
      gone.push(key);
      if (inSpan === 1n) holes.push(Number(key));
    }
    for (let at = 0; at < gone.length; ) {
      const count = statements.stepOf(gone.length - at);
      const sql = plan.sql(`drop ${count} clocks`, () => {
        return `DELETE FROM ${clock} WHERE k0 IN ${placeholders(count, 1)}`;
      });
      statements.get(sql).run(...gone.slice(at, at + count));
      at += count;
    }
    if (holes.length > 0) this.#cut(plan, holes);
    const last = found.length < maxRows ? undefined : found.at(-1);
    return last === undefined ? null : [last[0]];
  }

  /** Cuts these keys, in ascending order, out of the spans that cover them. */
  #cut(plan: TablePlan, holes: readonly number[]): void {
    const { statements } = this.#engine;
    const [first, last] = [holes[0] as number, holes.at(-1) as number];
    let at = 0;
    for (const span of readRanges(statements, plan, first, Math.min(last, maxRangeKey), -1)) {
      while (at < holes.length && (holes[at] as number) < span.first) at++;
      if (at === holes.length || (holes[at] as number) > span.last) continue;
      removeRange(statements, plan, span);
      mark("collection: span cut");
      let next = span.first;
      for (; at < holes.length && (holes[at] as number) <= span.last; at++) {
        const hole = holes[at] as number;
        this.#keepPart(plan, span, next, hole - 1);
        next = hole + 1;
      }
      this.#keepPart(plan, span, next, span.last);
    }
  }

  #keepPart(plan: TablePlan, span: ClockRange, first: number, last: number): void {
    const { statements } = this.#engine;
    if (last - first + 1 >= statements.thresholds.spanRows) {
      addRange(statements, plan, { ...span, first, last, cell: cellAt(span, first) });
      return;
    }
    if (first <= last) mark("collection: span dissolved");
    const add = statements.get(`INSERT OR IGNORE INTO ${plan.clock} VALUES (?, ?)`);
    for (let key = first; key <= last; key++) add.run(key, cellAt(span, key));
  }
}
