/** What is claimed of the time and cost of detecting a crash. */
import { below, exactly, inPaper, predicted, target, withinPercent } from "../framework/bounds.ts";
import { allOf, type Claim, claim } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { decimal, milliseconds, seconds, whole } from "../framework/units.ts";
import { limitMs } from "./measure.ts";
import {
  lifeguardFirstDetectionSec,
  paperNodes,
  swimMessagesPerPeriod,
  swimPeriodsToDetection,
} from "./published.ts";
import { lineFor, linesOf, type Summary, troubleFor } from "./summary.ts";

export function claims(summary: Summary, size: Size): Claim[] {
  const always = [
    claim(
      "Over all cluster sizes, a member sends {} messages per period",
      linesOf(summary, "patina").map((line) => line.messagesPerPeriod),
      decimal,
      predicted(withinPercent(10, swimMessagesPerPeriod, "SWIM's {}")),
    ),
    allOf(
      claim(
        "The slowest run waits {} for all members to learn of the crash",
        Math.max(...summary.lines.map((line) => line.allDownSec.most)),
        seconds,
        below(limitMs / 1000, "a run's limit of {}"),
      ),
      claim(
        "In all runs with a crash, {} running members are declared down",
        summary.lines.reduce((sum, line) => sum + line.falseDowns, 0),
        whole,
        target(exactly(0)),
      ),
    ),
  ];
  if (size === "quick") return always;
  return [
    ...always,
    ...spreadClaims(summary),
    ...paperClaims(summary),
    ...timeoutClaims(summary),
    troubleClaim(summary),
  ];
}

function spreadClaims(summary: Summary): Claim[] {
  const lines = linesOf(summary, "patina");
  const newsSec = (nodes: number): number =>
    lineFor(summary, "patina", nodes)?.newsSec.median ?? NaN;
  return [
    claim(
      "Over all cluster sizes, a member waits a mean of {} periods for its next ping",
      lines.map((line) => line.periodsToPing),
      decimal,
      predicted(withinPercent(10, swimPeriodsToDetection, "SWIM's e/(e−1) = {}")),
    ),
    claim(
      "A suspicion takes {} times as long to reach 10,000 members as 100",
      newsSec(10_000) / newsSec(100),
      decimal,
      predicted(withinPercent(25, 2, "the ratio of their logarithms, {}")),
    ),
    claim(
      "Over all cluster sizes, the first and the last report of a crash are {} apart",
      lines.map((line) => line.spreadMs.median),
      milliseconds,
      target(below(1000)),
    ),
  ];
}

function paperClaims(summary: Summary): Claim[] {
  return (["swim", "lifeguard"] as const).map((setup) => {
    const name = setup === "swim" ? "SWIM's fixed timeouts" : "Lifeguard's timeouts";
    return claim(
      `With ${name} at α = 5, ${paperNodes} members first detect a crash after {}`,
      lineFor(summary, setup, paperNodes)?.firstDownSec.median ?? NaN,
      seconds,
      inPaper(withinPercent(10, lifeguardFirstDetectionSec)),
    );
  });
}

function timeoutClaims(summary: Summary): Claim[] {
  return [100, 1000, 10_000].map((nodes) => {
    // The suspicion timeout, and two periods to find the silence.
    const expectedSec = 4 * Math.log10(nodes) + 2;
    return claim(
      `With ${nodes.toLocaleString("en")} members, all know of a crash after {}`,
      lineFor(summary, "patina", nodes)?.allDownSec.median ?? NaN,
      seconds,
      predicted(withinPercent(10, expectedSec)),
    );
  });
}

function troubleClaim(summary: Summary): Claim {
  return allOf(
    claim(
      "When one of 1,000 members receives nothing for two minutes, the others report {} false positives in the worst run",
      troubleFor(summary, "deaf")?.falseDowns.most ?? NaN,
      whole,
      target(exactly(0)),
    ),
    claim(
      "With a fifth of all datagrams lost they report {}",
      troubleFor(summary, "loss")?.falseDowns.most ?? NaN,
      whole,
      target(exactly(0)),
    ),
  );
}
