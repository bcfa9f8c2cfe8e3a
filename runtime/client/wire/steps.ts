/** Work that can be paused: a generator that yields after each row. `live/process/scheduling/background.ts` runs it in slices. */
export type Steps<T = void> = Generator<void, T, void>;

/** Runs the work to its end, without a pause. */
export function finish<T>(steps: Steps<T>): T {
  for (;;) {
    const next = steps.next();
    if (next.done === true) return next.value;
  }
}

/** As `Array.prototype.map`, with one step for each element. */
export function* mapped<T, U>(list: readonly T[], map: (one: T, i: number) => U): Steps<U[]> {
  const all: U[] = [];
  for (const one of list) {
    all.push(map(one, all.length));
    yield;
  }
  return all;
}

/** Rows of one step have at most about this much text. */
const lengthOfStep = 128 * 1024;

/** Splits rows into parts of at most `max` rows, or fewer where rows are wide. */
export function* partsOf<T extends { readonly cells: string }>(
  rows: readonly T[],
  max: number,
): Generator<T[]> {
  for (let from = 0, to = 0; from < rows.length; from = to) {
    for (let length = 0; to < rows.length && to - from < max && length < lengthOfStep; to++) {
      length += (rows[to] as T).cells.length;
    }
    yield rows.slice(from, to);
  }
}
