/** Chooses the deputies: the healthy members that write, for a stalled member, the rows that it cannot store itself (ST05). */

/** Longer than a version takes to reach every member. */
const stepMs = 700;

/**
 * How long a node waits for other deputies before it writes a stalled member's row itself. Each step doubles the number of
 * deputies, so that few write the same row, and members that fail to write it cost little time.
 * @param able the addresses of the members that answer and are not stalled
 * @returns Infinity if the node is not among them
 */
export function deputyDelayMs(self: string, owner: string, able: readonly string[]): number {
  const sorted = able.toSorted();
  const order = [...sorted.filter((one) => one > owner), ...sorted.filter((one) => one < owner)];
  const place = order.indexOf(self);
  return place < 0 ? Infinity : stepMs * (32 - Math.clz32(place));
}
