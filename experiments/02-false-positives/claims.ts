/** What is claimed of false positives, beside the Lifeguard paper. */
import { atMost, below, inPaper, predicted, target, withinFactor } from "../framework/bounds.ts";
import { allOf, type Claim, claim } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { decimal, percent, whole } from "../framework/units.ts";
import { paper } from "./published.ts";
import { left, lineOf, type Summary } from "./summary.ts";

const anomalies = { stalls: "When activities stall", waits: "When messages wait" };
const parts = [
  ["suspicion", "dynamic suspicion"],
  ["health", "local health"],
  ["buddy", "the buddy system"],
] as const;

export function claims(summary: Summary, size: Size): Claim[] {
  if (size === "quick") return patinaClaims(summary);
  return [
    ...stallClaims(summary),
    ...partClaims(summary),
    ...patinaClaims(summary),
    ...waitClaims(summary),
  ];
}

function stallClaims(summary: Summary): Claim[] {
  const swim = lineOf(summary, "stalls", "SWIM");
  const likePaper = inPaper(withinFactor(2, paper.swim.any / paper.repetitions));
  return [
    claim(
      "When activities stall, SWIM reports {} false positives over the grid",
      swim.byAny.median,
      whole,
      likePaper,
    ),
    claim(
      "Healthy members report {} of them",
      swim.byHealthy.median / swim.byAny.median,
      percent,
      inPaper(withinFactor(2, paper.swim.healthy / paper.swim.any)),
    ),
    claim(
      "If late threads act first, SWIM reports {} false positives",
      lineOf(summary, "stallsLate", "SWIM").byAny.median,
      whole,
      likePaper,
    ),
    allOf(
      claim(
        "When activities stall, Lifeguard leaves {} of SWIM's false positives",
        left(summary, "stalls", "Lifeguard", "byAny"),
        percent,
        atMost(paper.lifeguard.any / paper.swim.any, "the paper's {}"),
      ),
      claim(
        "At healthy members it leaves {}",
        left(summary, "stalls", "Lifeguard", "byHealthy"),
        percent,
        atMost(paper.lifeguard.healthy / paper.swim.healthy, "the paper's {}"),
      ),
    ),
    claim(
      "Dynamic suspicion alone leaves {} of SWIM's false positives",
      left(summary, "stalls", "suspicion", "byAny"),
      percent,
      atMost(paper.suspicion.any, "the paper's {}"),
    ),
  ];
}

/** The paper found that each part helps alone, at any member and at healthy ones. */
function partClaims(summary: Summary): Claim[] {
  const helps = predicted(below(1));
  return (["stalls", "waits"] as const).flatMap((io) =>
    parts.map(([part, name]) => {
      const { runsByHealthy, runs } = lineOf(summary, io, part);
      return allOf(
        claim(
          `${anomalies[io]}, ${name} alone leaves {} of SWIM's false positives`,
          left(summary, io, part, "byAny"),
          percent,
          helps,
        ),
        claim(
          `At healthy members, which report any in ${runsByHealthy} of ${runs} runs, it leaves {}`,
          left(summary, io, part, "byHealthy"),
          percent,
          helps,
        ),
      );
    }),
  );
}

function patinaClaims(summary: Summary): Claim[] {
  return (["stalls", "waits"] as const).map((io) =>
    claim(
      `${anomalies[io]}, Patina has {} false positives at healthy members with the worst seed`,
      lineOf(summary, io, "Patina").byHealthy.most,
      decimal,
      target(
        atMost(lineOf(summary, io, "SWIM").byHealthy.median / 1000, "{}, a thousandth of SWIM's"),
      ),
    ),
  );
}

function waitClaims(summary: Summary): Claim[] {
  const lifeguard = lineOf(summary, "waits", "Lifeguard");
  return [
    claim(
      "When messages wait, Patina has {} false positives at all members, the slow ones included, with the worst seed",
      lineOf(summary, "waits", "Patina").byAny.most,
      whole,
      target(below(lifeguard.byAny.least, "Lifeguard's {} with its best")),
    ),
    claim(
      "When messages wait, SWIM that treats a reported death as a suspicion and notices its own stalls has {} false positives at healthy members",
      lineOf(summary, "waits", "SWIM, deaths weighed").byHealthy.median,
      whole,
      atMost(lifeguard.byHealthy.median, "Lifeguard's {}"),
    ),
  ];
}
