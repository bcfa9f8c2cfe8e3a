/** Shrinks a schedule. Unlike `patina sim --shrink`, it judges each candidate both with the mend and without. */
import { parseScenario } from "../../../sim/scenario/parse.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { reduceList } from "../../../sim/shrink/reduce.ts";
import { objectsOf, withObjects } from "../../../sim/shrink/schema.ts";
import { endingAt } from "../../../sim/shrink/timing.ts";
import { calmerVariants } from "../../../sim/shrink/variation.ts";
import { withoutNode } from "../../../sim/shrink/without-node.ts";
import { type Replay, retimed } from "./replay.ts";

/** @param warn is told of each candidate that fails with the mend, which may be another bug */
export function minimize(
  replay: Replay,
  scenario: Scenario,
  maxTries: number,
  warn: (error: unknown) => void,
): Scenario {
  let best = scenario;
  let tries = 0;
  const take = (candidate: Scenario | null): boolean => {
    if (candidate === null || tries >= maxTries || !parseScenario(candidate, "").ok) return false;
    tries++;
    try {
      if (!replay.needsMend(candidate)) return false;
    } catch (error) {
      warn(error);
      return false;
    }
    best = candidate;
    return true;
  };
  for (let cutMs = best.durationMs / 2; cutMs >= 500; cutMs /= 2)
    take(endingAt(best, Math.ceil((best.durationMs - cutMs) / 100) * 100));
  // A fleet's operator restores, forgets and moves hosts, which no list of faults can express.
  if (best.fleet !== undefined) return best;
  // The list may give a slightly different run than the draws did.
  const { explicit } = replay.mended(best);
  let isExplicit = take(explicit);
  for (let n = 1; !isExplicit && n < maxTries / 2; n++) isExplicit = take(retimed(explicit, n));
  for (let before = null; before !== best; ) {
    before = best;
    calmerVariants(best).some(take);
    reduceList(best.faults, (faults) => take({ ...best, faults }));
    reduceList(best.workload, (workload) => take({ ...best, workload }));
    if (best.faults.some(({ kind }) => kind === "schema"))
      reduceList(objectsOf(best), (objects) => take(withObjects(best, objects)));
    for (let n = best.nodes.length - 1; n >= 0; n--) take(withoutNode(best, n));
  }
  return best;
}
