/** Draws the events of the whole-node workload `commands`, which tries commands, requests and settings that must be refused. */
import type { WorkloadPlan } from "./plan.ts";

export const commandsPlan: WorkloadPlan = {
  share: 0.05,
  alone: true,
  draw(plan) {
    const { rng, nodes, faults } = plan;
    // A reload must not meet another task's half-written files.
    plan.task("unfit-reload", 0, 0);
    plan.task("partial-export", 500);
    plan.task("partial-import", 1000);
    plan.task("without-tls");
    plan.task("wrong-tokens", 2000);
    plan.task("list-files", 3000);
    const node = rng.below(nodes);
    const groups = [[node], plan.allBut(node)];
    faults.push({ kind: "partition", atMs: 5000, groups, untilMs: plan.durationMs - 1 });
    plan.task("left-out", 5100, node);
  },
};
