/** Describes a schema change in human-readable lines. */
import { isDeepStrictEqual } from "node:util";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { namedColumnsMark, putTogether, takeApart } from "../../../../core/schema/schema-text.ts";
import { oneLine, tokenize } from "../../../../core/sql/sql-tokens.ts";
import type { ObjectKind, SchemaObject } from "../../../../core/schema/schema-source.ts";
import { changedParts } from "../../../../core/schema/changed-parts.ts";

/** The singular and plural of each kind of object, for messages. */
const words: Readonly<Record<ObjectKind | "column" | "row", readonly [string, string]>> = {
  table: ["table", "tables"],
  column: ["column", "columns"],
  index: ["index", "indexes"],
  virtual: ["virtual table", "virtual tables"],
  view: ["view", "views"],
  trigger: ["trigger", "triggers"],
  row: ["row", "rows"],
};
const maxNames = 8;
/** Begins the line that lists additions. */
export const addedLabel = "added";

/** "added: 1 table (a), 2 columns (b.x, b.y)", and likewise for what was renamed, changed and dropped. */
export function describeSchemaChange(
  before: readonly SchemaObject[],
  after: readonly SchemaObject[],
): string[] {
  const parts = changedParts(before, after);
  const [was, is] = [byName(parts.before), byName(parts.after)];
  takeNames(was, is, (object) => `${placeOf(object)} ${object.name}`);
  const [added, changed, dropped, renamed] = [new Names(), new Names(), new Names(), new Names()];
  for (const [key, object] of is) {
    const old = was.get(key);
    const { kind, name } = object;
    if (old === undefined) added.add(kind, name);
    else if (saysTheSame(old, object)) continue;
    else if (kind !== "table") changed.add(kind, name);
    else {
      if (old.name !== name) renamed.add("table", `${old.name} is ${name}`);
      const columns = columnsOf(object);
      const had = columnsOf(old);
      takeNames(had, columns, (column) => column.name);
      let isTold = old.name !== name;
      for (const [id, column] of columns) {
        const before = had.get(id);
        const isOther = before !== undefined && before.sql !== column.sql;
        if (before?.name === column.name && !isOther) continue;
        isTold = true;
        if (before === undefined) added.add("column", `${name}.${column.name}`);
        else if (before.name !== column.name)
          renamed.add("column", `${name}.${before.name} is ${column.name}`);
        if (isOther) changed.add("column", `${name}.${column.name}`);
      }
      for (const [id, column] of had) {
        if (columns.has(id)) continue;
        isTold = true;
        dropped.add("column", `${name}.${column.name}`);
      }
      if (!isTold || restOf(old) !== restOf(object)) changed.add(kind, name);
    }
  }
  for (const [key, { kind, name }] of was) if (!is.has(key)) dropped.add(kind, name);
  return [
    ...added.told(addedLabel),
    ...renamed.told("renamed"),
    ...changed.told("changed"),
    ...dropped.told("dropped"),
  ];
}

/** One line for each table in which the change has moved rows aside (out of the table, because of a conflict) or back. */
export function describeAsideChange(
  before: ReadonlyMap<string, number>,
  after: ReadonlyMap<string, number>,
): string[] {
  return [...after].flatMap(([table, count]) => {
    const was = before.get(table) ?? 0;
    if (count > was) {
      const stand = count === 1 ? "stands" : "stand";
      return [`${table}: ${counted(count, "row")} ${stand} aside (patina_conflicts)`];
    }
    if (count === was) return [];
    const back = was - count;
    return [`${table}: ${counted(back, "row")} ${back === 1 ? "is" : "are"} back in the table`];
  });
}

/** Whether two statements differ only in white space, comments and, for tables, the quotes around names of columns. */
function saysTheSame(a: SchemaObject, b: SchemaObject): boolean {
  if (a.sql === b.sql) return true;
  if (a.sql.includes(namedColumnsMark) !== b.sql.includes(namedColumnsMark)) return false;
  const [words, others] = [a, b].map(({ kind, sql, tokens }) => {
    const plain = kind === "table" ? tokenize(putTogether(takeApart(sql))) : tokens;
    return plain.map((token) => ({ ...token, at: 0, end: 0 }));
  });
  return isDeepStrictEqual(words, others);
}

function counted(count: number, what: keyof typeof words): string {
  return `${count} ${words[what][count === 1 ? 0 : 1]}`;
}

class Names {
  readonly #names = new Map<keyof typeof words, string[]>();

  add(kind: keyof typeof words, name: string): void {
    this.#names.set(kind, [...(this.#names.get(kind) ?? []), name]);
  }

  /** @returns one line, or none. */
  told(what: string): string[] {
    const parts = [...this.#names].map(([kind, names]) => {
      const more = names.length - maxNames;
      const rest = more > 0 ? ` and ${more} more` : "";
      return `${counted(names.length, kind)} (${names.slice(0, maxNames).join(", ")}${rest})`;
    });
    return parts.length === 0 ? [] : [`${what}: ${parts.join(", ")}`];
  }
}

/** The objects by kind and id. An object that changes kind, or a table that becomes local, counts as dropped and added. */
function byName(objects: readonly SchemaObject[]): Map<string, SchemaObject> {
  return new Map(
    objects.map((object) => {
      const { kind, name, sql } = object;
      const id = kind === "table" ? (takeApart(sql).was ?? name) : name;
      return [`${placeOf(object)} ${foldCase(id)}`, object];
    }),
  );
}

function placeOf({ kind, local }: SchemaObject): string {
  return kind === "table" && local ? "local table" : kind;
}

/** Pairs up entries with the same name but a new id: to the user, a rebuilt table or column is the same one. */
function takeNames<T>(was: Map<string, T>, is: ReadonlyMap<string, T>, nameOf: (one: T) => string) {
  for (const [id, one] of is) {
    if (was.has(id)) continue;
    const old = [...was].find(([key, other]) => !is.has(key) && nameOf(other) === nameOf(one));
    if (old === undefined) continue;
    was.delete(old[0]);
    was.set(id, old[1]);
  }
}

interface Column {
  readonly name: string;
  /** The column's definition, with white space reduced to single spaces. */
  readonly sql: string;
}

/** The columns by id. A column's id is the name by which versions refer to it, and a rename does not change it. */
function columnsOf({ sql }: SchemaObject): Map<string, Column> {
  return new Map(
    takeApart(sql).parts.flatMap(({ column, was, sql: definition }) => {
      if (column === null) return [];
      return [[foldCase(was ?? column), { name: column, sql: oneLine(definition) }] as const];
    }),
  );
}

/** The table's constraints and options. */
function restOf({ sql }: SchemaObject): string {
  const { parts, options, wholeRows, skipUnchanged, noHistory } = takeApart(sql);
  const constraints = parts.flatMap((part) => (part.column === null ? [oneLine(part.sql)] : []));
  return [...constraints.toSorted(), oneLine(options), wholeRows, skipUnchanged, noHistory].join(
    "; ",
  );
}
