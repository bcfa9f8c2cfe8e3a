/** What is claimed of the bytes that each method needs. */
import { atMost, below, predicted, target } from "../framework/bounds.ts";
import { allOf, type Claim, claim } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { bytes } from "../framework/units.ts";
import type { Pattern } from "./holdings.ts";
import type { Method, Summary } from "./run.ts";

/** A digest, and a request with one hash for each bucket. */
const overheadBytes = 700;

export function claims(summary: Summary, size: Size): Claim[] {
  const { lines } = summary;
  const equal = lines.filter(({ differences }) => differences === 0);
  const actors = Math.max(...equal.map((line) => line.actors)).toLocaleString("en");
  const always = [
    claim(
      `With up to ${actors} actors, two nodes confirm by a digest of {} that they agree`,
      equal.map((line) => line.bytes.digests.most),
      bytes,
      target(below(64)),
    ),
    claim(
      "In the worst setting, digests take {} more than full ranges",
      Math.max(...lines.map((line) => line.bytes.digests.most - line.bytes.ranges.most)),
      bytes,
      predicted(atMost(overheadBytes, "{} for the buckets' hashes")),
    ),
  ];
  return size === "quick" ? always : [...always, ...patternClaims(summary)];
}

function patternClaims(summary: Summary): Claim[] {
  const cut = costOf(summary, "tail", 1000, 100_000);
  const few = costOf(summary, "holes", 10_000, 10);
  const scattered = costOf(summary, "holes", 1000, 100_000);
  return [
    claim(
      "When the newest 100,000 versions of 1,000 actors are missing, as after a cut, digests take {}",
      cut("digests"),
      bytes,
      below(cut("reconciliation") / 10, "{}, a tenth of reconciliation's"),
    ),
    allOf(
      claim(
        "For ten single versions among 10,000 actors, digests take {}",
        few("digests"),
        bytes,
        predicted(below(few("ranges"), "the full ranges' {}")),
      ),
      claim(
        "Reconciliation takes {}",
        few("reconciliation"),
        bytes,
        predicted(below(few("digests"), "the digests' {}")),
      ),
    ),
    claim(
      "For 100,000 single versions scattered over 1,000 actors, digests take {}",
      scattered("digests"),
      bytes,
      below(scattered("reconciliation"), "reconciliation's {}"),
    ),
  ];
}

/** The median bytes of each method in one setting. */
function costOf({ lines }: Summary, pattern: Pattern, actors: number, differences: number) {
  const found = lines.find(
    (line) =>
      line.pattern === pattern && line.actors === actors && line.differences === differences,
  );
  return (method: Method): number => found?.bytes[method].median ?? NaN;
}
