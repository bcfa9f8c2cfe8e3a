/** Turns the node's schema into PostgreSQL's DDL, so that PGlite (PostgreSQL in WebAssembly) can answer queries of `pg_catalog`. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { type EnumName, enumOf } from "../../../base/sqlite/pg-values/enums.ts";
import { constantOf } from "../../../engine/store/schema/expression-defaults.ts";
import { isWord, quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { type Constraint, partsOf } from "../constraints.ts";
import { postgresDefault } from "../sql/defaults.ts";
import { enumAt, type EnumColumn, enumColumns, enumTypes, namesEnum } from "../types/enums.ts";
import { modifierOfDeclared, type PgType, typeOfDeclared } from "../types/types.ts";
import { declaresSequence, ownerOf, type Sequence } from "../../../../core/schema/sequences.ts";
import {
  commentsIn,
  emptyIndexMethod,
  hasDroppedDefault,
  hiddenKey,
  isList,
  isNotNullCheck,
  listsIn,
  type Comment,
} from "../schema-marks.ts";
import { namesReadBy, PartialCopy } from "../../../base/sqlite/partial-copy.ts";
import { clockIn, withoutGuards } from "../marked-expressions.ts";

/** Alternatives: the first statement that PostgreSQL accepts counts. */
export type Step = readonly string[];

export interface MirrorStep {
  /** What the step helps to create: a type, a relation with its indexes, or a foreign key. */
  readonly part: string;
  readonly step: Step;
}

interface Part {
  readonly drop: string;
  /** The parts with which it must be dropped and created again. */
  readonly needs: string[];
}

/** A mirror is the node's schema as PostgreSQL statements. PGlite runs them, so that its system catalogs describe that schema. */
export interface Mirror {
  readonly steps: readonly MirrorStep[];
  readonly parts: ReadonlyMap<string, Part>;
}

interface Column {
  readonly name: string;
  readonly type: PgType;
  /** With its size, as in `numeric(10, 2)`. */
  readonly typeSql: string;
  readonly notNull: boolean;
  readonly defaultSql: string | null;
  /** Whether the node generates it if an INSERT leaves it out. */
  readonly isIdentity: boolean;
}

interface Relation {
  readonly name: string;
  readonly columns: readonly Column[];
}

/** Shows an expression that only SQLite understands. It is never evaluated, since there are no rows. */
export const sqliteFunction = `CREATE FUNCTION pg_catalog.sqlite(text, anyelement) RETURNS anyelement
  LANGUAGE sql IMMUTABLE AS 'SELECT $2'`;
const inSqlite = (expression: string, type = "text"): string =>
  `sqlite(${quoteText(expression)}, NULL::${type})`;

const relationPart = (name: string): string => `relation ${foldCase(name)}`;
const typePart = (name: string): string => `type ${name}`;
const keyPart = (table: string, name: string): string => `key ${name} of ${foldCase(table)}`;
const dropSql = (kind: string, name: string): string =>
  `DROP ${kind} public.${quoteName(name)} CASCADE`;

export function mirrorOf(statements: readonly string[]): Mirror {
  const { objects, constraints, sequences } = partsOf(statements.map(withoutGuards));
  const model = new PartialCopy(objects);
  const enums = enumColumns(model, constraints);
  const mirror = new MirrorBuilder(model, enums, constraints);
  for (const type of enumTypes(enums, statements)) mirror.addEnum(type);
  for (const object of objects)
    if (object.kind === "table" || object.kind === "virtual") mirror.addTable(object);
  for (const sequence of sequences.values()) mirror.addSequence(sequence);
  // A foreign key needs its parent's key.
  const isLate = ({ kind }: Constraint): number => Number(kind === "fkey");
  for (const constraint of constraints.toSorted((a, b) => isLate(a) - isLate(b)))
    mirror.addConstraint(constraint);
  for (const object of objects)
    if (object.kind === "view" && !declaresSequence(object) && !isList(object.name))
      mirror.addView(object);
  for (const [name, items] of listsIn(statements, "comments"))
    for (const comment of commentsIn(items)) mirror.addComment(name, comment);
  model.db.close();
  return { steps: mirror.steps, parts: mirror.parts };
}

/** Caches the tables whose mirror depends only on their own CREATE statement. */
const knownTables = new WeakMap<SchemaObject, { relation: Relation; steps: Step[] }>();

