/** Slow members, and how many healthy ones are declared dead because of them. */
import type { SwimConfig } from "../../core/swim/config.ts";
import { falsePositives, type Io } from "../../sim/labs/swim/lifeguard.ts";
import { readable } from "../../runtime/lab/plot/axes.ts";
import { type Claim, experiment, type Size } from "../framework/experiment.ts";
import { type Cell, cells, configs } from "./grid.ts";
import { plot } from "./plot.ts";
import { paper } from "./published.ts";
import {
  count,
  left,
  lineOf,
  percent,
  type Row,
  summarise,
  type Summary,
  type Told,
} from "./summary.ts";
import { tables } from "./tables.ts";
import { withTradeOff } from "../framework/trade-off.ts";

function runCell(cell: Cell): Row {
  return falsePositives(cell, cell.seed, configs[cell.parts] as SwimConfig, cell.io);
}

function claims(summary: Summary, size: Size): Claim[] {
  const own = patinaClaim(summary);
  if (size === "quick") return [own];
  return [
    ...stallClaims(summary),
    ...waitClaims(summary),
    own,
    overallClaim(summary),
    weighClaim(summary),
  ];
}

function overallClaim(summary: Summary): Claim {
  const patina = lineOf(summary, "waits", "Patina").byAny;
  const lifeguard = lineOf(summary, "waits", "Lifeguard").byAny;
  return {
    text:
      `Over all members, the slow ones included, Patina has ${count(patina.median)} false positives when messages ` +
      `wait, and Lifeguard ${count(lifeguard.median)} (predicted: fewer than Lifeguard).`,
    holds: patina.most < lifeguard.least,
  };
}

function patinaClaim(summary: Summary): Claim {
  const patina = (io: Io): number => lineOf(summary, io, "Patina").byHealthy.most;
  const swim = (io: Io): number => lineOf(summary, io, "SWIM").byHealthy.median;
  return {
    text:
      `With Patina's own settings, the worst run has ${count(patina("stalls"))} false positives at healthy members ` +
      `when activities stall and ${count(patina("waits"))} when messages wait; plain SWIM has ` +
      `${count(swim("stalls"))} and ${count(swim("waits"))} (predicted: at most 0.1 % of that).`,
    holds: (["stalls", "waits"] as const).every((io) => patina(io) <= swim(io) / 1000),
  };
}

function stallClaims(summary: Summary): Claim[] {
  const swim = lineOf(summary, "stalls", "SWIM");
  const late = lineOf(summary, "stallsLate", "SWIM");
  const share = (told: Told, parts: string): string =>
    percent(left(summary, "stalls", parts, told));
  const perRepetition = paper.swim.any / paper.repetitions;
  const ratio = swim.byAny.median / perRepetition;
  const atHealthy = swim.byHealthy.median / swim.byAny.median;
  return [
    {
      text:
        `When activities stall, SWIM reports ${count(swim.byAny.median)} false positives over ` +
        `the grid, ${ratio.toFixed(1)} times as many as in one of the paper's ten repetitions ` +
        `(${count(perRepetition)}); if late threads act first, it reports ${count(late.byAny.median)}.`,
      holds: ratio >= 0.5 && ratio <= 2,
    },
    {
      text:
        "Nearly all of them come from the slow members: healthy ones report " +
        `${percent(atHealthy)} of them, ${count(swim.byHealthy.median)} (the paper: ${percent(paper.swim.healthy / paper.swim.any)}, ` +
        `${count(paper.swim.healthy / paper.repetitions)} per repetition).`,
      holds: atHealthy < 0.02,
    },
    {
      text: `Lifeguard leaves ${share("byAny", "Lifeguard")} of SWIM's false positives (the paper: ${percent(paper.lifeguard.any / paper.swim.any)}) and ${share("byHealthy", "Lifeguard")} of those at healthy members (${percent(paper.lifeguard.healthy / paper.swim.healthy)}); dynamic suspicion alone leaves ${share("byAny", "suspicion")} and ${share("byHealthy", "suspicion")}, local health ${share("byAny", "health")} and ${share("byHealthy", "health")}, the buddy system ${share("byAny", "buddy")} and ${share("byHealthy", "buddy")}.`,
      holds:
        left(summary, "stalls", "Lifeguard", "byAny") < 0.02 &&
        left(summary, "stalls", "Lifeguard", "byHealthy") < 0.02 &&
        left(summary, "stalls", "suspicion", "byAny") < 0.05,
    },
  ];
}

function waitClaims(summary: Summary): Claim[] {
  const { byAny, byHealthy } = lineOf(summary, "waits", "SWIM");
  const share = (parts: string): string => percent(left(summary, "waits", parts, "byHealthy"));
  const perPoint = (io: Io): number => {
    const line = lineOf(summary, io, "SWIM");
    return line.byAny.median / line.points;
  };
  return [
    {
      text:
        `When messages wait, SWIM has ${readable(perPoint("waits") / perPoint("stalls"))} ` +
        "times as many false positives per grid point, of which healthy members report " +
        `${percent(byHealthy.median / byAny.median)}; dynamic suspicion alone leaves ` +
        `${share("suspicion")} of those at healthy members, local health ${share("health")}, ` +
        `the buddy system ${share("buddy")}, and all three ${share("Lifeguard")}.`,
      holds: ["suspicion", "health", "buddy", "Lifeguard"].every(
        (parts) => left(summary, "waits", parts, "byHealthy") < 1,
      ),
    },
  ];
}

function weighClaim(summary: Summary): Claim {
  const weighed = lineOf(summary, "waits", "SWIM, deaths weighed").byHealthy.median;
  return {
    text:
      "Treating a reported death as only a suspicion protects healthy members as Lifeguard " +
      `does: ${count(weighed)} false positives at healthy members, with none of Lifeguard's ` +
      "parts enabled.",
    holds: weighed <= lineOf(summary, "waits", "SWIM").byHealthy.median / 1000,
  };
}

const membershipAlone = experiment<Cell, Row, Summary>({
  name: "02-false-positives",
  title: "False positives",
  question:
    "When some members are slow, how many healthy ones are declared dead, with and without " +
    "each part of Lifeguard?",
  measured: [],
  cells,
  weight: ({ io, parts }) => (io === "waits" && parts !== "Patina" ? 3 : 1),
  runCell,
  summarise,
  claims,
  plot,
  values: tables,
});

export default withTradeOff("slow", membershipAlone);
