/**
 * Makes a unique index compare as PostgreSQL's does in local writes, if the index or the statement is PostgreSQL's. The index
 * itself must work in any SQLite. So it ignores the case of ASCII letters only, and compares `jsonb`, intervals and
 * their arrays as text.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { takeApart } from "../../../../core/schema/schema-text.ts";
import { outlineIndex } from "../../../../core/sql/outline-create.ts";
import { outlineExpression } from "../../../../core/sql/outline-expression.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { textOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { equalityKey, keepsSpelling } from "../../../base/sqlite/pg-values/equality.ts";
import { equalDocuments } from "../../../base/sqlite/pg-values/jsonb-spellings.ts";
import type { Folding } from "../../../base/sqlite/pg-values/letter-case.ts";
import { sameInAnyCase, unicodeCaseMark } from "../../../base/sqlite/text/case-folding.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { statementOf, type UniqueIndex } from "../tables/unique-index.ts";

interface Term {
  /** Null for an expression. */
  readonly column: string | null;
  readonly sql: string;
  readonly folding: Folding | null;
  /** Set if equal values of the column's type may differ as text. */
  readonly type: string | null;
  readonly isMarked: boolean;
}

export const caseTriggerNames = ({ n }: TablePlan): string[] =>
  ["insert", "update"].map((event) => `patina_capture_${n}_case_${event}`);

export function caseTriggersOf(db: Db, plan: TablePlan): string[] {
  const checks = plan.uniques.flatMap((index) => checkOf(db, plan, index) ?? []);
  if (checks.length === 0) return [];
  const [onInsert, onUpdate] = caseTriggerNames(plan);
  const trigger = (name: string | undefined, event: string, body: readonly string[]): string =>
    `CREATE TEMP TRIGGER ${name} AFTER ${event} ON main.${plan.table} WHEN patina_captures() BEGIN ${body.join("; ")}; END`;
  const inserts = checks.flatMap(({ sql, isForInserts }) => (isForInserts ? sql("1") : []));
  // Rows that a merge has made equal stay writable.
  const updates = checks.map(({ sql, columns }) =>
    sql(columns.map((one) => `OLD.${one} IS NOT NEW.${one} COLLATE BINARY`).join(" OR ") || "0"),
  );
  const triggers = [trigger(onUpdate, "UPDATE", updates)];
  return inserts.length === 0 ? triggers : [trigger(onInsert, "INSERT", inserts), ...triggers];
}

function isEqual({ sql, folding, type }: Term, i: number): string {
  const key = (value: string): string => {
    const text = `CAST(${value} AS TEXT)`;
    if (type !== null) return equalityKey(type, text);
    return folding === null ? value : `pg_${folding}(${text})`;
  };
  return `${key(sql)} = ${key(`"#new"."#${i}"`)}`;
}

/** A query for the rows that have the values of `#new` and meet a further condition; null if the index finds them all itself. */
function rivalsIn(from: string, terms: Term[], where: string, further: string): string | null {
  const at = terms.findIndex(({ folding, type }) => (folding ?? type) !== null);
  const first = terms[at];
  if (first === undefined) return null;
  const { sql: term, folding, type } = first;
  const [tests, value] = [terms.map(isEqual), `"#new"."#${at}"`];
  const [conditions, later] = [
    [where, ...tests.slice(0, at)],
    [...tests.slice(at + 1), further],
  ];
  if (folding !== null)
    return sameInAnyCase({ from, term, folding, conditions }, `SELECT ${value}`, later);
  const test =
    type === "jsonb"
      ? `${term} IN (SELECT value FROM json_each(${equalDocuments(from, conditions, term, value)}))`
      : tests[at];
  return `SELECT 1 FROM ${from} WHERE ${[...conditions, test, ...later].join(" AND ")}`;
}

/** The statement that fails if another row has the new row's values, given a further condition; null if none is needed. */
function checkOf(db: Db, { schema, table, keyNames }: TablePlan, index: UniqueIndex) {
  const { terms, where } = partsOf(db, schema.name, index);
  const isNew = `(${keyNames.join(", ")}) = (${keyNames.map((key) => `NEW.${key}`).join(", ")})`;
  const from = `main.${table}`;
  const rivals = rivalsIn(from, terms, where, `NOT ${isNew}`);
  if (rivals === null) return null;
  const values = terms.map(({ sql }, i) => `${sql} AS "#${i}"`).join(", ");
  const row = `SELECT ${values} FROM ${from} WHERE ${isNew} AND ${where}`;
  // The error uses SQLite's own wording, which clients parse to find the constraint.
  const subject = terms.some(({ column }) => column === null)
    ? `index '${index.name}'`
    : terms.map(({ column }) => `${schema.name}.${column}`).join(", ");
  const fail = `patina_not_unique(${quoteText(subject)})`;
  const applies = terms.some(({ isMarked }) => isMarked) ? "1" : "patina_folds_case()";
  return {
    columns: index.columns.map(quoteName),
    // For a plain index, a translated INSERT looks for equal documents and intervals itself, and for all its rows at once.
    isForInserts: index.workedOut || terms.some(({ folding }) => folding !== null),
    sql: (condition: string): string =>
      `SELECT CASE WHEN ${applies} AND (${condition}) THEN (SELECT ${fail} FROM (${row}) AS "#new" WHERE EXISTS (${rivals})) END`,
  };
}

function partsOf(db: Db, table: string, index: UniqueIndex): { terms: Term[]; where: string } {
  const statement = statementOf(db, "index", index.name);
  const outline = outlineIndex(wordsOf(statement));
  const keys = db
    .prepare<[string], { name: string | null; coll: string }>(
      "SELECT name, coll FROM pragma_index_xinfo(?) WHERE key",
    )
    .all(index.name);
  const terms = keys.map(({ name: column, coll }, i): Term => {
    const written = outline.terms[i]?.value ?? [];
    const text = column === null ? textOf(statement, written) : quoteName(column);
    const call = /^(LOWER|UPPER)\(\)$/.exec(outlineExpression(written).operator)?.[1];
    const ignoresCase = foldCase(coll) === "nocase";
    const folding = (call?.toLowerCase() as Folding | undefined) ?? (ignoresCase ? "lower" : null);
    const definition = column !== null && ignoresCase ? definitionOf(db, table, column) : text;
    const isMarked = definition.includes(unicodeCaseMark);
    const type = column === null ? null : typeOf(db, table, column);
    return { column, sql: `(${text} COLLATE ${quoteName(coll)})`, folding, type, isMarked };
  });
  return { terms, where: `(${textOf(statement, outline.where) || "1"})` };
}

function typeOf(db: Db, table: string, column: string): Term["type"] {
  const declared = db
    .prepare<[string, string], string>(
      "SELECT lower(type) FROM pragma_table_xinfo(?) WHERE name = ?",
    )
    .pluck()
    .get(table, column);
  const [name = ""] = /^\w+/.exec(declared ?? "") ?? [];
  const type = /\[|\barray\b/.test(declared ?? "") ? `${name}[]` : name;
  return keepsSpelling(type) ? type : null;
}

function definitionOf(db: Db, table: string, column: string): string {
  const { parts } = takeApart(statementOf(db, "table", table));
  return parts.find((part) => part.column === column)?.sql ?? "";
}
