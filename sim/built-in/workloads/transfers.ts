/** Plans the faults of the `transfers` workload: all hosts lose power at once, twice, and are partitioned when they return. */
import { pick } from "../../kernel/rng.ts";
import { range } from "../parts.ts";
import type { WorkloadPlan } from "./plan.ts";

const offMs = 500;
/** Long enough for each host's programs to read what its own disk has kept. */
const apartMs = 3000;
/** Before the first loss the last commits are merges. Before the second they are writes that no peer has. */
const losses = [
  { fromMs: 4000, aloneMs: 0 },
  { fromMs: 13_000, aloneMs: 1500 },
];

export const transfersPlan: WorkloadPlan = {
  share: 0.07,
  alone: true,
  draw(plan) {
    const { rng, faults } = plan;
    const all = range(0, plan.nodes);
    // Each write to an agreed key makes every node sync its database, which would hide a merge that is not synced.
    if (rng.fork("voters").below(2) === 0) plan.guests.push("agreed-keys");
    plan.durationMs = 21_000;
    faults.push({
      kind: "kill",
      atMs: 1000 + rng.below(3000),
      node: pick(rng, all),
      variant: "writer",
    });
    for (const { fromMs, aloneMs } of losses) {
      const atMs = fromMs + rng.below(2000);
      const groups = all.map((node) => [node]);
      faults.push({ kind: "partition", atMs: atMs - aloneMs, groups, untilMs: atMs + apartMs });
      for (const node of all)
        faults.push(
          { kind: "crash", atMs, node, disk: "torn" },
          { kind: "restart", atMs: atMs + offMs, node },
        );
    }
  },
};
