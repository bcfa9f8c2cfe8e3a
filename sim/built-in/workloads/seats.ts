import type { WorkloadPlan } from "./plan.ts";

export const seatsPlan: WorkloadPlan = {
  share: 0.4,
  draw(plan) {
    // In a cluster that has purged, a host that joins or has lost its disk is rebuilt from a snapshot. A later purge
    // comes when the clients have deleted some rows, whose keys they go on to use.
    const when = plan.rng.below(3);
    if (when === 0) plan.task("purge", 0, 0);
    else if (when === 1) plan.task("purge");
  },
};
