/** Quotes text for a POSIX shell. */

export function shellQuoted(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Quotes only a word that needs it. */
export function shellWord(word: string): string {
  return /^[\w./:#@%+=,-]+$/.test(word) ? word : shellQuoted(word);
}
