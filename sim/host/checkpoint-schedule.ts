/** The interval between checkpoints, which make the store safe against power loss, while the data is changing. */
const everyUs = 500_000;

/** The time of node `n`'s next checkpoint. Nodes are staggered, so that torn disks lose different data. */
export function nextCheckpointUs(n: number, nowUs: number): number {
  const phaseUs = (n * 73_000) % everyUs;
  return phaseUs + (Math.floor((nowUs - phaseUs) / everyUs) + 1) * everyUs;
}
