/** Says why a member is taken for silent (unresponsive, but not yet down), in the same words in the visualizer and the console. */

/** "it did not answer n1, and n3 agreed". */
export function silenceReason(cause: unknown, watcher: string, witness: string): string {
  const agreed = `and ${witness} agreed`;
  if (cause === "region") return `nobody in its region answered ${watcher}, ${agreed}`;
  const missed = `it did not answer ${watcher}, ${agreed}`;
  return cause === "flapping"
    ? `it answers again, but has been silent too often; the last time ${missed}`
    : missed;
}
