/** Builds the `patina_left_out` entries for writes to a table or column that another node had meanwhile dropped (CT31). */
import { formatHlc } from "../../../../../core/clock/hlc.ts";
import { countOf } from "../../../../../core/crdt/policies.ts";
import { type ColumnSchema, idOf, type TableSchema } from "../../../../../core/crdt/schema.ts";
import { integerValue, type Value } from "../../../../../core/crdt/value.ts";
import {
  type Increments,
  type LeftOut,
  type LeftOutSource,
  generationOf,
  type NamedValues,
  notConverted,
  schemaChanged,
  type WrittenBy,
} from "../../../../../core/node/left-out.ts";
import type { LateRow } from "./late-row.ts";
import { columnById } from "./redefinitions.ts";
import type { UnseenWrite } from "./unseen-writes.ts";

/**
 * One entry for the assignments, and one for the increments. The increments are running totals, for `withoutCounted`.
 * @param table the definition that the row was written for
 */
export function droppedWrites(
  { late, isDelete, dropped }: LateRow,
  table: TableSchema,
  isInsert: boolean,
): LeftOut[] {
  const last = late.at(-1) as UnseenWrite;
  const assigned = new Map<string, { write: UnseenWrite; value: Value }>();
  const added = new Map<string, { write: UnseenWrite; increments: Increments }>();
  for (const write of late) {
    const { actor, change, logged } = write;
    for (const cell of change.cells) {
      const { column } = cell;
      if ("value" in cell) {
        assigned.set(column, { write, value: cell.value });
        continue;
      }
      const total = String(countOf(cell.total));
      const run = { life: generationOf(change), after: "", upTo: formatHlc(logged.hlc) };
      const increments = { column, actor, ...run, amount: total, total };
      added.set(`${column} ${actor}`, { write, increments });
    }
  }
  const nameOf = (id: string): string => columnById(table, id)?.name ?? id;
  const isLost = (id: string): boolean => dropped?.has(id) ?? true;
  const versionOf = (column: string, { actor, logged }: UnseenWrite): WrittenBy => {
    return [column, actor, logged.version];
  };
  const keyNames = table.keyColumns.map((at) => (table.columns[at] as ColumnSchema).name);
  const common = {
    table: table.name,
    key: new Map(keyNames.map((name, i) => [name, last.change.key[i] ?? null])),
    reason: schemaChanged,
    writtenMs: last.logged.hlc.ms,
  };
  const source: LeftOutSource = {
    table: idOf(table),
    columns: table.columns.map((column) => [column.name, idOf(column)]),
    stamp: formatHlc(last.logged.hlc),
    cells: [],
    increments: [],
    versions: [versionOf("", last)],
  };
  if (isDelete) return [{ ...common, action: "delete", values: new Map(), row: null, source }];

  const row: NamedValues = new Map([...assigned].map(([id, { value }]) => [nameOf(id), value]));
  const totals: NamedValues = new Map();
  for (const { column, total } of added.values().map(({ increments }) => increments)) {
    const name = nameOf(column);
    const start = row.get(name) ?? columnById(table, column)?.defaultValue ?? 0;
    row.set(name, integerValue(BigInt(countOf(start)) + BigInt(total)));
    if (isLost(column))
      totals.set(name, integerValue(BigInt(countOf(totals.get(name) ?? 0)) + BigInt(total)));
  }
  const entries: LeftOut[] = [];
  const cells = [...assigned].filter(([id]) => isLost(id));
  if (cells.length > 0 || totals.size === 0 || (isInsert && dropped === null)) {
    // A reset is logged less the totals of all actors (CR30), and those were dropped with the counter.
    const isReset = !isInsert && cells.some(([id]) => columnById(table, id)?.policy === "counter");
    entries.push({
      ...common,
      action: "write",
      values: new Map(cells.map(([id, { value }]) => [nameOf(id), value])),
      row: isInsert ? row : null,
      reason: isReset ? notConverted : schemaChanged,
      source: {
        ...source,
        cells: cells.map(([id, { write }]) => [id, formatHlc(write.logged.hlc)]),
        versions: [versionOf("", last), ...cells.map(([id, { write }]) => versionOf(id, write))],
      },
    });
  }
  const lost = [...added.values()].filter(({ increments }) => isLost(increments.column));
  if (lost.length > 0) {
    const increments = lost.map((one) => one.increments);
    const versions = lost.map((one) => versionOf(one.increments.column, one.write));
    const ofAdds = { ...source, increments, versions };
    entries.push({ ...common, action: "add", values: totals, row: null, source: ofAdds });
  }
  return entries;
}
