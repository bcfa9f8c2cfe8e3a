/**
 * Rewrites the user's triggers to fire only for local changes. A trigger's effects on the writing node travel with that
 * change's version, and must not be repeated when it is merged.
 */
import { isPunctuation, isWord, quoteText } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { SchemaError, type Token, tokenize } from "../../../../core/sql/sql-tokens.ts";
import { type SchemaObject } from "../../../../core/schema/schema-source.ts";
import { type Edit, edited } from "../../../../core/sql/sql-edits.ts";
import { changedBy, readTrigger } from "./trigger-text.ts";
import { assignmentsIn, onlyAdds, triggerValues, upsertAssignments } from "./upsert-text.ts";

/** The statement with `WHEN patina_is_local() AND (…)`. INSTEAD OF triggers of views never see merges. */
export function localTrigger(object: SchemaObject): string {
  return isInsteadOf(object) ? object.sql : conditional(object, "patina_is_local()");
}

/**
 * Like `localTrigger`, but also reports the trigger's progress to `trigger-frames.ts` where that is needed.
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
    mayCount(object.tokens, counters);
  if (!isMarked && !text.onDelete) return localTrigger(object);
  const name = quoteText(foldCase(object.name));
  const deletes = text.onDelete ? `, ${quoteText(text.table)}` : "";
  const sql = conditional(object, `patina_fires(${name}${deletes})`);
  return isMarked ? withProgressCalls(sql, name, counters) : sql;
}

/** Whether the store needs the text to tell what it does to a counter (`counting-statement.ts`). */
function mayCount(tokens: readonly Token[], counters: readonly string[]): boolean {
  if (upsertAssignments(tokens).length > 0) return true;
  return assignmentsIn(tokens).some((one) => counters.includes(one.column) && !onlyAdds(one));
}

function isInsteadOf({ tokens }: SchemaObject): boolean {
  return tokens.some((token, i) => isWord(token, "INSTEAD") && isWord(tokens[i + 1], "OF"));
}

/** The statement with `first` added before its own WHEN condition. */
function conditional(object: SchemaObject, first: string): string {
  const { sql, tokens } = object;
  const base = (tokens[0] as Token).at;
  let on = tokens.findIndex((token) => isWord(token, "ON"));
  if (on < 0) throw new SchemaError(`trigger ${object.name} requires ON and a table name`, base);
  on += 2;
  if (isPunctuation(tokens[on], ".")) on += 2;
  if (isWord(tokens[on], "FOR")) on += 3;
  const next = tokens[on];
  if (next === undefined) throw new SchemaError(`trigger ${object.name} has no body`, base);
  const at = next.at - base;
  if (isWord(next, "BEGIN")) return `${sql.slice(0, at)}WHEN ${first} ${sql.slice(at)}`;
  if (!isWord(next, "WHEN")) throw new SchemaError(`trigger ${object.name} has no body`, base);
  const begin = tokens.findIndex((token, i) => i > on && isWord(token, "BEGIN"));
  if (begin < 0) throw new SchemaError(`trigger ${object.name} has no body`, base);
  const condition = sql.slice(next.end - base, (tokens[begin] as Token).at - base);
  return `${sql.slice(0, at)}WHEN ${first} AND (${condition.trim()}\n) ${sql.slice((tokens[begin] as Token).at - base)}`;
}

/** Adds a call before each statement, and one at the trigger's end, which may be a RAISE(IGNORE). @param name quoted */
function withProgressCalls(sql: string, name: string, counters: readonly string[]): string {
  const tokens = tokenize(sql).filter(({ kind }) => kind !== "directive");
  const edits: Edit[] = [];
  const begin = tokens.findIndex((token) => isWord(token, "BEGIN"));
  const last = tokens.length - 1;
  for (let at = begin + 1; at <= last; at++) {
    const token = tokens[at] as Token;
    const isFirst = at === begin + 1 || isPunctuation(tokens[at - 1], ";");
    if (at === last) {
      edits.push({ at: token.at, end: token.at, text: `SELECT patina_end(${name}); ` });
    } else if (isFirst) {
      const end = tokens.findIndex((one, i) => i > at && isPunctuation(one, ";"));
      const args = [name, ...stepArguments(sql, tokens.slice(at, end), counters)].join(", ");
      edits.push({ at: token.at, end: token.at, text: `SELECT patina_step(${args}); ` });
    }
    if (isWord(token, "RAISE") && isWord(tokens[at + 2], "IGNORE")) {
      const { end } = tokens[at + 3] as Token;
      const text = `CASE patina_end(${name}) WHEN 1 THEN RAISE(IGNORE) END`;
      edits.push({ at: token.at, end, text });
    }
  }
  return edited(sql, edits);
}

/** The table that a statement changes; if it may count, also its text, and the values that it takes from NEW and OLD. */
function stepArguments(
  sql: string,
  statement: readonly Token[],
  counters: readonly string[],
): string[] {
  const changed = changedBy(statement);
  if (changed === null) return [];
  if (!mayCount(statement, counters)) return [quoteText(changed)];
  const text = sql.slice(statement[0]?.at, statement.at(-1)?.end);
  const values = triggerValues(assignmentsIn(statement)).map((token) =>
    sql.slice(token.at, statement[statement.indexOf(token) + 2]?.end),
  );
  return [quoteText(changed), quoteText(text), ...values];
}
