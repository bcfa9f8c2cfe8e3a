/**
 * Medians with confidence intervals, without assumptions about the distribution. The interval is
 * between two order statistics (David and Nagaraja, Order Statistics, 3rd edition, section 7.1):
 * the number of samples below the true median is binomial.
 */
export interface Estimate {
  readonly n: number;
  readonly median: number;
  /** The interval's ends; the extremes when there are too few samples for 95 %. */
  readonly low: number;
  readonly high: number;
  /** How likely the interval holds the true median: at least 0.95 from six samples on. */
  readonly confidence: number;
  readonly least: number;
  readonly most: number;
  /** Further than one and a half interquartile ranges from the quartiles (Tukey). */
  readonly outliers: readonly number[];
}

const wantedConfidence = 0.95;

/** @throws RangeError when there is nothing to estimate from. */
export function estimate(values: readonly number[]): Estimate {
  const sorted = values.toSorted((a, b) => a - b);
  const n = sorted.length;
  const { rank, confidence } = intervalRank(n);
  const iqr = quantile(sorted, 0.75) - quantile(sorted, 0.25);
  const lowFence = quantile(sorted, 0.25) - 1.5 * iqr;
  const highFence = quantile(sorted, 0.75) + 1.5 * iqr;
  return {
    n,
    median: quantile(sorted, 0.5),
    low: sorted[rank - 1] as number,
    high: sorted[n - rank] as number,
    confidence,
    least: sorted[0] as number,
    most: sorted[n - 1] as number,
    outliers: sorted.filter((value) => value < lowFence || value > highFence),
  };
}

/** Interpolates linearly between neighbouring values. `sorted` must be ascending. @throws RangeError when empty. */
export function quantile(sorted: ArrayLike<number>, share: number): number {
  if (sorted.length === 0) throw new RangeError("cannot compute a quantile of an empty list");
  const at = share * (sorted.length - 1);
  const below = Math.floor(at);
  const low = sorted[below] as number;
  const high = sorted[Math.min(below + 1, sorted.length - 1)] as number;
  if (at === below || !Number.isFinite(low)) return low;
  return low + (high - low) * (at - below);
}

export function mean(values: readonly number[]): number {
  if (values.length === 0) throw new RangeError("cannot compute the mean of an empty list");
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

export function rounded(value: number, digits: number): number {
  return Number(value.toFixed(digits));
}

/** Wilson's score interval for a share of `n` trials. */
export function shareInterval(
  share: number,
  n: number,
): Pick<Estimate, "low" | "high" | "confidence"> {
  const z2 = 1.959964 ** 2 / n;
  const middle = (share + z2 / 2) / (1 + z2);
  const half = Math.sqrt(z2 * share * (1 - share) + z2 ** 2 / 4) / (1 + z2);
  const [low, high] = [share === 0 ? 0 : middle - half, share === 1 ? 1 : middle + half];
  return { low, high, confidence: wantedConfidence };
}

/** The rank, from 1, of the interval's lower end: the largest that still covers enough, and how much it covers. */
function intervalRank(n: number): { readonly rank: number; readonly confidence: number } {
  // P(fewer than `rank` of n fair coins) on each side. Beyond 1,074 coins a term underflows, unless it is kept scaled.
  let [term, halvings] = [1, n];
  let tail = 0.5 ** n;
  for (let rank = 1; ; rank++) {
    term = (term * (n - rank + 1)) / rank;
    for (; term > 1; halvings--) term /= 2;
    const next = tail + term * 0.5 ** halvings;
    if (2 * (rank + 1) > n || 1 - 2 * next < wantedConfidence)
      return { rank, confidence: Math.max(0, 1 - 2 * tail) };
    tail = next;
  }
}
