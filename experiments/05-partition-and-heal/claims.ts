/** What is claimed of the time and bytes that a heal takes. */
import { atMost, below, exactly, predicted, target } from "../framework/bounds.ts";
import { type Claim, claim } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { decimal, milliseconds, seconds, whole } from "../framework/units.ts";
import { rangeText } from "../../runtime/lab/plot/figure-text.ts";
import type { Line, Summary } from "./run.ts";

/** Shorter cuts may end before anybody is declared down. */
export const longCutSec = 10;

/** How soon all member lists are to agree. */
const listTargets = [
  { nodes: 100, cutSec: 120, withinSec: 10 },
  { nodes: 1000, cutSec: 120, withinSec: 30 },
];

export function claims({ lines }: Summary, size: Size): Claim[] {
  const data = lines.filter(({ kind }) => kind !== "members");
  const members = lines.filter(({ kind }) => kind === "members");
  const long = data.filter(({ cutSec }) => cutSec >= longCutSec);
  const ratios = (wanted: Line["kind"]): number[] =>
    long.filter(({ kind }) => kind === wanted).flatMap(({ ratio }) => [ratio.least, ratio.most]);
  return [
    healClaim(data.filter(({ cutSec }) => cutSec < longCutSec)),
    healClaim(long),
    claim(
      `When every write creates a new row and the cut lasts ${longCutSec} s or more, the nodes send {} times the bytes that they lack`,
      ratios("rows"),
      decimal,
      target(below(2)),
    ),
    claim(
      "When the same hundred rows are written repeatedly, the nodes send {} times the bytes of all missed versions",
      ratios("hot"),
      decimal,
      predicted(below(1)),
    ),
    orderClaim(data),
    falseDeathClaim(members),
    ...(size === "full" ? listClaims(members) : []),
  ];
}

function healClaim(lines: readonly Line[]): Claim {
  return claim(
    `After ${cutsOf(lines)}, the slowest run takes {} until all nodes hold the same data`,
    Math.max(...lines.map(({ healedMs }) => healedMs.most)) / 1000,
    seconds,
    target(below(3)),
  );
}

function orderClaim(lines: readonly Line[]): Claim {
  const shown = sum(lines, (line) => line.statesShown);
  return claim(
    `Of the ${shown.toLocaleString("en")} states that nodes show while they catch up, {} never existed`,
    shown > 0 ? sum(lines, (line) => line.neverExisted) : NaN,
    whole,
    predicted(exactly(0)),
  );
}

function falseDeathClaim(lines: readonly Line[]): Claim {
  const runs = `${sum(lines, (line) => line.falseDownRuns)} of ${sum(lines, (line) => line.healedMs.n)} runs`;
  return claim(
    `After ${cutsOf(lines)}, running members are declared down in ${runs}, for up to {} after the heal`,
    Math.max(...lines.map((line) => line.lastFalseDownMs)),
    milliseconds,
    predicted(below(50)),
  );
}

function listClaims(lines: readonly Line[]): Claim[] {
  return listTargets.map(({ nodes, cutSec, withinSec }) => {
    const line = lines.find((each) => each.nodes === nodes && each.cutSec === cutSec);
    return claim(
      `With ${nodes.toLocaleString("en")} members split into halves for ${cutSec} s, all member lists agree {} after the heal`,
      (line?.healedMs.median ?? NaN) / 1000,
      seconds,
      target(atMost(withinSec)),
    );
  });
}

function cutsOf(lines: readonly Line[]): string {
  const lengths = lines.map(({ cutSec }) => cutSec);
  return `cuts of ${rangeText(Math.min(...lengths), Math.max(...lengths), 0)} s`;
}

function sum(lines: readonly Line[], of: (line: Line) => number): number {
  return lines.reduce((total, line) => total + of(line), 0);
}
