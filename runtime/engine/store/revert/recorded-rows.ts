/** Groups the history's writes by row for a revert, under the current schema. Refuses those that no longer fit their table. */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { idOf } from "../../../../core/crdt/schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { EarlierRevert, Reversal, RowWrite } from "../../../../core/revert/row-writes.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import type { Engine } from "../database/engine.ts";
import type { RecordedRow, RecordedTable } from "../history/records.ts";
import { rowsIn } from "../history/row-codec.ts";
import { conversionIds, readConversion, tablesOf } from "../migration/conversion/conversions.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import {
  type FoundTransaction,
  fromBackup,
  type HistoryPage,
  type RevertedRanges,
  type RevertNote,
  RevertRefusedError,
  type RowsJob,
} from "./jobs.ts";

export interface WrittenRow {
  readonly key: readonly Value[];
  readonly writes: RowWrite[];
}

export function reversalOf({ undone, redone }: RevertedRanges): Reversal {
  return { undone: VersionSet.of(undone), redone: VersionSet.of(redone) };
}

/** The rows that the asked transactions wrote, by table and key text. @throws RevertRefusedError */
export function writtenRows(
  engine: Engine,
  { pages, allowsIncomplete }: RowsJob,
  { undone, redone }: Reversal,
): Map<TablePlan, Map<string, WrittenRow>> {
  const tables = new Map<TablePlan, Map<string, WrittenRow>>();
  const converted = allowsIncomplete ? [] : conversionsOf(engine);
  const take = (page: HistoryPage, transaction: FoundTransaction, isAsked: boolean): void => {
    const { actor, version, hlc: timestamp } = transaction;
    const revert = earlierRevert(transaction);
    for (const [at, bytes] of transaction.rows) {
      const table = page.tables[at] as RecordedTable;
      const plan = engine.byId.get(table.id);
      if (plan === undefined && isAsked)
        throw changed(`table ${table.name} was dropped, or got another key`);
      if (plan === undefined) continue;
      const rows = getOrAdd(tables, plan, () => new Map<string, WrittenRow>());
      const places = placesIn(plan, table);
      const today = <T>(values: readonly T[] | null) => places.map((i) => values?.[i]);
      const isConverted = converted.some(
        (one) => one.tables.has(table.id) && (one.held[actor] ?? 0) >= version,
      );
      for (const row of rowsIn(table, bytes)) {
        const { key, type: kind, counted } = row;
        const text = encodeKeyText(key);
        if (isAsked) checkFit(plan, row, places, isConverted);
        const found = isAsked ? getOrAdd(rows, text, () => ({ key, writes: [] })) : rows.get(text);
        const [before, after] = [today(row.before), today(row.after)];
        const resets = row.resets === null ? undefined : today(row.resets);
        found?.writes.push({
          actor,
          version,
          timestamp,
          kind,
          before,
          after,
          resets,
          counted,
          revert,
        });
      }
    }
  };
  for (const isAsked of [true, false]) {
    for (const page of pages) {
      for (const one of page.transactions) {
        const isNamed = undone.has(one.actor, one.version) || redone.has(one.actor, one.version);
        if (isNamed === isAsked) take(page, one, isAsked);
      }
    }
  }
  return tables;
}

function earlierRevert({ reverts, ms }: FoundTransaction): EarlierRevert | undefined {
  if (reverts === null) return undefined;
  const note = JSON.parse(reverts) as RevertNote;
  return { ...reversalOf(note), adds: note.adds, atMs: ms };
}

/** For each current data column, its position in the record; −1 if it is new, or has another type. */
function placesIn({ rules }: TablePlan, { columns }: RecordedTable): number[] {
  return rules.dataColumns.map((column) =>
    columns.findIndex(({ id, affinity }) => id === idOf(column) && affinity === column.affinity),
  );
}

/** The migrations that have rewritten rows, with the versions that each had seen. */
function conversionsOf(engine: Engine) {
  return conversionIds(engine).flatMap((id) => {
    const conversion = readConversion(engine, id);
    const steps = conversion?.steps.filter(({ kind }) => kind !== "redefined") ?? [];
    return conversion === null ? [] : { held: conversion.held, tables: tablesOf(steps) };
  });
}

/** Refuses a row that no longer fits its table. A column that was merely dropped is no obstacle. @throws RevertRefusedError */
function checkFit(
  { rules, schema }: TablePlan,
  { table, type, before, after }: RecordedRow,
  places: readonly number[],
  isConverted: boolean,
): void {
  if (table.keys.some(({ affinity }, i) => affinity !== rules.keyAffinities[i]))
    throw changed(`the key of table ${schema.name} got another type`);
  if (type === "delete" && isConverted) {
    throw new RevertRefusedError(
      `a migration has converted the rows of table ${schema.name} since, and the deleted rows would return as they were before it`,
      "add --allow-incomplete to bring them back all the same, and then convert them",
    );
  }
  rules.dataColumns.forEach((column, i) => {
    if (places[i] !== -1) return;
    const name = `column ${schema.name}.${column.name}`;
    const at = table.columns.findIndex(
      (one) => one.id === idOf(column) || one.name === column.name,
    );
    if (type !== "insert" && (before?.[at] !== undefined || after?.[at] !== undefined))
      throw changed(`${name} was created again, or got another type`);
    if (type === "delete" && column.notNull && !column.hasDefault)
      throw changed(`${name} is new, and has no constant default for the deleted rows`);
  });
}

function changed(how: string): RevertRefusedError {
  return new RevertRefusedError(`the schema has changed too much: ${how}`, fromBackup);
}
