/**
 * A hash of a store's replicated tables, as 16 hex digits. Nodes compare rows only if their schema hashes are equal.
 */
import { oneLine } from "../../core/sql/sql-tokens.ts";
import { Hasher, hexOfLanes } from "../../core/crdt/state-hash.ts";
import { type TableSchema, declaredPolicy } from "../../core/crdt/schema.ts";
import type { Value } from "../../core/crdt/value.ts";

export function schemaHash(tables: readonly TableSchema[]): string {
  const hasher = new Hasher();
  for (const table of tables) {
    hasher.text(table.name);
    for (const column of table.columns) {
      hasher.text(`${column.name} ${column.affinity} ${declaredPolicy(column)} ${column.notNull}`);
      hasher.value(column.defaultValue satisfies Value);
      // Merging ignores a default expression, but a node without it inserts different rows.
      if (column.defaultExpression !== undefined) hasher.text(oneLine(column.defaultExpression));
    }
  }
  hasher.finish();
  return hexOfLanes(hasher.a, hasher.b);
}
