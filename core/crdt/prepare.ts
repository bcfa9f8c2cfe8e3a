/**
 * Resolves row changes from the wire against the local tables. If the actor's schema allowed a change and the local
 * one does not, the result is a reason, and the version waits in quarantine. A change that no schema allows is hostile
 * or damaged and throws `WireError`.
 */
import { filledArray } from "../base/arrays.ts";
import type { RowChange } from "../wire/changes.ts";
import { WireError } from "../wire/wire-error.ts";
import { normalise } from "./affinity.ts";
import { encodeKeyText, normaliseKey } from "./key.ts";
import type { PreparedChange } from "./merge.ts";
import { countOf } from "./policies.ts";
import { whyNotStored } from "./store-class.ts";
import type { TableRules } from "./table-rules.ts";
import type { Value } from "./value.ts";
import { PolicyError, receivedValue, whyOtherPolicy } from "./custom-policy.ts";

/** Far more than any real row reaches, and far below the point where adding 1 stops being exact. */
export const maxCausalLength = 2 ** 48;

const none: never[] = [];

/**
 * @param tables the tables, keyed by table id.
 * @param gone ids of dropped tables.
 * @returns the resolved change, or why it cannot be applied here yet; null if its table was dropped.
 * @throws WireError
 */
export function prepareChange(
  tables: ReadonlyMap<string, TableRules>,
  change: RowChange,
  gone: ReadonlySet<string>,
): PreparedChange | string | null {
  const rules = tables.get(change.table);
  if (rules === undefined) {
    return gone.has(change.table) ? null : `no table ${change.table} here`;
  }
  if (change.causalLength > maxCausalLength) throw new WireError("causal length out of range");
  const key = prepareKey(rules, change.key);
  if (typeof key === "string") return key;
  const cells = rules.gone.size === 0 ? change.cells : cellsThatCount(rules, change.cells);
  const count = cells.length;
  const columns = count === 0 ? none : filledArray(count, 0);
  const values = count === 0 ? none : filledArray<Value>(count, null);
  let totals: boolean[] | null = null;
  for (let k = 0; k < count; k++) {
    const cell = cells[k] as RowChange["cells"][number];
    const i = rules.position(cell.column);
    if (i === undefined) return `no column ${cell.column} in table ${change.table} here`;
    const column = rules.dataColumns[i] as TableRules["dataColumns"][number];
    const isTotal = "total" in cell;
    let value = normalise(isTotal ? cell.total : cell.value, column.affinity);
    if (!isTotal && (cell.policy ?? column.customPolicy) !== undefined) {
      try {
        const why = whyOtherPolicy(column, cell.policy);
        if (why !== null) return why;
        // An invalid value must not get into an empty cell, where it would make every later join fail.
        value = receivedValue(column, value);
      } catch (error) {
        if (error instanceof PolicyError) return error.message;
        throw error;
      }
    }
    if (column.policy === "counter") {
      value = countOf(value);
    } else {
      if (isTotal) return `column ${cell.column} of ${change.table} is no counter here`;
      const why = rules.isCommon ? null : whyNotStored(rules.schema, column, value);
      if (why !== null) return why;
    }
    if (isTotal) totals ??= Array.from({ length: count }, () => false);
    if (totals !== null) totals[k] = isTotal;
    columns[k] = i;
    values[k] = value;
  }
  return {
    rules,
    keyText: encodeKeyText(key),
    key,
    inserter: change.inserter,
    causalLength: change.causalLength,
    isInsert: change.isInsert,
    columns,
    values,
    totals,
  };
}

/** Filters out dropped columns. A change that wrote only those becomes a change without cells. */
function cellsThatCount(rules: TableRules, cells: RowChange["cells"]): RowChange["cells"] {
  return cells.filter(({ column }) => {
    return rules.position(column) !== undefined || !rules.gone.has(column);
  });
}

/** @returns the normalised key, or why it does not fit the table. @throws WireError */
export function prepareKey(rules: TableRules, sent: readonly Value[]): readonly Value[] | string {
  const { keyColumns, keyAffinities } = rules;
  if (sent.length !== keyColumns.length) {
    return `the primary key of ${rules.name} has ${keyColumns.length} columns here, not ${sent.length}`;
  }
  let key = sent;
  for (let i = 0; i < sent.length; i++) {
    const value = normaliseKey(
      sent[i] as Value,
      keyAffinities[i] as (typeof keyAffinities)[number],
    );
    if (value === null) throw new WireError("NULL in a primary key");
    const why = whyNotStored(rules.schema, keyColumns[i] as (typeof keyColumns)[number], value);
    if (why !== null) return why;
    // Usually the key arrives normalised and needs no copy.
    if (value !== sent[i]) key = key.with(i, value);
  }
  return key;
}
