/**
 * Summarizes the dropped regional tables and columns, for anti-entropy. A drop discards the content of the versions that wrote
 * them, so peers serve those versions as markers (without content). But the drop itself replicates with the non-regional versions,
 * and may arrive later. A node could then accept the markers and lack rows of a table that it still has. Regional markers
 * therefore come with the drops that they may depend on (RG12).
 */
import { hashText } from "../base/hash.ts";
import { goneIn, type SchemaRow } from "./schema-rows.ts";
import { regionalMark } from "./schema-text.ts";

/** A 32-bit hash of each dropped regional table, and of each dropped column of a regional table, in ascending order. */
export function regionalDropsIn(rows: readonly SchemaRow[]): number[] {
  const gone = goneIn(rows);
  const names = rows
    .filter(({ kind, sql }) => kind === "table" && sql.startsWith(regionalMark))
    .flatMap(({ id }) => {
      const columns = Array.from(gone.columns.get(id) ?? [], (column) => `${id}\0${column}`);
      return gone.tables.has(id) ? [id, ...columns] : columns;
    });
  return names.map((name) => hashText(name).lo >>> 0).sort((a, b) => a - b);
}
