/**
 * Compares an existing table with its new definition. Columns can be added in place, and anything that does not affect
 * stored rows can change. Everything else would mean rewriting rows, which schema files never do.
 */
import { quoteName } from "../../../../core/sql/quoting.ts";
import { type Token, tokenize } from "../../../../core/sql/sql-tokens.ts";
import { textOf, type Tokens, wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineDefinition, outlineTable } from "../../../../core/sql/outline-table.ts";
import { essenceOf, essenceOfConstraint, isCheck, isForeignKey } from "./loose-definitions.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";

export type TableDiff =
  | {
      readonly type: "grows";
      /** Definitions of the columns to add, in declared order. */
      readonly added: readonly string[];
      readonly redefined: readonly Redefined[];
      readonly checks: Checks;
    }
  | ({ readonly type: "refused" } & Obstacle);

/** Why a table cannot be altered in place. */
export interface Obstacle {
  readonly problem: string;
  readonly advice: string;
  /** Whether rewriting the table would make the change. */
  readonly needsRewrite: boolean;
}

/** The table's CHECK constraints and foreign keys to drop (as tokens joined by single spaces) and to add. */
export interface Checks {
  readonly dropped: readonly string[];
  readonly added: readonly string[];
}

/** Advice for a change that is refused. */
const otherwise =
  "restore the definition, or add a column with another name and copy the values with an UPDATE";

const uniqueOtherwise = "remove it, and use CREATE UNIQUE INDEX";

function isUnique(definition: string): boolean {
  return outlineDefinition(wordsOf(definition)).clauses.some(({ kind }) => kind === "UNIQUE");
}

/** A column that changed in no way that affects how its values are stored. */
export interface Redefined {
  readonly column: string;
  /** The column's old definition; the next field has the new one. */
  readonly was: string;
  readonly sql: string;
  /** The error to report if the change is refused because existing rows depend on the old default. */
  readonly obstacle: Obstacle;
}

interface Definition {
  /** Tokens with single spaces: equal for definitions that differ only in white space. */
  readonly text: string;
  /** The text as written in the statement, and its offset there. */
  readonly sql: string;
  readonly at: number;
  readonly column: string | null;
}

/** @param isForCluster all nodes make the change, so foreign keys may change too */
export function tableDiff(now: SchemaObject, next: SchemaObject, isForCluster = false): TableDiff {
  const keeps = { type: false, notNull: false, references: !isForCluster };
  const isLoose = (sql: string): boolean => isCheck(sql) || (isForCluster && isForeignKey(sql));
  const before = definitionsOf(now);
  const after = definitionsOf(next);
  if (before.tail !== after.tail) {
    const problem = `table ${next.name} cannot become «${after.tail}» in place`;
    return { type: "refused", problem, advice: `it was «${before.tail}»`, needsRewrite: true };
  }
  const left = new Map(before.definitions.map((definition) => [keyOf(definition), definition]));
  const added: Definition[] = [];
  for (const definition of after.definitions) {
    if (!left.delete(keyOf(definition))) added.push(definition);
  }
  const redefined: Redefined[] = [];
  const dropped: string[] = [];
  for (const gone of left.values()) {
    const { column } = gone;
    if (column === null && isLoose(gone.sql)) {
      dropped.push(gone.text);
      continue;
    }
    const what = column === null ? `the constraint «${gone.text}»` : `column ${column}`;
    const at = added.findIndex((one) => one.column !== null && one.column === column);
    const twin = added[at];
    if (twin === undefined) {
      const problem = `${what} of ${next.name} is missing from the schema`;
      return { type: "refused", problem, advice: "put it back", needsRewrite: false };
    }
    const obstacle = {
      problem: `${what} of ${next.name} was «${gone.text}» and cannot become «${twin.text}» in place`,
      advice: isUnique(twin.text) && !isUnique(gone.text) ? uniqueOtherwise : otherwise,
      needsRewrite: true,
    };
    if (column === null || essenceOf(gone.sql, keeps) !== essenceOf(twin.sql, keeps)) {
      return { type: "refused", ...obstacle };
    }
    added.splice(at, 1);
    redefined.push({ column, was: gone.sql, sql: twin.sql, obstacle });
  }
  const checks = added.filter(({ column, sql }) => column === null && isLoose(sql));
  const constraint = added.find((one) => one.column === null && !checks.includes(one));
  if (constraint !== undefined) {
    const problem = `table ${next.name} exists without «${constraint.text}», which cannot be added in place`;
    const advice = isUnique(constraint.text)
      ? uniqueOtherwise
      : "remove it, or create a new table and copy the rows";
    return { type: "refused", problem, advice, needsRewrite: true };
  }
  return {
    type: "grows",
    added: added.flatMap(({ column, sql }) => (column === null ? [] : [sql])),
    redefined,
    checks: { dropped, added: checks.map(({ sql }) => sql) },
  };
}

/**
 * The text by which definitions are compared. A column or a CHECK with a different text is edited in place. Other
 * constraints cannot be, so their spelling is ignored. So are the quotes around a column's name, which the cluster's
 * schema does not keep.
 */
function keyOf({ column, sql, text }: Definition): string {
  if (column === null) return isCheck(sql) ? text : essenceOfConstraint(sql);
  return quoteName(column) + text.slice((tokenize(sql)[0] as Token).end);
}

/** Column definitions and table constraints, and the text after the closing parenthesis. */
export function definitionsOf(object: Pick<SchemaObject, "sql" | "tokens">): {
  readonly definitions: readonly Definition[];
  readonly tail: string;
} {
  const base = (object.tokens[0] as Token).at;
  const spaced = (tokens: Tokens): string =>
    tokens.map((token) => textOf(object.sql, [token], base)).join(" ");
  const { definitions, options } = outlineTable(object.tokens);
  return {
    definitions: definitions.map(({ column, tokens }) => ({
      text: spaced(tokens),
      sql: textOf(object.sql, tokens, base),
      at: (tokens[0] as Token).at - base,
      column,
    })),
    tail: spaced(options).toUpperCase(),
  };
}
