/**
 * How long the results of SQLite's functions can be. A function that is not listed may make a huge value from small
 * ones, so the list need not be complete.
 */

/** What is known of a value before the query runs. */
export interface Size {
  readonly bytes: number;
  /** The bytes that it adds as a format of `printf`; Infinity if its text is not known. */
  readonly padding: number;
}

/** A number, written as text. */
export const numberBytes = 24;

const words = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

/** These return a number, or a text about as short. */
const short = words(`abs acos acosh asin asinh atan atan2 atanh avg ceil ceiling cos cosh count date
  datetime degrees exp floor glob instr json_array_length json_error_position json_type json_valid
  julianday length like ln log log10 log2 median mod octet_length patina_visit patina_width percentile
  percentile_cont percentile_disc pi pow power radians round sign sin sinh soundex sqlite_version sqrt subtype
  sum tan tanh time timediff total trunc typeof unicode unixepoch`);
/** These return no more than their longest argument. */
const selecting =
  words(`-> ->> coalesce if ifnull iif json jsonb likelihood likely lower ltrim max min
  nullif rtrim substr substring trim unhex unistr unlikely upper`);
/** These return their arguments one after the other. An aggregate is counted for each row that it takes. */
const joining = words("char concat group_concat string_agg");
/** The same, but escaping may double them. */
const escaping =
  words(`hex quote unistr_quote json_quote json_array jsonb_array json_object jsonb_object
  json_group_array jsonb_group_array json_group_object jsonb_group_object json_patch jsonb_patch`);
/** These may go through one argument, or copy it, once for each of the others. */
const repeating =
  words(`concat_ws json_extract jsonb_extract json_insert jsonb_insert json_array_insert
  jsonb_array_insert json_remove
  jsonb_remove json_replace jsonb_replace json_set jsonb_set`);
/** `%J` of `strftime` becomes this many times longer. */
const timeGrowth = 9;

/** @param constants has a bit for each argument that is the same in all rows. */
export function resultBytes(name: string, args: readonly Size[], constants: number): number {
  const all = args.reduce((sum, { bytes }) => sum + bytes, 0);
  const [first, , third] = args;
  if (short.has(name)) return numberBytes;
  if (selecting.has(name)) return Math.max(0, ...args.map(({ bytes }) => bytes));
  if (joining.has(name)) return all;
  if (escaping.has(name)) return 2 * (all + 2 * args.length);
  if (repeating.has(name)) return all * Math.max(1, args.length - 1);
  if (first === undefined) return Infinity;
  if (name === "strftime") return first.bytes * timeGrowth;
  if (name === "printf" || name === "format") return 2 * all + first.padding;
  // With a replacement from a table, the result grows with the square of a row's length.
  if (name === "replace" && third !== undefined && (constants & 4) !== 0)
    return first.bytes * Math.max(1, third.bytes);
  return Infinity;
}

/** The size of a constant or a parameter with this text. */
export function sizeOfText(text: string): Size {
  let padding = 0;
  for (const [, flags = ""] of text.matchAll(/%([-+ #!,.*\d]+)/g)) {
    if (flags.includes("*")) padding = Infinity;
    for (const [digits] of flags.matchAll(/\d+/g)) padding += Number(digits);
  }
  return { bytes: text.length, padding };
}
