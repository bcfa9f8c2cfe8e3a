/**
 * Plans the revert of one row, from its recorded writes and its stored state. The plan depends on what the row should be, not
 * on what has been done to it, so a second run finds nothing to write (UN07).
 */
import type { ActorId } from "../base/ids.ts";
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { birthOf } from "../crdt/generation.ts";
import { counterBase, originsOf, type Row } from "../crdt/row.ts";
import type { ColumnSchema } from "../crdt/schema.ts";
import { generationsOf, slotsOf } from "../crdt/slots.ts";
import type { TableRules } from "../crdt/table-rules.ts";
import { type Value, valuesEqual } from "../crdt/value.ts";
import {
  count,
  countLost,
  formerJoin,
  formerValue,
  mergedIncrement,
  sum,
  touches,
} from "./former-values.ts";
import { names, type RowWrite, type RowWrites, timestampAfter } from "./row-writes.ts";

export interface RestoredCell {
  readonly column: number;
  /** What the row is to show. */
  readonly value: Value;
  /** What is written for that: for a counter its base, otherwise the value. */
  readonly written: Value;
  readonly timestamp: Hlc;
}

/** An increment that its actor is to take back, or to add again. */
export interface Increment {
  readonly actor: ActorId;
  readonly version: number;
  readonly column: number;
  readonly amount: bigint;
  readonly isUndone: boolean;
}

/** A part of the row that stays as it is. */
export interface Kept {
  /** Null for the whole row. */
  readonly column: number | null;
  readonly why: "changed" | "deleted" | "inserted" | "reset" | "policy";
  /** The write that the revert respects, if it is known. */
  readonly by: { readonly actor: ActorId; readonly version: number } | null;
}

export interface RowPlan {
  /** The generations (inserts of the row that are not deleted yet) to delete. */
  readonly ends: readonly Row[];
  /** The values with which a deleted row returns. */
  readonly insert: readonly Value[] | null;
  /** The timestamp for `ends` and `insert`. */
  readonly timestamp: Hlc;
  readonly cells: readonly RestoredCell[];
  readonly increments: readonly Increment[];
  readonly kept: readonly Kept[];
}

/** @param completeFromMs from this time on, every member has told of all its writes to the row */
export function planRow(
  rules: TableRules,
  row: Row,
  writes: RowWrites,
  completeFromMs: number,
): RowPlan {
  return new RowPlanner(rules, row, writes, completeFromMs).plan();
}

/** The result of replaying the row's inserts and deletes. */
interface Existence {
  /** Whether the row should exist. */
  readonly exists: boolean;
  /** The writes since the last delete that counts. A write *counts* unless it is void (reverted). */
  readonly writes: readonly RowWrite[];
  /** The last insert or revert among them that counts, or the insert whose row a write that counts has changed. */
  readonly birth: RowWrite | undefined;
}

function replay(all: RowWrites): Existence {
  let exists = all.all[0]?.kind !== "insert";
  let writes: RowWrite[] = [];
  let birth: RowWrite | undefined;
  let lastInsert: RowWrite | undefined;
  for (const write of all.all) {
    const counts = !all.isVoid(write);
    if (write.kind === "delete") {
      lastInsert = undefined;
      if (counts) [exists, writes, birth] = [false, [], undefined];
      else writes.push(write);
      continue;
    }
    if (write.kind !== "update") lastInsert = write;
    // This update was concurrent with a delete, and has lost to it.
    else if (!exists && lastInsert === undefined) continue;
    if (counts && write.revert?.adds === false) [exists, birth] = [true, write];
    else if (counts && (!exists || write.kind !== "update")) [exists, birth] = [true, lastInsert];
    writes.push(write);
  }
  return { exists, writes, birth };
}

class RowPlanner {
  readonly #rules: TableRules;
  readonly #row: Row;
  readonly #writes: RowWrites;
  readonly #completeFromMs: number;
  readonly #asked: readonly RowWrite[];
  readonly #cells: RestoredCell[] = [];
  readonly #increments: Increment[] = [];
  readonly #kept: Kept[] = [];

  constructor(rules: TableRules, row: Row, writes: RowWrites, completeFromMs: number) {
    this.#rules = rules;
    this.#row = row;
    this.#writes = writes;
    this.#completeFromMs = completeFromMs;
    this.#asked = writes.asked;
  }

