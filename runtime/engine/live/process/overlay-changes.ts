/**
 * The overlay is a set of rows that the service catalog shows to queries in place of stored rows, without writing them. This file
 * describes a change of the overlay as a write, so that live queries re-run only for the affected keys.
 */
import { isDeepStrictEqual } from "node:util";
import type { Value } from "../../../../core/crdt/value.ts";
import { encodeNullableKey } from "../../../base/sqlite/nullable-key.ts";
import type { OverlaidTable, Overlay } from "../../readers/overlay.ts";
import type { TableChange } from "../../service/node-service.ts";

interface Entry {
  readonly key: readonly Value[];
  /** Null if the stored row is only hidden. */
  readonly row: OverlaidTable["rows"][number] | null;
}

/** Reports the rows of both overlays as former values. The code that finds the affected keys reads the stored rows as well. */
export function overlayChanges(before: Overlay | null, after: Overlay | null): TableChange[] {
  const names = [before, after].flatMap((one) => one?.tables.map(({ name }) => name) ?? []);
  return [...new Set(names)].flatMap((table) => {
    const [were, are] = [entriesOf(before, table), entriesOf(after, table)];
    const changed = [...were, ...are]
      .filter(([id]) => !isDeepStrictEqual(were.get(id), are.get(id)))
      .map(([, entry]) => entry);
    if (changed.length === 0) return [];
    const rows = changed.map(({ row }) => row).filter((row) => row !== null);
    const columns = Object.keys(rows[0] ?? {});
    const former = { columns, rows: rows.map((row) => columns.map((name) => row[name] ?? null)) };
    return [{ table, keys: changed.map(({ key }) => key), former }];
  });
}

function entriesOf(overlay: Overlay | null, name: string): Map<string, Entry> {
  const entries = new Map<string, Entry>();
  const table = overlay?.tables.find((one) => one.name === name);
  if (table === undefined) return entries;
  for (const key of table.hidden) entries.set(encodeNullableKey(key), { key, row: null });
  for (const row of table.rows) {
    const key = table.keyColumns.map((column) => row[column] ?? null);
    entries.set(encodeNullableKey(key), { key, row });
  }
  return entries;
}
