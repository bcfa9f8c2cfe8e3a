/** Formats measured numbers for the sentences of a results page, worded so that rounding never makes them absurd or untrue. */

/** "1.51 to 1.59", or "2.00" if both ends round to the same figure. */
export function rangeText(least: number, most: number, digits: number): string {
  const [from, to] = [least.toFixed(digits), most.toFixed(digits)];
  return from === to ? from : `${from} to ${to}`;
}
