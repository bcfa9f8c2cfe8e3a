/**
 * A coverage-guided search strategy with the tactics of `aimed`. A run replays another up to a situation that few have reached,
 * varies one step there, and goes on with new tactics (compare Ecoffet and others, "First return, then explore", 2021).
 */
import { aimed } from "./aimed.ts";
import { singleSteps } from "./single-steps.ts";
import type { Situation, Strategy } from "./strategy.ts";

export const guided: Strategy = {
  tactics: (arena) => aimed.tactics(arena),
  vary: (arena) => [singleSteps(arena), ...aimed.tactics(arena)],
  choose(situations, rng) {
    const latestMs = situations.reduce((most, { atMs }) => Math.max(most, atMs), 0);
    // Prefer rare situations, and early ones: a branch repeats its run up to the situation, and only the rest is new.
    const weightOf = ({ runs, branches, atMs }: Situation): number =>
      (1 - atMs / (latestMs + 1)) / (runs + branches / 2) / (runs + branches / 2);
    const total = situations.reduce((sum, one) => sum + weightOf(one), 0);
    // New seeds get at least half of the runs, and nearly all once no situation is rare.
    let left = rng.unit() * (2 * total + 1);
    return situations.find((one) => (left -= weightOf(one)) < 0) ?? null;
  },
};
