/**
 * The net effect of a local transaction on one row: what goes into its version. Writing an unchanged value has no
 * effect, nor has inserting a row and deleting it again. Deleting a live row and inserting it again raises its causal
 * length by two.
 */
import { assert } from "../base/assert.ts";
import type { ActorId } from "../base/ids.ts";
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import type { CellWrite, RowChange } from "../wire/changes.ts";
import type { PreparedChange } from "./merge.ts";
import type { Origin } from "./origin.ts";
import { OpError } from "./op-values.ts";
import { exactCount, isCount } from "./policies.ts";
import { maxCausalLength } from "./prepare.ts";
import { type Row, tallyOf, siblingsOf } from "./row.ts";
import { idOf, type ColumnSchema } from "./schema.ts";
import type { TableRules } from "./table-rules.ts";
import { integerValue, isInt64, type Value, valuesEqual } from "./value.ts";
import { afterWrite, checkIncludes } from "./joined-cell.ts";
import { labelOf } from "./custom-policy.ts";

/** The state of a row at the end of a transaction. */
export interface RowOutcome {
  readonly keyText: string;
  readonly key: readonly Value[];
  readonly alive: boolean;
  /** Whether the transaction inserted the row. */
  readonly born: boolean;
  /** The row's values, by data column, already joined under custom policies (`afterWrite`). Unused if the row is deleted. */
  readonly values: readonly Value[];
  /** The values that an inserted row began with. What a counter has gained since is an increment (CR28). */
  readonly initial?: readonly Value[] | null;
  /** By data column: the value that a counter was last reset to. What it has gained since is an increment (CR30). */
  readonly resets?: readonly (Value | undefined)[] | null;
  /** Whether an update also writes the columns that it left unchanged (CR29). */
  readonly whole?: boolean;
}

export interface NetChange {
  readonly change: PreparedChange;
  /** The same change in its wire form: two parts if it both sets a counter and adds to it, else one. */
  readonly sent: readonly RowChange[];
  /** The latest stamp that the change overwrites; the transaction's stamp must be later. */
  readonly overwrites: Hlc | null;
}

/** @returns null when nothing changed. @throws OpError when a counter or a causal length would overflow. */
export function netChange(
  rules: TableRules,
  before: Row | undefined,
  after: RowOutcome,
  actor: ActorId,
): NetChange | null {
  const wasAlive = before?.alive === true;
  const held = before?.causalLength ?? 0;
  if (!after.alive) return wasAlive ? change(rules, before, after, held + 1, noCells) : null;
  if (!wasAlive || after.born) {
    const causalLength = wasAlive ? held + 2 : held + 1;
    const cells = rules.hasCounters ? countedCells(rules, after) : allCells(rules, after);
    return change(rules, before, after, causalLength, cells);
  }
  const cells = changedCells(rules, before, after, actor);
  return cells.columns.length === 0 ? null : change(rules, before, after, held, cells);
}

interface Cells {
  readonly columns: readonly number[];
  readonly values: readonly Value[];
  readonly totals: readonly boolean[] | null;
  readonly sent: readonly CellWrite[];
  /** Increments of counters that `sent` sets. On the wire, a row change names a column only once. */
  readonly sentApart?: readonly CellWrite[];
}

const noCells: Cells = { columns: [], values: [], totals: null, sent: [] };

function change(
  rules: TableRules,
  before: Row | undefined,
  after: RowOutcome,
  causalLength: number,
  { columns, values, totals, sent, sentApart }: Cells,
): NetChange {
  const { keyText, key } = after;
  if (causalLength > maxCausalLength) {
    throw new OpError("SQLITE_RANGE", `a row of ${rules.name} has been deleted too many times`);
  }
  const sameLife = before !== undefined && before.causalLength === causalLength;
  const row = { table: rules.id, key, causalLength, cells: sent };
  return {
    change: { rules, keyText, key, causalLength, columns, values, totals },
    sent: sentApart === undefined ? [row] : [{ ...row, cells: sentApart }, row],
    overwrites: before === undefined ? null : latestStamp(before, sameLife ? columns : null),
  };
}

/** An insert writes every column, defaults included. */
function allCells(rules: TableRules, after: RowOutcome): Cells {
  const { values } = after;
  const sent = values.map((value, i) => cellWrite(rules, i, value));
  assert(sent.length === rules.dataColumns.length, "an inserted row has all of its columns");
  return { columns: rules.allColumns, values, totals: null, sent };
}

/** Like `allCells`, with each counter split into its initial value and an increment. */
function countedCells(rules: TableRules, { values, initial }: RowOutcome): Cells {
  const cells = new FoundCells();
  values.forEach((value, i) => {
    const column = nameOf(rules, i);
    const base = rules.policies[i] === "counter" ? (initial?.[i] ?? null) : null;
    const increment = isCount(base) && isCount(value) ? BigInt(value) - BigInt(base) : 0n;
    if (increment === 0n || !isInt64(increment)) {
      cells.add(i, value, false, cellWrite(rules, i, value));
      return;
    }
    const total = integerValue(increment);
    cells.add(i, total, true, { column, add: total, total });
    // Left unwritten, the default loses to the value of a concurrent plain insert.
    if (!valuesEqual(base, rules.defaults[i] as Value)) cells.addBase(i, column, base);
  });
  return cells;
}

/**
 * Collects changed cells. Usually there is just one, and an array literal takes a third of the memory that `push`
 * allocates.
 */
class FoundCells implements Cells {
  columns: number[] = [];
  values: Value[] = [];
  totals: boolean[] | null = null;
  sent: CellWrite[] = [];
  declare sentApart?: CellWrite[];

