/** What is claimed of the reach, time and copies of a broadcast. */
import {
  above,
  atMost,
  below,
  exactly,
  predicted,
  target,
  withinPercent,
} from "../framework/bounds.ts";
import { allOf, type Claim, claim } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { decimal, fineMilliseconds, percent } from "../framework/units.ts";
import { crashNodes, theory, type Way } from "./measure.ts";
import type { Line, Summary } from "./run.ts";

export function claims(summary: Summary, size: Size): Claim[] {
  const fleets = summary.lines.filter(({ way }) => way === "tree" || way === "flood");
  const calmTrees = fleets.filter(
    ({ way, crashed, loss }) => way === "tree" && crashed === 0 && loss === 0,
  );
  const survivable = fleets.filter(({ crashed }) => crashed <= 0.7);
  const upTo = (key: "loss" | "crashed"): string =>
    `up to ${Math.round(100 * Math.max(...survivable.map((line) => line[key])))} %`;
  const always = [
    claim(
      "Without loss, the tree's number of copies per node and message is {} in the worst run",
      Math.max(...calmTrees.map(({ copies }) => copies.most)),
      decimal,
      target(atMost(1.1)),
    ),
    claim(
      `With ${upTo("loss")} loss, or when ${upTo("crashed")} of the nodes crash at once, the worst run of the tree ` +
        "or of flooding makes {} of the deliveries to running nodes within a minute",
      Math.min(...survivable.map(({ delivered }) => delivered.least)),
      percent,
      target(exactly(1)),
    ),
  ];
  return size === "quick"
    ? always
    : [...always, ...epidemicClaims(summary), ...treeClaims(summary)];
}

function epidemicClaims(summary: Summary): Claim[] {
  const nodes = 10_000;
  return [
    claim(
      "Push takes {} rounds to reach all of 10,000 nodes",
      find(summary, "push", nodes).lastHop.median,
      decimal,
      predicted(withinPercent(10, theory("push", nodes), "log2 n + ln n = {}")),
    ),
    claim(
      "Push-pull takes {} rounds",
      find(summary, "pushPull", nodes).lastHop.median,
      decimal,
      predicted(below(theory("pushPull", nodes) + 6, "log3 n + 6 = {}")),
    ),
    claim(
      "Eager gossip to four peers reaches {} of 10,000 nodes",
      find(summary, "eager", nodes).reached.median,
      percent,
      predicted(withinPercent(1, eagerReach(4), "r = 1 − e^(−4r) = {}")),
    ),
  ];
}

function treeClaims(summary: Summary): Claim[] {
  const [tree, flood] = [find(summary, "tree", 100), find(summary, "flood", 100)];
  const reached = (way: Way): number => find(summary, way, crashNodes, 0.5).reached.median;
  const beyondEager = above(reached("eager"), "eager gossip's {}");
  return [
    claim(
      "Flooding reaches the last of 100 nodes after {}",
      flood.lastP50?.median ?? NaN,
      fineMilliseconds,
      predicted(below(tree.lastP50?.median ?? NaN, "the tree's {}")),
    ),
    claim(
      "Flooding sends {} copies to each of 100 nodes",
      flood.copies.median,
      decimal,
      predicted(above(tree.copies.median, "the tree's {}")),
    ),
    allOf(
      claim(
        `When half of ${crashNodes} nodes crash at once, the tree reaches {} of the others without repair`,
        reached("tree"),
        percent,
        beyondEager,
      ),
      claim("Flooding reaches {}", reached("flood"), percent, beyondEager),
    ),
  ];
}

/** A line without loss. */
function find({ lines }: Summary, way: Way, nodes: number, crashed = 0): Line {
  const found = lines.find(
    (line) =>
      line.way === way && line.nodes === nodes && line.loss === 0 && line.crashed === crashed,
  );
  if (found === undefined) throw new RangeError(`no line for ${way} with ${nodes} nodes`);
  return found;
}

/** r = 1 − e^(−fanout·r): the share that eager gossip reaches when it takes off. */
function eagerReach(fanout: number): number {
  let reach = 1;
  for (let i = 0; i < 50; i++) reach = 1 - Math.exp(-fanout * reach);
  return reach;
}
