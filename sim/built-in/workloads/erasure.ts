/** Draws the events of the whole-node workload `erasure`, which checks that a purge erases deleted values from all files. */
import type { WorkloadPlan } from "./plan.ts";

export const erasurePlan: WorkloadPlan = {
  share: 0.14,
  draw(plan) {
    const { rng } = plan;
    if (rng.below(2) === 0) plan.task("voters", 0, 0);
    // The `purge` task deletes many rows of another table.
    if (rng.below(4) === 0) plan.task("purge");
    plan.task("erase", 7000 + rng.below(4000));
    if (rng.below(4) === 0) plan.add("join", 14_000);
  },
};

export const expiryPlan: WorkloadPlan = {
  share: 0.03,
  alone: true,
  draw(plan) {
    plan.settings["db.purge_within_minutes"] = 1;
    plan.task("overwrite");
    // In the other runs of `erasure`, a fault nearly always holds the purge up. Here none does. It begins once `expiry` is judged.
    plan.guests.push("erasure");
    plan.task("voters", 73_000, 0);
    plan.task("erase", 90_000);
    plan.durationMs = 105_000;
  },
};
