/**
 * A replicated row with its merge metadata, and its share of the state hash. Both stores merge into this shape: the
 * in-memory store keeps its rows in it, the SQLite store unpacks a row into it.
 *
 * A key has a slot for each actor that has inserted it (CR36). Most have only one, and the row is then that slot. The
 * functions that change a row take a slot; `slots.ts` finds it in a row that has several.
 */
import { hashText } from "../base/hash.ts";
import type { ActorId } from "../base/ids.ts";
import type { Generation } from "../wire/changes.ts";
import type { TableRules } from "./table-rules.ts";
import type { Origin } from "./origin.ts";
import { counterValue, type Counter, type Tally } from "./policies.ts";
import { Hasher, type StateSum } from "./state-hash.ts";
import type { Value } from "./value.ts";

const noValues: Value[] = [];
const noOrigins: (Origin | null)[] = [];
// All rows share these. A write to one must fail where it happens, and not show in another row much later.
Object.freeze(noValues);
Object.freeze(noOrigins);

export class Row {
  /** Canonical key bytes as text (`core/crdt/key.ts`). */
  readonly keyText: string;
  /** The key values, in the order of the PRIMARY KEY clause. */
  readonly key: readonly Value[];
  /** The hash of table and key, for the state hash. */
  readonly seedA: number;
  readonly seedB: number;
  /** The actor of the generation's insert; undefined for the common slot, which takes the inserts that name no actor. */
  inserter: ActorId | undefined = undefined;
  /**
   * The slots, sorted by inserter, if there are several. The other fields are then for reading only: they show what the
   * living slots merge to, under the name of the last of them.
   */
  slots: Row[] | null = null;
  /** 0: never inserted; odd: alive; even: deleted. */
  causalLength = 0;
  /** The origin of the latest change without cells: a delete, or the insert of a key-only row. */
  sentinel: Origin | null = null;
  readonly hashesSentinel: boolean;
  /** The values, by data column; empty unless the row is alive. */
  values: Value[] = noValues;
  /** The origin of each data column's value; null for a column that was never written and has its default. */
  origins: (Origin | null)[] = noOrigins;
  /** The counter state, by data column; null unless the table has counter columns or a cell has siblings (see `siblingsOf`). */
  counters: (Counter | null)[] | null = null;

  constructor(rules: TableRules, keyText: string, key: readonly Value[]) {
    this.keyText = keyText;
    this.key = key;
    const seed = rowSeed(rules, key);
    this.seedA = seed.a;
    this.seedB = seed.b;
    this.hashesSentinel = rules.hashesSentinels;
  }

  get alive(): boolean {
    return this.causalLength % 2 === 1;
  }
}

const hasher = new Hasher();

/** The hash of table and key, which seeds all hashes of a row. Valid until the next hash is computed. */
export function rowSeed(rules: TableRules, key: readonly Value[]): Hasher {
  hasher.begin(rules.seedA, rules.seedB);
  for (let i = 0; i < key.length; i++) hasher.value(key[i] as Value);
  return hasher;
}

const rowMark = 0x726f7773;
const tallyMark = 0x74616c79;

/** Consecutive rows mostly have the same inserter. */
let lastInserter = { id: "", hash: 0 };

/** What a generation adds to a digest, without its cells. Valid until the next hash is computed. */
export function hashRowOf(
  seedA: number,
  seedB: number,
  { inserter, causalLength }: Generation,
  sentinel: Origin | null,
): Hasher {
  hasher.begin(seedA, seedB);
  hasher.word(rowMark);
  if (inserter !== undefined) {
    if (inserter !== lastInserter.id) lastInserter = { id: inserter, hash: hashText(inserter).lo };
    hasher.word(lastInserter.hash);
  }
  hasher.word(causalLength | 0);
  hasher.word((causalLength / 0x1_0000_0000) | 0);
  if (sentinel !== null) {
    hasher.word(sentinel.seedA);
    hasher.word(sentinel.seedB);
  }
  hasher.finish();
  return hasher;
}

