/** Builds Unicode-aware tests of letter case for a schema. They use GLOB, since SQLite's `lower`, LIKE and NOCASE know only ASCII. */
import { quoteText } from "../../../../core/sql/quoting.ts";
import { casedLetters, caseVariants } from "../../../base/sqlite/pg-values/letter-case.ts";
import { changeCase } from "../../../base/sqlite/pg-values/strings.ts";
import { marked } from "../marked-expressions.ts";

/** `sql = lower(sql)`, or the same with `upper`. */
export function hasCase(sql: string, name: "lower" | "upper"): string {
  const method = name === "lower" ? "toLowerCase" : "toUpperCase";
  const others = casedLetters().filter((one) => one > "\x7f" && changeCase(one, method) !== one);
  const pattern = quoteText(`*[${asRanges(others)}]*`);
  return marked({ kind: "guarded" }, `(${sql} = ${name}(${sql})) AND ${sql} NOT GLOB ${pattern}`);
}

/** @param letters in the order of their code points */
function asRanges(letters: readonly string[]): string {
  const codeAt = (i: number): number => letters[i]?.codePointAt(0) ?? Number.NaN;
  const isInside = (i: number): boolean => codeAt(i + 1) - codeAt(i - 1) === 2;
  return letters
    .map((letter, i) => (isInside(i) ? "-" : letter))
    .join("")
    .replace(/-+/g, "-");
}

/** Whether NOCASE would miss a spelling of this text. Even `k` has one beyond ASCII, the Kelvin sign. */
export const needsUnicode = (text: string): boolean =>
  Array.from(text).some((sign) => caseVariants(sign, "lower").some((one) => one > "\x7f"));

/** The GLOB pattern for one character. */
export function globOfSign(sign: string, ignoresCase = false): string {
  const variants = ignoresCase ? caseVariants(sign, "lower") : [];
  return variants.length > 0 ? `[${variants.join("")}]` : sign.replace(/[*?[]/, "[$&]");
}
