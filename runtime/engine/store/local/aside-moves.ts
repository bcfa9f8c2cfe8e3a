/** Follows aside rows (rows kept outside their table after a conflict) through the key changes that a transaction captured. */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Capture } from "../capture/capture.ts";
import { readKey } from "../capture/row-changes.ts";
import type { SqlValue } from "../../../base/sqlite/sql-value.ts";
import type { TablePlan } from "../tables/table-plan.ts";

type Raw = readonly SqlValue[];

export interface MovingRow {
  /** The row's current key; null if another row took that key and replaced it. */
  key: Raw | null;
}

export class AsideMoves {
  readonly #capture: Capture;
  /** The tracked rows, by the index of the captured change. */
  readonly #rows = new Map<number, MovingRow>();
  /** The tracked rows, by table and current key. */
  readonly #byKey = new Map<TablePlan, Map<string, MovingRow>>();
  #readTo: number;

  /** @param mark the first change to look at. */
  constructor(capture: Capture, mark: number) {
    this.#capture = capture;
    this.#readTo = mark;
  }

  /** The row that change `at` affects. Later calls keep its key up to date. */
  of(at: number): MovingRow {
    for (; this.#readTo < this.#capture.length; this.#readTo++) this.#read(this.#readTo);
    return this.#rows.get(at) as MovingRow;
  }

  #read(at: number): void {
    const { stream, args } = this.#capture.at(at);
    const { plan, kind } = stream;
    if (kind !== "aside" && kind !== "moved") return;
    const rows = getOrAdd(this.#byKey, plan, () => new Map());
    const count = plan.keyNames.length;
    const raw = args as Raw;
    if (kind === "aside") {
      const own = textOf(plan, raw);
      const row = getOrAdd(rows, own, () => ({ key: raw.slice(0, count) }));
      this.#rows.set(at, row);
      return;
    }
    const [to, from] = [textOf(plan, raw), textOf(plan, raw.slice(count))];
    const row = rows.get(from);
    if (row === undefined || to === from) return;
    rows.delete(from);
    // A row that had this key was removed by REPLACE.
    const before = rows.get(to);
    if (before !== undefined) before.key = null;
    rows.set(to, row);
    row.key = raw.slice(0, count);
  }
}

/** Encodes the key at the start of `row` as text. */
export function textOf(plan: TablePlan, row: Raw): string {
  return encodeKeyText(readKey(plan, row, 0, true));
}
