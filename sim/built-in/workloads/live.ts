import type { WorkloadPlan } from "./plan.ts";

export const livePlan: WorkloadPlan = {
  share: 0.15,
  draw(plan) {
    // A subscription goes on after the end of its process, and of its node.
    const end = plan.rng.below(4);
    if (end === 0) plan.add("stop");
    else if (end === 1) plan.add("crash");
    else if (end === 2) {
      const node = plan.rng.below(plan.nodes);
      plan.faults.push({ kind: "kill", atMs: plan.time(), node, variant: "live" });
    }
  },
};
