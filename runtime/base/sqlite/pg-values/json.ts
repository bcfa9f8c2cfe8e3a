/**
 * Parses PostgreSQL's `json` and `jsonb` without losing the digits of numbers or the text of parts. SQL's operators parse a
 * document for each row, so jsonc-parser, which takes half as long again, is not used.
 */
import { decimalOf, decimalText } from "./numbers.ts";
import { PgError, quoted } from "./pg-error.ts";

export interface Json {
  /** The text as it was written. */
  readonly text: string;
  /** Set if `text` is already in `jsonb`'s normal form (`jsonbText`). `items` and `members` are then absent. */
  readonly isNormal?: true;
  readonly items?: readonly Json[];
  /** Of a repeated key, the last value counts. */
  readonly members?: ReadonlyMap<string, Json>;
}

const maxDepth = 1000;
/** Writing out exponents must not make a small document huge: this many digits may be added beyond four times its size. */
const maxGrowth = 16_384;
/** When normalizing, the items of an array are joined in runs of this many. */
const runLength = 1024;
const scalar = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

const invalid = (text: string): PgError =>
  new PgError("22P02", "invalid input syntax for type json", {
    detail: `The text is ${quoted(text)}.`,
  });

export function checkJson(text: string): string {
  try {
    JSON.parse(text);
    return text;
  } catch {
    throw invalid(text);
  }
}

/** Parses a document into a tree. @param normal if given, collapses each finished subtree into its text, to save memory */
export function parseJson(text: string, normal?: (parts: readonly Json[]) => Json): Json {
  let at = 0;
  /** Skips white space, and the sign if it follows. */
  const takes = (sign: string | undefined): boolean => {
    while (" \t\r\n".includes(text[at] ?? "end")) at++;
    return text[at] === sign && ++at > 0;
  };
  const expect = (sign: string | undefined): void => {
    if (!takes(sign)) throw invalid(text);
  };
  const list = (close: string, readOne: () => void): void => {
    if (takes(close)) return;
    do readOne();
    while (takes(","));
    expect(close);
  };
  const string = (): string => {
    expect('"');
    const start = at - 1;
    while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
    return checkJson(text.slice(start, ++at));
  };
  const whole = (json: Json): Json => normal?.([json]) ?? json;
  const read = (depth: number): Json => {
    if (depth > maxDepth)
      throw new PgError("54001", `JSON is nested more than ${maxDepth} levels deep`);
    if (takes("[")) {
      const [start, items] = [at - 1, [] as Json[]];
      let count = 0;
      list("]", () => {
        items.push(read(depth + 1));
        if (normal && ++count % runLength === 0) items.push(normal(items.splice(-runLength)));
      });
      return whole({ text: text.slice(start, at), items });
    }
    const start = at;
    if (takes("{")) {
      const members = new Map<string, Json>();
      list("}", () => {
        const key = JSON.parse(string()) as string;
        expect(":");
        members.set(key, read(depth + 1));
      });
      return whole({ text: text.slice(start, at), members });
    }
    if (text[at] === '"') return { text: string() };
    scalar.lastIndex = at;
    if (!scalar.test(text)) throw invalid(text);
    return { text: text.slice(start, (at = scalar.lastIndex)) };
  };
  const json = read(0);
  expect(undefined);
  return json;
}

/** The text that `jsonb` has: keys sorted by length and then by bytes, numbers without exponents. */
export function jsonbText(json: Json, growth = { left: maxGrowth }): string {
  if (json.isNormal) return json.text;
  if (json.items) return `[${json.items.map((item) => jsonbText(item, growth)).join(", ")}]`;
  if (json.members) {
    const members = Array.from(json.members, ([key, value]) => ({
      bytes: Buffer.from(key),
      text: `${JSON.stringify(storable(key))}: ${jsonbText(value, growth)}`,
    }));
    members.sort((a, b) => a.bytes.length - b.bytes.length || a.bytes.compare(b.bytes));
    return `{${members.map(({ text }) => text).join(", ")}}`;
  }
  if (json.text.startsWith('"')) return JSON.stringify(stringOf(json));
  const decimal = decimalOf(json.text);
  if (decimal === null) return json.text;
  growth.left -= Math.max(Math.abs(decimal.point), decimal.scale) - 4 * json.text.length;
  if (!(growth.left >= 0))
    throw new PgError("22003", `number ${quoted(json.text)} is out of range for type jsonb`);
  return decimalText(decimal);
}

/** As `jsonbText`, without holding the document's tree, which takes a hundred times the memory of its text. */
export function normalJsonb(text: string): string {
  const growth = { left: maxGrowth };
  const normal = (parts: readonly Json[]): Json => ({
    text: parts.map((part) => jsonbText(part, growth)).join(", "),
    isNormal: true,
  });
  return jsonbText(parseJson(text, normal), growth);
}

/** The value of a JSON string; the text of any other JSON. */
export function stringOf({ text }: Json): string {
  return text.startsWith('"') ? storable(JSON.parse(text) as string) : text;
}

function storable(text: string): string {
  if (text.includes("\0")) throw new PgError("22P05", "\\u0000 cannot be converted to text");
  if (!text.isWellFormed()) throw new PgError("22P02", "invalid Unicode surrogate pair in JSON");
  return text;
}
