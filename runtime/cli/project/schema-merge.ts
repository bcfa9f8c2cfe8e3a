/**
 * For `patina dev`: carries the edits of a schema file over to the cluster's schema, as a three-way merge. Whatever was not edited
 * stays as the cluster has it, so a save neither drops nor undoes what the shell or an import has changed.
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import {
  constraintKey,
  putTogether,
  renameInIndex,
  type TablePart,
  tableNames,
  takeApart,
} from "../../../core/schema/schema-text.ts";
import { oneLine } from "../../../core/sql/sql-tokens.ts";
import { prepareError } from "../../base/sqlite/schema-copy.ts";
import type { SchemaFile } from "../../client/client.ts";
import {
  formatRefusal,
  type SchemaObject,
  splitSchema,
  targetOf,
} from "../../../core/schema/schema-source.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import { objectsOf } from "../schema/schema-model.ts";
import { errorAt } from "../shell/error-place.ts";

/** An object of the schema, or a column or constraint of a table. */
interface Item<T> {
  readonly key: string;
  /** The item's `key` before it was renamed; null if it declares no rename. */
  readonly was: string | null;
  /** Equal for items that differ only in formatting. */
  readonly text: string;
  readonly value: T;
}

/** One item as it is in the file that was last applied (`base`), in the file now, and in the cluster. */
interface Match<T> {
  readonly base?: Item<T> | undefined;
  readonly file?: Item<T> | undefined;
  readonly cluster?: Item<T> | undefined;
}

export interface MergedSchema {
  readonly files: readonly SchemaFile[];
  /** What only the cluster has, such as "table people". */
  readonly kept: readonly string[];
  /** What the file still has, but was dropped from the cluster. */
  readonly dropped: readonly string[];
}

/** @param base the file's text when it was last applied @throws CliError for a mistake in the file */
export function mergeSchema(
  base: string,
  file: SchemaFile,
  cluster: readonly string[],
): MergedSchema {
  const versions = [objectsOf([base]), checked(file), objectsOf(cluster)];
  const kept: string[] = [];
  const dropped: string[] = [];
  const objects = matches(versions.map((all) => all.map(objectItem))).flatMap(
    (match): SchemaObject[] => {
      const { value } = (match.file ?? match.cluster) as Item<SchemaObject>;
      if (match.file === undefined) kept.push(`${value.kind} ${value.name}`);
      if (match.cluster === undefined) {
        if (isEdited(match)) return [value];
        dropped.push(`${value.kind} ${value.name}`);
        return [];
      }
      const theirs = match.cluster.value;
      if (value.kind !== "table") return [isEdited(match) ? value : theirs];
      return [mergedTable(match, kept)];
    },
  );
  const renamed = tableNames(objects, "name");
  const names = new Set(objects.map(({ name }) => foldCase(name)));
  const files = objects.flatMap((object) => {
    const { kind, name, source, line, local } = object;
    const isOwn = source !== "";
    // An index or trigger that only the cluster has follows its table.
    if (!isOwn && !names.has(foldCase(targetOf(object))) && renamed(targetOf(object)) === null)
      return [];
    const sql = !isOwn && kind === "index" ? renameInIndex(object.sql, renamed) : object.sql;
    const text = "\n".repeat(isOwn ? line - 1 : 0) + (local ? "/* patina: local */ " : "") + sql;
    return { name: isOwn ? source : `${kind} ${name} of the cluster`, text };
  });
  return { files, kept, dropped };
}

