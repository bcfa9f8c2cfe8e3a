/** JSON documents, read without losing the digits of their numbers or the text of their parts. */
import { decimalOf, decimalText } from "./numbers.ts";
import { PgError, quoted } from "./pg-error.ts";

export interface Json {
  /** The text as it was written. */
  readonly text: string;
  /** Set instead of the parts, if `text` is already that of `jsonbText`. */
  readonly isNormal?: true;
  readonly items?: readonly Json[];
  /** Of a repeated key, the last value counts. */
  readonly members?: ReadonlyMap<string, Json>;
}

const maxDepth = 1000;
/** Writing out exponents must not make a small document huge: this many digits may be added beyond four times its size. */
const maxGrowth = 16_384;

export function checkJson(text: string): string {
  try {
    JSON.parse(text);
    return text;
  } catch {
    throw new PgError("22P02", "invalid input syntax for type json", {
      detail: `The text is ${quoted(text)}.`,
    });
  }
}

/** @param reduce replaces each array and object as soon as it is read */
export function parseJson(text: string, reduce = (json: Json): Json => json): Json {
  checkJson(text);
  // The syntax is valid, so commas and colons can be skipped like white space.
  const [separators, scalarEnd] = [/[\s,:]*/y, /[\s,\]}]|$/g];
  let at = 0;
  const peek = (): string | undefined => {
    separators.lastIndex = at;
    separators.test(text);
    return text[(at = separators.lastIndex)];
  };
  const read = (depth: number): Json => {
    if (depth > maxDepth)
      throw new PgError("54001", `JSON is nested more than ${maxDepth} levels deep`);
    const [first, start] = [peek(), at++];
    if (first === "[") {
      const items: Json[] = [];
      while (peek() !== "]") items.push(read(depth + 1));
      return reduce({ text: text.slice(start, ++at), items });
    }
    if (first === "{") {
      const members = new Map<string, Json>();
      while (peek() !== "}") members.set(JSON.parse(read(depth).text) as string, read(depth + 1));
      return reduce({ text: text.slice(start, ++at), members });
    }
    if (first === '"') {
      while (text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
      return { text: text.slice(start, ++at) };
    }
    scalarEnd.lastIndex = at;
    at = (scalarEnd.exec(text) as RegExpExecArray).index;
    return { text: text.slice(start, at) };
  };
  return read(0);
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
  const reduce = (json: Json): Json => ({ text: jsonbText(json, growth), isNormal: true });
  return reduce(parseJson(text, reduce)).text;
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