/** What one cell adds to a digest. Valid until the next hash is computed. */
export function hashCellOf(
  seedA: number,
  seedB: number,
  columnSeed: number,
  value: Value,
  origin: Origin,
): Hasher {
  hasher.begin(seedA, seedB);
  hasher.word(columnSeed);
  hasher.value(value);
  hasher.word(origin.seedA);
  hasher.word(origin.seedB);
  hasher.finish();
  return hasher;
}

function hashRow(row: Row): Hasher {
  return hashRowOf(row.seedA, row.seedB, row, row.hashesSentinel ? row.sentinel : null);
}

function hashCell(row: Row, columnSeed: number, value: Value, origin: Origin): Hasher {
  return hashCellOf(row.seedA, row.seedB, columnSeed, value, origin);
}

function hashTally(row: Row, columnSeed: number, tally: Tally): Hasher {
  hasher.begin(row.seedA, row.seedB);
  hasher.word(columnSeed);
  hasher.word(tallyMark);
  hasher.value(tally.total);
  hasher.word(tally.origin.seedA);
  hasher.word(tally.origin.seedB);
  hasher.finish();
  return hasher;
}

/** Discards the row's state and restarts it at `causalLength`, alive or deleted, with nothing written. */
export function beginGeneration(
  rules: TableRules,
  row: Row,
  causalLength: number,
  sum: StateSum,
): void {
  if (row.sentinel !== null) row.sentinel.release();
  if (row.causalLength % 2 === 1) {
    sum.remove(hashRow(row));
    sum.rows--;
    dropCells(rules, row, sum);
  }
  row.causalLength = causalLength;
  row.sentinel = null;
  if (causalLength % 2 === 1) {
    row.values = rules.defaults.slice();
    row.origins = rules.noOrigins.slice();
    row.counters = rules.hasCounters ? rules.dataColumns.map(() => null) : null;
    sum.add(hashRow(row));
    sum.rows++;
  } else {
    row.values = noValues;
    row.origins = noOrigins;
    row.counters = null;
  }
}

function dropCells(rules: TableRules, row: Row, sum: StateSum): void {
  for (let i = 0; i < row.origins.length; i++) {
    const origin = row.origins[i] as Origin | null;
    const counter = row.counters === null ? null : (row.counters[i] as Counter | null);
    if (origin !== null) {
      const value = counter === null ? (row.values[i] as Value) : counter.base;
      sum.remove(hashCell(row, rules.columnSeeds[i] as number, value, origin));
      origin.release();
    }
    if (counter === null) continue;
    for (const tally of counter.tallies) {
      sum.remove(hashTally(row, rules.columnSeeds[i] as number, tally));
      tally.origin.release();
    }
  }
}

export function setSentinel(row: Row, origin: Origin, sum: StateSum): void {
  const alive = row.causalLength % 2 === 1;
  if (alive) sum.remove(hashRow(row));
  if (row.sentinel !== null) row.sentinel.release();
  row.sentinel = origin;
  origin.retain();
  if (alive) sum.add(hashRow(row));
}

/** Writes cell `i`; for a counter, its base. */
export function setCell(
  rules: TableRules,
  row: Row,
  i: number,
  value: Value,
  origin: Origin,
  sum: StateSum,
): void {
  const seed = rules.columnSeeds[i] as number;
  const held = row.origins[i] as Origin | null;
  const counter = row.counters === null ? null : (row.counters[i] as Counter | null);
  if (held !== null) {
    const before = counter === null ? (row.values[i] as Value) : counter.base;
    sum.remove(hashCell(row, seed, before, held));
    held.release();
  }
  row.origins[i] = origin;
  origin.retain();
  if (counter === null) {
    row.values[i] = value;
  } else {
    counter.base = value;
    row.values[i] = counterValue(counter);
  }
  sum.add(hashCell(row, seed, value, origin));
}

