/** What a claim compares its figure with. Each bound has one test, and the words for both of its outcomes. */

/**
 * Where a bound comes from. A `prediction` follows from theory or from the protocol's rules, a `target` is what the
 * project wants, `paper` is somebody's published measurement, and a `comparison` expects nothing beforehand.
 */
export type Basis = "prediction" | "target" | "paper" | "comparison";

export interface Bound {
  readonly basis: Basis;
  readonly reference: number;
  /** Names the reference, with `{}` for its figure, as in "flooding's {}". */
  readonly label: string;
  readonly words: readonly [held: string, failed: string];
  readonly admits: (value: number, reference: number) => boolean;
}

function relation(words: Bound["words"], admits: Bound["admits"]) {
  return (reference: number, label = "{}"): Bound => ({
    basis: "comparison",
    reference,
    label,
    words,
    admits,
  });
}

export const atMost = relation(["at most", "more than"], (value, most) => value <= most);
export const atLeast = relation(["at least", "less than"], (value, least) => value >= least);
export const below = relation(["less than", "not less than"], (value, limit) => value < limit);
export const above = relation(["more than", "not more than"], (value, limit) => value > limit);
export const exactly = relation(["exactly", "not"], (value, wanted) => value === wanted);

export function withinPercent(percent: number, reference: number, label?: string): Bound {
  return relation(
    [`within ${percent} % of`, `more than ${percent} % from`],
    (value, middle) => Math.abs(value - middle) <= (middle * percent) / 100,
  )(reference, label);
}

export function withinFactor(factor: number, reference: number, label?: string): Bound {
  return relation(
    [`within a factor of ${factor} of`, `more than a factor of ${factor} from`],
    (value, middle) => value <= middle * factor && middle <= value * factor,
  )(reference, label);
}

export const predicted = (bound: Bound): Bound => ({ ...bound, basis: "prediction" });
export const target = (bound: Bound): Bound => ({ ...bound, basis: "target" });
export const inPaper = (bound: Bound): Bound => ({ ...bound, basis: "paper" });
