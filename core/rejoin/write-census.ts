/**
 * Writes a *census*, a list of the rows that survive from some versions. With it, a node that has purged while cut off from the
 * cluster deletes the rows whose keys it no longer knows (CT25).
 */
import { birthOf } from "../crdt/generation.ts";
import { allStable } from "../node/purge-state.ts";
import { VersionSet } from "../sync/version-set.ts";
import { encodeCensus } from "../wire/census.ts";
import { isAbridged } from "../wire/changes.ts";
import { targetChunkBytes } from "../wire/limits.ts";
import { generationsIn } from "./purged-generations.ts";
import type { Unseen } from "./unseen.ts";
import { servedBy } from "./unseen-versions.ts";

/**
 * The node no longer knows all keys that some versions inserted, so it cannot delete those rows by name. But another node
 * may return at the same time with the whole of such a version. For generations without a name, both nodes must write one (CT49).
 */
export function writeCensus({ from, missing, fresh, unnamedCensus }: Unseen): void {
  const versions = missing.common(VersionSet.of(allStable(from.collection)));
  for (const { chunks } of servedBy(from, versions.ranges())) {
    for (const { actor, version, payload } of chunks)
      if (!isAbridged(payload)) versions.remove({ actor, from: version, to: version });
  }
  if (versions.count === 0 && unnamedCensus === null) return;
  const survivors = generationsIn(from).filter((generation) => {
    const birth = birthOf(generation);
    return birth !== null && versions.has(birth.actor, birth.version);
  });
  const census = { versions: versions.ranges(), survivors: [...survivors] };
  const content = unnamedCensus === null ? census : { ...census, unnamed: unnamedCensus };
  fresh.writePayloads(fresh.now, encodeCensus(content, targetChunkBytes));
}