/** The writes that a cell with a custom policy is the join of, oldest first. */
export function siblingsOf(row: Row, i: number): readonly Tally[] {
  const origin = row.origins[i] ?? null;
  if (origin === null) return [];
  return row.counters?.[i]?.tallies ?? [{ origin, total: row.values[i] as Value }];
}

/** Writes `shown` under the last sibling's origin. A cell with one sibling is stored like any other cell. */
export function setSiblings(
  rules: TableRules,
  row: Row,
  i: number,
  shown: Value,
  siblings: readonly Tally[],
  sum: StateSum,
): void {
  const seed = rules.columnSeeds[i] as number;
  const before = row.counters?.[i]?.tallies ?? [];
  const tallies = siblings.length > 1 ? [...siblings] : [];
  // Retained first, so that the count of a sibling that stays never touches 0.
  for (const tally of tallies) {
    tally.origin.retain();
    sum.add(hashTally(row, seed, tally));
  }
  if (row.counters !== null) row.counters[i] = null;
  setCell(rules, row, i, shown, (siblings.at(-1) as Tally).origin, sum);
  for (const tally of before) {
    tally.origin.release();
    sum.remove(hashTally(row, seed, tally));
  }
  if (tallies.length === 0) return;
  row.counters ??= rules.dataColumns.map(() => null);
  row.counters[i] = { base: shown, tallies, isJoined: true };
}

/** The base of counter cell `i`, whether or not anything was added to it yet. */
export function counterBase(row: Row, i: number): Value {
  const counter = row.counters?.[i] ?? null;
  return counter === null ? (row.values[i] as Value) : counter.base;
}

export function tallyOf(row: Row, i: number, actor: string): Tally | null {
  const counter = row.counters?.[i] ?? null;
  return counter?.tallies.find((tally) => tally.origin.actor === actor) ?? null;
}

/** Replaces what the origin's actor had added to counter cell `i` by `total`. */
export function setTally(
  rules: TableRules,
  row: Row,
  i: number,
  total: Value,
  origin: Origin,
  sum: StateSum,
): void {
  const seed = rules.columnSeeds[i] as number;
  const counters = row.counters as (Counter | null)[];
  const counter = counters[i] ?? { base: row.values[i] as Value, tallies: [] };
  counters[i] = counter;
  const { tallies } = counter;
  let at = 0;
  while (at < tallies.length && (tallies[at] as Tally).origin.actor < origin.actor) at++;
  const held = tallies[at];
  const tally = { origin, total };
  if (held !== undefined && held.origin.actor === origin.actor) {
    sum.remove(hashTally(row, seed, held));
    held.origin.release();
    tallies[at] = tally;
  } else {
    tallies.splice(at, 0, tally);
  }
  origin.retain();
  sum.add(hashTally(row, seed, tally));
  row.values[i] = counterValue(counter);
}

/** Adds what the live row `row` contributes to a state hash, for sums over a range. */
export function addRow(rules: TableRules, row: Row, sum: StateSum): void {
  sum.rows++;
  for (const slot of row.slots ?? [row]) if (slot.alive) addGeneration(rules, slot, sum);
}

function addGeneration(rules: TableRules, row: Row, sum: StateSum): void {
  sum.add(hashRow(row));
  for (let i = 0; i < row.origins.length; i++) {
    const seed = rules.columnSeeds[i] as number;
    const origin = row.origins[i] as Origin | null;
    if (origin !== null) sum.add(hashCell(row, seed, counterBase(row, i), origin));
    for (const tally of row.counters?.[i]?.tallies ?? []) sum.add(hashTally(row, seed, tally));
  }
}

/** The origins that a slot refers to, once for each piece. */
export function originsOf({ sentinel, origins, counters }: Row): Origin[] {
  const tallies = counters?.flatMap((counter) => counter?.tallies ?? []) ?? [];
  const all = [sentinel, ...origins, ...tallies.map(({ origin }) => origin)];
  return all.filter((origin) => origin !== null);
}
