/**
 * Allocates small arrays at their exact size. An array that grows by `push` starts with capacity for seventeen items,
 * and setting `length` calls out of compiled code. Most lists in the protocol have one or two items.
 */

/** An array of `count` copies of `filler`, for the caller to overwrite. The caller must bound the count. */
export function filledArray<T>(count: number, filler: T): T[] {
  switch (count) {
    case 0:
      return [];
    case 1:
      return [filler];
    case 2:
      return [filler, filler];
    case 3:
      return [filler, filler, filler];
    case 4:
      return [filler, filler, filler, filler];
    default: {
      const items: T[] = [filler, filler, filler, filler];
      while (items.length < count) items.push(filler);
      return items;
    }
  }
}

/** Empties the array but keeps its capacity, which setting `length` to 0 would free. */
export function emptyList(items: unknown[]): void {
  while (items.length > 0) items.pop();
}
