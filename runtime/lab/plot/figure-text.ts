/** Figures in the sentences of a page, worded so that rounding never makes them absurd or untrue. */

/** "1.51 to 1.59", or "2.00" if both ends round to the same figure. */
export function rangeText(least: number, most: number, digits: number): string {
  const [from, to] = [least.toFixed(digits), most.toFixed(digits)];
  return from === to ? from : `${from} to ${to}`;
}

/** A share as a percentage. Rounds down, so that only a complete share reads "100 %". */
export function shareText(share: number, digits: number): string {
  if (share >= 1) return "100 %";
  const scale = 10 ** digits;
  // The small term keeps an exact share such as 0.57 from being rounded down by its binary error.
  const steps = Math.min(Math.floor(share * 100 * scale + 1e-9), 100 * scale - 1);
  return `${(steps / scale).toFixed(digits)} %`;
}

/** A lower bound before a plural noun: "all", or "at least 99.9 % of the". */
export function atLeastText(share: number): string {
  return share >= 1 ? "all" : `at least ${shareText(share, 1)} of the`;
}