class MirrorBuilder {
  readonly steps: MirrorStep[] = [];
  readonly parts = new Map<string, Part>();
  readonly #model: PartialCopy;
  readonly #enums: readonly EnumColumn[];
  readonly #constraints: readonly Constraint[];
  readonly #relations = new Map<string, Relation>();
  /** The part that each index and sequence belongs to. */
  readonly #owners = new Map<string, string>();

  constructor(
    model: PartialCopy,
    enums: readonly EnumColumn[],
    constraints: readonly Constraint[],
  ) {
    this.#model = model;
    this.#enums = enums;
    this.#constraints = constraints;
  }

  addEnum(type: PgType): void {
    const { name } = enumOf(type.name as EnumName);
    this.parts.set(typePart(name), { drop: dropSql("TYPE", name), needs: [] });
    this.#add(typePart(name), enumSteps(type));
  }

  addTable(object: SchemaObject): void {
    const { name } = object;
    const { relation, steps } = knownTables.get(object) ?? this.#describeTable(object);
    const needs = this.#enums.flatMap(({ check }) =>
      check.table === name ? typePart(check.name) : [],
    );
    this.#relations.set(foldCase(name), relation);
    this.parts.set(relationPart(name), { drop: dropSql("TABLE", name), needs });
    this.#add(relationPart(name), steps);
  }

  #describeTable(object: SchemaObject): { relation: Relation; steps: Step[] } {
    const relation = { name: object.name, columns: columnsOf(this.#model, object, this.#enums) };
    const table = { relation, steps: tableSteps(relation, this.#constraints) };
    if (!namesEnum(object.sql) && namesReadBy(object).length === 0) knownTables.set(object, table);
    return table;
  }

  addSequence(sequence: Sequence): void {
    const { name, columns } = sequence;
    const owner = ownerOf(sequence);
    const part = relationPart(owner?.table ?? name);
    const needs = columns.map(({ table }) => relationPart(table));
    if (owner === undefined) this.parts.set(part, { drop: dropSql("SEQUENCE", name), needs });
    this.#owners.set(name, part);
    this.#add(part, sequenceSteps(sequence, this.#relations));
  }

  addConstraint(constraint: Constraint): void {
    const { kind, table, name, columns } = constraint;
    if (this.#enums.some(({ check }) => check === constraint) || columns[0] === hiddenKey) return;
    const part = kind === "fkey" ? keyPart(table, name) : relationPart(table);
    if (kind === "fkey") {
      const drop = `ALTER TABLE public.${quoteName(table)} DROP CONSTRAINT ${quoteName(name)}`;
      this.parts.set(part, { drop, needs: [table, constraint.parent].map(relationPart) });
    } else if (kind !== "check") this.#owners.set(name, part);
    this.#add(part, [constraintStep(constraint, this.#relations)]);
  }

  addView(object: SchemaObject): void {
    const { name } = object;
    const relation = { name, columns: columnsOf(this.#model, object, this.#enums) };
    const needs = namesReadBy(object).flatMap((read) => [relationPart(read), typePart(read)]);
    this.parts.set(relationPart(name), { drop: dropSql("VIEW", name), needs });
    this.#add(relationPart(name), viewSteps(relation, object));
  }

  addComment(name: string, [kind, member, text]: Comment): void {
    let subject = quoteName(name);
    let part = this.#owners.get(name) ?? relationPart(name);
    if (kind === "TYPE") part = typePart(name);
    if (kind === "COLUMN") subject = `${subject}.${quoteName(member)}`;
    if (kind === "CONSTRAINT") {
      subject = `${quoteName(member)} ON ${subject}`;
      if (this.parts.has(keyPart(name, member))) part = keyPart(name, member);
    }
    this.#add(part, [[`COMMENT ON ${kind} ${subject} IS ${quoteText(text)}`]]);
  }

  #add(part: string, steps: readonly Step[]): void {
    for (const step of steps) if (step.length > 0) this.steps.push({ part, step });
  }
}

function columnsOf(
  model: PartialCopy,
  { name: relation, sql }: SchemaObject,
  enums: readonly EnumColumn[],
): Column[] {
  const rows = model.columnsOf(relation).filter(({ name }) => name !== hiddenKey);
  const keyLength = rows.filter(({ pk }) => pk > 0).length;
  return rows.map(({ name, type: declared, notnull, dflt_value: defaultSql, pk }) => ({
    name,
    type: typeOfDeclared(declared),
    typeSql: typeSqlOf(declared, enumAt(enums, relation, name)),
    notNull: notnull === 1,
    defaultSql: hasDroppedDefault(sql, name) ? null : defaultSql,
    isIdentity: pk === 1 && keyLength === 1 && foldCase(declared) === "integer",
  }));
}

function typeSqlOf(declared: string, ofEnum: PgType | undefined): string {
  if (ofEnum !== undefined) return `public.${quoteName(ofEnum.sqlName)}`;
  const { name } = typeOfDeclared(declared);
  const { size = -1, scale = null } = modifierOfDeclared(declared) ?? {};
  return size < 0 ? name : name.replace(/^\w+/, `$&(${size}${scale === null ? "" : `, ${scale}`})`);
}

/** Creates the type, and gives it the oids that results have. PostgreSQL has no statement that chooses them. */
function enumSteps({ name: internal, oid }: PgType): Step[] {
  const { name, labels } = enumOf(internal as EnumName);
  const type = `public.${quoteName(name)}`;
  const moved = (column: string): string =>
    `${column} = CASE ${column} WHEN base THEN ${oid} WHEN list THEN ${oid + 1} ELSE ${column} END`;
  const update = (table: string, ...columns: string[]): string =>
    `UPDATE ${table} SET ${columns.map(moved).join(", ")} FROM made WHERE ${columns[0]} IN (base, list)`;
  return [
    [`CREATE TYPE ${type} AS ENUM (${labels.map(quoteText).join(", ")})`],
    ["RESET ROLE"],
    [
      `WITH made (base, list) AS (SELECT oid, typarray FROM pg_type WHERE oid = ${quoteText(type)}::regtype),
        labels AS (${update("pg_enum", "enumtypid")}),
        dependencies AS (${update("pg_depend", "objid", "refobjid")})
      ${update("pg_type", "oid", "typarray", "typelem")}`,
    ],
    ["SET ROLE patina"],
  ];
}

function sequenceSteps(sequence: Sequence, relations: ReadonlyMap<string, Relation>): Step[] {
  const { start, increment, minvalue, maxvalue, columns } = sequence;
  const [name, owner] = [quoteName(sequence.name), ownerOf(sequence)];
  // Tools that compare a schema with their models expect the type's own maximum.
  const max = maxvalue === Number.MAX_SAFE_INTEGER ? "" : ` MAXVALUE ${maxvalue}`;
  const options = `START ${start} INCREMENT ${increment} MINVALUE ${minvalue}${max}`;
  const alters = columns.map(
    (one) => `ALTER TABLE ${quoteName(one.table)} ALTER ${quoteName(one.name)}`,
  );
  if (owner?.identity) {
    const identity = `GENERATED ${owner.identity} AS IDENTITY (SEQUENCE NAME ${name} ${options})`;
    return [[`${alters[0]} SET NOT NULL`], [`${alters[0]} ADD ${identity}`]];
  }
  const column = relations
    .get(foldCase(owner?.table ?? ""))
    ?.columns.find((one) => one.name === owner?.name);
  const owned =
    owner && ` AS ${column?.typeSql} OWNED BY ${quoteName(owner.table)}.${quoteName(owner.name)}`;
  return [
    [`CREATE SEQUENCE ${name} ${options}${owned ?? ""}`],
    ...alters.map((alter) => [`${alter} SET DEFAULT nextval(${quoteText(name)})`]),
  ];
}

/** A view whose query PostgreSQL does not understand gets only its columns. */
function viewSteps({ name, columns }: Relation, { sql, tokens }: SchemaObject): Step[] {
  const queryAt = (tokens.find((token) => isWord(token, "AS"))?.end ?? 0) - (tokens[0]?.at ?? 0);
  const names = columns.map((column) => quoteName(column.name)).join(", ");
  const create = `CREATE VIEW ${quoteName(name)} ${names && `(${names})`} AS`;
  const nulls = columns.map(({ typeSql }) => `NULL::${typeSql}`).join(", ");
  return [
    [`${create} ${sql.slice(queryAt)}`, `${create} SELECT ${nulls}`],
    [`COMMENT ON VIEW ${quoteName(name)} IS ${quoteText(sql)}`],
  ];
}

function tableSteps(
  { name: table, columns }: Relation,
  constraints: readonly Constraint[],
): Step[] {
  const generated = constraints.flatMap((one) =>
    one.kind === "generated" && one.table === table ? [one] : [],
  );
  const definitions = columns.map(({ name, typeSql, notNull, isIdentity }) => {
    const expression = generated.find((one) => one.columns[0] === name)?.expression;
    const source = isIdentity
      ? " GENERATED BY DEFAULT AS IDENTITY"
      : expression === undefined
        ? ""
        : ` GENERATED ALWAYS AS (${inSqlite(expression, typeSql)}) STORED`;
    return `${quoteName(name)} ${typeSql}${notNull ? " NOT NULL" : ""}${source}`;
  });
  const defaults = columns.map((column) =>
    defaultsOf(column).map(
      (sql) => `ALTER TABLE ${quoteName(table)} ALTER ${quoteName(column.name)} SET DEFAULT ${sql}`,
    ),
  );
  return [[`CREATE TABLE ${quoteName(table)} (${definitions.join(", ")})`], ...defaults];
}

function defaultsOf({ type, defaultSql }: Column): string[] {
  if (defaultSql === null) return [];
  const fallback = inSqlite(defaultSql, type.name);
  if (/^current_(?:timestamp|date|time)$/i.test(defaultSql)) return [defaultSql, fallback];
  const imported = clockIn(`(${defaultSql})`) ?? postgresDefault(defaultSql, type.name);
  if (imported !== undefined) return [imported, fallback];
  const value = constantOf(defaultSql);
  if (value === undefined) return [fallback];
  if (value === null) return [];
  try {
    const text = type.name === "bytea" && typeof value === "string" ? value : type.toText(value);
    const isNumber = /^(?:int\d|float\d|numeric)$/.test(type.name);
    return [isNumber ? text : quoteText(text), fallback];
  } catch {
    // SQLite allows a default of another type.
    return [fallback];
  }
}

function constraintStep(one: Constraint, relations: ReadonlyMap<string, Relation>): Step {
  // SQLite ignores the case of names, and PostgreSQL does not.
  const tableName = (name: string): string =>
    quoteName(relations.get(foldCase(name))?.name ?? name);
  const columnName = (table: string, name: string): string => {
    const columns = relations.get(foldCase(table))?.columns;
    return quoteName(columns?.find((c) => foldCase(c.name) === foldCase(name))?.name ?? name);
  };
  const list = (table: string, names: readonly (string | null)[]): string =>
    names.length === 0 ? "" : `(${names.map((name) => columnName(table, name ?? "")).join(", ")})`;
  const add = `ALTER TABLE ${tableName(one.table)} ADD CONSTRAINT ${quoteName(one.name)}`;
  const columns = list(one.table, one.columns);
  switch (one.kind) {
    case "generated":
      return [];
    case "pkey":
      return [`${add} PRIMARY KEY ${columns}`];
    case "key":
      return [`${add} UNIQUE ${columns}`];
    case "check":
      if (isNotNullCheck(one))
        return [`ALTER TABLE ${tableName(one.table)} ALTER ${columns.slice(1, -1)} SET NOT NULL`];
      return [one.expression, inSqlite(one.expression, "bool")].map((is) => `${add} CHECK (${is})`);
    case "fkey": {
      const parent = `${tableName(one.parent)} ${list(one.parent, one.to)}`;
      return [`${add} FOREIGN KEY ${columns} REFERENCES ${parent}${one.actions}`];
    }
    case "index": {
      const method = emptyIndexMethod(one.where);
      if (method !== undefined) {
        // The mirror lacks the operator classes of extensions, and some types have none.
        const create = `CREATE INDEX ${quoteName(one.name)} ON ${tableName(one.table)}`;
        const terms = one.terms.map(({ text, opclass }) => text + opclass).join();
        return [`USING ${method} (${terms})`, columns, "((0))"].map((on) => `${create} ${on}`);
      }
      return [false, true].map((isWrapped) => {
        const terms = one.terms.map(({ text, descending, opclass }, i) => {
          const column = one.columns[i] ?? null;
          const expression = `(${isWrapped ? inSqlite(text) : text})`;
          return `${column === null ? expression : columnName(one.table, column)}${opclass}${descending ? " DESC" : ""}`;
        });
        const where = one.where && ` WHERE ${isWrapped ? inSqlite(one.where, "bool") : one.where}`;
        const on = `${quoteName(one.name)} ON ${tableName(one.table)} (${terms.join(", ")})`;
        return `CREATE ${one.unique ? "UNIQUE " : ""}INDEX ${on}${where ?? ""}`;
      });
    }
  }
}