  plan(): RowPlan {
    const existence = replay(this.#writes);
    const ends = generationsOf(this.#row).filter((generation) =>
      this.#mayEnd(generation, existence),
    );
    const insert = this.#row.alive ? null : this.#deletedRow(existence);
    if (this.#row.alive && ends.length === 0) this.#livingRow(existence);
    const timestamp = timestampAfter(this.#writes.all.map((write) => write.timestamp));
    const [cells, increments, kept] = [this.#cells, this.#increments, this.#kept];
    return { ends, insert, timestamp, cells, increments, kept };
  }

  #insertOf(generation: Row): RowWrite | undefined {
    const birth = birthOf(generation);
    return this.#writes.all.find(
      ({ actor, version }) => actor === birth?.actor && version === birth.version,
    );
  }

  /** A generation ends if a void (reverted) write has begun it, and nobody else has written to it (UN04). */
  #mayEnd(generation: Row, { exists }: Existence): boolean {
    const writes = this.#writes;
    const isVoidGeneration = (one: Row): boolean => {
      const insert = this.#insertOf(one);
      return insert !== undefined && writes.isVoid(insert);
    };
    const insert = this.#insertOf(generation);
    if (insert === undefined || !writes.isVoid(insert)) return false;
    // The history may lack what tells why an earlier revert has brought the row back.
    if (insert.revert !== undefined && this.#asked.every(({ kind }) => kind === "update"))
      return false;
    if (exists && (!writes.isAsked(insert) || generationsOf(this.#row).every(isVoidGeneration)))
      return false;
    return !originsOf(generation).some((origin) => writes.isLater(origin, insert.timestamp));
  }

  /** @returns the values with which the deleted row is restored; null if it stays deleted */
  #deletedRow({ exists, writes: since, birth }: Existence): Value[] | null {
    const writes = this.#writes;
    const last = since.findLast(({ kind }) => kind !== "update");
    const [first] = this.#asked as [RowWrite];
    const later = slotsOf(this.#row).find(({ sentinel }) =>
      writes.isLater(sentinel, first.timestamp),
    );
    const isAsked = this.#asked.some(({ kind }) => kind !== "update");
    if (
      !exists ||
      !isAsked ||
      last?.kind !== "delete" ||
      writes.isLater(later?.sentinel, last.timestamp)
    ) {
      // A row that a void write has inserted, or that is to be deleted again, is as it should be.
      const isWanted = writes.isVoid(first) ? first.kind === "insert" : first.kind === "delete";
      if (!isWanted) this.#keep(null, "deleted", later?.sentinel);
      return null;
    }
    const counted = since.slice(birth === undefined ? 0 : since.indexOf(birth) + 1);
    return this.#rules.dataColumns.map((schema, column) => {
      const cell = since.filter((write) => touches(write, column));
      if (cell.length === 0) return this.#rules.defaults[column] ?? null;
      if (schema.policy === "counter") {
        this.#takeBack(counted, column);
        return sum(0, countLost(counted, column));
      }
      return isLastWriterWins(schema)
        ? formerValue(writes, cell, column, this.#completeFromMs)
        : formerJoin(writes, cell, column, schema);
    });
  }

  #livingRow({ exists, writes: since, birth: replayed }: Existence): void {
    const writes = this.#writes;
    const birth = exists ? replayed : since.findLast(({ kind }) => kind === "insert");
    const counted = since.slice(birth === undefined ? 0 : since.indexOf(birth) + 1);
    if (birth !== undefined && !writes.isVoid(birth) && !writes.isAsked(birth)) {
      if (!counted.some((write) => writes.isAsked(write)))
        return this.#keep(null, "inserted", birth);
    }
    if (
      birth !== undefined &&
      writes.isVoid(birth) &&
      this.#asked.some(({ kind }) => kind !== "update")
    ) {
      const by = originsOf(this.#row).find((origin) => writes.isLater(origin, birth.timestamp));
      this.#keep(null, "changed", by ?? counted.find((write) => !writes.isVoid(write)));
    }
    this.#rules.dataColumns.forEach((schema, column) => {
      const cell = since.filter((write) => touches(write, column));
      if (!this.#asked.some((write) => touches(write, column))) return;
      if (schema.policy === "counter") this.#counter(counted, column, birth);
      else if (cell.length > 0) this.#cell(cell, column, birth);
    });
  }

  #cell(cell: readonly RowWrite[], column: number, birth: RowWrite | undefined): void {
    const writes = this.#writes;
    const schema = this.#rules.dataColumns[column] as ColumnSchema;
    const [held, shown] = [this.#row.origins[column], this.#row.values[column] as Value];
    const asked = cell.findLast((write) => write !== birth && writes.isAsked(write));
    const last = cell.at(-1) as RowWrite;
    if (!isLastWriterWins(schema)) {
      if (asked === undefined || !writes.isVoid(asked)) return;
      if (valuesEqual(formerJoin(writes, cell, column, schema), shown)) return;
      const isChanged = schema.customPolicy === undefined && writes.isLater(held, asked.timestamp);
      return isChanged ? this.#keep(column, "changed", held) : this.#keep(column, "policy", null);
    }
    const isOverwritten = writes.isLater(held, last.timestamp);
    const counting = cell.findLast((write) => !writes.isVoid(write));
    const isFollowed =
      asked !== undefined && counting !== undefined && cell.indexOf(counting) > cell.indexOf(asked);
    if (asked !== undefined && (isOverwritten || isFollowed))
      this.#keep(column, "changed", isOverwritten ? held : counting);
    if (isOverwritten || !writes.isVoid(last)) return;
    const value = formerValue(writes, cell, column, this.#completeFromMs);
    if (valuesEqual(value, shown)) return;
    this.#cells.push({
      column,
      value,
      written: value,
      timestamp: timestampAfter([last.timestamp, held?.hlc]),
    });
  }

  /** Plans a counter of a living row. @param counted the writes after `birth`, the row's insert */
  #counter(counted: readonly RowWrite[], column: number, birth: RowWrite | undefined): void {
    const [row, writes] = [this.#row, this.#writes];
    const held = row.origins[column];
    this.#takeBack(counted, column);
    const generation = generationsOf(row).find(
      (one) => birth !== undefined && this.#insertOf(one) === birth,
    );
    // An upsert that inserts has added to the counter (CR28), and its row stays.
    if (birth && generation && writes.isAsked(birth) && !writes.isLater(held, birth.timestamp))
      this.#increment(
        birth,
        column,
        count(birth.after[column]) - count(counterBase(generation, column)),
      );
    const last = counted.findLast(
      ({ kind, revert }) => kind !== "update" || revert?.adds === false,
    );
    const lost = countLost(counted, column);
    if (last === undefined || last.kind === "delete" || lost === 0n) return;
    if (writes.isLater(held, last.timestamp)) return this.#keep(column, "reset", held);
    this.#cells.push({
      column,
      value: sum(row.values[column] as Value, lost),
      written: sum(counterBase(row, column), lost),
      timestamp: timestampAfter([last.timestamp, held?.hlc]),
    });
  }

  /** Plans to undo or redo the reverted increments of a counter, except those that a later reset has cancelled already. */
  #takeBack(counted: readonly RowWrite[], column: number): void {
    const [writes, held] = [this.#writes, this.#row.origins[column]];
    const since = new Set(counted);
    const additions = counted.filter(({ revert }) => revert?.adds === true);
    // Once a revert has taken an increment back or added it again, only what follows that matters.
    const lastOf = (write: RowWrite): RowWrite =>
      additions.findLast(({ revert }) => revert !== undefined && names(revert, write)) ?? write;
    const asked = this.#asked.filter(
      (write) => write.kind === "update" && touches(write, column) && since.has(lastOf(write)),
    );
    const reset = counted.findLast(
      (write) =>
        write.resets?.[column] !== undefined && !writes.isVoid(write) && !writes.isAsked(write),
    );
    const standing = asked.filter((write) => {
      const { timestamp } = lastOf(write);
      return (
        !writes.isLater(held, timestamp) && (!reset || compareHlc(timestamp, reset.timestamp) > 0)
      );
    });
    if (standing.length < asked.length) this.#keep(column, "reset", reset ?? held);
    for (const write of standing)
      this.#increment(write, column, mergedIncrement(write, counted, column));
  }

  #increment(write: RowWrite, column: number, amount: bigint): void {
    const { actor, version } = write;
    if (amount === 0n) return;
    this.#increments.push({ actor, version, column, amount, isUndone: this.#writes.isVoid(write) });
  }

  #keep(column: number | null, why: Kept["why"], by: Kept["by"] | undefined): void {
    this.#kept.push({ column, why, by: by ? { actor: by.actor, version: by.version } : null });
  }
}

function isLastWriterWins({ policy, customPolicy }: ColumnSchema): boolean {
  return policy === "lww" && customPolicy === undefined;
}
