/** Edits a statement's text at token positions. */

/** Replaces the text from `at` up to, but not including, `end`. */
export interface Edit {
  readonly at: number;
  readonly end: number;
  readonly text: string;
}

/** @param edits sorted by position. */
export function edited(sql: string, edits: readonly Edit[]): string {
  let [text, from] = ["", 0];
  for (const edit of edits) {
    text += sql.slice(from, edit.at) + edit.text;
    from = edit.end;
  }
  return text + sql.slice(from);
}
