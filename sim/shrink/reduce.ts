/**
 * Delta debugging (Zeller and Hildebrandt, IEEE TSE 2002): finds a minimal sublist that still fails, by removing ever
 * smaller pieces.
 */

/** `still` returns whether a shorter list still fails; it may be called any number of times. */
export function reduceList<T>(
  items: readonly T[],
  still: (fewer: readonly T[]) => boolean,
): readonly T[] {
  let kept = items;
  if (kept.length > 0 && still([])) return [];
  let pieces = 2;
  while (kept.length >= 2) {
    const size = Math.ceil(kept.length / pieces);
    let removed = false;
    for (let from = 0; from < kept.length; from += size) {
      const fewer = [...kept.slice(0, from), ...kept.slice(from + size)];
      if (fewer.length === 0 || !still(fewer)) continue;
      kept = fewer;
      pieces = Math.max(2, pieces - 1);
      removed = true;
      break;
    }
    if (removed) continue;
    if (size === 1) break;
    pieces = Math.min(kept.length, pieces * 2);
  }
  return kept;
}
