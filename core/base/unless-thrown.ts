/** The result of `work`, or `fallback` if it throws. For work of which every failure means the same, such as parsing. */
export function unlessThrown<T, const Fallback>(work: () => T, fallback: Fallback): T | Fallback {
  try {
    return work();
  } catch {
    return fallback;
  }
}
