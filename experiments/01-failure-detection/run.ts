/** How soon a crash is detected, how soon all members know, and what monitoring costs. */
import { experiment, type Claim, type Size, withSeeds } from "../framework/experiment.ts";
import { rangeText } from "../../runtime/lab/plot/figure-text.ts";
import { type Cell, limitMs, measure, type Row, type Setup } from "./measure.ts";
import { plot } from "./plot.ts";
import {
  lifeguardFirstDetectionSec,
  paperNodes,
  swimMessagesPerPeriod,
  swimPeriodsToDetection,
} from "./published.ts";
import { type Line, lineFor, linesOf, summarise, type Summary, troubleFor } from "./summary.ts";
import { fixed, tables } from "./tables.ts";
import { withTradeOff } from "../framework/trade-off.ts";

/** Seeds by size: small clusters are cheap, and their times differ more from run to run. */
const fullSeeds: Readonly<Record<number, number>> = {
  16: 100,
  32: 100,
  64: 100,
  100: 100,
  128: 100,
  256: 60,
  512: 40,
  1000: 30,
  2000: 15,
  4000: 8,
  10_000: 4,
};
const quickSeeds: Readonly<Record<number, number>> = { 16: 12, 64: 8, 128: 8, 256: 3 };
const phiSeeds = 10;
const mostPhiNodes = 1000;
const troubleSeeds = 6;
const troubleNodes = 1000;

function cells(size: Size, seed: string): Cell[] {
  const seeds = size === "full" ? fullSeeds : quickSeeds;
  const sizes = Object.keys(seeds)
    .map(Number)
    .toSorted((a, b) => b - a);
  const crash = (setup: Setup, nodes: number) => ({ setup, trouble: "crash", nodes }) as const;
  const parameters = [
    ...sizes.map((nodes) => crash("patina", nodes)),
    crash("swim", paperNodes),
    crash("lifeguard", paperNodes),
  ];
  const troubles = (["deaf", "loss"] as const).map(
    (trouble) => ({ setup: "patina", trouble, nodes: troubleNodes }) as const,
  );
  return [
    ...withSeeds(parameters, seed, ({ nodes }) => seeds[nodes] as number),
    ...(size === "full" ? withSeeds(troubles, seed, () => troubleSeeds) : []),
    ...withSeeds(
      sizes.filter((nodes) => nodes <= mostPhiNodes).map((nodes) => crash("phi", nodes)),
      seed,
      () => (size === "full" ? phiSeeds : 1),
    ),
  ];
}

/** Within a tenth: "reproduced". */
function near(measured: number, published: number, by = 0.1): boolean {
  return Math.abs(measured / published - 1) <= by;
}

function claims(summary: Summary, size: Size): Claim[] {
  const lines = linesOf(summary, "patina");
  const messages = lines.map((line) => line.messagesPerPeriod);
  const falseDowns = summary.lines.reduce((sum, line) => sum + line.falseDowns, 0);
  const always: Claim[] = [
    {
      text:
        `Members send ${rangeText(Math.min(...messages), Math.max(...messages), 2)} messages ` +
        "per period at every cluster size (SWIM: 2).",
      holds: messages.every((each) => near(each, swimMessagesPerPeriod)),
    },
    {
      text: `Every member learned of every crash, and ${falseDowns} running members were declared down.`,
      holds:
        falseDowns === 0 && summary.lines.every((line) => line.allDownSec.most < limitMs / 1000),
    },
  ];
  return size === "quick"
    ? always
    : [
        ...always,
        ...theory(lines),
        ...paper(summary),
        ...predicted(summary),
        underTrouble(summary),
      ];
}

function theory(lines: readonly Line[]): Claim[] {
  const periods = lines.map((line) => line.periodsToPing);
  const news = (nodes: number) => lines.find((line) => line.nodes === nodes)?.newsSec.median ?? NaN;
  const growth = news(10_000) / news(100);
  return [
    {
      text:
        `A member waits ${rangeText(Math.min(...periods), Math.max(...periods), 2)} periods ` +
        "for its next ping, within 10 % of SWIM's e/(e−1) = " +
        `${fixed(swimPeriodsToDetection, 2)} at every size.`,
      holds: periods.every((each) => near(each, swimPeriodsToDetection)),
    },
    {
      text:
        `A suspicion takes ${fixed(growth, 1)} times as long to spread with 100 times the ` +
        "members (from 100 to 10,000): the time grows with the logarithm of the size " +
        "(predicted: 2 times).",
      holds: growth < 4,
    },
    {
      text:
        "All members report the crash within " +
        `${fixed(Math.max(...lines.map((line) => line.spreadMs.median)), 0)} ms of one ` +
        "another (median at the worst size; " +
        `${fixed(Math.max(...lines.map((line) => line.spreadMs.most)), 0)} ms in the worst ` +
        "run): each runs its own timer for the same suspicion.",
      holds: lines.every((line) => line.spreadMs.median < 1000),
    },
  ];
}

function paper(summary: Summary): Claim[] {
  return (["swim", "lifeguard"] as const).map((setup) => {
    const median = lineFor(summary, setup, paperNodes)?.firstDownSec.median ?? NaN;
    const name = setup === "swim" ? "SWIM's fixed timeouts" : "Lifeguard's timeouts";
    return {
      text: `With ${name} at the paper's α = 5, 128 members first detect a crash after ${fixed(median, 1)} s (median); the paper measured ${lifeguardFirstDetectionSec} s: within 10 %.`,
      holds: near(median, lifeguardFirstDetectionSec),
    };
  });
}

function predicted(summary: Summary): Claim[] {
  return [100, 1000, 10_000].map((nodes) => {
    const line = lineFor(summary, "patina", nodes);
    const [sec, bytes] = [line?.allDownSec.median ?? NaN, line?.bytesPerSec ?? NaN];
    // The suspicion timeout, and two periods to find the silence.
    const expected = 4 * Math.log10(nodes) + 2;
    return {
      text:
        `With ${nodes.toLocaleString("en")} members, all know of a crash after ` +
        `${fixed(sec, 1)} s (predicted: ${fixed(expected, 0)} s) at ${fixed(bytes, 0)} bytes ` +
        "per second per member.",
      holds: near(sec, expected),
    };
  });
}

function underTrouble(summary: Summary): Claim {
  const [deaf, loss] = [troubleFor(summary, "deaf"), troubleFor(summary, "loss")];
  const bytes = loss?.bytesPerSec.median ?? NaN;
  return {
    text:
      "With 1,000 members, one of which receives nothing for two minutes, the others report " +
      `${deaf?.falseDowns.most} false positives in the worst run. With a fifth of all ` +
      `datagrams lost they report ${loss?.falseDowns.most}, at ${fixed(bytes, 0)} bytes per ` +
      "second per member.",
    holds: deaf?.falseDowns.most === 0 && loss?.falseDowns.most === 0,
  };
}

const membershipAlone = experiment<Cell, Row, Summary>({
  name: "01-failure-detection",
  title: "Failure detection",
  question:
    "How soon is a crash detected, how soon do all members know, and what does monitoring cost?",
  measured: [],
  cells,
  // A simulated second costs the same whatever happens in it; a crash run takes about thirty of
  // them.
  weight: ({ nodes, trouble }) => nodes * (trouble === "crash" ? 1 : 5),
  runCell: measure,
  summarise,
  claims,
  plot,
  values: tables,
});

export default withTradeOff("loss", membershipAlone);
