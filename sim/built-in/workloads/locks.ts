/** Plans the faults of the `sick-hosts` workloads for locks and agreed keys: the faults most likely to expose a bug in them. */
import { pick } from "../../kernel/rng.ts";
import type { Plan, WorkloadPlan } from "./plan.ts";

/** Faults that make a node lag, so that it must wait for the last holder's writes. Other nodes usually have them in time anyway. */
const lagging = ["long-write", "hung-writer", "file-lock", "slow-writer"] as const;

/** Pauses a node long enough for the others to go on without it, and resumes it while the programs still run. */
function pauseOne(plan: Plan): void {
  const [node, atMs] = [plan.takeNode(), plan.time()];
  if (node === undefined) return;
  plan.faults.push({ kind: "pause", atMs, node }, { kind: "resume", atMs: atMs + 7500, node });
}

export const agreedKeysPlan: WorkloadPlan = {
  share: 0.15,
  draw(plan) {
    // Each of these may take the leader away while a write is on its way.
    for (let left = pick(plan.rng, [0, 1, 2, 2]); left > 0; left--)
      plan.add(pick(plan.rng, ["partition", "partition", "link", "crash", "pause"]));
    if (plan.rng.below(3) === 0) plan.add(pick(plan.rng, lagging));
  },
};

export const locksPlan: WorkloadPlan = {
  share: 0.18,
  draw(plan) {
    if (plan.rng.below(4) > 0) plan.add(pick(plan.rng, lagging));
    if (plan.rng.below(2) === 0) plan.add(pick(plan.rng, ["partition", "pause", "clock"]));
  },
  // One node cannot write to its database for longer than any judge (checker) waits, and no other fault excuses wrong answers.
  drawUndisturbed({ rng, nodes, faults }) {
    faults.push({ kind: "file-lock", atMs: 2000, node: rng.below(nodes), stays: true });
    return true;
  },
};

export const sessionLocksPlan: WorkloadPlan = {
  share: 0.18,
  draw(plan) {
    if (plan.rng.below(2) === 0) pauseOne(plan);
    else plan.add(pick(plan.rng, lagging));
  },
};

export const expressionsPlan: WorkloadPlan = { share: 0.1, draw() {} };
