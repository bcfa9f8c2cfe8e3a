/** Finds the keys that live queries must re-run, by following written rows along the paths of `key-paths.ts`, with bounded work. */
import type { Value } from "../../../../../core/crdt/value.ts";
import { quoteName } from "../../../../../core/sql/quoting.ts";
import { encodeNullableKey } from "../../../../base/sqlite/nullable-key.ts";
import type { Overlay } from "../../../readers/overlay.ts";
import {
  keyValues,
  type PreparedQuery,
  type QueryRunner,
  tooMuch,
} from "../scheduling/query-runner.ts";
import { countedRows, keyTerms, plannedOnce } from "./counted-rows.ts";
import type { Guard, KeyPath, Step } from "./key-paths.ts";

/** Some columns of a row, by name. */
export type Row = Readonly<Record<string, Value>>;

/** A key: as `encodeNullableKey` encodes it, and as values. */
export type Key = readonly [text: string, values: readonly Value[]];

/** A row that a path leads to, with the key that it has passed on the way. */
export interface Reached {
  readonly row: Row;
  readonly key: Key | null;
}

/** The rows that meet a step's guard (the CASE condition under which alone they can matter), by their join columns. */
type Guarded = ReadonlyMap<string, readonly Row[]>;

/** A guard that leads to too many rows is not tried again for this many walks. */
const walksWithoutGuard = 1000;

export class PathWalker {
  readonly #runner: QueryRunner;
  /** Caches each guard's rows, by the guard as JSON. A number in place of rows says how many more walks will skip the guard. */
  readonly #guarded = new Map<string, { readonly guard: Guard; rows: Guarded | number }>();
  /** For each step, its statements by their SQL. */
  readonly #prepared = new WeakMap<Step, Map<string, PreparedQuery>>();
  readonly #guardIds = new WeakMap<Guard, string>();

  constructor(runner: QueryRunner) {
    this.#runner = runner;
  }

  /** Call when rows of the table have changed; with null, when any may have. */
  discard(table: string | null): void {
    for (const [id, { guard, rows }] of this.#guarded) {
      const isRead = typeof rows !== "number" && guard.steps.some((step) => step.table === table);
      if (table === null || isRead) this.#guarded.delete(id);
    }
  }

  /** The stored rows that have these keys. @throws if the table or a column no longer exists. */
  stored(step: Step, keyColumns: readonly string[], keys: readonly (readonly Value[])[]): Row[] {
    const lookup = this.#lookup(step, keyTerms(keyColumns), null);
    return keys.flatMap((key) => lookup(decoded(key)));
  }

  /**
   * Follows the path's joins from the written rows, and returns the rows that it ends at, each with the key to re-run. The
   * function `written` gives the rows of the first step, unless a guard shows that none can matter.
   * @throws tooMuch, or another error if a table or column no longer exists.
   */
  walk({ steps, keyStep, key }: KeyPath, written: () => readonly Row[]): readonly Reached[] {
    const guarded = steps.map((step) => this.#guardedRows(step));
    if (guarded.some((one) => one?.size === 0)) return [];
    this.#runner.beginKey();
    let reached: readonly Reached[] = written().map((row) => ({ row, key: null }));
    for (const [i, step] of steps.entries()) {
      if (i > 0) reached = this.#advance(reached, step, guarded[i] ?? null);
      if (i === keyStep) reached = reached.map(({ row }) => ({ row, key: keyOf(row, key) }));
    }
    return reached;
  }

  #advance(from: readonly Reached[], step: Step, guarded: Guarded | null): Reached[] {
    const columns = step.pairs.map(({ column }) => column);
    const parentsOf = this.#parents(step);
    const seen = new Set<string>();
    const reached: Reached[] = [];
    for (const { row, key } of from) {
      const [text, values] = keyOf(row, columns);
      const id = (key?.[0] ?? "") + text;
      if (seen.has(id)) continue;
      seen.add(id);
      const rows = guarded === null ? parentsOf(values) : (guarded.get(text) ?? []);
      for (const parent of rows) reached.push({ row: parent, key });
    }
    return reached;
  }

