import { memoizeWeakly } from "../../../core/base/memoize.ts";
import { untagValue } from "../../../core/trace/tagged-value.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { compareValues } from "../../../core/crdt/value-order.ts";
import type { Loaded } from "../../app/loaded.ts";

/** Rows by table, in primary-key order. */
export const rowsByTable = memoizeWeakly((loaded: Loaded): readonly Int32Array[] => {
  const { rows } = loaded.trace;
  const keys: Value[][] = [];
  const lists: number[][] = rows.tables.map(() => []);
  for (let row = 0; row < rows.count; row++) {
    keys.push(loaded.rows.key(row).map(valueOf));
    lists[rows.table[row] as number]?.push(row);
  }
  return lists.map((list) =>
    Int32Array.from(list.sort((a, b) => compareKeys(keys[a] ?? [], keys[b] ?? []))),
  );
});

function valueOf(json: unknown): Value {
  const untagged = untagValue(json);
  return untagged.ok ? untagged.value : null;
}

function compareKeys(a: readonly Value[], b: readonly Value[]): number {
  for (let i = 0; i < Math.min(a.length, b.length); i++) {
    const order = compareValues(a[i] as Value, b[i] as Value);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}
