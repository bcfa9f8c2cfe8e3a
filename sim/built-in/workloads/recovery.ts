/**
 * Plans the events of the `recovery` workload. A partitioned node is restarted, and later loses its disk or is restored from a
 * backup. A host joins. Finally the cluster is reseeded, and the operator overlooks one node.
 */
import { pick } from "../../kernel/rng.ts";
import { range } from "../parts.ts";
import type { Plan, WorkloadPlan } from "./plan.ts";

export const recoveryPlan: WorkloadPlan = {
  share: 0.04,
  alone: true,
  draw(plan) {
    const node = plan.rng.below(plan.nodes);
    const others = plan.allBut(node);
    plan.durationMs = 48_000;
    plan.task("keep-backup", 0, node);
    plan.task("delete-service", 1000, pick(plan.rng, others));
    restartApart(plan, node, others);
    plan.faults.push({ kind: "join", atMs: 16_000 });
    // The new host's programs then begin long before its data has come.
    for (const from of range(0, plan.nodes))
      plan.faults.push({
        kind: "link",
        atMs: 16_001,
        untilMs: 20_000,
        from,
        to: plan.nodes,
        latencyMs: 150,
      });
    refillApart(plan, node, [...others, plan.nodes]);
    reseed(plan, node, [...others, plan.nodes]);
  },
};

/** Restarts a node in a partition. It cannot hand its last writes over, and must then answer reads before it is ready. */
function restartApart({ faults }: Plan, node: number, others: number[]): void {
  faults.push(
    { kind: "partition", atMs: 2000, groups: [[node], others], untilMs: 15_500 },
    { kind: "leave", atMs: 4000, node },
    { kind: "restart", atMs: 11_000, node },
  );
}

function refillApart(plan: Plan, node: number, others: number[]): void {
  const { rng, faults } = plan;
  if (rng.below(2) === 0) faults.push({ kind: "crash", atMs: 18_000, node, disk: "lost" });
  else {
    faults.push({ kind: "leave", atMs: 18_000, node });
    plan.task("restore", 20_000, node);
  }
  faults.push(
    { kind: "partition", atMs: 20_500, groups: [[node], others], untilMs: 25_000 },
    { kind: "restart", atMs: 21_000, node },
  );
}

function reseed(plan: Plan, first: number, others: number[]): void {
  const overlooked = pick(plan.rng, others);
  const stopped = others.filter((node) => node !== overlooked);
  const replace = (task: "reseed" | "join-reseed", node: number, atMs: number): void => {
    plan.task(task, atMs, node);
    plan.faults.push({ kind: "restart", atMs: atMs + 1000, node });
  };
  for (const node of [first, ...stopped]) plan.faults.push({ kind: "leave", atMs: 28_000, node });
  replace("reseed", first, 30_000);
  for (const node of stopped) replace("join-reseed", node, 31_000 + node);
  // The overlooked node has nothing to hand over to the others, and would stay outside the cluster unless it is reseeded too.
  plan.faults.push({ kind: "crash", atMs: 45_000, node: overlooked, disk: "kept" });
  replace("join-reseed", overlooked, 45_500);
}
