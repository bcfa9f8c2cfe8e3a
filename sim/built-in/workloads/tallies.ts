/**
 * Plans the faults of the `tallies` workload: one node is cut off, and misses a purge or a change of a key. The plans avoid the
 * cases that guarantee 11 does not cover.
 */
import { pick } from "../../kernel/rng.ts";
import type { WorkloadPlan } from "./plan.ts";

const cutMs = 3000;

export const talliesPlan: WorkloadPlan = {
  share: 0.14,
  alone: true,
  draw(plan) {
    const { rng, nodes } = plan;
    const away = rng.below(nodes);
    const others = plan.allBut(away);
    const [changer, purger] = [pick(rng, others), pick(rng, others)];
    const change = pick(rng, ["none", "before", "meanwhile", "on both sides"] as const);
    plan.durationMs = 25_000;
    plan.faults.push({ kind: "partition", atMs: cutMs, groups: [[away], others], untilMs: null });
    if (change !== "none") plan.task("change-key", change === "before" ? 0 : cutMs + 1000, changer);
    // The minority must be refused.
    if (change === "on both sides") plan.task("change-key", cutMs + 1001, away);
    plan.task("purge-apart", cutMs + 6000, purger);
    // The copies' names matter only if the node that is rebuilt has purged their tombstones.
    if (change === "before" || (change === "none" && rng.below(2) === 0)) {
      plan.task("purge-apart", cutMs + 6001, away);
      // A node that reaches no other takes much longer to declare them down, and only then can it forget them.
      plan.durationMs = 50_000;
    }
    // The new key then finds no tombstone of the rows that were deleted meanwhile.
    else if (change === "none") plan.task("change-key", cutMs + 14_000, changer);
  },
};
