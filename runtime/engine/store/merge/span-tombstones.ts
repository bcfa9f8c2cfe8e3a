/** Purges the tombstones that are stored in spans, which hold the clocks of many consecutive rows (`clocks/clock-ranges.ts`). */
import { assert } from "../../../../core/base/assert.ts";
import { mark } from "../../../base/process/marks.ts";
import type { StatementCache } from "../../../base/sqlite/db.ts";
import { tombstoneOf } from "../clocks/clock-cell.ts";
import {
  addRange,
  cellAt,
  checkLength,
  type ClockRange,
  maxRangeKey,
  readRanges,
  removeRange,
} from "../clocks/clock-ranges.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { PurgeScope } from "./drop-tombstones.ts";

/** Dropping a whole span takes as long as dropping this many clocks. */
const spanWork = 8;

/** Drops the spans' stable tombstones, yielding each batch's work. Rows with a clock of their own no longer count as in a span. */
export function* dropFromSpans(
  engine: Engine,
  plan: TablePlan,
  scope: PurgeScope,
): Generator<number, void> {
  for (let from = -maxRangeKey; ; ) {
    const span = nextSpan(engine.statements, plan, from);
    if (span === undefined) return;
    checkLength(plan, span);
    if (span.step === 0) {
      dropWhole(engine, plan, span, scope);
      from = span.last + 1;
      yield spanWork;
    } else {
      const first = Math.max(from, span.first);
      const last = Math.min(span.last, first + scope.maxRows - 1);
      dropPart(engine, plan, { ...span, first, last, cell: cellAt(span, first) }, scope);
      from = last + 1;
      yield from - first;
    }
  }
}

/** The first span with tombstones that ends at or after this key. */
function nextSpan(
  statements: StatementCache,
  { n }: TablePlan,
  from: number,
): ClockRange | undefined {
  const select = statements.get(
    "SELECT first, last, c AS cell, step FROM patina_span WHERE n = :n " +
      "AND first >= ifnull((SELECT max(first) FROM patina_span WHERE n = :n AND first <= :from), :from) " +
      "AND last >= :from AND min(c, c + step * (last - first)) < 0 ORDER BY first LIMIT 1",
  );
  return select.get({ n, from }) as ClockRange | undefined;
}

function dropWhole(engine: Engine, plan: TablePlan, span: ClockRange, scope: PurgeScope): void {
  const { statements, live } = engine;
  const { first, last, cell } = span;
  const own = statements.pluck(`SELECT count(*) FROM ${plan.clock} WHERE k0 BETWEEN ? AND ?`);
  const count = last - first + 1 - (own.get(first, last) as number);
  if (count > 0 && !scope.isStable(tombstoneOf(cell))) return;
  mark("purge: span dropped");
  removeRange(statements, plan, span);
  if (count > 0) live.add(tombstoneOf(cell), -count);
  plan.dead -= count;
}

/** For a span that many versions wrote, of which only some may be stable (held by all members). */
function dropPart(engine: Engine, plan: TablePlan, part: ClockRange, scope: PurgeScope): void {
  const { statements, live, origins } = engine;
  const { first, last } = part;
  const select = statements.pluck(`SELECT k0 FROM ${plan.clock} WHERE k0 BETWEEN ? AND ?`);
  const own = new Set(select.all(first, last));
  const holes: number[] = [];
  for (let key = first; key <= last; key++) {
    if (!own.has(key)) {
      const id = tombstoneOf(cellAt(part, key));
      if (id === 0 || !scope.isStable(id)) continue;
      live.add(id, -1);
      origins.trim();
    }
    holes.push(key);
  }
  if (holes.length > 0 && holes.length <= last - first) mark("purge: span stable in part");
  cutSpans(statements, plan, holes);
  plan.dead -= holes.length - own.size;
}

/** Cuts these keys out of the spans that cover them. */
export function cutSpans(
  statements: StatementCache,
  plan: TablePlan,
  keys: readonly number[],
): void {
  const holes = keys.toSorted((a, b) => a - b);
  for (let at = 0; at < holes.length; ) {
    const key = holes[at] as number;
    const [span] = readRanges(statements, plan, key, key, 1);
    assert(span !== undefined && key <= span.last, "a key is cut out of a span that covers it");
    removeRange(statements, plan, span);
    mark("purge: span cut");
    let next = span.first;
    for (; at < holes.length && (holes[at] as number) <= span.last; at++) {
      const hole = holes[at] as number;
      keepPart(statements, plan, span, next, hole - 1);
      next = hole + 1;
    }
    keepPart(statements, plan, span, next, span.last);
  }
}

function keepPart(
  statements: StatementCache,
  plan: TablePlan,
  span: ClockRange,
  first: number,
  last: number,
): void {
  if (last - first + 1 >= statements.thresholds.spanRows) {
    addRange(statements, plan, { ...span, first, last, cell: cellAt(span, first) });
    return;
  }
  if (first <= last) mark("purge: span dissolved");
  const add = statements.get(`INSERT OR IGNORE INTO ${plan.clock} VALUES (?, ?)`);
  for (let key = first; key <= last; key++) add.run(key, cellAt(span, key));
}
