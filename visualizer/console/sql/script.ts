/** Splits the text of the console's SQL editor, valid or not, into statements, and finds the place that an error message names. */
import { splitStatements, type SqlStatement } from "../../../core/sql/sql-splitter.ts";
import { type Lexeme, lexemes } from "../../../core/sql/sql-text.ts";
import { verbOf } from "../../../core/sql/outline-write.ts";

export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface ScriptStatement extends Span, Pick<SqlStatement, "sql" | "lead"> {
  readonly tokens: readonly Lexeme[];
  readonly verb: string;
}

/** @param offset added to all positions */
export function splitScript(text: string, offset = 0): ScriptStatement[] {
  return Array.from(splitStatements(text), ({ sql, lead, from: start }) => {
    const from = offset + start;
    const tokens = Array.from(lexemes(sql), (one) => ({
      ...one,
      from: from + one.from,
      to: from + one.to,
    }));
    return { from, to: tokens.at(-1)?.to ?? from, tokens, sql, lead, verb: verbOf(sql) };
  });
}

const namesForm =
  /^(?:no such (?:column|table|function|index)|ambiguous column name): (?:main\.)?"?(.+?)(?:" - should .*)?$|has no column named (.+)$|function (\w+)\(\)$/s;

/**
 * The part of a statement that SQLite's message is about; all of it if the message names none.
 * @param failsAlike whether SQLite gives the same message for this start of the statement. The message of a syntax
 *   error has only a token, which may occur many times.
 */
export async function placeOf(
  statement: ScriptStatement,
  message: string,
  failsAlike: (sql: string) => Promise<boolean>,
): Promise<Span> {
  const { tokens, sql, from } = statement;
  if (message === "incomplete input") return tokens.at(-1) ?? statement;
  const [, near, unknown] =
    /^near "(.*)": syntax error$|^unrecognized token: "(.*)"$/s.exec(message) ?? [];
  const candidates = tokens.filter(({ text }) => text === (near ?? unknown));
  let [low, high] = [0, candidates.length - 1];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (await failsAlike(sql.slice(0, (candidates[middle] as Lexeme).to - from))) high = middle;
    else low = middle + 1;
  }
  const name = namesForm.exec(message)?.slice(1).find(Boolean);
  return candidates[low] ?? (name === undefined ? null : findName(tokens, name)) ?? statement;
}

/** @param name such as `price` or `orders.price` */
function findName(tokens: readonly Lexeme[], name: string): Span | null {
  const bare = tokens.map(({ text }) => text.replace(/^["`[]|["`\]]$/g, "").toLowerCase());
  for (const [i, { from }] of tokens.entries()) {
    for (const length of [1, 3]) {
      const to = tokens[i + length - 1]?.to;
      if (to !== undefined && bare.slice(i, i + length).join("") === name.toLowerCase())
        return { from, to };
    }
  }
  return null;
}
