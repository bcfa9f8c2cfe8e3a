/**
 * Rewrites the user's triggers to fire only for local changes. A trigger's effects on the writing node travel with that
 * change's version, and must not be repeated when it is merged.
 */
import { isWord, quoteText } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { SchemaError, type Token } from "../../../../core/sql/sql-tokens.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { type Edit, edited, inserting, replacing } from "../../../../core/sql/sql-edits.ts";
import { textOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineWrite, type WriteOutline } from "../../../../core/sql/outline-write.ts";
import { callAt } from "../../../../core/sql/outline-expression.ts";
import { outlineTrigger } from "../../../../core/sql/outline-create.ts";
import { changedBy, readTrigger } from "./trigger-text.ts";
import { isIncrement, rowNameIn } from "./counter-assignments.ts";
import { assignmentsIn, triggerValues } from "./upsert-text.ts";

/** The statement with `WHEN patina_is_local() AND (…)`. INSTEAD OF triggers of views never see merges. */
export function localTrigger(object: SchemaObject): string {
  return outlineTrigger(object.tokens).timing === "INSTEAD"
    ? object.sql
    : conditional(object, "patina_is_local()");
}

/**
 * Like `localTrigger`, but a trigger that fires on DELETE, may fire other triggers or may set a counter also calls SQL functions
 * that tell the store which trigger and statement are running (`trigger-frames.ts`).
 * @param stirring folded names of the tables whose changes may fire triggers
 * @param counters folded names of the counter columns
 */
export function guardedTrigger(
  object: SchemaObject,
  stirring: ReadonlySet<string>,
  counters: readonly string[] = [],
): string {
  const text = readTrigger(object);
  if (text === null) return localTrigger(object);
  const isMarked =
    text.statements.some(({ writes }) => writes !== null && stirring.has(writes)) ||
    outlineTrigger(object.tokens).statements.some((one) => mayCount(outlineWrite(one), counters));
  if (!isMarked && !text.onDelete) return localTrigger(object);
  const name = quoteText(foldCase(object.name));
  const deletes = text.onDelete ? `, ${quoteText(text.table)}` : "";
  const sql = conditional(object, `patina_fires(${name}${deletes})`);
  return isMarked ? withProgressCalls(sql, name, counters) : sql;
}

/** Whether the store needs the statement's text to tell what the statement does to a counter (`counting-statement.ts`). */
function mayCount(write: WriteOutline | null, counters: readonly string[]): boolean {
  if (write === null) return false;
  return assignmentsIn(write).some(
    (one) =>
      write.verb === "INSERT" ||
      (counters.includes(one.column) && !isIncrement(one, rowNameIn(write))),
  );
}

/** The statement with `first` added before its own WHEN condition. */
function conditional(object: SchemaObject, first: string): string {
  const { sql, tokens } = object;
  const base = (tokens[0] as Token).at;
  const { target, head, when, statements } = outlineTrigger(tokens);
  if (target.length === 0)
    throw new SchemaError(`trigger ${object.name} requires ON and a table name`, base);
  const keyword = head.at(-2 - when.length) as Token;
  if (statements.length === 0 || (when.length > 0 && !isWord(keyword, "WHEN")))
    throw new SchemaError(`trigger ${object.name} has no body`, base);
  const begin = (head.at(-1) as Token).at - base;
  if (when.length === 0) return edited(sql, [inserting(begin, `WHEN ${first} `)]);
  const condition = sql.slice(keyword.end - base, begin).trim();
  return edited(sql, [
    { at: keyword.at - base, end: begin, text: `WHEN ${first} AND (${condition}\n) ` },
  ]);
}

/** Adds a call before each statement, and one at the trigger's end, which may be a RAISE(IGNORE). @param name quoted */
function withProgressCalls(sql: string, name: string, counters: readonly string[]): string {
  const tokens = wordsOf(sql);
  const edits: Edit[] = [];
  for (const statement of outlineTrigger(tokens).statements) {
    const args = [name, ...stepArguments(sql, statement, counters)].join(", ");
    edits.push(inserting((statement[0] as Token).at, `SELECT patina_step(${args}); `));
    for (const at of statement.keys()) {
      if (callAt(statement, at) !== "RAISE" || !isWord(statement[at + 2], "IGNORE")) continue;
      const text = `CASE patina_end(${name}) WHEN 1 THEN RAISE(IGNORE) END`;
      edits.push(replacing(statement.slice(at, at + 4), text));
    }
  }
  edits.push(inserting((tokens.at(-1) as Token).at, `SELECT patina_end(${name}); `));
  return edited(sql, edits);
}

/**
 * The arguments of `patina_step`: the table that a statement changes and, if `mayCount`, its text and its values from NEW and OLD.
 */
function stepArguments(
  sql: string,
  statement: readonly Token[],
  counters: readonly string[],
): string[] {
  const write = outlineWrite(statement);
  const changed = changedBy(write);
  if (changed === null) return [];
  if (!mayCount(write, counters)) return [quoteText(changed)];
  const text = textOf(sql, statement);
  const values = triggerValues(assignmentsIn(write)).map((token) =>
    sql.slice(token.at, statement[statement.indexOf(token) + 2]?.end),
  );
  return [quoteText(changed), quoteText(text), ...values];
}
