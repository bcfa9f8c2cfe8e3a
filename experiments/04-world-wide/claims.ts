/** What is claimed of a commit's way around the world. */
import { atMost, below, exactly, predicted, target } from "../framework/bounds.ts";
import { allOf, type Claim, claim } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { decimal, milliseconds, percent } from "../framework/units.ts";
import type { Cell } from "./measure.ts";
import type { Line, Summary } from "./run.ts";

/** The 99th percentile of the time to every node, and copies and wake-ups per node and commit. */
export const targets = { allP99Ms: 400, copies: 1.3, wakeUps: 0.5 };

export function claims(summary: Summary, size: Size): Claim[] {
  const tree = find(summary);
  const always = [
    claim(
      "The worst run makes {} of the deliveries of a commit to a node",
      Math.min(...summary.lines.map(({ delivered }) => delivered.least)),
      percent,
      target(exactly(1)),
    ),
    claim(
      "At 1 % loss the tree needs {} copies per node and commit in its worst run",
      tree.copies.most,
      decimal,
      predicted(below(find(summary, { mode: "flood" }).copies.least, "flooding's {} in its best")),
    ),
  ];
  if (size === "quick") return always;
  const single = find(summary, { batches: false });
  return [
    ...always,
    lossClaim(tree),
    lossClaim(find(summary, { loss: 0.05 })),
    claim(
      "With batches a node wakes {} times per commit in the worst run",
      tree.wakeUps.most,
      decimal,
      target(atMost(targets.wakeUps)),
    ),
    claim(
      "Batches leave {} of the wake-ups",
      tree.wakeUps.median / single.wakeUps.median,
      percent,
      target(below(0.5)),
    ),
    claim(
      "Without batches, the 99th percentile of the time to the last node is {} times that of the direct path",
      single.allP99.median / single.boundP99.median,
      decimal,
      target(below(2)),
    ),
    detourClaim("When one node makes all commits", find(summary, { writers: 1 })),
    detourClaim("When rows are too long for a datagram", find(summary, { characters: 2000 })),
  ];
}

function lossClaim({ loss, nodes, allP99, copies }: Line): Claim {
  return allOf(
    claim(
      `At ${loss * 100} % loss, 99 % of the commits reach the last of ${nodes} nodes within {}`,
      allP99.median,
      milliseconds,
      target(below(targets.allP99Ms)),
    ),
    claim("The worst run needs {} copies", copies.most, decimal, target(atMost(targets.copies))),
  );
}

function detourClaim(setting: string, { allP50, boundP50 }: Line): Claim {
  return claim(
    `${setting}, the median time to the last node is {} times that of the direct path`,
    allP50.median / boundP50.median,
    decimal,
    target(atMost(1.6)),
  );
}

/** The line that differs from the main one, which is the first, only by `changes`. */
function find({ lines }: Summary, changes: Partial<Cell> = {}): Line {
  const wanted = { ...lines[0], ...changes };
  const keys = ["mode", "nodes", "loss", "writers", "characters", "batches"] as const;
  const line = lines.find((each) => keys.every((key) => each[key] === wanted[key]));
  if (line === undefined) throw new RangeError(`no line ${JSON.stringify(changes)}`);
  return line;
}
