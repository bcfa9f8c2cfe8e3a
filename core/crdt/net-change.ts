/**
 * The net effect of a local transaction on one row: what goes into its version (CR19). An assignment is a write even if the row
 * has that value, since another node may have written another. Inserting a row and deleting it again has no effect. A delete ends
 * every generation (undeleted insert) that the row has here, and an update goes to its main generation (CR38).
 */
import { assert } from "../base/assert.ts";
import type { ActorId } from "../base/ids.ts";
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import type { CellWrite, Generation, RowChange, VersionName } from "../wire/changes.ts";
import { endOf, generationBornIn, nameOfGeneration } from "./generation.ts";
import { mainGenerationOf } from "./main-generation.ts";
import type { PreparedChange } from "./merge.ts";
import type { Origin } from "./origin.ts";
import { OpError } from "./op-values.ts";
import { exactCount, isCount, type Tally } from "./policies.ts";
import { maxCausalLength } from "./prepare.ts";
import { type Row, tallyOf, siblingsOf } from "./row.ts";
import { idOf, type ColumnSchema } from "./schema.ts";
import { generationsOf } from "./slots.ts";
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
  /** By data column: whether an update writes it even if its value is unchanged. */
  readonly assigned?: readonly (boolean | undefined)[] | null;
  /** Whether an update also writes the columns that it did not assign (CR29). */
  readonly whole?: boolean;
}

export interface NetChange {
  /** One for each generation that the transaction begins, writes or ends. At least one. */
  readonly changes: readonly PreparedChange[];
  /** The same in wire form, where a change has two parts if it both sets a counter and adds to it. */
  readonly sent: readonly RowChange[];
  /** The latest timestamp that the change overwrites; the transaction's timestamp must be later. */
  readonly overwrites: Hlc | null;
}

/**
 * @param named the transaction's version, if its inserts begin named generations; null if they use the common (unnamed) slot
 * @returns null when nothing is written.
 * @throws OpError when a counter or a causal length would overflow.
 */
export function netChange(
  rules: TableRules,
  before: Row | undefined,
  after: RowOutcome,
  actor: ActorId,
  named: VersionName | null,
): NetChange | null {
  const generations = before === undefined ? [] : generationsOf(before);
  const main = mainGenerationOf(generations);
  if (before !== undefined && main !== undefined && after.alive && !after.born) {
    const cells = changedCells(rules, before, main, after, actor);
    if (cells.columns.length === 0) return null;
    const others = generations.filter((generation) => generation !== main);
    const writes = [
      ...resetsOf(rules, others, main, after),
      { generation: nameOfGeneration(main), cells },
    ];
    return change(rules, after, writes, latestTimestamp(before, cells.columns));
  }
  if (!after.alive && main === undefined) return null;
  const born = after.alive ? newGeneration(before, named) : null;
  // A new generation replaces the one in its own slot by itself.
  const ended = generations.filter(({ inserter }) => born === null || inserter !== born.inserter);
  const writes = ended.map(
    (generation): Write => ({ generation: endOf(generation, named), cells: noCells }),
  );
  if (born !== null) {
    const cells = rules.hasCounters ? countedCells(rules, after) : allCells(rules, after);
    writes.push({ generation: born, cells });
  }
  // A tombstone must not raise the timestamp of a named generation, or a purge would change which write is later.
  const overwrites = before !== undefined && (before.alive || named === null);
  return change(rules, after, writes, overwrites ? latestTimestamp(before, null) : null);
}

function newGeneration(before: Row | undefined, named: VersionName | null): Generation {
  if (named !== null) return generationBornIn(named);
  assert(before?.slots == null, "a store that has named generations names those that it begins");
  const held = before?.causalLength ?? 0;
  return { causalLength: held % 2 === 1 ? held + 2 : held + 1 };
}

/** What a transaction writes into one generation. */
interface Write {
  readonly generation: Generation;
  readonly cells: Cells;
}

/** A counter's reset also cancels the other generations' increments. Each cancellation goes into that generation and ends with it. */
function resetsOf(
  rules: TableRules,
  others: readonly Row[],
  main: Row,
  { resets }: RowOutcome,
): Write[] {
  return others.flatMap((generation) => {
    const cells = new FoundCells();
    resets?.forEach((reset, i) => {
      const base = baseFor(main, i, reset ?? null) === null ? null : baseFor(generation, i, 0);
      if (base !== null && base !== 0) cells.addBase(i, nameOf(rules, i), base);
    });
    return cells.columns.length === 0 ? [] : { generation: nameOfGeneration(generation), cells };
  });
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
  { keyText, key }: RowOutcome,
  writes: readonly Write[],
  overwrites: Hlc | null,
): NetChange {
  const sent: RowChange[] = [];
  const changes = writes.map(({ generation, cells }): PreparedChange => {
    const { inserter, causalLength, isInsert } = generation;
    if (causalLength > maxCausalLength) {
      throw new OpError("SQLITE_RANGE", `a row of ${rules.name} has been deleted too many times`);
    }
    const row = { table: rules.id, key, ...generation, cells: cells.sent };
    if (cells.sentApart !== undefined) sent.push({ ...row, cells: cells.sentApart });
    sent.push(row);
    const { columns, values, totals } = cells;
    return { rules, keyText, key, inserter, causalLength, isInsert, columns, values, totals };
  });
  return { changes, sent, overwrites };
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

/** @param before what the row shows. @param main the generation that takes the cells */
function changedCells(
  rules: TableRules,
  before: Row,
  main: Row,
  after: RowOutcome,
  actor: ActorId,
): Cells {
  const cells = new FoundCells();
  for (let i = 0; i < rules.dataColumns.length; i++) {
    const value = after.values[i] as Value;
    const held = before.values[i] as Value;
    const policy = rules.policies[i];
    const reset = after.resets?.[i] ?? null;
    const base = baseFor(main, i, reset);
    if (base !== null) {
      if (!valuesEqual(value, reset))
        addIncrement(rules, before, i, value, tallyOf(main, i, actor), cells, reset);
      cells.addBase(i, nameOf(rules, i), base);
      continue;
    }
    // Adding 0 to a counter is no write.
    const isAssigned = after.assigned?.[i] === true && policy !== "counter";
    const isWritten = isAssigned || (after.whole === true && policy === "lww");
    if (!isWritten && valuesEqual(value, held)) continue;
    if (policy === "counter") {
      addIncrement(rules, before, i, value, tallyOf(main, i, actor), cells);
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
  const isWhole = cells.totals !== null && cells.sent.length === rules.dataColumns.length;
  if (isWhole && main.inserter === undefined) cells.sent = cells.sent.map(markedAsUpdate);
  return cells;
}

/** Marks an actor's first increment as an update. Otherwise receivers would take a change of all columns for an insert. */
function markedAsUpdate(cell: CellWrite): CellWrite {
  return "add" in cell && cell.add === cell.total ? { ...cell, isUpdate: true } : cell;
}

/**
 * A counter is a base plus all actors' increments. Returns the base that makes it show `reset`. Bases replace each other, so
 * concurrent resets subtract the increments once. Null if there is no reset, or the base would not fit in 64 bits.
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
  tally: Tally | null,
  cells: FoundCells,
  reset: Value = null,
): void {
  const held = reset ?? (before.values[i] as Value);
  assert(isCount(value) && isCount(held), "a counter holds integers");
  const own = tally?.total ?? 0;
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
 * The latest timestamp of the given columns, or of the whole row if `columns` is null: an insert or a delete overwrites
 * everything.
 */
function latestTimestamp(row: Row, columns: readonly number[] | null): Hlc | null {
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
