/** Adds and drops constraints and indexes in a draft of the schema. As in PostgreSQL, existing rows must satisfy a new constraint. */
import type * as Pg from "libpg-query";
import { takeApart } from "../../../../core/schema/schema-text.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { type Constraint, constraintsOf, type ForeignKey, objectsOf } from "../constraints.ts";
import { PgError } from "../errors.ts";
import { hiddenKey } from "../schema-marks.ts";
import { strings, unsupported } from "../sql/tree.ts";
import { Clauses } from "./clauses.ts";
import { identifier } from "./column-types.ts";
import { moveComments } from "./comments.ts";
import { type Draft, same } from "./draft.ts";
import { setNotNull } from "./not-null.ts";
import { constraintText } from "./table-text.ts";
import { equalityKey, keepsSpelling } from "../../../base/sqlite/pg-values/equality.ts";
import { unicodeCaseMark } from "../../../base/sqlite/text/case-folding.ts";

const quoted = (names: readonly (string | null)[]): string[] =>
  names.map((name) => quoteName(name ?? ""));

export const primaryKey = (draft: Draft, table: string): Constraint | undefined =>
  draft.constraints(table).find(({ kind, columns }) => kind === "pkey" && columns[0] !== hiddenKey);

export const constraintNamed = (
  draft: Draft,
  table: string,
  name: string,
): Constraint | undefined =>
  draft.constraints(table).find((one) => one.kind !== "index" && same(one.name, name));

export const referencesTo = (draft: Draft, table: string): ForeignKey[] =>
  draft
    .constraints()
    .filter((one): one is ForeignKey => one.kind === "fkey" && same(one.parent, table));

export const referenced = (draft: Draft, { to, parent }: ForeignKey): readonly (string | null)[] =>
  to.length > 0 ? to : (primaryKey(draft, parent)?.columns ?? []);

/** The parent table's unique keys and indexes on exactly the columns that a foreign key refers to. */
function keysFor(draft: Draft, key: ForeignKey): Constraint[] {
  const to = referenced(draft, key).map(String).toSorted().join();
  return draft.constraints(key.parent).filter((one) => {
    const isUnique =
      one.kind === "index" ? one.unique && one.where === null : /^p?key$/.test(one.kind);
    return isUnique && same(one.columns.map(String).toSorted().join(), to);
  });
}

export function refuseDependents(
  what: string,
  dependents: readonly { readonly name: string }[],
  cascades: boolean,
): void {
  if (cascades || dependents.length === 0) return;
  throw new PgError("2BP01", `cannot drop ${what} because other objects depend on it`, {
    detail: dependents.map(({ name }) => `${name} depends on ${what}`).join("\n"),
    hint: "Use DROP ... CASCADE to drop the dependent objects too.",
  });
}

export function claimConstraint(draft: Draft, { table, kind }: Constraint, name: string): void {
  if (/^p?key$/.test(kind)) draft.claim(name);
  if (constraintNamed(draft, table, name))
    throw new PgError("42710", `constraint "${name}" for relation "${table}" already exists`);
}

/** @param replacesKey the statement also drops the primary key */
export function addConstraint(
  draft: Draft,
  table: string,
  given: Pg.Constraint,
  replacesKey = false,
): void {
  if (given.contype === "CONSTR_NOTNULL")
    return setNotNull(draft, table, strings(given.keys)[0] ?? "");
  if (given.indexname !== undefined)
    return addConstraint(draft, table, fromIndex(draft, table, given), replacesKey);
  const sql = constraintText(draft.scope(table), given, `a constraint of ${table}`);
  const alone = `CREATE TABLE ${quoteName(table)} (${quoted(draft.columns(table)).join()},\n${sql})`;
  const found = constraintsOf(objectsOf([`/* patina: local */ ${alone}`]))[0] as Constraint;
  const { kind, columns } = found;
  if (kind === "pkey" && !replacesKey && primaryKey(draft, table))
    throw new PgError("42P16", `multiple primary keys for table "${table}" are not allowed`);
  const named = kind === "pkey" || (kind === "check" && columns.length > 1) ? [] : columns;
  const nameOf = (): string => given.conname ?? draft.freeName(table, named, kind);
  if (kind !== "pkey") claimConstraint(draft, found, nameOf());
  if (found.kind === "fkey") checkReference(draft, { ...found, name: nameOf() });
  if (!given.skip_validation) validate(draft, { ...found, name: nameOf() });
  if (kind === "pkey") {
    for (const column of columns) setNotNull(draft, table, column ?? "", true);
    draft.editParts(table, (parts) => parts.filter(({ column }) => column !== hiddenKey));
    const former = primaryKey(draft, table);
    if (former) renameConstraint(draft, former, null);
    claimConstraint(draft, found, nameOf());
  }
  draft.addPart(table, null, `CONSTRAINT ${identifier(nameOf())} ${sql}`);
}

/** USING INDEX: the constraint takes the place of the index. */
function fromIndex(
  draft: Draft,
  table: string,
  { indexname = "", ...given }: Pg.Constraint,
): Pg.Constraint {
  const index = draft.constraints(table).find(({ name }) => same(name, indexname));
  if (index?.kind !== "index") throw new PgError("42704", `index "${indexname}" does not exist`);
  if (!index.unique || index.where !== null || index.columns.includes(null))
    throw new PgError("42809", `"${indexname}" is not a unique index on columns`);
  draft.put(indexname, null);
  return {
    conname: indexname,
    ...given,
    keys: index.columns.map((sval) => ({ String: { sval: sval ?? "" } })),
  };
}

