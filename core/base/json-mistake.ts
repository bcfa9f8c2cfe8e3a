/**
 * Says where a text that `JSON.parse` has refused leaves the grammar of RFC 8259, and what to change. The parser's own
 * messages differ between engines, and many give no position. jsonc-parser gives a position, but no remedy.
 */
import { oddSignIn } from "./confusables.ts";

export interface JsonMistake {
  /** Both count from 1. */
  readonly line: number;
  readonly column: number;
  readonly why: string;
}

const expectations = {
  value: "a value",
  key: "a key in double quotes",
  colon: '":"',
  "]": '"," or "]"',
  "}": '"," or "}"',
  end: "the end of the text",
};
type Expected = keyof typeof expectations;

const literal = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;

/** "line 3, column 9: remove the comma before "}"". */
export function describeJsonMistake(text: string): string {
  const { line, column, why } = jsonMistakeIn(text);
  return `line ${line}, column ${column}: ${why}`;
}

export function jsonMistakeIn(text: string): JsonMistake {
  const { at, why } = scan(text);
  const lines = text.slice(0, at).split(/\r\n?|\n/);
  return { line: lines.length, column: (lines.at(-1) ?? "").length + 1, why };
}

function scan(text: string): { at: number; why: string } {
  const tokens = /[\p{L}\d_.+-]+|[^ \t\r\n]/gu;
  const open: ("]" | "}")[] = [];
  let expected: Expected = "value";
  let last = "";
  for (let match = tokens.exec(text); match !== null; match = tokens.exec(text)) {
    const { 0: token, index: at } = match;
    const closes = token === open.at(-1);
    if (closes && last === ",") return { at, why: `remove the comma before "${token}"` };
    if (closes && (expected === token || "[{".includes(last))) {
      open.pop();
      expected = open.at(-1) ?? "end";
    } else if (token === '"' && (expected === "key" || expected === "value")) {
      const end = endOfString(text, at + 1);
      if (text[end] !== '"') return { at: end, why: whyNoString(text.charAt(end)) };
      tokens.lastIndex = end + 1;
      expected = expected === "key" ? "colon" : (open.at(-1) ?? "end");
    } else if (expected === "value" && (token === "[" || token === "{")) {
      open.push(token === "[" ? "]" : "}");
      expected = token === "[" ? "value" : "key";
    } else if (expected === "value" && literal.test(token)) expected = open.at(-1) ?? "end";
    else if (expected === "colon" && token === ":") expected = "value";
    else if (expected === "]" && token === ",") expected = "value";
    else if (expected === "}" && token === ",") expected = "key";
    else return { at, why: whyUnexpected(token, expected) };
    last = token;
  }
  const why = `the text ends where ${expectations[expected]} should follow`;
  return { at: text.trimEnd().length, why: last === "" ? "the text is empty" : why };
}

/** The position of the closing quote, or of the first character that a string cannot have. */
function endOfString(text: string, from: number): number {
  const marks = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})|["\\]|[^ -\uffff]/g;
  marks.lastIndex = from;
  for (const { 0: mark, index } of text.matchAll(marks)) if (mark.length === 1) return index;
  return text.length;
}

function whyNoString(sign: string): string {
  if (sign === "\\") return "write a backslash in a string as \\\\";
  if (["", "\r", "\n"].includes(sign)) return "a string lacks its closing quote";
  return `write the control character in this string as ${JSON.stringify(sign).slice(1, -1)}`;
}

function whyUnexpected(token: string, expected: Expected): string {
  const odd = oddSignIn(token);
  if (odd !== null) return `it contains ${odd} outside a string: retype it`;
  if (token === "/" || token === "#") return "JSON has no comments; remove this one";
  if (token === "'") return "use double quotes, not single ones";
  if (token === "`") return "remove the Markdown code fence";
  const found = token === '"' ? "a string" : JSON.stringify(token.slice(0, 40));
  const why = `expected ${expectations[expected]}, not ${found}`;
  if (expected !== "value") return why;
  if (/^-?\p{L}/u.test(token))
    return `${why}; words other than true, false and null need double quotes`;
  return /^[\d.+-]/.test(token) ? `${why}; write numbers like 1000, -0.5 or 1e6` : why;
}
