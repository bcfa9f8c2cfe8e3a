/** PostgreSQL's DDL that adds a column, or changes its default or type. Existing rows get their new values from an UPDATE. */
import { skipUnchangedComment } from "../../../../core/schema/parse-table.ts";
import type * as Pg from "libpg-query";
import { affinityOf } from "../../../../core/crdt/affinity.ts";
import type { Affinity } from "../../../../core/crdt/schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { constantOf } from "../../../engine/store/schema/expression-defaults.ts";
import { PgError } from "../errors.ts";
import { droppedDefault, enumArrayMark, hiddenKey } from "../schema-marks.ts";
import { currentTime } from "../sql/defaults.ts";
import { as, builtInName, shapeOf, strings, unsupported } from "../sql/tree.ts";
import { modifierOfDeclared } from "../types/types.ts";
import { type ColumnType, columnType, identifier, readerOf } from "./column-types.ts";
import type { Column } from "./definitions.ts";
import { type Draft, same } from "./draft.ts";
import { readersOf } from "./drop.ts";
import { cast } from "./expressions.ts";
import type { Term } from "./term.ts";
import {
  defaultOf,
  dropNotNull,
  hasConstantDefault,
  isNotNull,
  setDefault,
  setNotNull,
} from "./not-null.ts";
import { addSequence, leaveSequence, makeSerial, serialOf, useSequence } from "./serials.ts";
import {
  checkReference,
  primaryKey,
  referenced,
  referencesTo,
  renameConstraint,
  validate,
} from "./table-constraints.ts";
import { citextCollation, columnText, defaultText, enumCheck } from "./table-text.ts";
import type { Clauses } from "./clauses.ts";
import { uniqueKeysOn, withoutConstraints } from "./suspended-constraints.ts";
import { clockIn } from "../marked-expressions.ts";
import { parseExpression } from "../sql/parse.ts";

const serialTypes = new Map(
  Object.entries({
    smallserial: "int2",
    serial2: "int2",
    serial: "int4",
    serial4: "int4",
    bigserial: "int8",
    serial8: "int8",
  }),
);
/** Values of these types are kept as text, with a warning. */
const textTypes = /^(?:cidr|macaddr8?|xml|tsvector|hstore|ltree|bytea)$/;
const missingTypes =
  /^(?:money|(?:var)?bit|point|line|lseg|box|path|polygon|circle|tsquery|(?:int[48]|num|ts|tstz|date)(?:multi)?range)$/;

