/**
 * Plans the `waiters` workload: a low limit on concurrent requests, and requests that must wait for a member, a migration or the
 * voters. No writer is slow, so nothing else fills a queue.
 */
import type { WorkloadPlan } from "./plan.ts";

export const waitersPlan: WorkloadPlan = {
  share: 0.06,
  alone: true,
  draw(plan) {
    const { rng, nodes } = plan;
    const away = rng.below(nodes);
    const others = plan.allBut(away);
    plan.settings["api.max_concurrent"] = 6;
    plan.task("voters", 0, 0);
    plan.faults.push(
      { kind: "idle-migration", atMs: 1000 + rng.below(2000), node: rng.below(nodes) },
      { kind: "partition", atMs: 4000 + rng.below(4000), groups: [[away], others], untilMs: null },
    );
  },
};
