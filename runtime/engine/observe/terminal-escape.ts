/**
 * Makes untrusted text safe for a terminal. Characters that could move the cursor, change colours or the title, or
 * reverse the text direction are written as JSON escapes, so escaped JSON still means the same.
 */

/** Control characters except tab and line feed, direction marks and overrides, and other line separators. */
const unseen =
  // oxlint-disable-next-line no-control-regex -- the pattern must match control characters
  /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/g;

const named: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Keeps line feeds and tabs. */
export function escapeForTerminal(text: string): string {
  return text.replace(unseen, escaped);
}

/** For a value or a name: also escapes line breaks and tabs, so that it stays in its line and column. */
export function shownLine(text: string): string {
  if (/^[ -~]*$/.test(text)) return text;
  return text
    .replace(/[\r\n\t]/g, (character) => named[character] as string)
    .replace(unseen, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
