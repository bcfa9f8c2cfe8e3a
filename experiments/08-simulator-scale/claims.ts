/** What is claimed of the simulator's speed and memory. */
import { above, atLeast, atMost, target } from "../framework/bounds.ts";
import { type Claim, claim } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { decimal, whole } from "../framework/units.ts";
import type { Kind, Line, Summary } from "./run.ts";

const gigabytes = { suffix: " GB", digits: 1 };

export function claims({ lines }: Summary, size: Size): Claim[] {
  if (size === "quick") {
    const counts = lines.flatMap(({ messages }) => [messages.least, messages.most]);
    return [claim("A run handles {} messages", counts, whole, above(0))];
  }
  const find = (kind: Kind, nodes: number): Line =>
    lines.find((line) => line.kind === kind && line.nodes === nodes && !line.checked) as Line;
  const large = find("membership", 10_000);
  return [
    claim(
      "On one core, 1,000 nodes run at {} times the speed of real time",
      find("membership", 1000).speed.median,
      decimal,
      target(atLeast(20)),
    ),
    claim(
      "10,000 nodes run at {} times the speed of real time",
      large.speed.median,
      decimal,
      target(atLeast(1)),
    ),
    claim(
      "10,000 nodes take {} of memory",
      large.peakMb.median / 1000,
      gigabytes,
      target(atMost(8)),
    ),
    claim(
      "50 nodes with data under random faults handle {} messages per second of CPU time",
      find("random-nemesis", 50).rate.median,
      whole,
      target(atLeast(300_000)),
    ),
  ];
}
