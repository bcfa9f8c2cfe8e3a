/**
 * Builds the scenarios of the random search on whole nodes (the real node's code on virtual time). Each seed draws a few
 * workloads, the faults that their judges (checkers) need, and only a few others: with many faults, one would excuse nearly every
 * failure.
 */
import type { Rng } from "../../core/base/rng.ts";
import { createRng, pick } from "../kernel/rng.ts";
import { applicationEvents } from "../scenario/host-faults.ts";
import { defineScenario } from "../scenario/parse.ts";
import type { ApplicationSizes, Scenario } from "../scenario/scenario.ts";
import { maxWholeNodes, migrationTools } from "../scenario/whole-nodes.ts";
import { usualWorkloads, type WorkloadName, workloadNames } from "../scenario/workloads.ts";
import { range } from "./parts.ts";
import { faultKinds, Plan } from "./workloads/plan.ts";
import { workloadPlans } from "./workloads/plans.ts";

export const sickHosts = {
  name: "sick-hosts",
  summary: "Whole nodes serve an application and its releases, and are judged while faults last.",
  nodes: 3,
};

export function sickHostsScenario(seed: string, nodes?: number): Scenario {
  const rng = createRng(seed).fork(sickHosts.name);
  // Five nodes cost twice as much as three, and few faults need them.
  const drawnNodes = rng.below(6) === 0 ? pick(rng, [4, 5]) : 3;
  const count = nodes ?? drawnNodes;
  if (count < 3 || count > maxWholeNodes)
    throw new RangeError(`${sickHosts.name} takes 3 to ${maxWholeNodes} nodes, not ${count}`);
  const workloads = drawWorkloads(rng.fork("workloads"));
  const plan = drawPlan(rng.fork("plan"), count, workloads);
  // A workload that runs alone needs a certain course of events.
  const isLarge = rng.fork("large").below(8) === 0 && !runsAlone(workloads);
  const inRegions = range(0, count).map((n) => ({
    name: `n${n}`,
    region: n % 2 === 0 ? "fra" : "iad",
  }));
  return defineScenario({
    ...sickHosts,
    nodes: rng.below(3) === 0 ? inRegions : count,
    broadcast: rng.below(8) === 0 ? "flood" : "tree",
    durationMs: plan.durationMs,
    wholeNodes: true,
    ...(Object.keys(plan.settings).length > 0 && { nodeSettings: plan.settings }),
    application: {
      workloads: [...workloads, ...plan.guests],
      tool: pick(rng, migrationTools),
      allowAbsent: rng.below(2) === 0,
      declares: rng.fork("declaration").below(2) === 0,
      ...(isLarge && { sizes: drawSizes(rng.fork("sizes")) }),
    },
    network: {
      latencyMs: pick(rng, [
        { min: 0.2, max: 1 },
        { min: 1, max: 20 },
        { min: 40, max: 80 },
      ]),
      loss: pick(rng, [0, 0, 0.01]),
    },
    clocks: { skewMsMax: pick(rng, [0, 200]) },
    faults: plan.faults.sort((a, b) => a.atMs - b.atMs),
    expect: { convergeWithinMs: 120_000 },
  });
}

/** Each workload is drawn from its own random stream, so that adding a workload does not change which seeds get the others. */
function drawWorkloads(rng: Rng): readonly WorkloadName[] {
  const drawn = workloadNames.filter((name) => rng.fork(name).unit() < workloadPlans[name].share);
  const alone = drawn.filter((name) => workloadPlans[name].alone === true);
  if (alone.length > 0) return [pick(rng, alone)];
  return drawn.length > 0 ? drawn : usualWorkloads;
}

function runsAlone(workloads: readonly WorkloadName[]): boolean {
  return workloads.some((name) => workloadPlans[name].alone === true);
}

/** Draws the sizes of the application's data. Each power of two is equally likely, so that few runs are expensive. */
function drawSizes(rng: Rng): ApplicationSizes {
  const upTo = (bits: number): number => {
    const least = 2 << rng.below(bits - 1);
    return least + rng.below(least);
  };
  return { rows: upTo(13), tables: upTo(8), instances: upTo(11), liveQueries: upTo(5) };
}

function drawPlan(rng: Rng, nodes: number, workloads: readonly WorkloadName[]): Plan {
  const plan = new Plan(rng, nodes);
  const [only] = workloads.length === 1 ? workloads : [];
  if (only !== undefined && workloadPlans[only].drawUndisturbed?.(plan) === true) return plan;
  for (const name of workloads) {
    plan.rng = rng.fork(name);
    workloadPlans[name].draw(plan);
  }
  if (runsAlone(workloads)) return plan;
  plan.rng = rng;
  const planned = plan.faults.filter(({ kind }) => !(kind in applicationEvents || kind === "join"));
  for (let left = pick(rng, [1, 1, 2, 2, 3]) - planned.length; left > 0; left--)
    plan.add(pick(rng, faultKinds));
  return plan;
}
