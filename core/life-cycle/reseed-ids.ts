/**
 * The cluster ids that reseeds (resets of a cluster to a backup) assign. They lie above the cluster ids that people choose, and
 * those of one cluster follow each other closely, so that two nodes can tell which of them has missed a reseed. They wrap around,
 * as in RFC 1982.
 */
export const minReseedId = 2 ** 31;
export const maxReseedId = 2 ** 32 - 1;
const count = maxReseedId - minReseedId;
/** A step is random, so that two nodes on which the same cluster is reseeded at once make two clusters. */
const maxStep = 2 ** 16;
/** Far enough for many reseeds in a row, and so near that unrelated ids seldom seem to follow each other. */
const maxDistance = 64 * maxStep;

/** Whether the cluster id `id` comes from a reseed after `own`. @param own null if there has been none */
export function isLaterReseed(id: number, own: number | null): boolean {
  if (id < minReseedId) return false;
  if (own === null) return true;
  const distance = (id - own + count) % count;
  return distance > 0 && distance <= maxDistance;
}

/** @param earlier the reseeds that the cluster is known to have had, the most trusted first @param below draws a whole number below its argument */
export function nextReseedId(earlier: readonly number[], below: (limit: number) => number): number {
  const known = earlier.filter((id) => id >= minReseedId);
  if (known.length === 0) return minReseedId + below(count);
  const last = known.reduce((latest, id) => (isLaterReseed(id, latest) ? id : latest));
  return minReseedId + ((last - minReseedId + 1 + below(maxStep)) % count);
}
