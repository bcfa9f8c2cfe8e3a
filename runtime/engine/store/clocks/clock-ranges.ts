/**
 * Run-length encodes the clocks (merge metadata) of consecutive rows as one range, or "span", a row of `patina_span`. The rows
 * have consecutive INTEGER keys, and their clocks are numbers with a constant step: 0 if one version wrote them all, 1 if
 * consecutive versions wrote one each, −1 if those deleted them. A table's spans do not overlap. A clock in the clock table
 * overrides the span for its row, so changing one row splits no span.
 */
import { InconsistencyError } from "../../../base/sqlite/store-error.ts";
import type { Affinity } from "../../../../core/crdt/schema.ts";
import type { ClockCell } from "./clock-cell.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { mark } from "../../../base/process/marks.ts";

/** Keys with a larger absolute value are never stored in a span. */
export const maxRangeKey = 2 ** 52;

export interface ClockRange {
  readonly first: number;
  readonly last: number;
  /** The clock of the first row. */
  readonly cell: number;
  readonly step: number;
}

export function cellAt({ first, cell, step }: ClockRange, key: number): number {
  return cell + step * (key - first);
}

/** A `limit` that means no limit. */
export const allOfThem = -1;

type SpanRow = readonly [first: number, last: number, cell: number, step: number];

/** Spans that overlap keys `first` to `last`, in order; at least `limit`, if there are so many (−1: all). @throws InconsistencyError */
export function readRanges(
  statements: StatementCache,
  plan: ClockTable,
  first: number,
  last: number,
  limit: number,
): ClockRange[] {
  const isAll = limit === allOfThem;
  const sql = plan.sql(isAll ? "spans" : "some spans", () => {
    const before = `SELECT first FROM patina_span WHERE n = ${plan.n} AND first <= ? ORDER BY first DESC LIMIT 1`;
    return (
      `SELECT first, last, c, step FROM patina_span WHERE n = ${plan.n} ` +
      `AND first >= ifnull((${before}), ?) AND first <= ? ORDER BY first${isAll ? "" : " LIMIT ?"}`
    );
  });
  // SQLite re-prepares a statement whenever a LIMIT parameter is bound, at ten times the cost of this query.
  // One more is read, since the first may end before `first`.
  const parameters = isAll ? [first, first, last] : [first, first, last, limit + 1];
  const rows = statements
    .get(sql)
    .raw()
    .all(...parameters) as SpanRow[];
  const spans = rows.map((row) => spanOf(plan, row));
  for (let i = 1; i < spans.length; i++) {
    if ((spans[i] as ClockRange).first <= (spans[i - 1] as ClockRange).last) throw impossible(plan);
  }
  return spans.length > 0 && (spans[0] as ClockRange).last < first ? spans.slice(1) : spans;
}

/** @throws InconsistencyError for an invalid span. */
function spanOf(plan: ClockTable, [first, last, cell, step]: SpanRow): ClockRange {
  const whole = [first, last, cell, step].every(Number.isSafeInteger);
  if (!whole || last < first) throw impossible(plan);
  return { first, last, cell, step };
}

/**
 * Call before visiting every key of a span, which might take forever in a damaged file. Only for spans of INTEGER keys,
 * where each key is a row or a tombstone: a span of rowids also covers rows that were deleted and purged.
 * @throws InconsistencyError
 */
export function checkLength(plan: CountedClocks, { first, last }: ClockRange): void {
  if (last - first >= plan.known) throw impossible(plan);
}

function impossible(plan: ClockTable): InconsistencyError {
  return new InconsistencyError(`table ${plan.table} has an invalid span of clocks`);
}

/** An SQL expression for the clock that a span gives the row with key `key`; NULL if no span covers it. */
export function rangeClockSql(plan: ClockTable, key: string): string {
  return (
    `(SELECT iif(last >= ${key}, c + step * (${key} - first), NULL) FROM patina_span ` +
    `WHERE n = ${plan.n} AND first <= ${key} ORDER BY first DESC LIMIT 1)`
  );
}

