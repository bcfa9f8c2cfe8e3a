/**
 * Finds the calls of `last_insert_rowid()`. A serial key is not its row's rowid, and programs use the function for
 * both. A call stands for the key, unless it is compared with `rowid`.
 */
import { lexemes } from "./sql-text.ts";

export interface LastInsertCall {
  readonly at: number;
  readonly end: number;
  readonly meansRowid: boolean;
}

/** Written directly after a call, this comment makes it return the rowid. */
export const rowidMark = "/* patina: rowid */";

const rowidBefore = /(?:^| )(?:rowid|_rowid_) (?:==?|is|in)(?: \(| select)*$/;
const rowidAfter = /^(?:\) )*(?:==?|is) (?:\S+ \. )*(?:rowid|_rowid_)(?: |$)/;
/** How many words on each side of a call those patterns are given. */
const reach = 8;

export function lastInsertCalls(sql: string): LastInsertCall[] {
  if (!/last_insert_rowid/i.test(sql)) return [];
  const all = [...lexemes(sql)];
  const words = all.map(({ text }) => text.replace(/^["`[]|["`\]]$/g, "").toLowerCase());
  return all.flatMap(({ from }, i) => {
    const close = all[i + 2];
    if (words[i] !== "last_insert_rowid" || words[i + 1] !== "(" || close?.text !== ")") return [];
    const meansRowid =
      sql.slice(close.to, all[i + 3]?.from).includes(rowidMark) ||
      rowidBefore.test(words.slice(Math.max(0, i - reach), i).join(" ")) ||
      rowidAfter.test(words.slice(i + 3, i + 3 + reach).join(" "));
    return { at: from, end: close.to, meansRowid };
  });
}
