/** Computes what a cell would hold if the *void* writes (those that a revert takes back) had not happened (UN03, UN05). */
import { afterWrite } from "../crdt/joined-cell.ts";
import { counterValue, countOf } from "../crdt/policies.ts";
import type { ColumnSchema } from "../crdt/schema.ts";
import { type Value, valuesEqual } from "../crdt/value.ts";
import type { RowWrite, RowWrites } from "./row-writes.ts";

export function touches({ before, after }: RowWrite, column: number): boolean {
  return before[column] !== undefined || after[column] !== undefined;
}

/**
 * For last-writer-wins: the value of the last write that is not void. The first void write may never have seen it, if the two were
 * concurrent. It may also be one that is not recorded, and shows only as the value that a void write has found.
 * @param cell the writes that touch the column; at least one
 * @param completeFromMs from this time on, every member has told of all its writes
 */
export function formerValue(
  writes: RowWrites,
  cell: readonly RowWrite[],
  column: number,
  completeFromMs: number,
): Value {
  const last = cell.findLastIndex((write) => !writes.isVoid(write));
  const isComplete = (cell[last]?.timestamp.ms ?? 0) >= completeFromMs;
  for (let at = cell.length - 1; at > last; at--) {
    const { before, after, revert } = cell[at] as RowWrite;
    const isRestored = revert !== undefined && after[column] !== undefined;
    const found = isRestored ? after[column] : before[column];
    if (found === undefined) continue;
    const isFound = (value: Value | undefined) => value !== undefined && valuesEqual(value, found);
    // A revert may have restored a value from before the row was last deleted.
    const [earlier, end] = isRestored
      ? [writes.all, writes.all.lastIndexOf(cell[at] as RowWrite)]
      : [cell, at];
    // If the history is incomplete, an old value may have been rewritten by an absent member. A void value hardly was.
    const from = isComplete || isRestored ? 0 : last + 1;
    let isKnown = isFound(cell[last]?.after[column]);
    for (let k = end - 1; k >= 0 && !isKnown; k--) {
      const write = earlier[k] as RowWrite;
      isKnown =
        k >= from
          ? isFound(write.after[column]) || isFound(write.before[column])
          : writes.isTakenBack(write) && isFound(write.after[column]);
    }
    if (!isKnown) return found;
  }
  return cell[Math.max(last, 0)]?.after[column] ?? null;
}

/** For a policy that compares values, such as `max`: the join of what the first void write found, and of the writes that count. */
export function formerJoin(
  writes: RowWrites,
  cell: readonly RowWrite[],
  column: number,
  schema: ColumnSchema,
): Value {
  const first = cell.find((write) => writes.isVoid(write) && write.before[column] !== undefined);
  const values = cell.map((write) => (writes.isVoid(write) ? undefined : write.after[column]));
  return values.reduce<Value>(
    (all, value) => (value === undefined ? all : afterWrite(schema, all, value)),
    first?.before[column] ?? null,
  );
}

/** By how much the write changed a counter that it found. */
export function incrementOf({ before, after }: RowWrite, column: number): bigint {
  return count(after[column]) - count(before[column]);
}

/**
 * By how much the write changes a counter once all of `since` have merged. A reset then replaces the base of the reset
 * before it, which is not the one that it found if the two were concurrent.
 */
export function mergedIncrement(
  write: RowWrite,
  since: readonly RowWrite[],
  column: number,
): bigint {
  const own = incrementOf(write, column);
  const reset = write.resets?.[column];
  if (reset === undefined) return own;
  const earlier = since
    .slice(0, Math.max(0, since.indexOf(write)))
    .findLast(
      (one) => one.resets?.[column] ?? (one.kind !== "update" || one.revert?.adds === false),
    );
  const replaced = earlier?.resets?.[column];
  if (replaced === undefined) return own;
  const base = count(replaced.formerBase) + count(replaced.value) - count(earlier?.before[column]);
  return own + count(reset.formerBase) - base;
}

/**
 * What void deletes and inserts have taken from a counter. All increments stay in it, also void ones, since only their actors
 * take those back.
 * @param since the row's writes after its last insert that counts
 */
export function countLost(since: readonly RowWrite[], column: number): bigint {
  let [lost, isAlive] = [0n, true];
  let inserted: Value | undefined;
  let increments: RowWrite[] = [];
  for (const write of since) {
    const { kind, before, after, counted, revert } = write;
    if (kind === "update" && revert?.adds !== false) {
      // An increment of a deleted row was concurrent with the delete.
      if (isAlive) increments.push(write);
      else lost += incrementOf(write, column);
    } else if (kind === "update") {
      lost -= incrementOf(write, column);
    } else {
      // Of concurrent inserts the last sets the base, and of concurrent deletes the first has taken the count.
      if (isAlive) lost += count(kind === "insert" ? (inserted ?? after[column]) : before[column]);
      if (counted !== undefined) lost += unseen(increments, column, counted);
      lost -= count(after[column]);
      [isAlive, inserted] = [kind !== "delete", after[column]];
      if (kind !== "insert") increments = [];
    }
  }
  return lost;
}

/** The sum of the increments that a delete had not received. A reset leaves no trace once another has followed it. */
function unseen(
  updates: readonly RowWrite[],
  column: number,
  counted: NonNullable<RowWrite["counted"]>,
): bigint {
  const isReset = ({ resets }: RowWrite): boolean => resets?.[column] !== undefined;
  const lastReset = updates.findLast(isReset);
  return updates
    .filter((one) => one.version > (counted.get(one.actor) ?? 0))
    .filter((one) => one === lastReset || !isReset(one))
    .reduce((total, one) => total + incrementOf(one, column), 0n);
}

export function count(value: Value | undefined): bigint {
  return BigInt(countOf(value ?? 0));
}

/** Clamped to 64 bits, as a counter is. */
export function sum(base: Value, total: bigint): Value {
  return counterValue({ base, tallies: [{ total }] });
}
