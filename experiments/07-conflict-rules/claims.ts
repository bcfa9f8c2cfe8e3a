/** What is claimed of stamp order and of per-cell counters. */
import { above, below, exactly, predicted } from "../framework/bounds.ts";
import { allOf, type Claim, claim } from "../framework/claim.ts";
import type { Size } from "../framework/experiment.ts";
import { percent, whole } from "../framework/units.ts";
import { type Cell, type Line, linesOf, middle, skews, type Summary } from "./lines.ts";

const worstSkewMs = Math.max(...skews);
const usualSetting = `With a delay of ${middle.delayMs} ms and clocks up to ${middle.skewMs} ms off`;

export function claims(summary: Summary, size: Size): Claim[] {
  const stamps = summary.lines.filter(({ rule }) => rule === "stamp");
  const counter = lineAt(summary, "counter", middle.skewMs);
  const always = [
    claim(
      "In all runs of both rules, {} rows show a transaction that another one had seen and overwritten",
      summary.lines.reduce((sum, { undone }) => sum + undone, 0),
      whole,
      predicted(exactly(0)),
    ),
    allOf(
      claim(
        "In its worst run, stamp order mixes two transactions on {} of the contested rows",
        Math.max(...stamps.map(({ mixed }) => mixed.most)),
        percent,
        predicted(exactly(0)),
      ),
      claim(`${usualSetting}, counters mix them on {}`, counter.mixed.median, percent, above(0.05)),
    ),
    allOf(
      claim(
        "In the worst run of stamp order, nodes name different last writers for {} of all rows",
        Math.max(...stamps.map(({ disputed }) => disputed.most)),
        percent,
        predicted(exactly(0)),
      ),
      claim(
        `${usualSetting}, the worst run of counters has {}`,
        counter.disputed.most,
        percent,
        above(0),
      ),
    ),
  ];
  return size === "quick" ? always : [...always, ...clockClaims(summary)];
}

function clockClaims(summary: Summary): Claim[] {
  const notLatest = (rule: Cell["rule"], skewMs: number): number =>
    lineAt(summary, rule, skewMs).notLatest.median;
  return [
    claim(
      `${usualSetting}, stamp order picks a transaction other than the latest on {} of the contested rows`,
      notLatest("stamp", middle.skewMs),
      percent,
      predicted(below(notLatest("counter", middle.skewMs), "the counters' {}")),
    ),
    claim(
      `With clocks up to ${worstSkewMs / 1000} s off, it does so on {}`,
      notLatest("stamp", worstSkewMs),
      percent,
      predicted(above(notLatest("stamp", middle.skewMs), `its {} at ${middle.skewMs} ms`)),
    ),
    claim(
      "Over all skews, counters do so on {}",
      skews.map((skewMs) => notLatest("counter", skewMs)),
      percent,
      predicted(exactly(notLatest("counter", 0), "their {} with exact clocks")),
    ),
  ];
}

function lineAt(summary: Summary, rule: Cell["rule"], skewMs: number): Line {
  return linesOf(summary, rule, "skewMs").find((line) => line.skewMs === skewMs) as Line;
}
