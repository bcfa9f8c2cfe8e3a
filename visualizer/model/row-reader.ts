/**
 * Computes from a trace the state of a row under a given set of versions (a vision). A row has a slot for each actor that inserted
 * its key. A slot is alive if its largest causal length is odd (an insert, not a delete). The living slots, called generations,
 * are merged cell by cell (CR36, CR37). Here the winners are looked up among all writes instead of merged one by one, so that the
 * losers can be shown as well. Throughout, `w` is a write's index in `trace.rows`, and `c` a column's index.
 */
import { textOf } from "../../sim/history/operation.ts";
import { getOrAdd } from "../../core/base/get-or-add.ts";
import { isObject } from "../../core/base/is-object.ts";
import { untagValue } from "../../core/trace/tagged-value.ts";
import type { Value } from "../../core/crdt/value.ts";
import { compareValues } from "../../core/crdt/value-order.ts";
import { counterValue, isCount, type Tally } from "../../core/crdt/policies.ts";
import type { MergePolicy } from "../../core/crdt/schema.ts";
import { formatValue } from "./format.ts";
import { holds } from "./held.ts";
import { Policies } from "./policies.ts";
import { sideObject, type Trace } from "./trace.ts";
import { Joins } from "./joins.ts";

/** The versions that a node holds at `event`. `since` has the event at which each version arrived, or −1. Null means none. */
export interface Vision {
  readonly since: Int32Array | null;
  readonly event: number;
}

export interface CellState {
  readonly column: string;
  readonly value: Value;
  /** The winning write; for a counter, the one that set its base. −1 for the default, or a write from before a live trace. */
  readonly write: number;
  /** Of a counter: the latest addition of each actor to each generation, as writes. */
  readonly additions: readonly number[];
  /** Under a custom policy: the writes that no other includes, oldest first. `value` is their join. */
  readonly siblings?: readonly number[];
  /** The siblings' join as the policy shows it, or "join(…)" of their values if the trace does not have it. */
  readonly text?: string;
}

/** Causal lengths, by slot. */
export type Lengths = ReadonlyMap<number, number>;

export interface RowState {
  /** The largest causal length of each slot, living or dead. Empty if no such row was ever seen. */
  readonly lengths: Lengths;
  readonly alive: boolean;
  /** By index in the table's `columns`; empty unless alive. */
  readonly cells: readonly CellState[];
}

/** At most this many commits are kept parsed. */
const maxParsedCommits = 512;

export class RowReader {
  readonly trace: Trace;
  readonly policies: Policies;
  readonly #policiesOf: (readonly MergePolicy[])[];
  readonly #joins = new Map<string, Joins>();
  readonly #parsed = new Map<number, readonly unknown[]>();
  /** By column: what `#winners` finds for each of two visions that are compared. */
  readonly #bestA: Int32Array;
  readonly #bestB: Int32Array;

