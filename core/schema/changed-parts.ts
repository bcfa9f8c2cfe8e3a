/** Narrows two schemas to the parts in which they differ, so that the work of a change does not grow with the rest. */
import { foldCase } from "./parse-schema.ts";
import type { Declared } from "./schema-rows.ts";
import { indexedTable } from "./schema-text.ts";

/** This cannot clash with an object's name, because those are folded to lower case. */
const triggersPart = "TRIGGERS";

/** A table makes one part with its indexes. All triggers make one, since their order matters. Any other object is its own. */
export function partOf({ kind, name, sql }: Declared): string {
  if (kind === "trigger") return triggersPart;
  return foldCase(kind === "index" ? indexedTable(sql) : name);
}

/** Both schemas without the parts that they have in common. @param tables count as changed in any case */
export function changedParts<A extends Declared, B extends Declared>(
  before: readonly A[],
  after: readonly B[],
  tables: readonly string[] = [],
): { before: A[]; after: B[] } {
  const gone = new Map<string, Declared>(before.map((object) => [object.sql, object]));
  const changed = new Set(tables.map(foldCase));
  for (const object of after) {
    if (gone.get(object.sql)?.local === object.local) gone.delete(object.sql);
    else changed.add(partOf(object));
  }
  for (const object of gone.values()) changed.add(partOf(object));
  const isChanged = (object: Declared): boolean => changed.has(partOf(object));
  return { before: before.filter(isChanged), after: after.filter(isChanged) };
}
