/**
 * The checks' reference model of merging (CR36 to CR38): a row is a function of what clients wrote and what each writer had seen.
 * As in an observed-remove set, each insert begins a *generation* of the row, and a delete ends only the generations it has seen.
 * This file shares no code with the stores, and knows nothing of causal lengths, tombstones or purges.
 */
import type { Hlc } from "../../core/clock/hlc.ts";
import { normalise } from "../../core/crdt/affinity.ts";
import { joinValues } from "../../core/crdt/custom-policy.ts";
import { type ColumnSchema, idOf, type TableSchema } from "../../core/crdt/schema.ts";
import type { Value } from "../../core/crdt/value.ts";
import { compareValues } from "../../core/crdt/value-order.ts";

export interface Timestamped {
  readonly actor: string;
  readonly hlc: Hlc;
}

/** A value that was given to a column, or an amount that was added to a counter. */
export interface Cell {
  /** The column's id. */
  readonly column: string;
  readonly how: "set" | "add" | "reset";
  readonly value: Value;
}

/** What one transaction did to one row. */
export interface ClientWrite extends Timestamped {
  /** `replace` is a delete and an insert. */
  readonly action: "insert" | "replace" | "update" | "delete";
  readonly cells: readonly Cell[];
  /** For an update, the inserter of the generation that its node chose. Any generation that the node has seen will do. */
  readonly inserter?: string | undefined;
  /** Whether the writer's node had applied this earlier write. */
  hasSeen(earlier: ClientWrite): boolean;
}

/** A cell that was written in a generation. The `set` of a counter is its base. */
export interface Entry extends Cell {
  readonly by: Timestamped;
}

interface Generation {
  readonly insert: ClientWrite;
  readonly deletes: ClientWrite[];
  readonly entries: (Entry & { readonly by: ClientWrite })[];
}

type Filter = (write: ClientWrite) => boolean;

/**
 * The generations of a row that survive the writes for which `counts` is true, each as the cells written in it.
 * @param writes all writes of the row, each after those that it has seen
 */
export function survivingGenerations(writes: readonly ClientWrite[], counts: Filter): Entry[][] {
  const byInserter = new Map<string, Generation[]>();
  // An actor inserts a key again only once its earlier generation has ended. So only its last known generation can be alive.
  const living = (has: Filter): Generation[] =>
    [...byInserter.values()].flatMap((generations) => {
      const last = generations.findLast(({ insert, deletes }) => has(insert) || deletes.some(has));
      return last === undefined || last.deletes.some(has) ? [] : last;
    });
  for (const by of writes) {
    const hasSeen: Filter = (earlier) => by.hasSeen(earlier);
    const seen = living(hasSeen);
    if (by.action === "delete" || by.action === "replace")
      for (const generation of seen) generation.deletes.push(by);
    if (by.action === "insert" || by.action === "replace") {
      const generation = {
        insert: by,
        deletes: [],
        entries: by.cells.map((cell) => ({ ...cell, by })),
      };
      if (byInserter.get(by.actor)?.push(generation) === undefined)
        byInserter.set(by.actor, [generation]);
    }
    if (by.action !== "update") continue;
    // An update goes to one generation, so that an increment counts once. A reset cancels the seen increments of all.
    const main = seen.find(({ insert }) => insert.actor === by.inserter);
    for (const cell of by.cells) {
      if (cell.how !== "reset") main?.entries.push({ ...cell, by });
      else
        for (const generation of seen) {
          const added = sum(
            generation.entries.filter((one) => isAdd(one, cell) && hasSeen(one.by)),
          );
          const value = (generation === main ? sum([cell]) : 0n) - added;
          if (generation === main || added !== 0n)
            generation.entries.push({ ...cell, how: "set", value, by });
        }
    }
  }
  return living(counts).map(({ entries }) => entries.filter(({ by }) => counts(by)));
}

/** The row that these generations show together, in column order; null if there are none. */
export function visibleRow(
  table: TableSchema,
  key: readonly Value[],
  generations: readonly (readonly Entry[])[],
): Value[] | null {
  if (generations.length === 0) return null;
  const entries = generations.flat().sort((a, b) => compareTimestamps(a.by, b.by));
  return table.columns.map((column, i) => {
    if (table.keyColumns.includes(i)) return key[table.keyColumns.indexOf(i)] as Value;
    const id = idOf(column);
    const own = entries.filter((entry) => entry.column === id);
    return column.policy === "counter" ? countOf(column, own) : valueOf(column, own);
  });
}

/** Orders writes by timestamp, then by actor. */
export function compareTimestamps(a: Timestamped, b: Timestamped): number {
  const byActor = a.actor === b.actor ? 0 : a.actor < b.actor ? -1 : 1;
  return a.hlc.ms - b.hlc.ms || a.hlc.counter - b.hlc.counter || byActor;
}

/** @param entries the earliest first */
function valueOf(column: ColumnSchema, entries: readonly Entry[]): Value {
  if (entries.length === 0) return column.defaultValue;
  // Concurrent schema changes may have given the column different types.
  const values = entries.map(({ value }) => normalise(value, column.affinity));
  return values.reduce((held, later) => {
    if (column.customPolicy !== undefined) return joinValues(column, held, later);
    if (column.policy === "lww") return later;
    if (held === null || later === null) return held ?? later;
    return compareValues(later, held) * (column.policy === "max" ? 1 : -1) >= 0 ? later : held;
  });
}

/** A counter's value: all increments plus the bases, one per generation, that the latest write set. `entries` are oldest first. */
function countOf(column: ColumnSchema, entries: readonly Entry[]): Value {
  const latest = entries.findLast(({ how }) => how === "set")?.by;
  if (entries.length === 0) return column.defaultValue;
  const counted = entries.filter(
    ({ how, by }) => how === "add" || compareTimestamps(by, latest ?? by) === 0,
  );
  const exact = sum(counted) + (latest === undefined ? sum([{ value: column.defaultValue }]) : 0n);
  const most = 2n ** 63n - 1n;
  const shown = exact > most ? most : exact < -most ? -most - 1n : exact;
  return Number.isSafeInteger(Number(shown)) ? Number(shown) : shown;
}

function isAdd(entry: Cell, to: Cell): boolean {
  return entry.how === "add" && entry.column === to.column;
}

function sum(cells: readonly Pick<Cell, "value">[]): bigint {
  return cells.reduce((all, { value }) => all + BigInt((value ?? 0) as number | bigint), 0n);
}
