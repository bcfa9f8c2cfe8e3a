/** What is claimed of the answers during outages. */
import { atMost, exactly, predicted, target } from "../framework/bounds.ts";
import { type Claim, claim } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { milliseconds, whole } from "../framework/units.ts";
import type { Event } from "./measure.ts";
import type { Summary } from "./run.ts";

export function claims({ lines, runs }: Summary, size: Size): Claim[] {
  const nodes = Math.max(...lines.map((line) => line.nodes));
  const largest = lines.filter((line) => line.nodes === nodes);
  const within = (what: string, event: Event, targetMs: number): Claim =>
    claim(
      `${what} after {}`,
      largest.map((line) => line[`${event}All`].most),
      milliseconds,
      target(atMost(targetMs)),
    );
  const missing = lines.flatMap((line) => Object.values(line.missing)).reduce((a, b) => a + b);
  const writes = runs.reduce((sum, run) => sum + run.otherWrites, 0);
  return [
    within(
      `An instance whose check fails is out of the answers of all ${nodes} nodes`,
      "check",
      1000,
    ),
    within("An instance whose host dies is out of all answers", "death", 2000),
    within(
      "When a quarter of the regions is cut off, each side answers with exactly its own instances",
      "cut",
      5000,
    ),
    within("When a cut of 6 s heals, all answers are complete", "heal", 2000),
    ...(size === "full"
      ? [within("When a cut of 60 s heals, they are complete", "lateHeal", 2000)]
      : []),
    claim(
      "Nodes drop a healthy instance that they can reach {} times",
      missing,
      whole,
      target(exactly(0)),
    ),
    claim("The outages cause {} writes", writes, whole, predicted(exactly(0))),
  ];
}
