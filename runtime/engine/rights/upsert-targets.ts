/**
 * SQLite reports the conflict target in `ON CONFLICT (id) DO NOTHING` as a read of that column, although nothing of the
 * existing row is revealed. So an upsert's real reads are found by inspecting it without its targets.
 */
import { upperCase } from "../../../core/sql/sql-tokens.ts";
import { eachPart } from "../../../core/sql/sql-text.ts";

interface Clause {
  /** The offsets of `ON CONFLICT` and of its `DO`. */
  readonly from: number;
  readonly doAt: number;
}

/**
 * Returns one statement per ON CONFLICT clause, without its target: SQLite allows that only for the last clause.
 * Together they read what the original reads. Null if there is no such clause.
 */
export function withoutTargets(sql: string): readonly string[] | null {
  const clauses = clausesOf(sql);
  const [first] = clauses;
  if (first === undefined) return null;
  const insert = sql.slice(0, first.from);
  return clauses.map(
    ({ doAt }, i) => `${insert}ON CONFLICT ${sql.slice(doAt, clauses[i + 1]?.from)}`,
  );
}

function clausesOf(sql: string): readonly Clause[] {
  const clauses: Clause[] = [];
  /** The last token outside parentheses, in upper case. */
  let last = { word: "", at: 0 };
  let depth = 0;
  let from: number | null = null;
  eachPart(sql, (text, at) => {
    if (text === ")") depth--;
    if (depth === 0 && text !== "(" && text !== ")") {
      const word = upperCase(text);
      if (word === "CONFLICT" && last.word === "ON") from = last.at;
      if (from !== null && last.word === "DO" && (word === "NOTHING" || word === "UPDATE")) {
        clauses.push({ from, doAt: last.at });
        from = null;
      }
      last = { word, at };
    }
    if (text === "(") depth++;
  });
  return clauses;
}
