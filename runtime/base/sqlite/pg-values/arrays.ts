/**
 * Arrays of one dimension. SQLite gets them as JSON arrays of the stored values, so that `json_each` reads them. Bytes
 * are hexadecimal strings there, and JSON documents are strings that hold their text.
 */
import { parseJson, stringOf } from "./json.ts";
import { notSupported, PgError, quoted, trimmed } from "./pg-error.ts";
import {
  bufferOf,
  type ScalarName,
  type Stored,
  type TextForm,
  styledForm,
  textOf,
  usualStyle,
} from "./text-forms.ts";

export type Elements = readonly (Stored | null)[];

export function storedArray(elements: Elements): string {
  const texts = elements.map((value) => {
    if (typeof value === "bigint") return String(value);
    // SQLite reads 9e999 as infinity, and a number with an exponent as a REAL.
    if (typeof value === "number") return value.toExponential().replace("Infinity", "9e999");
    return JSON.stringify(value instanceof Uint8Array ? bufferOf(value).toString("hex") : value);
  });
  return `[${texts.join(",")}]`;
}

export function elementsOf(array: Stored, element: ScalarName): Elements {
  const given = textOf(array);
  // A default, or a value written over HTTP, may have PostgreSQL's spelling.
  const { items, text } = parseJson(
    given.startsWith("{") ? (arrayForm(element).parse(given) as string) : given,
  );
  if (items === undefined) throw malformed(text);
  return items.map((item) => {
    if (item.text === "null") return null;
    if (element === "bytea") return Buffer.from(stringOf(item), "hex");
    if (!/^[-\d]/.test(item.text)) return stringOf(item);
    return /^-?\d{1,19}$/.test(item.text) ? BigInt(item.text) : Number(item.text);
  });
}

/** `||`, `@>`, `<@`, `&&`, and `-` for `array_remove`. Equal elements must be spelled alike. */
export function combineArrays(operator: string, a: Stored, b: Stored): Stored {
  if (operator === "<@") return combineArrays("@>", b, a);
  const [left, right] = [elementsOf(a, "text"), elementsOf(b, "text")];
  if (operator === "||") return storedArray([...left, ...right]);
  const members = new Set(operator === "-" ? right : left);
  if (operator === "-") return storedArray(left.filter((one) => !members.has(one)));
  members.delete(null);
  return BigInt(right[operator === "&&" ? "some" : "every"]((one) => members.has(one)));
}

const malformed = (text: string): PgError =>
  new PgError("22P02", `malformed array literal: ${quoted(text)}`);

export const oneDimensionOnly = (): PgError =>
  notSupported("only arrays of one dimension that start at 1 are supported");

const otherShape = /^(?:\{\s*\{|\[-?\d+:)/;

function splitArray(literal: string): (string | null)[] {
  const text = trimmed(literal);
  if (otherShape.test(text)) throw oneDimensionOnly();
  if (!text.startsWith("{") || !text.endsWith("}")) throw malformed(literal);
  if (trimmed(text.slice(1, -1)) === "") return [];
  const elements: (string | null)[] = [];
  let [start, isQuoted] = [1, false];
  for (let at = 1; at < text.length; at++) {
    const sign = text[at];
    if (sign === "\\") at++;
    else if (sign === '"') isQuoted = !isQuoted;
    else if (!isQuoted && (sign === "," || at === text.length - 1)) {
      elements.push(unquote(text.slice(start, at), literal));
      start = at + 1;
    }
  }
  if (start !== text.length) throw malformed(literal);
  return elements;
}

function unquote(spaced: string, literal: string): string | null {
  // White space that is escaped must survive trimming.
  const text = trimmed(spaced.replace(/\\(\s|\\)/g, "$&\0")).replaceAll("\0", "");
  const isQuoted = text.startsWith('"') && text.endsWith('"');
  const inner = isQuoted ? text.slice(1, -1) : text;
  if (text === "" || (isQuoted ? /"/ : /["{}]/).test(inner.replace(/\\./gs, "")))
    throw malformed(literal);
  return /^null$/i.test(text) ? null : inner.replace(/\\(.)/gs, "$1");
}

const quote = (text: string): string =>
  /^(?:null)?$|[{}",\\ \t-\r]/i.test(text) ? `"${text.replace(/["\\]/g, "\\$&")}"` : text;

export function arrayForm(element: ScalarName, style = usualStyle): TextForm {
  const form = styledForm(element, style);
  return {
    parse: (text) =>
      storedArray(splitArray(text).map((item) => (item === null ? null : form.parse(item)))),
    format(array) {
      // Release 0.3.0 stored any array as its text, which must stay readable.
      if (typeof array === "string" && otherShape.test(array)) return array;
      const texts = elementsOf(array, element).map((value) =>
        value === null ? "NULL" : quote(form.format(value)),
      );
      return `{${texts.join(",")}}`;
    },
  };
}
