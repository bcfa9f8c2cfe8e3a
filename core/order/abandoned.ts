/** Describes the writes of a version that can never be applied, for the list of writes that were left out (OR06). */
import { formatHlc } from "../clock/hlc.ts";
import { idOf } from "../crdt/schema.ts";
import { isCopyTimestamp } from "../crdt/copy-timestamp.ts";
import { countOf } from "../crdt/policies.ts";
import { encodeKeyText } from "../crdt/key.ts";
import type { TableRules } from "../crdt/table-rules.ts";
import {
  type LeftOut,
  LeftOutList,
  type LeftOutSource,
  generationOf,
  type NamedValues,
} from "../node/left-out.ts";
import type { Chunk } from "../node/store.ts";
import { schemaTable } from "../schema/schema-rows.ts";
import { decodeChanges, type RowChange } from "../wire/changes.ts";
import { WireError } from "../wire/wire-error.ts";
import { isPartial } from "./births.ts";
import type { TableView } from "./port.ts";

export const abandonedReason = "earlier write lost";

/** The entries follow from the chunk and the schema alone, so all nodes list the same. */
export function abandonedWrites(tables: TableView, chunk: Chunk, wallMs: number): LeftOut[] {
  // Rows that a schema change has copied are no client's writes, so they are not listed.
  if (isCopyTimestamp(chunk.hlc, wallMs)) return [];
  const schemaRows = new LeftOutList();
  const writes = withoutReplaced(changesOf(chunk)).flatMap((change) => {
    if (change.table !== schemaTable) {
      const rules = tables.rulesOf(change.table);
      const source = sourceOf(rules, change, chunk);
      return entriesOf(rules, change).map((entry) => ({ ...entry, source }));
    }
    schemaRows.addSchema(chunk, change);
    return [];
  });
  return [...schemaRows.entries, ...writes].map((entry) => {
    return { ...entry, reason: abandonedReason, writtenMs: chunk.hlc.ms };
  });
}

/** A transaction that ends several generations of a row, or ends some and begins another, is one write to an operator. */
function withoutReplaced(changes: readonly RowChange[]): RowChange[] {
  const texts = changes.map(({ table, key }) =>
    key.includes(null) ? "" : table + encodeKeyText(key),
  );
  return changes.filter(
    ({ causalLength }, at) =>
      causalLength % 2 === 1 || texts[at] === "" || texts[at] !== texts[at + 1],
  );
}

type Entry = Omit<LeftOut, "reason" | "writtenMs">;

function entriesOf(rules: TableRules | undefined, change: RowChange): Entry[] {
  const table = rules?.name ?? change.table;
  const key = new Map(
    change.key.map((value, i) => [rules?.keyColumns[i]?.name ?? String(i + 1), value]),
  );
  const values: NamedValues = new Map();
  if (change.causalLength % 2 === 0) return [{ table, key, action: "delete", values, row: null }];
  const increments: NamedValues = new Map();
  for (const cell of change.cells) {
    const name = rules?.dataColumns[rules.position(cell.column) ?? -1]?.name ?? cell.column;
    if ("add" in cell) increments.set(name, cell.add);
    else values.set(name, cell.value);
  }
  const row = rules === undefined || isPartial(rules, change) ? null : values;
  const entries: Entry[] = [];
  if (values.size > 0 || row !== null || increments.size === 0)
    entries.push({ table, key, action: "write", values, row });
  if (increments.size > 0)
    entries.push({ table, key, action: "add", values: increments, row: null });
  return entries;
}

function sourceOf(
  rules: TableRules | undefined,
  change: RowChange,
  { actor, hlc }: Chunk,
): LeftOutSource {
  const timestamp = formatHlc(hlc);
  const columns = rules === undefined ? [] : [...rules.keyColumns, ...rules.dataColumns];
  const increments = change.cells.flatMap((cell) => {
    if (!("add" in cell)) return [];
    const [amount, total] = [cell.add, cell.total].map(countOf).map(String) as [string, string];
    return {
      column: cell.column,
      actor,
      life: generationOf(change),
      after: null,
      upTo: timestamp,
      amount,
      total,
    };
  });
  return {
    table: change.table,
    columns: columns.map((column) => [column.name, idOf(column)]),
    stamp: timestamp,
    cells: [],
    increments,
  };
}

/** Returns nothing for a damaged chunk. A version behind a gap has never been decoded, so it may be damaged. */
function changesOf(chunk: Chunk): RowChange[] {
  try {
    return decodeChanges(chunk.payload, chunk);
  } catch (error) {
    if (error instanceof WireError) return [];
    throw error;
  }
}
