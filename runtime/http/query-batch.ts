/**
 * A fast path: queries that arrive in one turn of the event loop wait for its end, and then go on together. All are read,
 * then all are run, then all are answered. That takes far less CPU for each than one after the other does: the code of each
 * step stays in the processor's caches, and one read transaction serves all. A lone query waits for nobody.
 */
import { setImmediate as endOfTurn } from "node:timers/promises";

/** Their rows are in memory at the same time. More form a batch of their own. */
const maxQueries = 64;

let open: { readonly begins: Promise<void>; size: number } | null = null;

export function joinBatch(): Promise<void> {
  if (open === null || open.size === maxQueries) {
    const begins = endOfTurn().then(() => {
      if (open?.begins === begins) open = null;
    });
    open = { begins, size: 0 };
  }
  open.size++;
  return open.begins;
}
