import { pick } from "../../kernel/rng.ts";
import { sicknesses } from "../../scenario/host-faults.ts";
import type { Kind, WorkloadPlan } from "./plan.ts";

/** Some are listed twice or more, because they have many variants. */
const events = [
  ...(["release", "release", "release", "operator", "operator"] as const),
  ...(["load", "load", "service-down", "service-down", "join"] as const),
];

/** What the promises about sick hosts need together. One kind is drawn from each list. */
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
};
