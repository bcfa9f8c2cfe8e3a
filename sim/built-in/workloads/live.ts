/** Draws the events of the whole-node workload `live`, which follows live queries, and compares them with fresh runs. */
import type { WorkloadPlan } from "./plan.ts";

export const livePlan: WorkloadPlan = {
  share: 0.15,
  draw(plan) {
    // A live query must continue after its node stops or crashes, and after the process for live queries is killed.
    const end = plan.rng.below(4);
    if (end === 0) plan.add("stop");
    else if (end === 1) plan.add("crash");
    else if (end === 2) {
      const node = plan.rng.below(plan.nodes);
      plan.faults.push({ kind: "kill", atMs: plan.time(), node, variant: "live" });
    }
  },
};