/** Matches up the items of the three versions. Leaves out the items that the edit has removed from the file. */
function matches<T>([
  base = [],
  file = [],
  cluster = [],
]: readonly (readonly Item<T>[])[]): Match<T>[] {
  const inFile = new Set(file.map(({ key }) => key));
  const called = (items: readonly Item<T>[], key: string | null) =>
    items.find((one) => one.key === key);
  const inCluster = (old: Item<T>) =>
    called(cluster, old.key) ?? cluster.find(({ was }) => was === (old.was ?? old.key));
  const found = file.map((item): Match<T> => {
    const former = item.was === null || inFile.has(item.was) ? null : item.was;
    const old = called(base, item.key) ?? called(base, former);
    const other = called(cluster, item.key) ?? called(cluster, former);
    // The item may have been renamed in the cluster, for example with `patina sql`.
    const heir = old === undefined ? undefined : inCluster(old);
    return {
      base: old,
      file: item,
      cluster: other ?? (inFile.has(heir?.key ?? "") ? undefined : heir),
    };
  });
  const known = new Set([
    ...found.map((match) => match.cluster),
    ...base.map(({ key }) => called(cluster, key)),
  ]);
  return [
    ...found,
    ...cluster.filter((item) => !known.has(item)).map((item) => ({ cluster: item })),
  ];
}

function isEdited<T>({ base, file }: Match<T>): boolean {
  return file !== undefined && file.text !== base?.text;
}

/** The name that the item gets, and its name in the cluster now. */
function naming<T>(match: Match<T>, nameOf: (value: T) => string): { name: string; was: string } {
  const was = nameOf((match.cluster as Item<T>).value);
  const name = match.file === undefined ? was : nameOf(match.file.value);
  return { name: match.base !== undefined && nameOf(match.base.value) === name ? was : name, was };
}

function mergedTable(match: Match<SchemaObject>, kept: string[]): SchemaObject {
  const { value } = (isEdited(match) ? match.file : match.cluster) as Item<SchemaObject>;
  const { name, was } = naming(match, (table) => table.name);
  const versions = [match.base, match.file, match.cluster].map((one) =>
    one === undefined ? [] : takeApart(one.value.sql).parts.map(partItem),
  );
  const parts = matches(versions).flatMap((part): TablePart[] => {
    const chosen = isEdited(part) ? part.file : part.cluster;
    if (chosen === undefined) return [];
    // A file that takes over a table may spell its constraints differently, so they replace the cluster's.
    const isTakenOver = match.base === undefined && match.file !== undefined;
    if (isTakenOver && part.file === undefined && chosen.value.column === null) return [];
    if (part.cluster === undefined || chosen.value.column === null)
      return [{ ...chosen.value, was: null }];
    if (part.file === undefined && match.file !== undefined)
      kept.push(`column ${name}.${chosen.value.column}`);
    const column = naming(part, (one) => one.column ?? "");
    return [{ column: column.name, was: column.was, sql: chosen.value.sql }];
  });
  parts.sort((a, b) => Number(a.column === null) - Number(b.column === null));
  return { ...value, name, sql: putTogether({ ...takeApart(value.sql), name, was, parts }) };
}

function objectItem(value: SchemaObject): Item<SchemaObject> {
  const { kind, name, local, sql } = value;
  const was = kind === "table" ? takeApart(sql).was : null;
  const keyOf = (called: string): string => `${kind} ${foldCase(called)}`;
  return {
    key: keyOf(name),
    was: was === null ? null : keyOf(was),
    text: `${local} ${oneLine(sql)}`,
    value,
  };
}

function partItem(value: TablePart): Item<TablePart> {
  const { column, was, sql } = value;
  const key = column === null ? ` ${foldCase(constraintKey(sql))}` : foldCase(column);
  return {
    key,
    was: was === null ? null : foldCase(was),
    text: `${column} ${oneLine(sql)}`,
    value,
  };
}

/** Tables are taken apart before the node sees them, which could hide a syntax error. @throws CliError */
function checked(file: SchemaFile): readonly SchemaObject[] {
  const split = splitSchema([file]);
  if (!split.ok) throw new CliError(exitCodes.schemaRefused, formatRefusal(split.refusal));
  for (const { kind, sql, source, line } of split.objects) {
    const error = kind === "table" ? prepareError(sql) : null;
    if (error !== null)
      throw errorAt({ text: sql, source, line, at: 0 }, exitCodes.schemaRefused, error);
  }
  return split.objects;
}
