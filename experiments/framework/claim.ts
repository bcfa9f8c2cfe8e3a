/**
 * Claims whose words follow from their verdicts. An experiment only says what it measured, and gives a bound. The
 * figure, the comparison and the verdict are all written here, from the numbers that are tested.
 */
import { assert } from "../../core/base/assert.ts";
import type { Basis, Bound } from "./bounds.ts";
import { numberText, roundedTo, type Unit } from "./units.ts";

declare const judged: unique symbol;

/** Only this module can make one, so no experiment can pair a sentence with another test. */
export interface Claim {
  readonly text: string;
  readonly holds: boolean;
  readonly [judged]: true;
}

const verdicts: Readonly<Record<Basis, readonly [held: string, failed: string]>> = {
  prediction: ["as predicted: ", "against the prediction: "],
  target: ["target met: ", "target missed: "],
  paper: ["agrees with the paper: ", "differs from the paper: "],
  comparison: ["", ""],
};

const maxDigits = 10;

/**
 * @param measurement a sentence without its full stop, with `{}` for the figure. It must be true of any figure, so it
 * neither compares nor explains.
 * @param measured several values are shown as a range, and each must keep the bound
 */
export function claim(
  measurement: string,
  measured: number | readonly number[],
  unit: Unit,
  bound: Bound,
): Claim {
  assert(measurement.split("{}").length === 2, "a claim has one place for its figure");
  const values = [measured].flat();
  // Rows of an earlier release may lack a column altogether.
  const isMissing = (value: unknown): boolean => typeof value !== "number" || Number.isNaN(value);
  if (values.length === 0 || [...values, bound.reference].some(isMissing))
    return notMeasured(measurement.replace("{}", "…"));
  const holds = values.every((value) => bound.admits(value, bound.reference));
  const shown = preciseEnough(unit, values, bound);
  const ends = [Math.min(...values), Math.max(...values)].map((end) => numberText(end, shown));
  const figure = [...new Set(ends)].join(" to ") + unit.suffix;
  const isMixed = !holds && values.some((value) => bound.admits(value, bound.reference));
  const side = holds ? 0 : 1;
  const relation = `${isMixed ? "some are " : ""}${bound.words[side]}`;
  const reference = bound.label.replace("{}", numberText(bound.reference, shown) + unit.suffix);
  const verdict = `${verdicts[bound.basis][side]}${relation} ${reference}`;
  return { text: `${measurement.replace("{}", figure)} (${verdict}).`, holds } as Claim;
}

/** Several claims under one mark, which holds if all do. */
export function allOf(...claims: readonly Claim[]): Claim {
  assert(claims.length > 0, "a mark stands for at least one test");
  const text = claims.map((each) => each.text).join(" ");
  return { text, holds: claims.every(({ holds }) => holds) } as Claim;
}

export function notMeasured(what: string): Claim {
  return { text: `${what} (not measured).`, holds: false } as Claim;
}

/** The claims as a Markdown list. */
export function claimList(claims: readonly Claim[]): string {
  return claims
    .map(({ text, holds }) => `- ${holds ? "✓" : "✗ **not confirmed:**"} ${text}`)
    .join("\n");
}

/** Adds digits until the printed figures give the same verdict, so that no claim reads "2, more than 2". */
function preciseEnough(unit: Unit, values: readonly number[], bound: Bound): Unit {
  const { admits, reference } = bound;
  const agrees = (value: number): boolean =>
    admits(roundedTo(value, unit), roundedTo(reference, unit)) === admits(value, reference);
  if (unit.digits >= maxDigits || values.every(agrees)) return unit;
  return preciseEnough({ ...unit, digits: unit.digits + 1 }, values, bound);
}
