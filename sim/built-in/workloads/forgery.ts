/** Draws the events of the whole-node workload `forgery`, which has a member alter the versions and rows that it passes on. */
import type { WorkloadPlan } from "./plan.ts";

/** When a new host joins in the `forgery` workload, in which one member alters other nodes' writes. The purge has ended by then. */
const joinMs = 12_000;

export const forgeryPlan: WorkloadPlan = {
  share: 0.05,
  alone: true,
  draw(plan) {
    const { rng, nodes, faults } = plan;
    const forger = rng.below(nodes);
    // The next node writes, and the one after that hears of it only through others.
    const [from, to] = [(forger + 1) % nodes, (forger + 2) % nodes];
    faults.push({ kind: "link", atMs: 0, untilMs: 5000, from, to, cut: true });
    plan.task("alter-messages", 100, forger);
    plan.task("alter-rows", 6500, forger);
    faults.push({ kind: "join", atMs: joinMs });
    // The new host asks its nearest member first.
    for (const honest of plan.allBut(forger))
      faults.push({ kind: "link", atMs: joinMs + 1, from: honest, to: nodes, latencyMs: 150 });
  },
};
