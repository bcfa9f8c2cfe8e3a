/** Lists the spellings that PostgreSQL's `lower` or `upper` makes equal, but that SQLite's ASCII-only functions keep apart. */
import { changeCase } from "./strings.ts";

export type Folding = "lower" | "upper";

const methods = { lower: "toLowerCase", upper: "toUpperCase" } as const;
/** Unicode has no letters with case beyond its first two planes. */
const lastCased = 0x1ffff;

let letters: readonly string[] | undefined;
const classes: Partial<Record<Folding, ReadonlyMap<string, readonly string[]>>> = {};

/** All letters that have case, in the order of their code points. */
export function casedLetters(): readonly string[] {
  letters ??= Array.from({ length: lastCased + 1 }, (_, code) => String.fromCodePoint(code)).filter(
    (sign) => /\p{Changes_When_Casemapped}/u.test(sign),
  );
  return letters;
}

/** The characters that fold to the same one as this, itself included; none if it has no case. */
export function caseVariants(sign: string, folding: Folding): readonly string[] {
  const fold = (one: string): string => changeCase(one, methods[folding]);
  classes[folding] ??= Map.groupBy(casedLetters(), fold);
  return classes[folding].get(fold(sign)) ?? [];
}

/**
 * The ways in which a spelling of `text` can go on after its first `from` characters, as SQLite folds them. Each ends
 * before the next character that leaves a choice.
 */
export function nextSpellings(text: string, from: number, folding: Folding): string[] {
  const choices = (sign: string): string[] => {
    const variants = caseVariants(sign, folding);
    const folded = variants.map((one) => (one > "\x7f" ? one : one[methods[folding]]()));
    return variants.length === 0 ? [sign] : [...new Set(folded)];
  };
  const [first, ...rest] = Array.from(text).slice(from);
  if (first === undefined) return [];
  let fixed = "";
  for (const sign of rest) {
    const [only, other] = choices(sign);
    if (other !== undefined) break;
    fixed += only;
  }
  return choices(first).map((one) => one + fixed);
}
