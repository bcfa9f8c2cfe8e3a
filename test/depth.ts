/**
 * How many random cases a test tries, as a multiple of the number that it names. The default is 1, with a fixed seed,
 * so that only a change makes a test fail. PATINA_TEST_DEPTH=20 tries twenty times as many, with a new seed each
 * time. Depth never decides whether a test runs.
 */
import fc from "fast-check";

const asked = process.env["PATINA_TEST_DEPTH"];

export const depth = Number(asked ?? 1);

if (asked === undefined) fc.configureGlobal({ seed: 1 });

/** The number of cases to try where a test names `few`. */
export function deep(few: number): number {
  return Math.ceil(few * depth);
}