/** Writes `span`, replacing any clocks that its rows had. */
export function writeRange(statements: StatementCache, plan: ClockTable, span: ClockRange): void {
  const { first, last } = span;
  const single = plan.sql("remove clocks of a span", () => {
    return `DELETE FROM ${plan.clock} WHERE k0 BETWEEN ? AND ?`;
  });
  statements.get(single).run(first, last);
  let whole = span;
  // Merge with an adjacent span: this one is often the next batch of the same version.
  for (const old of readRanges(statements, plan, first - 1, last, allOfThem)) {
    if (old.last === first - 1) {
      if (old.step !== span.step || cellAt(old, first) !== span.cell) continue;
      mark("span: joined");
      whole = { ...span, first: old.first, cell: old.cell };
      removeRange(statements, plan, old);
      continue;
    }
    removeRange(statements, plan, old);
    if (old.first < first) addRange(statements, plan, { ...old, last: first - 1 });
    if (old.last > last) {
      mark("span: split");
      addRange(statements, plan, { ...old, first: last + 1, cell: cellAt(old, last + 1) });
    }
  }
  addRange(statements, plan, whole);
}

export function removeRange(
  statements: StatementCache,
  { n }: ClockTable,
  { first }: ClockRange,
): void {
  statements.get("DELETE FROM patina_span WHERE n = ? AND first = ?").run(n, first);
}

/** Like `writeRange`, for rows that have no clock yet. */
export function addRange(
  statements: StatementCache,
  { n }: ClockTable,
  { first, last, cell, step }: ClockRange,
): void {
  statements
    .get("INSERT INTO patina_span VALUES (?, ?, ?, ?, ?)")
    .run(n, first, last, cell, last === first ? 0 : step);
}

/**
 * Merges `singles`, read from the clock table, with the clocks in spans: in INTEGER key order, at most `limit`.
 * @param from the smallest key wanted.
 */
export function withRanges(
  statements: StatementCache,
  plan: CountedClocks,
  singles: readonly ClockOfKey[],
  from: number | bigint,
  limit: number,
): readonly ClockOfKey[] {
  if (from > maxRangeKey) return singles;
  const least = from < -maxRangeKey ? -maxRangeKey : Number(from);
  const spans = readRanges(statements, plan, least, maxRangeKey, limit);
  if (spans.length === 0) return singles;
  const merged: ClockOfKey[] = [];
  let i = 0;
  for (const span of spans) {
    checkLength(plan, span);
    for (let key = Math.max(least, span.first); key <= span.last; key++) {
      for (; i < singles.length && keyOf(singles[i] as ClockOfKey) < key; i++) {
        merged.push(singles[i] as ClockOfKey);
      }
      const single = singles[i];
      if (single !== undefined && keyOf(single) === key) {
        merged.push(single);
        i++;
      } else merged.push([[key], cellAt(span, key)]);
      if (merged.length >= limit) return merged.slice(0, limit);
    }
  }
  return merged.concat(singles.slice(i)).slice(0, limit);
}

/** A row's key and its clock. */
export type ClockOfKey = readonly [key: readonly Value[], cell: ClockCell];

function keyOf([key]: ClockOfKey): number | bigint {
  return key[0] as number | bigint;
}

export interface ClockTable {
  /** The number of the table whose clocks these are, for `patina_span`. */
  readonly n: number;
  /** The quoted name of the user's table, for error messages. */
  readonly table: string;
  /** The quoted name of the clock table. */
  readonly clock: string;
  /** The key columns of the clock table. */
  readonly clockKeys: readonly string[];
  readonly keyAffinities: readonly Affinity[];
  /** Whether the key is an INTEGER PRIMARY KEY. If so, a clock that is not found may be in a span. */
  readonly byInteger: boolean;
  /** The SQL of a statement on this table, built once and cached by `name`. */
  sql(name: string, make: () => string): string;
}

interface CountedClocks extends ClockTable {
  /** The number of live rows plus tombstones. */
  readonly known: number;
}
