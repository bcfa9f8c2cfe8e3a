/** The default scenario for a user's module that runs client programs. It draws the same faults as a test does by default. */
import { createRng, pick } from "../kernel/rng.ts";
import { defineScenario } from "../scenario/parse.ts";
import type { Scenario } from "../scenario/scenario.ts";
import { maxWholeNodes } from "../scenario/whole-nodes.ts";
import {
  callFaultsOf,
  drawCallPlans,
  drawTimedPlans,
  durationOf,
  harmlessKinds,
  programAims,
  programDurationMs,
  programKinds,
  timedFaultsOf,
  usualDurationMs,
  usualLatenciesMs,
} from "./fault-plans.ts";

export const programFaults = {
  name: "program-faults",
  summary: "Each seed draws faults of the network, of hosts, of programs, and of their calls.",
  nodes: 3,
};

export function programFaultsScenario(seed: string, nodes = programFaults.nodes): Scenario {
  if (nodes > maxWholeNodes) throw new RangeError(`a run has at most ${maxWholeNodes} whole nodes`);
  const rng = createRng(seed).fork(programFaults.name);
  const timed = drawTimedPlans(rng, [...harmlessKinds, ...programKinds], nodes);
  const calls = drawCallPlans(rng, programAims);
  const durationMs = durationOf({ timed, calls }, programDurationMs);
  return defineScenario({
    ...programFaults,
    nodes,
    durationMs,
    wholeNodes: true,
    network: { latencyMs: pick(rng, usualLatenciesMs) },
    faults: [...timedFaultsOf(timed, nodes, durationMs), ...callFaultsOf(calls, usualDurationMs)],
  });
}
