/** Draws the events of the whole-node workload `service`, which runs a service, looks for it, migrates and takes a lock. */
import { pick } from "../../kernel/rng.ts";
import { sicknesses } from "../../scenario/host-faults.ts";
import { range } from "../parts.ts";
import type { Kind, Plan, WorkloadPlan } from "./plan.ts";

/** The events of the `service` workload. Some are listed twice or more, because they have many variants. */
const events = [
  ...(["release", "release", "release", "operator", "operator"] as const),
  ...(["load", "load", "service-down", "service-down", "join"] as const),
];

/** Combinations of faults and events that test the guarantees about sick hosts. One kind is drawn from each list of a story. */
const stories: readonly (readonly (readonly Kind[])[])[] = [
  [],
  [],
  [sicknesses, ["service-down"], ["service-down"]],
  [sicknesses, ["release"]],
  [["idle-migration", "hung-writer", "long-write"]],
];

export const servicePlan: WorkloadPlan = {
  share: 0.5,
  draw(plan) {
    const { rng } = plan;
    const story = pick(rng, stories);
    for (const kinds of story) plan.add(pick(rng, kinds));
    for (let left = 2 + rng.below(3) - story.length; left > 0; left--) plan.add(pick(rng, events));
  },
  drawUndisturbed(plan) {
    const story = [drawReleases, drawIdleMigration][plan.rng.fork("releases").below(4)];
    story?.(plan);
    return story !== undefined;
  },
};

/**
 * Among other faults, a migration seldom runs at all. Here two convert rows while all hosts write, and both sides of a
 * partition try a third.
 */
function drawReleases(plan: Plan): void {
  const { rng, nodes, faults } = plan;
  const release = (variant: "backfill" | "type-change" | "seed-row", atMs: number): void =>
    void faults.push({ kind: "release", atMs, node: rng.below(nodes), variant });
  const away = rng.below(nodes);
  const groups = [[away], plan.allBut(away)];
  plan.durationMs = 29_000;
  // On fast links, hardly any write would fall between a member's last grant and the arrival of the migration.
  for (const from of range(0, nodes))
    for (const to of plan.allBut(from))
      faults.push({ kind: "link", atMs: 0, untilMs: 14_000, from, to, latencyMs: 100 });
  release("backfill", 1000);
  release("type-change", 5000);
  faults.push({ kind: "partition", atMs: 14_000, groups, untilMs: null });
  release("seed-row", 14_500);
}

/** A session leaves a migration open and idle. No other fault then excuses the delay of writes that wait for that session. */
function drawIdleMigration({ rng, nodes, faults }: Plan): void {
  const node = rng.below(nodes);
  faults.push({ kind: "idle-migration", atMs: 1000, node, variant: "table", stays: true });
}
