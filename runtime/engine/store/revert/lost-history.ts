/**
 * Refuses a revert if the history of some writes in its period was lost with their host or its disk. No member can report those
 * writes, but every store has their timestamps.
 */
import { nodePrefixOf } from "../../../../core/node/region.ts";
import type { Engine } from "../database/engine.ts";
import { type AccountedPeriod, RevertRefusedError } from "./jobs.ts";

/** @throws RevertRefusedError */
export function checkAccounted(engine: Engine, { sinceMs, actors }: AccountedPeriod): void {
  const accounted = new Set(actors.map(nodePrefixOf));
  const others = [...engine.actors.logs].filter(({ actor }) => !accounted.has(nodePrefixOf(actor)));
  if (others.length === 0) return;
  let lastMs = -Infinity;
  for (const { n, head } of others)
    lastMs = Math.max(lastMs, engine.log.highest(n, 1, head)?.hlc.ms ?? -Infinity);
  // A purge leaves a timestamp for each version of which some value remains.
  const numbers = new Set(others.map(({ n }) => n));
  for (const { actor, ms } of lastMs < sinceMs ? engine.timestamps.all() : [])
    if (numbers.has(actor)) lastMs = Math.max(lastMs, ms);
  if (lastMs < sinceMs) return;
  throw new RevertRefusedError(
    `the history is incomplete: a node that was removed or has lost its disk wrote until ${new Date(lastMs).toISOString()}`,
    "begin the period after that, or add --allow-incomplete to revert what is known",
  );
}
