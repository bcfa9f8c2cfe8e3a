/** Draws the events of the whole-node workload `reverts`, which makes a bad transaction, and reverts it at two nodes at once. */
import type { WorkloadPlan } from "./plan.ts";

export const revertsPlan: WorkloadPlan = {
  share: 0.12,
  draw(plan) {
    const { rng, nodes } = plan;
    const [atMs, away] = [1000 + rng.below(2000), rng.below(nodes)];
    plan.task("spoil-and-revert", atMs);
    if (rng.below(3) === 0) return;
    // The good writes of the other side are then unknown to the node that reverts.
    const groups = [[away], plan.allBut(away)];
    plan.faults.push({ kind: "partition", atMs: atMs + 500, groups, untilMs: null });
  },
};
