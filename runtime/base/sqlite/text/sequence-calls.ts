/**
 * Finds a statement's calls of the functions on sequences. Each names its sequence by a string constant, so rights can be
 * checked before it runs. Only the writer's connection carries them out.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { isPunctuation } from "../../../../core/sql/quoting.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";

/** The functions that change a sequence. */
export const sequenceWriters = ["nextval", "setval", "restartval", "raiseval"] as const;

const changesSequence = (name: string): boolean => sequenceWriters.some((one) => one === name);

/** This test and the next only search the text, so they also match a function's name inside a string literal. */
export const mayUseSequence = (sql: string): boolean =>
  /\b(?:next|set|restart|raise)val\b/i.test(sql);
export const maySetSequence = (sql: string): boolean => /\b(?:set|restart|raise)val\b/i.test(sql);

/** The folded names of the sequences that the statement may change, once for each call. */
export function sequencesCalled(tokens: readonly Token[]): string[] {
  return tokens.flatMap((token, i) => {
    if (token.kind !== "string" || !isPunctuation(tokens[i - 1], "(")) return [];
    const called = tokens[i - 2];
    return called?.kind === "name" && changesSequence(foldCase(called.name))
      ? [foldCase(token.name)]
      : [];
  });
}
