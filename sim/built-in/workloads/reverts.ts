import type { WorkloadPlan } from "./plan.ts";

export const revertsPlan: WorkloadPlan = {
  share: 0.12,
  draw(plan) {
    const atMs = plan.time();
    plan.task("spoil-and-revert", atMs);
    // The good writes of the other side are then unknown to the node that reverts.
    if (plan.rng.below(2) === 0) plan.add("partition", atMs + 500);
  },
};
