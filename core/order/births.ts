/** Distinguishes changes that can create their row (inserts) from those that must wait until the row exists (OR02). */
import { encodeKeyText } from "../crdt/key.ts";
import { generationText } from "../crdt/generation.ts";
import type { TableRules } from "../crdt/table-rules.ts";
import type { Value } from "../crdt/value.ts";
import type { Generation, RowChange } from "../wire/changes.ts";
import type { TableView } from "./port.ts";
import { prepareKey } from "../crdt/prepare.ts";

/** The most rows that a `Births` remembers. An update of a further row waits until a peer confirms it (OR04). */
const maxBirths = 65_536;

/**
 * Whether the change needs its row. Inserts that name no actor are not marked as inserts, so without an `inserter` this is any
 * change that would leave a column with a value that nobody wrote. That is also true of an insert under an older schema.
 */
export function isPartial(rules: TableRules, change: RowChange): boolean {
  const { inserter, causalLength, cells } = change;
  if (causalLength % 2 === 0) return false;
  if (inserter !== undefined) return change.isInsert !== true;
  if (cells.length < rules.dataColumns.length) return true;
  let written = 0;
  for (const cell of cells) {
    if ("add" in cell && (cell.isUpdate === true || cell.add !== cell.total)) return true;
    if (rules.position(cell.column) !== undefined) written++;
  }
  return written < rules.dataColumns.length;
}

/** Returns the changes to one table for which the store has not seen the row's insert. @throws WireError */
export function withoutRow(
  tables: TableView,
  rules: TableRules,
  changes: readonly RowChange[],
): RowChange[] {
  // A key that does not fit is for the merge to refuse.
  const fitting: RowChange[] = [];
  const keys: (readonly Value[])[] = [];
  for (const change of changes) {
    const key = prepareKey(rules, change.key);
    if (typeof key === "string" || tables.isSettled(change)) continue;
    fitting.push(change);
    keys.push(key);
  }
  if (keys.length === 0) return [];
  const lengths = tables.lengthsOf(rules, keys, fitting);
  return fitting.filter(({ causalLength }, i) => (lengths[i] as number) < causalLength);
}

/** Rows of one table. Their keys lie end to end, since an object for each row would burden the garbage collector. */
interface BornRows extends Generation {
  readonly table: string;
  readonly keyColumns: number;
  readonly keys: Value[];
}

/** A set of rows whose inserts ("births") are accepted but not merged yet. Updates of these rows need not wait. */
export class Births {
  /** Most batches are never searched, so rows are indexed on demand. */
  #unindexed: BornRows[] = [];
  #unindexedRows = 0;
  #names: Set<string> | null = null;

  add({ table, key, inserter, causalLength }: RowName): void {
    if (this.#isFull) return;
    this.#unindexedRows++;
    const last = this.#unindexed.at(-1);
    const keyColumns = key.length;
    if (
      last?.table === table &&
      last.inserter === inserter &&
      last.causalLength === causalLength &&
      last.keyColumns === keyColumns
    )
      for (let i = 0; i < keyColumns; i++) last.keys.push(key[i] as Value);
    else this.#unindexed.push({ table, inserter, causalLength, keyColumns, keys: key.slice() });
  }

  addAll(other: Births): void {
    other.#forEachUnindexed((row) => this.add(row));
    for (const name of other.#names ?? []) if (!this.#isFull) this.#index(name);
  }

  has(change: RowChange): boolean {
    this.#forEachUnindexed((row) => {
      if (!row.key.includes(null)) this.#index(nameOf(row));
    });
    this.#unindexed = [];
    this.#unindexedRows = 0;
    return !change.key.includes(null) && this.#names?.has(nameOf(change)) === true;
  }

  get #isFull(): boolean {
    return this.#unindexedRows + (this.#names?.size ?? 0) >= maxBirths;
  }

  #forEachUnindexed(visit: (row: RowName) => void): void {
    for (const { table, inserter, causalLength, keyColumns, keys } of this.#unindexed) {
      for (let at = 0; at < keys.length; at += keyColumns)
        visit({ table, inserter, causalLength, key: keys.slice(at, at + keyColumns) });
    }
  }

  #index(name: string): void {
    this.#names ??= new Set();
    this.#names.add(name);
  }
}

type RowName = Omit<RowChange, "cells">;

function nameOf(row: RowName): string {
  return generationText(row.table, encodeKeyText(row.key), row);
}
