/**
 * Lets a node start although its schema files lack tables or columns that its database has. This happens when an addition is
 * reverted in the files: the reload is refused, the node keeps running, and weeks later it must still be able to start. So if the
 * files ask for no new table or column, startup keeps all existing ones.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { holdsRows } from "./cluster-sources.ts";
import { type TableDiff, tableDiff } from "./schema-diff.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";

export interface KeptTables {
  /** The objects in the files, with the tables as the database has them. */
  readonly objects: readonly SchemaObject[];
  /** What the files lack, for display. */
  readonly lacking: readonly string[];
}

/**
 * @param stored all objects in the database.
 * @returns null if the files lack nothing, or also change tables in other ways.
 */
export function keptTables(
  objects: readonly SchemaObject[],
  stored: readonly SchemaObject[],
): KeptTables | null {
  const before = new Map(
    stored.filter(holdsRows).map((object) => [foldCase(object.name), object] as const),
  );
  const lacking: string[] = [];
  const kept: SchemaObject[] = [];
  for (const object of objects) {
    const table = before.get(foldCase(object.name));
    if (!holdsRows(object)) {
      kept.push(object);
      continue;
    }
    if (table === undefined || table.kind !== object.kind || table.local !== object.local)
      return null;
    before.delete(foldCase(object.name));
    // Diffed in reverse, to find the columns that only the database has.
    const diff = table.sql === object.sql ? null : tableDiff(object, table);
    if (diff?.type === "refused") return null;
    if (diff !== null && diff.added.length > 0 && changesMore(diff)) return null;
    lacking.push(...(diff?.added ?? []).map((sql) => `${sql} of ${object.name}`));
    kept.push(diff === null || diff.added.length === 0 ? object : table);
  }
  lacking.push(...[...before.values()].map(({ name }) => `table ${name}`));
  if (lacking.length === 0) return null;
  // Without its UNIQUE indexes a kept table would accept rows that other nodes reject.
  const names = new Set(objects.map(({ name }) => foldCase(name)));
  const indexes = stored.filter(
    ({ unique, name, table }) =>
      unique && before.has(foldCase(table)) && !names.has(foldCase(name)),
  );
  return { objects: [...before.values(), ...kept, ...indexes], lacking };
}

function changesMore({ redefined, checks }: Extract<TableDiff, { type: "grows" }>): boolean {
  return redefined.length + checks.added.length + checks.dropped.length > 0;
}
