/** Plans the `clocks` workload: a partitioned node writes and backs up with a wrong clock. Once it is corrected, all nodes write. */
import { pick } from "../../kernel/rng.ts";
import type { WorkloadPlan } from "./plan.ts";

const hourMs = 3_600_000;

export const clocksPlan: WorkloadPlan = {
  share: 0.04,
  alone: true,
  draw(plan) {
    const { rng, faults } = plan;
    const node = rng.below(plan.nodes);
    const others = plan.allBut(node);
    // The judge then waits for the next scheduled backup.
    plan.durationMs = 33_000;
    plan.settings["backup.target"] = "/var/backups/";
    plan.settings["backup.interval_minutes"] = 1;
    const jumpMs = pick(rng, [1, 9, 30, -9]) * hourMs;
    faults.push(
      { kind: "partition", atMs: 1000, groups: [[node], others], untilMs: 21_000 },
      // The first write after the jump waits up to 3 s for the peers that are cut off (HL14).
      { kind: "clock", atMs: 2000, untilMs: 7000, node, jumpMs },
    );
    plan.task("order-and-back-up", 0, node);
    plan.task("order-and-back-up", 2500, node);
    // Only after a forward jump can a later backup, which has more data, carry an earlier date.
    if (jumpMs > 0) plan.task("order-and-back-up", 7500, node);
    if (rng.below(2) === 0)
      faults.push(
        { kind: "crash", atMs: 9000, node, disk: "kept" },
        { kind: "restart", atMs: 9500, node },
      );
    plan.task("check-backups", 10_500, node);
    plan.task("write-in-turn", 16_000, node);
  },
};
