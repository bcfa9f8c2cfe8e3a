/**
 * What is what when a schema changes. Versions name tables and columns, so the name under which each was made is
 * its identity for good; SQL's name for it may change. Schema files say it by a comment: `people /* patina: was users *\/`.
 */
import { foldCase } from "./parse-schema.ts";
import type { Declared, SchemaRow } from "./schema-rows.ts";
import { type TableText, takeApart, withIds } from "./schema-text.ts";

interface Named {
  readonly name: string;
  readonly was: string | null;
}

/** What there is, and what there was. */
interface Known {
  /** By folded name. */
  readonly ids: Map<string, string>;
  readonly used: Set<string>;
  /** These are nobody's any more. */
  readonly gone: ReadonlySet<string>;
  /** Of what begins anew: what its new identity says beside the name. */
  readonly tagOf: (id: string) => string | undefined;
}

/**
 * `next` with each table and column under its identity. @param now what the node has.
 * @param anew by `anewKey`, what begins anew though it is called as before, with a tag for how its rows merge from now on.
 * The tag is in the new identity: two nodes that ask for the same at once make one thing, else they make two.
 * @param isOld `next` is a schema of before: what has the same identity still is the same, whatever it is called by now.
 */
export function withIdentities(
  rows: readonly SchemaRow[],
  now: readonly Declared[],
  next: readonly Declared[],
  isOld = false,
  anew: ReadonlyMap<string, string> = new Map(),
): Declared[] {
  const before = now.filter(isTable).map(({ sql }) => takeApart(sql));
  const after = next.map((object) => (isTable(object) ? takeApart(object.sql) : null));
  const tables = knownOf(
    before,
    rows.filter(({ kind }) => kind === "table" || kind === "local"),
    (id) => anew.get(anewKey(id, null)),
  );
  const ids = identities(
    tables,
    after.filter((text) => text !== null),
    isOld,
  );
  return next.map((object, i) => {
    const text = after[i] ?? null;
    if (text === null) return object;
    const id = ids.get(text) as string;
    const old = before.find((table) => (table.was ?? table.name) === id);
    const columns = (old?.parts ?? []).flatMap(namedColumn);
    const owned = rows.filter(({ kind, owner }) => kind === "column" && owner === id);
    const wanted = text.parts.flatMap(namedColumn);
    const found = identities(
      knownOf(columns, owned, (column) => anew.get(anewKey(id, column))),
      wanted,
      isOld,
    );
    const all = new Map<string | null, string>(
      wanted.map((one) => [one.name, found.get(one) as string]),
    );
    return { ...object, sql: withIds(object.sql, all.set(null, id)) };
  });
}

/**
 * `schema` under the identities of `now`, for the tables and columns of `then` that were dropped and brought back since:
 * they have their name again, but not their identity.
 */
export function asRestored(
  schema: readonly Declared[],
  then: readonly Declared[],
  now: readonly Declared[],
): Declared[] {
  const [had, has] = [then, now].map((all) =>
    all.filter(isTable).map(({ sql }) => takeApart(sql)),
  ) as [TableText[], TableText[]];
  const columnsOf = (tables: readonly TableText[], id: string): Named[] =>
    tables.find((table) => idOf(table) === id)?.parts.flatMap(namedColumn) ?? [];
  return schema.map((object) => {
    if (!isTable(object)) return object;
    const text = takeApart(object.sql);
    const id = restoredId(idOf(text), had, has);
    const [were, are] = [columnsOf(had, idOf(text)), columnsOf(has, id)];
    const ids = new Map<string | null, string>(
      text.parts.flatMap(namedColumn).map((one) => [one.name, restoredId(idOf(one), were, are)]),
    );
    return { ...object, sql: withIds(object.sql, ids.set(null, id)) };
  });
}

function restoredId(id: string, then: readonly Named[], now: readonly Named[]): string {
  if (now.some((one) => idOf(one) === id)) return id;
  const name = then.find((one) => idOf(one) === id)?.name;
  const heir = now.find((one) => one.name === name);
  const isNew = heir !== undefined && then.every((one) => idOf(one) !== idOf(heir));
  return isNew ? idOf(heir) : id;
}

function idOf({ name, was }: Named): string {
  return was ?? name;
}

/** @param column null: the table itself */
export function anewKey(table: string, column: string | null): string {
  return JSON.stringify([table, column]);
}

function isTable({ kind }: Declared): boolean {
  return kind === "table";
}

function namedColumn({
  column,
  was,
}: {
  readonly column: string | null;
  readonly was: string | null;
}): Named[] {
  return column === null ? [] : [{ name: column, was }];
}

function knownOf(now: readonly Named[], rows: readonly SchemaRow[], tagOf: Known["tagOf"]): Known {
  const here = now.map(({ name, was }) => [foldCase(name), was ?? name] as const);
  return {
    ids: new Map(here),
    used: new Set([...rows.map(({ id }) => id), ...here.map(([, id]) => id)]),
    gone: new Set([
      ...rows.filter(({ gone }) => gone).map(({ id }) => id),
      ...here.map(([, id]) => id).filter((id) => tagOf(id) !== undefined),
    ]),
    tagOf,
  };
}

function identities(
  { ids, used, gone, tagOf }: Known,
  wanted: readonly Named[],
  isOld: boolean,
): Map<Named, string> {
  const found = new Map<Named, string>();
  const taken = new Set<string>();
  const take = (one: Named, id: string): void => {
    found.set(one, id);
    taken.add(id);
  };
  const living = new Set(isOld ? ids.values() : []);
  for (const one of wanted) {
    const id = one.was ?? one.name;
    if (living.has(id)) take(one, id);
  }
  const names = new Set(wanted.map(({ name }) => foldCase(name)));
  // The comment may stay for ever: where there is one of the name already, it counts only as long as it says of whom.
  const isRenamed = ({ name, was }: Named): boolean => {
    if (was === null || !ids.has(foldCase(name))) return was !== null;
    return ids.has(foldCase(was)) && !names.has(foldCase(was));
  };
  // Who says what it was goes before whoever only has the name by now.
  for (const one of wanted) {
    if (found.has(one) || one.was === null || !isRenamed(one)) continue;
    const id = ids.get(foldCase(one.was)) ?? one.was;
    if (!taken.has(id) && !gone.has(id)) take(one, id);
  }
  for (const one of wanted) {
    const id = ids.get(foldCase(one.name));
    if (!found.has(one) && id !== undefined && !taken.has(id) && !gone.has(id)) take(one, id);
  }
  for (const one of wanted) {
    if (found.has(one)) continue;
    const tag = tagOf(ids.get(foldCase(one.name)) ?? ids.get(foldCase(one.was ?? "")) ?? "");
    const first = tag === undefined ? one.name : `${one.name}~${tag}`;
    let id = first;
    for (let n = 2; used.has(id) || taken.has(id); n++) id = `${first}~${n}`;
    take(one, id);
  }
  return found;
}
