/**
 * Implements PostgreSQL's arrays in SQLite. A column stores an array in PostgreSQL's text form. Within a statement arrays are JSON
 * arrays of the stored values, so that `json_each` reads them; bytes are hexadecimal strings there, and documents are strings that
 * hold their text. An array with several dimensions, or a lower bound other than 1 (`hasOtherShape`), keeps its text form.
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
  const given = flat(array);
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

/**
 * `||`, `@>`, `<@`, `&&`, `position`, and `-` for `array_remove`.
 * @param keyOf gives the same for equal elements
 */
export function combineArrays(
  operator: string,
  a: Stored,
  b: Stored,
  keyOf: (element: Stored) => Stored,
): Stored | null {
  if (operator === "<@") return combineArrays("@>", b, a, keyOf);
  const [first, second] = [elementsOf(a, "text"), elementsOf(b, "text")];
  if (operator === "||") return storedArray([...first, ...second]);
  const keys = (elements: Elements): Elements =>
    elements.map((one) => (one === null ? null : keyOf(one)));
  const [left, right] = [keys(first), keys(second)];
  if (operator === "position") return BigInt(left.indexOf(right[0] ?? null) + 1) || null;
  const members = new Set(operator === "-" ? right : left);
  if (operator === "-") return storedArray(first.filter((_, i) => !members.has(left[i] ?? null)));
  members.delete(null);
  return BigInt(right[operator === "&&" ? "some" : "every"]((one) => members.has(one)));
}

const malformed = (text: string): PgError =>
  new PgError("22P02", `malformed array literal: ${quoted(text)}`);

export const oneDimensionOnly = (): PgError =>
  notSupported("only arrays of one dimension that start at 1 are supported in this place");

export const hasOtherShape = (array: Stored): array is string =>
  typeof array === "string" && /^\s*(?:\{\s*\{|\[-?\d+:)/.test(array);

export function flat(array: Stored): string {
  if (hasOtherShape(array)) throw oneDimensionOnly();
  return textOf(array);
}

/** The elements or subarrays, as they are written. */
function splitArray(literal: string): string[] {
  const text = trimmed(literal);
  if (!text.startsWith("{") || !text.endsWith("}")) throw malformed(literal);
  if (trimmed(text.slice(1, -1)) === "") return [];
  const parts: string[] = [];
  let [start, depth, isQuoted] = [1, 0, false];
  for (let at = 1; at < text.length; at++) {
    const sign = text[at];
    if (sign === "\\") at++;
    else if (sign === '"') isQuoted = !isQuoted;
    else if (isQuoted) continue;
    else if (depth === 0 && (sign === "," || at === text.length - 1)) {
      parts.push(text.slice(start, at));
      start = at + 1;
    } else depth += Number(sign === "{") - Number(sign === "}");
  }
  if (start !== text.length) throw malformed(literal);
  return parts;
}

/** Reads the text of an array of any shape. */
export function shapeOf(literal: string): {
  items: (string | null)[];
  lengths: number[];
  starts: number[];
} {
  const [prefix = ""] = /^\s*(?:\[-?\d{1,9}:-?\d{1,9}\]){1,6}=/.exec(literal) ?? [];
  const lengths: number[] = [];
  let parts = [literal.slice(prefix.length)];
  do {
    const rows = parts.map(splitArray);
    const length = rows[0]?.length ?? 0;
    if (rows.some((row) => row.length !== length)) throw malformed(literal);
    if (lengths.push(length) > 6)
      throw new PgError("54000", "an array can have at most 6 dimensions");
    parts = rows.flat();
  } while (/^\s*\{/.test(parts[0] ?? ""));
  const starts = lengths.map((_, i) => Number(prefix.match(/-?\d+(?=:)/g)?.[i] ?? 1));
  if (prefix !== "" && prefix.trim() !== boundsText(starts, lengths)) throw malformed(literal);
  return { items: parts.map((part) => unquote(part, literal)), lengths, starts };
}

const boundsText = (starts: readonly number[], lengths: readonly number[]): string =>
  `${starts.map((start, i) => `[${start}:${start + (lengths[i] as number) - 1}]`).join("")}=`;

/** The text of an array with each element converted. */
export function mapArrayText(literal: string, convert: (item: string) => string): string {
  const { items, lengths, starts } = shapeOf(literal);
  if (items.length === 0) return "{}";
  const [text] = lengths.reduceRight(
    (parts, n) =>
      Array.from(
        { length: parts.length / n },
        (_, i) => `{${parts.slice(i * n, i * n + n).join()}}`,
      ),
    items.map((item) => (item === null ? "NULL" : quote(convert(item)))),
  );
  return (starts.every((start) => start === 1) ? "" : boundsText(starts, lengths)) + text;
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
  const [form, usual] = [styledForm(element, style), styledForm(element, usualStyle)];
  return {
    parse(given) {
      const text = hasOtherShape(given)
        ? mapArrayText(given, (item) => usual.format(form.parse(item)))
        : given;
      if (hasOtherShape(text)) return text;
      const items = splitArray(text).map((part) => unquote(part, text));
      return storedArray(items.map((item) => (item === null ? null : form.parse(item))));
    },
    format(array) {
      if (hasOtherShape(array))
        return mapArrayText(array, (item) => form.format(usual.parse(item)));
      const texts = elementsOf(array, element).map((value) =>
        value === null ? "NULL" : quote(form.format(value)),
      );
      return `{${texts.join(",")}}`;
    },
  };
}
