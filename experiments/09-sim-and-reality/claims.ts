/** What is claimed of the simulator's agreement with real nodes. */
import {
  above,
  below,
  predicted,
  target,
  withinFactor,
  withinPercent,
} from "../framework/bounds.ts";
import { type Claim, claim, notMeasured } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { decimal, fineMilliseconds, milliseconds } from "../framework/units.ts";
import type { Line, Summary, What, World } from "./run.ts";
import { scarcityClaims } from "./scarcity.ts";
import { cutSecs } from "./setup.ts";

export function claims(summary: Summary, size: Size): Claim[] {
  // Only Linux can pin nodes to a core; the other scenarios are judged without it.
  const failed = summary.lines.find((line) => line.skipped !== null && line.what !== "core");
  if (failed !== undefined)
    return [notMeasured(`Real processes cannot run here: ${failed.skipped}`)];
  const spread = claim(
    "A commit is on all real nodes after {}",
    medianOf(summary, "real", "spread"),
    fineMilliseconds,
    predicted(
      above(
        medianOf(summary, "simulated", "spread"),
        "the simulator's {} without finite processors",
      ),
    ),
  );
  if (size === "quick") return [spread];
  return [...crashClaims(summary), spread, ...cutClaims(summary), ...scarcityClaims(summary)];
}

function crashClaims(summary: Summary): Claim[] {
  const times = (world: World): readonly number[] => lineOf(summary, world, "crash")?.values ?? [];
  return [
    claim(
      "All other real nodes declare a killed one down after {}",
      medianOf(summary, "real", "crash"),
      milliseconds,
      predicted(withinPercent(10, medianOf(summary, "simulated", "crash"), "the simulator's {}")),
    ),
    claim(
      "The Kolmogorov–Smirnov distance between the two distributions of that time is {}",
      distance(times("simulated"), times("real")),
      decimal,
      target(below(0.35)),
    ),
  ];
}

function cutClaims(summary: Summary): Claim[] {
  const lengths = cutSecs.filter((cutSec) => cutSec > 0);
  const realMs = (cutSec: number): number => medianOf(summary, "real", "cut", cutSec);
  const expectedMs = (cutSec: number): number =>
    medianOf(summary, "quic", "cut", cutSec) + realMs(0);
  return [
    claim(
      `After real cuts of ${lengths[0]} to ${lengths.at(-1)} s, a row reaches the other side in {}`,
      lengths.map(realMs),
      milliseconds,
      target(below(3000)),
    ),
    claim(
      'That is {} times the sum of the real time without a cut and the simulated time with `"connections": "quic"`',
      lengths.map((cutSec) => realMs(cutSec) / expectedMs(cutSec)),
      decimal,
      predicted(withinFactor(2, 1)),
    ),
  ];
}

function lineOf({ lines }: Summary, world: World, what: What, cutSec = 0): Line | undefined {
  return lines.find((line) => line.world === world && line.what === what && line.cutSec === cutSec);
}

function medianOf(summary: Summary, world: World, what: What, cutSec = 0): number {
  return lineOf(summary, world, what, cutSec)?.ms?.median ?? NaN;
}

/** The largest distance between the two distributions (Kolmogorov and Smirnov). */
function distance(a: readonly number[], b: readonly number[]): number {
  const shareUpTo = (list: readonly number[], x: number): number =>
    list.filter((value) => value <= x).length / list.length;
  return Math.max(...[...a, ...b].map((x) => Math.abs(shareUpTo(a, x) - shareUpTo(b, x))));
}