  /** Sets the base of a counter, after its increment if it has one. */
  addBase(i: number, column: string, value: Value): void {
    if (this.columns.at(-1) === i) (this.sentApart ??= []).push(this.sent.pop() as CellWrite);
    this.add(i, value, false, { column, value });
  }

  add(i: number, value: Value, isTotal: boolean, sent: CellWrite): void {
    if (isTotal) this.totals ??= this.columns.map(() => false);
    this.totals?.push(isTotal);
    if (this.columns.length === 0) {
      this.columns = [i];
      this.values = [value];
      this.sent = [sent];
    } else {
      this.columns.push(i);
      this.values.push(value);
      this.sent.push(sent);
    }
  }
}

function changedCells(rules: TableRules, before: Row, after: RowOutcome, actor: ActorId): Cells {
  if (after.values === before.values && after.whole !== true) return noCells;
  const cells = new FoundCells();
  for (let i = 0; i < rules.dataColumns.length; i++) {
    const value = after.values[i] as Value;
    const held = before.values[i] as Value;
    const policy = rules.policies[i];
    const reset = after.resets?.[i] ?? null;
    const base = baseFor(before, i, reset);
    if (base !== null) {
      if (!valuesEqual(value, reset)) addIncrement(rules, before, i, value, actor, cells, reset);
      cells.addBase(i, nameOf(rules, i), base);
      continue;
    }
    if (valuesEqual(value, held) && !(after.whole === true && policy === "lww")) continue;
    if (policy === "counter") {
      addIncrement(rules, before, i, value, actor, cells);
      continue;
    }
    const column = rules.dataColumns[i] as ColumnSchema;
    if (column.customPolicy !== undefined) {
      if (valuesEqual(value, held)) continue;
    } else if (policy !== "lww" && before.origins[i] !== null) {
      if (valuesEqual(afterWrite(column, held, value), held)) continue;
    }
    cells.add(i, value, false, cellWrite(rules, i, value, before));
  }
  if (cells.totals !== null && cells.sent.length === rules.dataColumns.length)
    cells.sent = cells.sent.map(markedAsUpdate);
  return cells;
}

/** With all columns written, an author's first increment would pass for an insert. */
function markedAsUpdate(cell: CellWrite): CellWrite {
  return "add" in cell && cell.add === cell.total ? { ...cell, isUpdate: true } : cell;
}

/**
 * The base that makes a counter show `reset` beside the increments seen here. Bases replace each other, so concurrent
 * resets subtract those increments once. Null if there is no reset, or the base would not fit in 64 bits.
 */
function baseFor(before: Row, i: number, reset: Value): Value {
  if (!isCount(reset)) return null;
  const tallies = before.counters?.[i]?.tallies ?? [];
  const base = BigInt(reset) - exactCount({ base: 0, tallies });
  return isInt64(base) ? integerValue(base) : null;
}

function addIncrement(
  rules: TableRules,
  before: Row,
  i: number,
  value: Value,
  actor: ActorId,
  cells: FoundCells,
  reset: Value = null,
): void {
  const held = reset ?? (before.values[i] as Value);
  assert(isCount(value) && isCount(held), "a counter holds integers");
  const own = tallyOf(before, i, actor)?.total ?? 0;
  assert(isCount(own), "a tally is an integer");
  // The exact sum may lie beyond the 64-bit limit that the counter shows. Subtract the exact sum, so that the counter
  // ends up at the written value.
  const counter =
    typeof held === "bigint" && reset === null ? (before.counters?.[i] ?? null) : null;
  const increment = BigInt(value) - (counter === null ? BigInt(held) : exactCount(counter));
  const total = BigInt(own) + increment;
  if (!isInt64(increment) || !isInt64(total)) {
    throw new OpError(
      "SQLITE_RANGE",
      `integer overflow: the amount added to counter ${rules.dataColumns[i]?.name} of ${rules.name} does not fit in 64 bits`,
      "to reset a counter, delete its row and insert it again",
    );
  }
  const [add, all] = [integerValue(increment), integerValue(total)];
  cells.add(i, all, true, { column: nameOf(rules, i), add, total: all });
}

/**
 * The latest stamp of the given columns, or of the whole row if `columns` is null: an insert or a delete overwrites
 * everything.
 */
function latestStamp(row: Row, columns: readonly number[] | null): Hlc | null {
  if (columns === null) {
    let latest = later(null, row.sentinel);
    for (let i = 0; i < row.origins.length; i++) latest = laterOfCell(latest, row, i);
    return latest;
  }
  let latest: Hlc | null = null;
  for (const i of columns) latest = laterOfCell(latest, row, i);
  return latest;
}

function laterOfCell(latest: Hlc | null, row: Row, i: number): Hlc | null {
  let found = later(latest, row.origins[i] ?? null);
  for (const tally of row.counters?.[i]?.tallies ?? []) found = later(found, tally.origin);
  return found;
}

function later(latest: Hlc | null, origin: Origin | null): Hlc | null {
  if (origin === null) return latest;
  return latest === null || compareHlc(origin.hlc, latest) > 0 ? origin.hlc : latest;
}

function cellWrite(rules: TableRules, i: number, value: Value, before?: Row): CellWrite {
  const column = rules.dataColumns[i] as ColumnSchema;
  if (column.customPolicy === undefined) return { column: idOf(column), value };
  checkIncludes(column, value, before === undefined ? [] : siblingsOf(before, i));
  return { column: idOf(column), value, policy: labelOf(column, value) };
}

function nameOf(rules: TableRules, i: number): string {
  return idOf(rules.dataColumns[i] as TableRules["dataColumns"][number]);
}