  constructor(trace: Trace) {
    this.trace = trace;
    this.policies = new Policies(trace);
    this.#policiesOf = trace.rows.tables.map(({ name, columns }) =>
      this.policies.of(name, columns),
    );
    const widest = Math.max(1, ...trace.rows.tables.map(({ columns }) => columns.length));
    this.#bestA = new Int32Array(widest);
    this.#bestB = new Int32Array(widest);
  }

  /** Key values, as written in the trace. */
  key(row: number): readonly unknown[] {
    return JSON.parse(this.trace.rows.key[row] ?? "[]") as unknown[];
  }

  policy(table: number, column: number): MergePolicy {
    return this.#policiesOf[table]?.[column] ?? "lww";
  }

  /** The name of the custom policy of a row's column, if it has one. */
  customPolicy(row: number, c: number): string | undefined {
    const { tables, table } = this.trace.rows;
    const { name = "", columns = [] } = tables[table[row] as number] ?? {};
    return this.policies.custom(name, columns[c] ?? "");
  }

  /** A value of a column with this custom policy, if any, as text. */
  text(value: Value, policy: string | undefined): string {
    return policy === undefined ? formatValue(value) : this.#joinsOf(policy).text(value);
  }

  #joinsOf(policy: string): Joins {
    return getOrAdd(this.#joins, policy, () => new Joins(this.trace, policy));
  }

  /** Merges a cell by its custom policy (CR31); null if it has no such policy or was never written. */
  #joined(
    row: number,
    c: number,
    generations: Lengths,
    vision: Vision,
  ): Pick<CellState, "value" | "siblings" | "text"> | null {
    const policy = this.customPolicy(row, c);
    if (policy === undefined) return null;
    const joins = this.#joinsOf(policy);
    const { writeStart, writeVersion } = this.trace.rows;
    const { rank, actor } = this.trace.versions;
    const of = (list: ArrayLike<number>, w: number) => list[writeVersion[w] as number] as number;
    const writes: number[] = [];
    for (let w = writeStart[row] as number; w < (writeStart[row + 1] as number); w++)
      if (this.isAt(w, generations) && sees(vision, writeVersion[w] as number) && this.writes(w, c))
        writes.push(w);
    // A live trace has no joins, but an actor's write includes its earlier ones.
    const includes = (w: number, other: number): boolean =>
      this.trace.header.source === "live"
        ? of(actor, w) === of(actor, other) && of(rank, w) > of(rank, other)
        : joins.includes(this.value(w, c), this.value(other, c));
    let siblings: number[] = [];
    for (const w of writes.sort((a, b) => of(rank, a) - of(rank, b))) {
      siblings = siblings.filter((held) => !includes(w, held));
      if (!siblings.some((held) => includes(held, w))) siblings.push(w);
    }
    if (siblings.length === 0) return null;
    const values = siblings.map((w) => this.value(w, c));
    let value = values[0];
    for (const next of values.slice(1)) if (value !== undefined) value = joins.join(value, next);
    if (value !== undefined) return { value, siblings, text: joins.text(value) };
    const parts = values.map((one) => joins.text(one));
    return { value: null, siblings, text: `join(${parts.join(", ")})` };
  }

  /** The largest causal length that the vision has of each slot of the row. */
  lengths(row: number, vision: Vision): Lengths {
    const { writeStart, writeVersion, writeLength, writeSlot } = this.trace.rows;
    const end = writeStart[row + 1] as number;
    const lengths = new Map<number, number>();
    for (let w = writeStart[row] as number; w < end; w++) {
      if (!sees(vision, writeVersion[w] as number)) continue;
      const slot = writeSlot[w] as number;
      lengths.set(slot, Math.max(writeLength[w] as number, lengths.get(slot) ?? 0));
    }
    return lengths;
  }

  isAlive(row: number, vision: Vision): boolean {
    return living(this.lengths(row, vision)).size > 0;
  }

  /** Whether write `w` has the causal length that `lengths` gives its slot. */
  isAt(w: number, lengths: Lengths): boolean {
    const { writeLength, writeSlot } = this.trace.rows;
    return writeLength[w] === lengths.get(writeSlot[w] as number);
  }

  /** Whether both visions show the same live row, or none, so that the row adds the same to their state hashes. */
  same(row: number, a: Vision, b: Vision): boolean {
    return this.differingColumns(row, a, b)?.length === 0;
  }

  /**
   * Columns in which the visions differ; null when the row as a whole differs: it has other generations, or (without columns
   * of its own) another write made it. A cell that another generation hides counts too, as it does in a state hash.
   */
  differingColumns(row: number, a: Vision, b: Vision): readonly number[] | null {
    const [generations, others] = [living(this.lengths(row, a)), living(this.lengths(row, b))];
    if (generations.size !== others.size) return null;
    const differing = new Set<number>();
    for (const [slot, length] of generations) {
      const generation = new Map([[slot, length]]);
      if (others.get(slot) !== length) return null;
      if (this.#sentinel(row, a, generation) !== this.#sentinel(row, b, generation)) return null;
      this.#compareCells(row, generation, a, b, differing);
    }
    return [...differing].sort((x, y) => x - y);
  }

  /** Whether a client reads the same values under both visions, although other inserts or writes may stand behind them. */
  readsSame(row: number, a: Vision, b: Vision): boolean {
    const [one, other] = [this.state(row, a), this.state(row, b)];
    const values = ({ cells }: RowState): string => cells.map(({ value }) => textOf(value)).join();
    return one.alive && other.alive && values(one) === values(other);
  }

  #compareCells(
    row: number,
    generations: Lengths,
    a: Vision,
    b: Vision,
    differing: Set<number>,
  ): void {
    const table = this.trace.rows.table[row] as number;
    const columns = this.trace.rows.tables[table]?.columns.length ?? 0;
    this.#winners(row, a, generations, this.#bestA);
    this.#winners(row, b, generations, this.#bestB);
    for (let c = 0; c < columns; c++) {
      const siblings = this.#joined(row, c, generations, a)?.siblings;
      const isSame =
        siblings === undefined
          ? this.#bestA[c] === this.#bestB[c] && this.#sameAdditions(row, c, generations, a, b)
          : siblings.join() === this.#joined(row, c, generations, b)?.siblings?.join();
      if (!isSame) differing.add(c);
    }
  }

  #sameAdditions(row: number, c: number, generations: Lengths, a: Vision, b: Vision): boolean {
    if (this.policy(this.trace.rows.table[row] as number, c) !== "counter") return true;
    const x = this.#additions(row, c, generations, a);
    const y = this.#additions(row, c, generations, b);
    return x.length === y.length && x.every((write, i) => write === y[i]);
  }

  state(row: number, vision: Vision): RowState {
    const lengths = this.lengths(row, vision);
    const generations = living(lengths);
    const alive = generations.size > 0;
    if (!alive) return { lengths, alive, cells: [] };
    const { table: tables, tables: infos } = this.trace.rows;
    const table = tables[row] as number;
    const { name, columns } = infos[table] ?? { name: "", columns: [] };
    const best = new Int32Array(columns.length);
    this.#winners(row, vision, generations, best);
    const schema = this.policies.table(name);
    const cells = columns.map((column, c): CellState => {
      const write = best[c] as number;
      const joined = this.#joined(row, c, generations, vision);
      if (joined !== null) return { column, write, additions: [], ...joined };
      const fallback = schema?.columns.find((one) => one.name === column)?.defaultValue ?? null;
      const base = write < 0 ? fallback : this.value(write, c);
      if (this.policy(table, c) !== "counter") return { column, value: base, write, additions: [] };
      const additions = this.#additions(row, c, generations, vision);
      const resets = this.otherBases(write, c, generations).map((w) => this.value(w, c));
      const terms = [...resets, ...additions.map((w) => this.total(w, c))];
      return { column, value: sumOf(base, terms), write, additions };
    });
    return { lengths, alive, cells };
  }

  /** The bases that a reset of counter `c` has put into further generations, beside that of write `base`. They add up (CR38). */
  otherBases(base: number, c: number, generations: Lengths): number[] {
    if (base < 0 || generations.size < 2) return [];
    const { writeStart, writeVersion } = this.trace.rows;
    const row = this.#rowOf(base);
    const bases: number[] = [];
    for (let w = writeStart[row] as number; w < (writeStart[row + 1] as number); w++) {
      if (w === base || writeVersion[w] !== writeVersion[base] || !this.isAt(w, generations))
        continue;
      if (this.writes(w, c) && this.addition(w, c) === undefined) bases.push(w);
    }
    return bases;
  }

  /** The value that write `w` gives column `c`; null if it says nothing of it. */
  value(w: number, c: number): Value {
    const untagged = untagValue(this.#cell(w, c) ?? null);
    return untagged.ok ? untagged.value : null;
  }

  /** What write `w` adds to counter column `c`; undefined if it sets a value or says nothing. */
  addition(w: number, c: number): Value | undefined {
    const cell = this.#cell(w, c);
    if (!isObject(cell) || !("add" in cell)) return undefined;
    const untagged = untagValue(cell["add"]);
    return untagged.ok ? untagged.value : undefined;
  }

  /** True when write `w` writes column `c`. */
  writes(w: number, c: number): boolean {
    const { cellStart, cellColumn } = this.trace.rows;
    const end = cellStart[w + 1] as number;
    for (let i = cellStart[w] as number; i < end; i++) if (cellColumn[i] === c) return true;
    return false;
  }

  /** The names of the columns that write `w` of row `row` writes. */
  columnsOf(row: number, w: number): string[] {
    const { cellStart, cellColumn, tables, table } = this.trace.rows;
    const { columns = [] } = tables[table[row] as number] ?? {};
    return [...cellColumn.subarray(cellStart[w], cellStart[w + 1])].map((c) => columns[c] ?? "?");
  }

  /** The latest write without cells in these generations, −1 for none (CR05). */
  #sentinel(row: number, vision: Vision, generations: Lengths): number {
    const { writeStart, writeVersion, cellStart } = this.trace.rows;
    const { rank } = this.trace.versions;
    const end = writeStart[row + 1] as number;
    let best = -1;
    let bestRank = -1;
    for (let w = writeStart[row] as number; w < end; w++) {
      const version = writeVersion[w] as number;
      if (!this.isAt(w, generations) || cellStart[w] !== cellStart[w + 1]) continue;
      if ((rank[version] as number) <= bestRank || !sees(vision, version)) continue;
      best = w;
      bestRank = rank[version] as number;
    }
    return best;
  }

  /** By column, the deciding write among those of these generations; −1 for none. */
  #winners(row: number, vision: Vision, generations: Lengths, best: Int32Array): void {
    const { writeStart, writeVersion, cellStart, cellColumn, table } = this.trace.rows;
    const { rank } = this.trace.versions;
    const tableId = table[row] as number;
    best.fill(-1);
    const end = writeStart[row + 1] as number;
    for (let w = writeStart[row] as number; w < end; w++) {
      const version = writeVersion[w] as number;
      if (!this.isAt(w, generations) || !sees(vision, version)) continue;
      const cellEnd = cellStart[w + 1] as number;
      for (let i = cellStart[w] as number; i < cellEnd; i++) {
        const c = cellColumn[i] as number;
        const held = best[c] as number;
        const policy = this.policy(tableId, c);
        if (policy === "counter" && this.addition(w, c) !== undefined) continue;
        if (held < 0 || this.#beats(policy, c, w, held, rank)) best[c] = w;
      }
    }
  }

  #beats(policy: MergePolicy, c: number, w: number, held: number, rank: Int32Array): boolean {
    const { writeVersion } = this.trace.rows;
    const later =
      (rank[writeVersion[w] as number] as number) > (rank[writeVersion[held] as number] as number);
    if (policy !== "max" && policy !== "min") return later;
    const x = this.value(w, c);
    const y = this.value(held, c);
    if (x === null || y === null) return x === y ? later : x !== null;
    const order = compareValues(x, y);
    return order === 0 ? later : policy === "max" ? order > 0 : order < 0;
  }

  /** The latest addition of each actor to counter `c` in each of these generations. */
  #additions(row: number, c: number, generations: Lengths, vision: Vision): number[] {
    const { writeStart, writeVersion, writeSlot, inserters } = this.trace.rows;
    const { actor, rank } = this.trace.versions;
    const latest = new Map<number, number>();
    const end = writeStart[row + 1] as number;
    for (let w = writeStart[row] as number; w < end; w++) {
      const version = writeVersion[w] as number;
      if (!this.isAt(w, generations) || !sees(vision, version) || !this.writes(w, c)) continue;
      if (this.addition(w, c) === undefined) continue;
      const by = (actor[version] as number) * inserters.length + (writeSlot[w] as number);
      const held = latest.get(by);
      const heldVersion = held === undefined ? -1 : (writeVersion[held] as number);
      if (heldVersion < 0 || (rank[version] as number) > (rank[heldVersion] as number))
        latest.set(by, w);
    }
    return [...latest.keys()].sort((a, b) => a - b).map((by) => latest.get(by) as number);
  }

  /** An actor's total at one of its additions: that one and its own earlier ones in the same generation. */
  total(addition: number, c: number): Value {
    const { writeVersion, writeStart } = this.trace.rows;
    const { actor, rank } = this.trace.versions;
    const version = writeVersion[addition] as number;
    const row = this.#rowOf(addition);
    const terms: Tally[] = [];
    const end = writeStart[row + 1] as number;
    for (let w = writeStart[row] as number; w < end; w++) {
      const other = writeVersion[w] as number;
      if (!inSameGeneration(this.trace, w, addition) || actor[other] !== actor[version]) continue;
      if ((rank[other] as number) > (rank[version] as number) || !this.writes(w, c)) continue;
      const term = this.addition(w, c);
      if (term !== undefined && isCount(term)) terms.push({ total: term } as Tally);
    }
    return counterValue({ base: 0, tallies: terms });
  }

  #rowOf(write: number): number {
    const { writeStart, count } = this.trace.rows;
    let low = 0;
    let high = count;
    while (low + 1 < high) {
      const middle = (low + high) >>> 1;
      if ((writeStart[middle] as number) <= write) low = middle;
      else high = middle;
    }
    return low;
  }

  #cell(w: number, c: number): unknown {
    const { writeVersion, writeChange, tables, table } = this.trace.rows;
    const change = this.#changes(writeVersion[w] as number)[writeChange[w] as number];
    const name = tables[table[this.#rowOf(w)] as number]?.columns[c];
    const cells = (change as readonly unknown[] | undefined)?.[3];
    if (!Array.isArray(cells)) return undefined;
    return (cells as (readonly [string, unknown])[]).find(([column]) => column === name)?.[1];
  }

  #changes(version: number): readonly unknown[] {
    const known = this.#parsed.get(version);
    if (known !== undefined) return known;
    const side = this.trace.versions.side[version] as number;
    const changes = side < 0 ? [] : (sideObject(this.trace, side)["changes"] as unknown[]);
    if (this.#parsed.size >= maxParsedCommits)
      this.#parsed.delete(this.#parsed.keys().next().value as number);
    this.#parsed.set(version, changes);
    return changes;
  }
}

/** The slots that are alive. */
export function living(lengths: Lengths): Lengths {
  return new Map([...lengths].filter(([, length]) => length % 2 === 1));
}

export function inSameGeneration({ rows }: Trace, a: number, b: number): boolean {
  return rows.writeLength[a] === rows.writeLength[b] && rows.writeSlot[a] === rows.writeSlot[b];
}

function sumOf(base: Value, terms: readonly Value[]): Value {
  if (!isCount(base)) return base;
  return counterValue({
    base,
    tallies: terms.filter(isCount).map((total) => ({ total }) as Tally),
  });
}

export function sees({ since, event }: Vision, version: number): boolean {
  return holds(since, version, event);
}
