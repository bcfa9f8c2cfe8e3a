/**
 * Corrects causal lengths where nodes purge tombstones. A row that is re-inserted after a purge starts again at causal length 1,
 * although the trace has its earlier history. Lengths are raised to what they would be without purging, so that a later insert
 * always has the larger one. Only the common slot (the inserts that name no actor) needs this, since no two named generations have
 * the same name.
 */
import { heldSince, type HeldIndex, holds } from "./held.ts";
import type { Trace } from "./trace.ts";

/** Modifies the trace in place. Calling it again changes nothing. */
export function raiseLengths(trace: Trace, held: HeldIndex): void {
  const { count, writeStart, writeLength, writeSlot } = trace.rows;
  for (let row = 0; row < count; row++) {
    const [from, to] = [writeStart[row] as number, writeStart[row + 1] as number];
    let dead = 0;
    for (let w = from; w < to; w++) {
      if (writeSlot[w] !== 0) continue;
      const length = writeLength[w] as number;
      if (length <= dead) {
        raiseRow(trace, held, from, to);
        break;
      }
      // Writes are in commit order.
      if (length % 2 === 0) dead = Math.max(dead, length);
    }
  }
}

function raiseRow(trace: Trace, held: HeldIndex, from: number, to: number): void {
  const { writeVersion, writeLength, writeSlot } = trace.rows;
  /** By write: how much is added to its length. */
  const raised = new Int32Array(to - from);
  for (let w = from; w < to; w++) {
    if (writeSlot[w] !== 0) continue;
    const commit = trace.versions.commit[writeVersion[w] as number] as number;
    const since = commit < 0 ? null : heldSince(held, trace.node[commit] as number, commit);
    let latest = -1;
    for (let other = from; other < w; other++) {
      if (writeSlot[other] !== 0 || !holds(since, writeVersion[other] as number, commit)) continue;
      if (latest < 0 || (writeLength[other] as number) > (writeLength[latest] as number))
        latest = other;
    }
    if (latest < 0) continue;
    const before = writeLength[latest] as number;
    let more = raised[latest - from] as number;
    // Its actor held the tombstone's version, but had already purged the tombstone.
    if (before % 2 === 0 && (writeLength[w] as number) + more <= before) more = before;
    raised[w - from] = more;
    writeLength[w] = (writeLength[w] as number) + more;
  }
}