export function checkReference(draft: Draft, key: ForeignKey): void {
  const { name: parent } = draft.table(key.parent);
  const families = referenced(draft, key).map((name) => draft.typeOf(parent, name ?? "").family);
  if (families.length === 0)
    throw new PgError("42704", `there is no primary key for referenced table "${parent}"`);
  if (keysFor(draft, key).length === 0 || families.length !== key.columns.length)
    throw new PgError(
      "42830",
      `there is no unique constraint matching given keys for referenced table "${parent}"`,
    );
  const pairs = key.columns.map(
    (name, i) => `${draft.typeOf(key.table, name ?? "").family} ${families[i]}`,
  );
  if (
    !pairs.every((pair) =>
      /^(?:(\S+) \1|int (?:numeric|float\d)|text bpchar|bpchar text)$/.test(pair),
    )
  )
    throw new PgError("42804", `foreign key constraint "${key.name}" cannot be implemented`, {
      detail: "The key columns are of incompatible types.",
    });
}

/**
 * Fails the statement if a row of this node breaks the constraint.
 * @param typeOf the type of a column's values, which during a conversion is not the declared one
 */
export function validate(
  draft: Draft,
  one: Constraint,
  typeOf = (column: string) => draft.typeOf(one.table, column),
): void {
  const { table, name } = one;
  const terms = one.kind === "index" ? one.terms.map(({ text }) => text) : quoted(one.columns);
  const isSet = terms.map((term) => `(${term}) IS NOT NULL`).join(" AND ");
  if (one.kind === "check") {
    const message = `check constraint "${name}" of relation "${table}" is violated by some row`;
    draft.refuseRows(table, `WHERE NOT (${one.expression})`, "23514", message);
  } else if (one.kind === "fkey") {
    const parent = `SELECT 1 FROM ${quoteName(one.parent)} AS p WHERE (p.${quoted(referenced(draft, one)).join(", p.")}) = (c.${terms.join(", c.")})`;
    const message = `insert or update on table "${table}" violates foreign key constraint "${name}"`;
    draft.refuseRows(table, `AS c WHERE ${isSet} AND NOT EXISTS (${parent})`, "23503", message);
  } else {
    const where = (one.kind === "index" && one.where) || "true";
    const keys = terms.map((term, i) => {
      const column = one.columns[i];
      const type = column ? typeOf(column) : null;
      if (type && keepsSpelling(type.name)) return equalityKey(type.name, term);
      // SQLite's own functions and NOCASE fold only ASCII.
      if (type?.ignoresCase) return `pg_lower(${term})`;
      return term.includes(unicodeCaseMark) ? `pg_${term}` : term;
    });
    const rest = `WHERE ${isSet} AND (${where}) GROUP BY ${keys.join()} HAVING count(*) > 1`;
    draft.refuseRows(table, rest, "23505", `could not create unique index "${name}"`);
  }
}

/** @param name null removes the constraint */
export function renameConstraint(
  draft: Draft,
  { table, name: former }: Constraint,
  name: string | null,
): void {
  const all = draft
    .constraints(table)
    .filter(({ kind }) => kind !== "index" && kind !== "generated");
  let left = all.findIndex((one) => one.name === former);
  draft.editParts(table, (parts) =>
    parts.flatMap((part) => {
      const clauses = new Clauses(part.sql);
      const clause = clauses.all.find(
        ({ kind }) => !/NULL|DEFAULT|COLLATE|AS/.test(kind) && left-- === 0,
      );
      if (clause === undefined) return part;
      if (name === null) clauses.all = clauses.all.filter((one) => one !== clause);
      else clause.name = identifier(name);
      return part.column === null && clauses.all.length === 0
        ? []
        : { ...part, sql: String(clauses) };
    }),
  );
  moveComments(draft, table, ["CONSTRAINT", former], name);
}

/** Drops the foreign keys that need this key or index. */
export function dropReferences(draft: Draft, { table, name }: Constraint, cascades: boolean): void {
  const keys = referencesTo(draft, table).filter((key) =>
    (key.to.length === 0 ? [primaryKey(draft, table)] : keysFor(draft, key)).every(
      (one) => one?.name === name,
    ),
  );
  refuseDependents(name, keys, cascades);
  for (const key of keys.toReversed()) renameConstraint(draft, key, null);
}

export function dropConstraint(draft: Draft, one: Constraint, cascades: boolean): void {
  const { table, name, kind } = one;
  dropReferences(draft, one, cascades);
  if (kind !== "check" && kind !== "fkey") draft.putList("comments", name, []);
  if (kind === "index") return draft.put(name, null);
  if (kind !== "pkey") return renameConstraint(draft, one, null);
  if (/ROWID/i.test(takeApart(draft.table(table).sql).options))
    throw unsupported(
      "a WITHOUT ROWID table without a primary key",
      "Add the new key in the same statement.",
    );
  draft.addPart(table, hiddenKey, "INTEGER");
  draft.rewrite(table, {
    sql: `UPDATE ${quoteName(table)} SET ${hiddenKey} = _rowid_`,
    parameters: [],
  });
  renameConstraint(draft, one, null);
  draft.editColumn(table, hiddenKey, (clauses) => clauses.set("PRIMARY", "PRIMARY KEY", hiddenKey));
}
