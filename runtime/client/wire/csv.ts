/** Escapes text as a CSV field. */

/** Follows RFC 4180. An empty string is "", which distinguishes it from a missing value. */
export function csvText(text: string): string {
  return text === "" || /[",\r\n]/.test(text) ? csvQuoted(text) : text;
}

export function csvQuoted(text: string): string {
  return `"${text.replaceAll('"', '""')}"`;
}

/**
 * Spreadsheets treat text that starts like this as a formula, even in quotes, and run it on the machine that opens the
 * file. A leading apostrophe makes it text.
 */
const formula = /^[\s\ufeff]*[=+\-@\uff1d\uff0b\uff0d\uff20]|^[\t\r\n]/;

/**
 * Escapes text that a spreadsheet would run as a formula. This is reversible: text that already looks escaped gets another
 * apostrophe.
 */
export function toSheetText(text: string): string {
  return formula.test(text.replace(/^'+/, "")) ? `'${text}` : text;
}

/** Reverses `toSheetText`. */
export function fromSheetText(text: string): string {
  return text.startsWith("'") && formula.test(text.replace(/^'+/, "")) ? text.slice(1) : text;
}
