/** Builds the operator's report of what a revert changes and what it keeps, under the current table and column names. */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { ColumnSchema } from "../../../../core/crdt/schema.ts";
import { integerValue, isInt64, type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import type { Kept } from "../../../../core/revert/row-plan.ts";
import type { HistoryChange } from "../../../client/wire/history.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import type { Addition, JobReport } from "./jobs.ts";
import type { CountedRow } from "./own-increments.ts";
import type { RowRevert } from "./row-revert.ts";

const reasons: Readonly<Record<Kept["why"], string>> = {
  changed: "changed since",
  deleted: "deleted since",
  inserted: "inserted again since",
  reset: "reset since",
  policy: "its merge policy lets no value go back; replace the row instead",
};

/** The answer must fit into a message between members, however large the values are. */
const maxListedBytes = 2 * 2 ** 20;

export class RevertReport {
  #listedBytes = 0;
  readonly #limit: number;
  readonly #tables = new Map<
    TablePlan,
    Record<"inserted" | "updated" | "deleted" | "kept", number>
  >();
  readonly #changes: HistoryChange[] = [];
  readonly #kept: JobReport["kept"][number][] = [];
  readonly #added: Addition[] = [];

  constructor(limit: number) {
    this.#limit = limit;
  }

  row(revert: RowRevert): void {
    const { table, row, plan, refusal } = revert;
    if (refusal !== null) return this.keep(table, row.key, null, refusal);
    for (const { column, why, by } of plan.kept)
      this.keep(table, row.key, column, reasons[why], by);
    if (!revert.writes) return;
    const [before, after] = [row.alive ? row.values : null, revert.values];
    const type = before === null ? "insert" : after === null ? "delete" : "update";
    this.#countsOf(table)[type === "insert" ? "inserted" : (`${type}d` as const)]++;
    if (!this.#hasRoom(this.#changes, [...row.key, ...(before ?? []), ...(after ?? [])])) return;
    const differs = (i: number): boolean =>
      !before || !after || !valuesEqual(before[i] as Value, after[i] as Value);
    const shown = (values: readonly Value[] | null) =>
      values && named(table.rules.dataColumns, values, differs);
    this.#changes.push({ ...placeOf(table, row.key), type, old: shown(before), new: shown(after) });
  }

  keep(
    table: TablePlan,
    key: readonly Value[],
    at: number | null,
    reason: string,
    by: Kept["by"] = null,
  ): void {
    this.#countsOf(table).kept++;
    const column = table.rules.dataColumns[at ?? -1]?.name ?? null;
    if (this.#hasRoom(this.#kept, key))
      this.#kept.push({ ...placeOf(table, key), column, reason, by });
  }

  counted({ table, row, amounts }: CountedRow): void {
    for (const [i, total] of amounts) {
      const column = (table.rules.dataColumns[i] as ColumnSchema).name;
      const amount = isInt64(total) ? integerValue(total) : total;
      if (total !== 0n) this.#added.push({ ...placeOf(table, row.key), column, amount });
    }
  }

  finish(): Omit<JobReport, "others" | "written"> {
    const tables = Array.from(this.#tables, ([{ schema }, counts]) => {
      return { table: schema.name, ...counts, counters: 0 };
    });
    return { tables, changes: this.#changes, kept: this.#kept, added: this.#added };
  }

  #hasRoom(list: readonly unknown[], values: readonly Value[]): boolean {
    if (list.length >= this.#limit) return false;
    let bytes = this.#listedBytes;
    for (const value of values)
      bytes += 16 + (typeof value === "string" || value instanceof Uint8Array ? value.length : 0);
    if (bytes <= maxListedBytes) this.#listedBytes = bytes;
    return bytes <= maxListedBytes;
  }

  #countsOf(table: TablePlan) {
    return getOrAdd(this.#tables, table, () => ({ inserted: 0, updated: 0, deleted: 0, kept: 0 }));
  }
}

function placeOf({ schema, rules }: TablePlan, key: readonly Value[]) {
  return { table: schema.name, key: named(rules.keyColumns, key, () => true) };
}

function named(
  columns: readonly ColumnSchema[],
  values: readonly Value[],
  isShown: (i: number) => boolean,
): Record<string, Value> {
  return Object.fromEntries(
    columns.flatMap(({ name }, i) => (isShown(i) ? [[name, values[i] as Value]] : [])),
  );
}