  /** @returns a function that finds the step's rows for the values of its pairs. */
  #parents(step: Step): (values: readonly Value[]) => Row[] {
    const terms = step.pairs.map(({ parentColumn, collation }, i) => {
      const collate = collation === null ? "" : ` COLLATE ${quoteName(collation)}`;
      return `${quoteName(parentColumn)} = @patina_${i}${collate}`;
    });
    const lookups = new Map<string, (values: readonly Value[]) => Row[]>();
    return (values) => {
      const needed = terms.filter(
        (_, i) => !step.pairs[i]?.exceptions.includes(encodeNullableKey([values[i] ?? null])),
      );
      const id = needed.join();
      const lookup = lookups.get(id) ?? this.#lookup(step, needed, this.#runner.shownOverlay);
      lookups.set(id, lookup);
      return lookup(values);
    };
  }

  /** Null if the step has no guard, or one that does not help. */
  #guardedRows(step: Step): Guarded | null {
    const { guard } = step;
    if (guard === null) return null;
    let id = this.#guardIds.get(guard);
    if (id === undefined) this.#guardIds.set(guard, (id = JSON.stringify([guard, step.pairs])));
    let known = this.#guarded.get(id);
    if (known === undefined || known.rows === 0)
      this.#guarded.set(id, (known = { guard, rows: this.#walkGuard(guard, step) }));
    if (typeof known.rows !== "number") return known.rows;
    known.rows--;
    return null;
  }

  #walkGuard({ column, values, steps }: Guard, { pairs }: Step): Guarded | number {
    const [first, ...rest] = steps;
    const term = `${quoteName(column)} IN (${values.map((_, i) => `@patina_${i}`).join(", ")})`;
    const columns = pairs.map(({ parentColumn }) => parentColumn);
    this.#runner.beginKey();
    try {
      const rows = this.#lookup(first, [term], this.#runner.shownOverlay)(values);
      let reached: readonly Reached[] = rows.map((row) => ({ row, key: null }));
      for (const step of rest) reached = this.#advance(reached, step, null);
      return Map.groupBy(
        reached.map(({ row }) => row),
        (row) => keyOf(row, columns)[0],
      );
    } catch (error) {
      if (error !== tooMuch) throw error;
      return walksWithoutGuard;
    }
  }

  /** @returns a function that finds the step's rows for the values of the terms' variables. */
  #lookup(
    step: Step,
    terms: readonly string[],
    overlay: Overlay | null,
  ): (values: readonly Value[]) => Row[] {
    const runner = this.#runner;
    const { table: name, columns } = step;
    const table = runner.schema.table(name);
    if (table === null) throw new Error(`no such table: ${name}`);
    const list = columns.map(quoteName).join(", ");
    const sql = plannedOnce(`SELECT ${list} FROM (${countedRows(table, terms, overlay)})`);
    const prepared = this.#prepared.get(step) ?? new Map<string, PreparedQuery>();
    const query = runner.prepare(sql, prepared.get(sql) ?? null);
    this.#prepared.set(step, prepared.set(sql, query));
    return (values) => {
      const rows: Row[] = [];
      runner.eachRow(query, [], keyValues(values), (cells) => rows.push(rowOf(columns, cells)));
      return rows;
    };
  }
}

export function rowOf(columns: readonly string[], values: readonly Value[]): Row {
  return Object.fromEntries(columns.map((column, i) => [column, values[i] ?? null]));
}

/** @throws tooMuch */
export function keyOf(row: Row, columns: readonly string[]): Key {
  const values = decoded(columns.map((column) => row[column] ?? null));
  return [encodeNullableKey(values), values];
}

/** @throws tooMuch for text that may not have been valid UTF-8: decoding has lost the bytes that would find its rows. */
function decoded(values: readonly Value[]): readonly Value[] {
  if (values.some((value) => typeof value === "string" && value.includes("\uFFFD"))) throw tooMuch;
  return values;
}
