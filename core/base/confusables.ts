/** Finds look-alike and invisible characters, which come with text pasted from web pages and word processors. */
const spaces = /[\u00a0\u1680\u2000-\u200a\u202f\u205f\u3000]/;
const unseen = /[\u200b\u2028\u2029\u2060\ufeff]/;
const quotes = /[\u2018-\u201f]/;

const kinds = [
  [spaces, "a non-standard space"],
  [unseen, "an invisible character"],
  [quotes, "a typographic quote"],
] as const;

/** Describes one such character in `text`: "a typographic quote (U+201C)". Null if there is none. */
export function oddSignIn(text: string): string | null {
  for (const [pattern, name] of kinds) {
    const code = pattern.exec(text)?.[0].charCodeAt(0);
    if (code !== undefined) {
      return `${name} (U+${code.toString(16).toUpperCase().padStart(4, "0")})`;
    }
  }
  return null;
}