function typeNamed(draft: Draft, name: Pg.TypeName): ColumnType {
  const [type, scalar = ""] = [columnType(draft, name), strings(name.names).at(-1)];
  if (/(?:CHAR|NUMERIC).*\((?:0|-|NaN)/.test(type.declared))
    throw new PgError("22023", `the size of type ${scalar} must be at least 1`);
  if (!type.isText || textTypes.test(scalar) || draft.enums.has(scalar)) return type;
  if (missingTypes.test(scalar)) throw unsupported(`type ${scalar}`);
  throw new PgError("42704", `type "${scalar}" does not exist`, {
    hint: "docs/reference/postgres-sql.md lists the types.",
  });
}

/** Checks that the column name is free. @returns false if IF NOT EXISTS makes the statement do nothing */
export function claimColumn(
  draft: Draft,
  table: string,
  name: string,
  ifNotExists?: boolean,
): boolean {
  if (![hiddenKey, ...draft.columns(table)].some((one) => same(one, name))) return true;
  draft.skip(ifNotExists, "42701", `column "${name}" of relation "${table}" already exists`);
  return false;
}

/** @param others the columns that are declared with it, which its expression may use */
export function addColumn(
  draft: Draft,
  table: string,
  column: Column,
  others: readonly Column[] = [],
): void {
  const { name, identity } = column;
  const sval = serialTypes.get(builtInName(column.type.names));
  const type = sval === undefined ? column.type : { ...column.type, names: [{ String: { sval } }] };
  typeNamed(draft, type);
  const scope = draft.scope(table);
  const later = others.map(
    (one) => [one.name, { ...columnType(draft, one.type), sql: identifier(one.name) }] as const,
  );
  const plain = { ...column, type, notNull: false, default: undefined };
  const sql = columnText(
    { ...scope, columns: new Map<string, Term>([...later, ...scope.columns]) },
    table,
    plain,
  );
  draft.addPart(table, name, sql.slice(identifier(name).length + 1));
  if (sval || identity) addSequence(draft, table, name, identity);
  if (column.default) changeDefault(draft, table, name, column.default);
  const clauses = draft.column(table, name);
  if (
    !draft.isNew(table) &&
    (serialOf(draft, table, name) || constantOf(defaultOf(clauses)) === undefined)
  )
    draft.rewrite(table, draft.updateOf(table, name, { SetToDefault: {} }));
  if (!(column.notNull || sval || identity)) return;
  if (hasConstantDefault(clauses))
    draft.editColumn(table, name, (it) => it.set("NULL", "NOT NULL"));
  else setNotNull(draft, table, name);
}

/** @param node undefined drops the default */
export function changeDefault(
  draft: Draft,
  table: string,
  column: string,
  node: Pg.Node | undefined,
): void {
  if (draft.column(table, column).find("AS") || serialOf(draft, table, column)?.identity)
    throw new PgError(
      "42601",
      `column "${column}" of relation "${table}" is an identity or generated column`,
    );
  const call = as(node, "FuncCall");
  if (call && builtInName(call.funcname) === "nextval")
    return useSequence(draft, table, column, draft.sequenceOf(call));
  leaveSequence(draft, table, column, false);
  setDefault(
    draft,
    table,
    column,
    node ? defaultText(draft, node, draft.typeOf(table, column)) : null,
  );
}

/** Whether every value of one type is stored as the same value of the other. */
function isWidening(from: ColumnType, to: ColumnType): boolean {
  if (from.family !== to.family) return false;
  if (from.family === "int") return from.name <= to.name;
  if (from.family !== "text" && from.name !== to.name) return false;
  const [a, b] = [from, to].map(({ declared }) => modifierOfDeclared(declared));
  return !b || (a?.scale === b.scale && a.size <= b.size);
}

/** A cast among these families cannot collide with another row's unconverted value, and the old affinity keeps its result intact. */
const exactFamilies = ["int", "text", "uuid", "enum"];

/** ALTER COLUMN … TYPE: converts the rows with an UPDATE if needed, changes the declaration, and checks the constraints again. */
export function changeType(
  draft: Draft,
  table: string,
  column: string,
  definition: Pg.ColumnDef,
): void {
  const { typeName = {}, collClause, raw_default: using } = definition;
  const [before, from, to] = [
    draft.column(table, column),
    draft.typeOf(table, column),
    typeNamed(draft, typeName),
  ];
  if (before.find("AS") || before.policy || /\b(?:counter|max|min)\b/i.test(before.type))
    throw unsupported(
      "changing the type of a column that is generated or has a merge policy",
      "Use patina schema apply.",
    );
  if (!/^(?:|C|POSIX|default)$/.test(builtInName(collClause?.collname)))
    throw unsupported("changing a collation");
  const itself = { ColumnRef: { fields: [{ String: { sval: column } }] } };
  const isPlain = [itself, { TypeCast: { arg: itself, typeName } }]
    .map(shapeOf)
    .includes(shapeOf(using ?? itself));
  const update =
    isPlain && isWidening(from, to) ? null : conversion(draft, table, column, to, using ?? itself);
  const [serial, fallback] = [
    serialOf(draft, table, column),
    convertedDefault(draft, table, column, to),
  ];
  if (readersOf(draft, table, column).length > 0)
    throw unsupported(
      "changing the type of a column that a view or generated column uses",
      "Drop that first, and create it again afterwards.",
    );
  const isKey = primaryKey(draft, table)?.columns.some((one) => same(one, column)) === true;
  if (isKey && /^integer\s*$/i.test(before.type) && to.family === "int" && isPlain) return;
  const ofEnum = draft.enumColumns(table).find((one) => same(one.column, column));
  if (ofEnum) renameConstraint(draft, ofEnum, null);
  if (isKey && to.ignoresCase) throw unsupported("a primary key of type citext");
  const keepsValues = isPlain && [from, to].every(({ family }) => exactFamilies.includes(family));
  const mayCollide = to.ignoresCase || (update !== null && !keepsValues);
  const keys = mayCollide ? uniqueKeysOn(draft, table, column) : [];
  const [old, next] = [affinityOf(before.type), affinityOf(to.declared)];
  // Each change of affinity rebuilds the table, so the old one stays if it stores the new values as they are.
  const keepsTypeMeanwhile =
    old === next || (isKey ? keepsValues : update === null || [old, next].every(storesNumbers));
  if (!draft.isNew(table))
    withoutConstraints(draft, keys, () => {
      draft.editColumn(table, column, (clauses) => {
        setCollation(clauses, to);
        // Without a type, the column holds the old values and the new ones as they are.
        if (!keepsTypeMeanwhile) clauses.type = "";
      });
      if (update !== null) draft.rewrite(table, update);
      const typeOf = (name: string) => (same(name, column) ? to : draft.typeOf(table, name));
      for (const key of keys) validate(draft, key, typeOf);
    });
  draft.editColumn(table, column, (clauses) => {
    clauses.type = to.declared;
    setCollation(clauses, to);
    if (fallback === null && clauses.find("DEFAULT") && !isKey) dropNotNull(clauses);
    clauses.set("DEFAULT", fallback);
    if (to.labels)
      clauses.all.unshift({
        kind: "CHECK",
        name: identifier(to.name),
        sql: enumCheck(column, to.labels),
      });
  });
  if (serial) makeSerial(draft, table, column, serial.sequence.name, serial.identity);
  if (isNotNull(before)) setNotNull(draft, table, column);
  checkDependents(draft, table, column, from, to, keys.length > 0);
}

/** INTEGER and NUMERIC affinity store every value alike (sqlite.org/datatype3.html, section 3). */
const storesNumbers = (affinity: Affinity): boolean =>
  affinity === "integer" || affinity === "numeric";

function setCollation(clauses: Clauses, { ofEnum, ignoresCase }: ColumnType): void {
  if (ofEnum) clauses.set("COLLATE", "COLLATE BINARY", enumArrayMark(ofEnum));
  else clauses.set("COLLATE", ignoresCase ? citextCollation : null);
}

/** Checks the constraints that use a converted column. @param wasSuspended references to it were not enforced meanwhile */
function checkDependents(
  draft: Draft,
  table: string,
  column: string,
  from: ColumnType,
  to: ColumnType,
  wasSuspended: boolean,
): void {
  const uses = (names: readonly (string | null)[]): boolean =>
    names.some((one) => same(one, column));
  for (const key of referencesTo(draft, table).filter((one) => uses(referenced(draft, one)))) {
    checkReference(draft, key);
    if (wasSuspended) validate(draft, key);
  }
  for (const one of draft.constraints(table).filter(({ columns }) => uses(columns))) {
    if (one.kind === "fkey") checkReference(draft, one);
    const isAlike =
      from.family === to.family ||
      /^(?:int numeric|numeric int|int float8)$/.test(`${from.family} ${to.family}`);
    if (
      one.kind === "check" &&
      !isAlike &&
      one.name !== to.name &&
      !one.expression.endsWith("IS NOT NULL")
    )
      throw unsupported(
        `converting the constraint "${one.name}" to type ${to.name}`,
        "Drop it first, and add it again afterwards.",
      );
  }
}

/** The UPDATE that converts a column. It is translated as an UPDATE of a temporary extra column of the new type. */
function conversion(draft: Draft, table: string, column: string, to: ColumnType, value: Pg.Node) {
  const [{ objects, unsent }, target] = [draft, "pg_converted"];
  draft.addPart(
    table,
    target,
    to.declared +
      (to.labels ? ` CONSTRAINT ${identifier(to.name)} ${enumCheck(target, to.labels)}` : ""),
  );
  try {
    const update = draft.updateOf(table, target, value);
    const sql = update.sql.replaceAll(quoteName(target), () => quoteName(column));
    return { ...update, sql: `${sql} ${skipUnchangedComment}` };
  } catch (error) {
    if (!(error instanceof PgError && error.message.includes(target))) throw error;
    const hint = `You might need to specify "USING ${column}::${to.name}".`;
    throw new PgError(
      "42804",
      `column "${column}" cannot be cast automatically to type ${to.name}`,
      { hint },
    );
  } finally {
    Object.assign(draft, { objects, unsent });
  }
}

/** As in PostgreSQL, USING does not apply to the default. */
function convertedDefault(
  draft: Draft,
  table: string,
  column: string,
  to: ColumnType,
): string | null {
  const [clauses, from] = [draft.column(table, column), draft.typeOf(table, column)];
  const [sql = null, value] = [clauses.find("DEFAULT")?.sql, constantOf(defaultOf(clauses))];
  if (sql === null || isWidening(from, to)) return sql;
  if (value === null || sql.startsWith(droppedDefault)) return null;
  const isAssignable =
    to.family === "text" ||
    (from.family === to.family && to.family !== "enum") ||
    [/int$|numeric|float/, /json/, /date|timestamp/, /text|bpchar/].some(
      (kind) => kind.test(from.family) && kind.test(to.family),
    );
  if (!isAssignable)
    throw new PgError(
      "42804",
      `default for column "${column}" cannot be cast automatically to type ${to.name}`,
    );
  const clock = clockIn(defaultOf(clauses));
  if (clock !== undefined) return defaultText(draft, parseExpression(clock) as Pg.Node, to);
  if (to.family === "date" && defaultOf(clauses) === `(${currentTime("timestamp", from.scale)})`)
    return `DEFAULT ${currentTime("date")}`;
  if (value === undefined)
    return from.family === to.family
      ? sql
      : `DEFAULT (${cast({ ...from, sql: defaultOf(clauses) }, to).sql})`;
  const literal =
    from.family === "bool" ? String(Number(value) === 1) : readerOf(from.declared).toText(value);
  return `DEFAULT ${cast({ sql: "", family: from.family, literal }, to).sql}`;
}
