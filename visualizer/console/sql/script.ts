/** Splits SQL text into statements, and finds the place that an error message names. It accepts any text. */

export interface Span {
  readonly from: number;
  readonly to: number;
}

interface Token extends Span {
  readonly text: string;
}

export interface ScriptStatement extends Span {
  readonly sql: string;
  readonly tokens: readonly Token[];
  /** In capitals. For a statement that begins with WITH, the verb after the common table expressions. */
  readonly verb: string;
}

const tokenForm =
  /--.*|\/\*[^]*?(?:\*\/|$)|x?(?:'[^']*(?:'|$))+|(?:"[^"]*(?:"|$))+|(?:`[^`]*(?:`|$))+|\[[^\]]*\]?|\d*\.\d\w*|[\w$\u00a1-\uffff]+|[<>!=]=|<>|\|\||->>?|\S/gi;

/** @param offset added to all positions */
export function splitScript(text: string, offset = 0): ScriptStatement[] {
  const groups: Token[][] = [[]];
  for (const { 0: found, index } of text.matchAll(tokenForm)) {
    if (found === ";") groups.push([]);
    else if (!/^(?:--|\/\*)/.test(found))
      groups.at(-1)?.push({ text: found, from: offset + index, to: offset + index + found.length });
  }
  return groups.flatMap((tokens) => {
    const [from, to] = [tokens[0]?.from, tokens.at(-1)?.to];
    if (from === undefined || to === undefined) return [];
    return [
      { from, to, tokens, sql: text.slice(from - offset, to - offset), verb: verbOf(tokens) },
    ];
  });
}

function verbOf(tokens: readonly Token[]): string {
  const first = tokens[0]?.text.toUpperCase() ?? "";
  if (first !== "WITH") return first;
  let depth = 0;
  for (const { text } of tokens) {
    depth += Number(text === "(") - Number(text === ")");
    if (depth === 0 && /^(?:select|values|insert|replace|update|delete)$/i.test(text))
      return text.toUpperCase();
  }
  return "SELECT";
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
    if (await failsAlike(sql.slice(0, (candidates[middle] as Token).to - from))) high = middle;
    else low = middle + 1;
  }
  const name = namesForm.exec(message)?.slice(1).find(Boolean);
  return candidates[low] ?? (name === undefined ? null : findName(tokens, name)) ?? statement;
}

/** @param name such as `price` or `orders.price` */
function findName(tokens: readonly Token[], name: string): Span | null {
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
