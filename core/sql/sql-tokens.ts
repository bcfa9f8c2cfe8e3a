/** Splits SQL into tokens (sqlite.org/lang_expr.html, tokenize.c). An operator or a variable may consist of several tokens. */
import { closing, endOfQuoted } from "./sql-text.ts";

export type Token =
  /** `name`: the unquoted text; `quote`: the quote character, "" for none. */
  | {
      readonly kind: "name";
      readonly name: string;
      readonly quote: "" | '"' | "`" | "[";
      readonly at: number;
      readonly end: number;
    }
  | { readonly kind: "string"; readonly name: string; readonly at: number; readonly end: number }
  | { readonly kind: "blob"; readonly bytes: Uint8Array; readonly at: number; readonly end: number }
  | { readonly kind: "number"; readonly text: string; readonly at: number; readonly end: number }
  | {
      readonly kind: "punctuation";
      readonly text: string;
      readonly at: number;
      readonly end: number;
    }
  /** A `patina:` comment: `patina: counter` gives "counter". */
  | {
      readonly kind: "directive";
      readonly text: string;
      readonly at: number;
      readonly end: number;
    };

/** A schema error as a one-line message, with its position in the statement. */
export class SchemaError extends Error {
  override name = "SchemaError";
  readonly at: number;

  constructor(message: string, at: number) {
    super(message);
    this.at = at;
  }
}

// A byte-order mark is white space between tokens, and part of a name within one.
const spaces = " \t\n\f\r\ufeff";
const lineComment = /--([^\n]*)\n?/y;
// An unfinished block comment runs to the end, as in SQLite.
const blockComment = /\/\*([\s\S]*?)(?:\*\/|$)/y;
const bareName = /[A-Za-z_\u0080-\uffff][A-Za-z0-9_$\u0080-\uffff]*/y;
const number =
  /0[xX][0-9a-fA-F]+(?:_[0-9a-fA-F]+)*|(?:\d+(?:_\d+)*(?:\.(?:\d+(?:_\d+)*)?)?|\.\d+(?:_\d+)*)(?:[eE][+-]?\d+(?:_\d+)*)?/y;
const blob = /[xX]'([0-9a-fA-F]*)'/y;
const directive = "patina:";

/** @throws SchemaError */
export function tokenize(sql: string): Token[] {
  const tokens: Token[] = [];
  eachToken(sql, (token) => tokens.push(token));
  return tokens;
}

/** @throws SchemaError */
export function eachToken(sql: string, take: (token: Token) => unknown): void {
  let at = 0;
  while (at < sql.length) {
    const first = sql.charAt(at);
    if (spaces.includes(first)) {
      at++;
      continue;
    }
    const comment =
      first === "-" || first === "/"
        ? match(first === "-" ? lineComment : blockComment, sql, at)
        : null;
    if (comment !== null) {
      const said = directiveOf(comment[1] ?? "");
      const end = at + comment[0].length;
      if (said !== null) take({ kind: "directive", text: said, at, end });
      at = end;
      continue;
    }
    const token = readToken(sql, at);
    take(token);
    at = token.end;
  }
}

/** The tokens joined by single spaces: equal for texts that differ only in formatting. */
export function oneLine(sql: string): string {
  return tokenize(sql)
    .map(({ at, end }) => sql.slice(at, end))
    .join(" ");
}

/** Like `oneLine`, but keeps ordinary comments too. */
export function oneLineWithComments(sql: string): string {
  const parts: string[] = [];
  let from = 0;
  for (const { at, end } of tokenize(sql)) {
    parts.push(sql.slice(from, at).trim(), sql.slice(at, end));
    from = end;
  }
  return [...parts, sql.slice(from).trim()].filter((part) => part !== "").join(" ");
}

/** The text after `patina:`, which must be a single line. Null for an ordinary comment. */
function directiveOf(comment: string): string | null {
  const said = comment.trim();
  if (!said.startsWith(directive)) return null;
  const text = said.slice(directive.length).trim();
  return /[\n\r]/.test(text) ? null : text;
}

function readToken(sql: string, at: number): Token {
  const bytes = sql.charAt(at + 1) === "'" ? match(blob, sql, at) : null;
  if (bytes !== null) return blobToken(bytes[1] as string, at, at + bytes[0].length);
  const first = sql.charAt(at);
  if (first === '"' || first === "`" || first === "[" || first === "'")
    return quoted(sql, at, first);
  const name = match(bareName, sql, at);
  if (name !== null) {
    return { kind: "name", name: name[0], quote: "", at, end: at + name[0].length };
  }
  const digits = match(number, sql, at);
  if (digits !== null) {
    return { kind: "number", text: digits[0].replaceAll("_", ""), at, end: at + digits[0].length };
  }
  return { kind: "punctuation", text: first, at, end: at + 1 };
}

function match(pattern: RegExp, sql: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(sql);
}

function quoted(sql: string, at: number, open: '"' | "`" | "[" | "'"): Token {
  const close = closing.get(open) as string;
  const end = endOfQuoted(sql, at, close) + 1;
  if (end === 0) throw new SchemaError(`${open} is opened but never closed`, at);
  const name = sql.slice(at + 1, end - 1).replaceAll(close + close, close);
  return open === "'"
    ? { kind: "string", name, at, end }
    : { kind: "name", name, quote: open, at, end };
}

function blobToken(hex: string, at: number, end: number): Token {
  if (hex.length % 2 === 1) throw new SchemaError("a blob literal has an odd number of digits", at);
  const bytes = new Uint8Array(hex.length / 2);
  for (let i = 0; i < bytes.length; i++)
    bytes[i] = Number.parseInt(hex.slice(2 * i, 2 * i + 2), 16);
  return { kind: "blob", bytes, at, end };
}

/** A word in capitals, for comparison with keywords. Only ASCII letters change: to SQLite, `ın` is a name and not IN. */
export function upperCase(word: string): string {
  if (!/[\u0080-\uffff]/.test(word)) return word.toUpperCase();
  return word.replace(/[a-z]+/g, (letters) => letters.toUpperCase());
}
