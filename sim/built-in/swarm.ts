/** The default scenario for a module that implements the user's own protocol in place of Patina's. */
import { createRng, pick } from "../kernel/rng.ts";
import { defineScenario } from "../scenario/parse.ts";
import { maxNodes, type Scenario } from "../scenario/scenario.ts";
import { callFaultsOf, clientAims, drawCallPlans } from "./fault-plans.ts";

export const swarm = {
  name: "swarm",
  summary: "Each seed draws a network, and faults that strike at the protocol's rare steps.",
  nodes: 3,
};

const durationMs = 10_000;
/** The fraction of the run in which faults occur. The rest is calm, so that clients get to see what the faults have done. */
export const faultsShare = 0.9;

/**
 * The scenario that `patina sim --use FILE` runs with this seed if none is named: 3 to 5 nodes, a network, disks and
 * clocks drawn from the seed, and the `swarm` nemesis. No node joins, leaves or loses its disk.
 */
export function swarmScenario(seed: string | number, nodes?: number): Scenario {
  if ((nodes ?? 0) > maxNodes) throw new RangeError(`a run has at most ${maxNodes} nodes`);
  const rng = createRng(String(seed)).fork("swarm");
  const drawnNodes = pick(rng, [3, 3, 3, 3, 3, 4, 5, 5]);
  return defineScenario({
    ...swarm,
    nodes: nodes ?? drawnNodes,
    durationMs,
    network: {
      latencyMs: pick(rng, [
        { min: 0.2, max: 1 },
        { min: 1, max: 5 },
        { min: 1, max: 40 },
        { median: 5, p99: 150 },
      ]),
      loss: pick(rng, [0, 0, 0.02, 0.1]),
      duplicate: pick(rng, [0, 0, 0.1]),
    },
    clocks: {
      skewMsMax: pick(rng, [0, 500]),
      timerDriftPpmMax: pick(rng, [0, 100_000, 100_000, 100_000]),
    },
    syncMs: pick(rng, [0.2, 0.5, 3]),
    lateSyncMs: pick(rng, [1, 10, 30]),
    faults: [{ kind: "swarm", toMs: faultsShare * durationMs }],
  });
}

/** Adds faults that strike clients' calls. Runs of Patina's own nodes need them, since the nemesis cannot strike at those calls. */
export function withCallFaults(scenario: Scenario, seed: string): Scenario {
  const plans = drawCallPlans(createRng(seed).fork("calls"), clientAims);
  return { ...scenario, faults: [...scenario.faults, ...callFaultsOf(plans, scenario.durationMs)] };
}
