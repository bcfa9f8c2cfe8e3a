/** Recognizes a number or boolean that a file gives as a string, as in `"port": "8080"`. */

/** The end of the error message for such a value. */
export const removeQuotes = "; remove the quotes";

/** The number or boolean that a string spells; any other value as it is. */
export function unquoted(value: unknown): unknown {
  if (typeof value !== "string") return value;
  if (value === "true" || value === "false") return value === "true";
  return /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(value) ? Number(value) : value;
}

/** A copy of JSON data with all its values unquoted, to try whether the quotes were the mistake. */
export function allUnquoted(json: unknown): unknown {
  return JSON.parse(JSON.stringify(json), (_, value: unknown) => unquoted(value));
}
