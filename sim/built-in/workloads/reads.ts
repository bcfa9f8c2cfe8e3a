/** Draws the events of the whole-node workload `reads`, which writes with every kind of wait, and reads at other nodes. */
import type { Plan, WorkloadPlan } from "./plan.ts";

/** After this long in a partition, a node has declared down the members that it cannot reach. */
const downAfterMs = 11_000;

export const readsPlan: WorkloadPlan = {
  share: 0.22,
  draw(plan) {
    const { rng, nodes, faults } = plan;
    const node = rng.below(nodes);
    const others = plan.allBut(node);
    const groups = [[node], others];
    const atMs = 500 + rng.below(2500);
    const lag = rng.below(5);
    // A node that returns gets new writes before those that it has missed.
    if (lag < 2)
      faults.push({ kind: "partition", atMs, groups, untilMs: atMs + 4000 + rng.below(6000) });
    else if (lag === 2) forgetInMinority(plan, atMs, node);
    else if (lag === 3) {
      // An update then overtakes the insert of its row.
      faults.push({
        kind: "link",
        atMs,
        untilMs: 14_000,
        from: others[0] as number,
        to: node,
        latencyMs: 400,
      });
    } else plan.add("slow-writer", atMs);
    // Clients then retry under their idempotency keys.
    const lost = { kind: "call", on: "answer", action: "drop", forMs: 0 } as const;
    if (rng.below(2) === 0) faults.push({ ...lost, atMs, match: "INTO receipts", times: 8 });
  },
  drawUndisturbed(plan) {
    plan.durationMs = 30_000;
    forgetInMinority(plan, 1000, plan.rng.below(plan.nodes));
    return true;
  },
};

function forgetInMinority(plan: Plan, atMs: number, node: number): void {
  const groups = [[node], plan.allBut(node)];
  plan.faults.push({ kind: "partition", atMs, groups, untilMs: null });
  plan.task("forget-in-minority", atMs + downAfterMs, node);
}
