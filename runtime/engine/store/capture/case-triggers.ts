/**
 * Makes a unique index on `lower(…)`, `upper(…)` or a NOCASE column ignore the case of all letters in local writes, if
 * the index or the statement is PostgreSQL's. The index itself folds only ASCII, since it must work in any SQLite.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { takeApart } from "../../../../core/schema/schema-text.ts";
import { outlineIndex } from "../../../../core/sql/outline-create.ts";
import { outlineExpression } from "../../../../core/sql/outline-expression.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { textOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import type { Folding } from "../../../base/sqlite/pg-values/letter-case.ts";
import { sameInAnyCase, unicodeCaseMark } from "../../../base/sqlite/text/case-folding.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { statementOf, type UniqueIndex } from "../tables/unique-index.ts";

interface Term {
  /** Null for an expression. */
  readonly column: string | null;
  readonly sql: string;
  readonly folding: Folding | null;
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
  const inserts = checks.map(({ sql }) => sql("1"));
  // Rows that a merge has made equal stay writable.
  const updates = checks.map(({ sql, columns }) =>
    sql(columns.map((one) => `OLD.${one} IS NOT NEW.${one} COLLATE BINARY`).join(" OR ") || "0"),
  );
  return [trigger(onInsert, "INSERT", inserts), trigger(onUpdate, "UPDATE", updates)];
}

/** The statement that fails if another row has the new row's values, given a further condition; null if no term folds. */
function checkOf(db: Db, { schema, table, keyNames }: TablePlan, index: UniqueIndex) {
  const { terms, where } = partsOf(db, schema.name, index);
  const at = terms.findIndex(({ folding }) => folding !== null);
  const first = terms[at];
  if (first?.folding === undefined || first.folding === null) return null;
  const isEqual = ({ sql, folding }: Term, i: number): string =>
    folding === null
      ? `${sql} = "#new"."#${i}"`
      : `pg_${folding}(CAST(${sql} AS TEXT)) = pg_${folding}(CAST("#new"."#${i}" AS TEXT))`;
  const tests = terms.map(isEqual);
  const isNew = `(${keyNames.join(", ")}) = (${keyNames.map((key) => `NEW.${key}`).join(", ")})`;
  const from = `main.${table}`;
  const rivals = sameInAnyCase(
    { from, term: first.sql, folding: first.folding, conditions: [where, ...tests.slice(0, at)] },
    `SELECT "#new"."#${at}"`,
    [...tests.slice(at + 1), `NOT ${isNew}`],
  );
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
    return { column, sql: `(${text} COLLATE ${quoteName(coll)})`, folding, isMarked };
  });
  return { terms, where: `(${textOf(statement, outline.where) || "1"})` };
}

function definitionOf(db: Db, table: string, column: string): string {
  const { parts } = takeApart(statementOf(db, "table", table));
  return parts.find((part) => part.column === column)?.sql ?? "";
}
