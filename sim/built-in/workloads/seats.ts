/** Draws the events of the whole-node workload `seats`, which writes and reads the same three rows from all nodes. */
import type { Plan, WorkloadPlan } from "./plan.ts";

export const seatsPlan: WorkloadPlan = {
  share: 0.4,
  draw(plan) {
    // In a cluster that has purged, a host that joins or has lost its disk is rebuilt from a snapshot. A later purge
    // comes when the clients have deleted some rows, whose keys they go on to use.
    const when = plan.rng.below(3);
    if (when === 0) plan.task("purge", 0, 0);
    else if (when === 1) plan.task("purge");
    if (plan.rng.below(4) === 0) loseWriter(plan);
  },
};

/** A host is lost while a second host is stopped. The second must then get the lost host's last writes from a third. */
function loseWriter(plan: Plan): void {
  const [lost, away] = [plan.takeNode(), plan.takeNode()];
  if (lost === undefined || away === undefined) return;
  const atMs = plan.time();
  plan.faults.push(
    { kind: "leave", atMs, node: away },
    { kind: "crash", atMs: atMs + 3000, node: lost, disk: "torn", stays: true },
    { kind: "restart", atMs: atMs + 3500, node: away },
  );
}
