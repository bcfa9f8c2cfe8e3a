/** `jsonb` keeps the trailing zeros of its numbers, but ignores them in comparisons. Equal documents can thus differ as text. */
import { parseJson } from "./json.ts";
import { jsonbKey } from "./jsonb-operators.ts";

/** More than fit into an entry of PostgreSQL's indexes, unless it is compressed. Each costs a pass over the document. */
const maxNumbers = 256;
const stringOrNumber = /"[^"\\]*(?:\\.[^"\\]*)*"|\d+(?:\.\d+)?/g;

function numbersIn(text: string): RegExpExecArray[] {
  return text
    .matchAll(stringOrNumber)
    .filter(([token]) => !token.startsWith('"'))
    .take(maxNumbers)
    .toArray();
}

const endOf = (number: RegExpExecArray | undefined): number =>
  number === undefined ? 0 : number.index + number[0].length;

function withoutZeros(number: string): string {
  if (!number.includes(".")) return number;
  const last = Array.from(number).findLastIndex((digit) => digit !== "0");
  return number.slice(0, number[last] === "." ? last : last + 1);
}

/**
 * SQL for a JSON array with the spellings of a document that an index may have. It extends a prefix by one number or zero at a
 * time, and goes on only with the prefixes that some entry begins with.
 * @param earlier the conditions on the index's earlier columns
 */
export function equalDocuments(
  source: string,
  earlier: readonly string[],
  stored: string,
  value: string | undefined,
): string {
  // Only the first entry is tested. A range would hold too much where the column's affinity turns the prefix into a number.
  const tests = [...earlier, `${stored} >= "#next".value`].join(" AND ");
  const first = `(SELECT ${stored} FROM ${source} WHERE ${tests} ORDER BY ${stored} LIMIT 1)`;
  return `(WITH RECURSIVE "#prefixes" ("#wanted", "#prefix") AS (
    SELECT ${value}, ''
    UNION ALL
    SELECT "#wanted", "#next".value
    FROM "#prefixes", json_each(pg_jsonb_prefixes("#wanted", "#prefix")) AS "#next"
    WHERE instr(${first}, "#next".value) = 1
  ) SELECT json_group_array("#prefix") FROM "#prefixes" WHERE json_valid("#prefix"))`;
}

/**
 * A step in the search of an index for the document's spellings, of which there are infinitely many.
 * @param prefix empty, or the result of an earlier step
 * @returns the prefix with one more zero, and the prefix continued to the end of the next number or of the document
 */
export function longerPrefixes(document: string, prefix: string): string[] {
  const [spelled, numbers] = [numbersIn(prefix), numbersIn(document)];
  const last = spelled.at(-1);
  if (endOf(last) < prefix.length) return [];
  const [start, next] = [endOf(numbers[spelled.length - 1]), numbers[spelled.length]];
  const continuation = document.slice(start, next?.index) + withoutZeros(next?.[0] ?? "");
  const zero = last === undefined ? "" : last[0].includes(".") ? "0" : ".0";
  return [zero, continuation].filter((suffix) => suffix !== "").map((suffix) => prefix + suffix);
}

/** Keeps one of each set of equal documents in a `jsonb[]`, which is given as JSON. */
export function distinctDocuments(array: string): string {
  const documents = JSON.parse(array) as (string | null)[];
  const byKey = new Map(documents.map((one) => [one && jsonbKey(parseJson(one)), one]));
  return JSON.stringify([...byKey.values()]);
}
