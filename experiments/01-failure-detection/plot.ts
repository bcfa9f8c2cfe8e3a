import { drawFigure } from "../../runtime/lab/plot/draw.ts";
import type { Point, Series } from "../../runtime/lab/plot/figure.ts";
import { colours } from "../../runtime/lab/plot/palette.ts";
import type { Estimate } from "../../runtime/lab/plot/statistics.ts";
import { swimMessagesPerPeriod, swimPeriodsToDetection } from "./published.ts";
import { type Line, linesOf, type Summary } from "./summary.ts";
import { type TradeOff, tradeOffPanels } from "../framework/trade-off.ts";

const x = { label: "members", scale: "log", ticks: [16, 64, 256, 1000, 4000, 10_000] } as const;
const phiLook = { dashed: true, shape: "cross" } as const;

export function plot(summary: Summary & Partial<TradeOff>): string {
  const lines = linesOf(summary, "patina");
  const phi = linesOf(summary, "phi");
  const nodes = lines.map((line) => line.nodes);
  const estimated = (of: (line: Line) => Estimate, some = lines): Point[] =>
    some.map((line) => {
      const { median, low, high, outliers } = of(line);
      return { x: line.nodes, y: median, low, high, outliers };
    });
  const patina = (name: string, points: readonly Point[], more: Partial<Series> = {}): Series => ({
    name,
    kind: "line",
    colour: colours.patina,
    points,
    ...more,
  });
  const flat = (name: string, y: number): Series => ({
    name,
    kind: "curve",
    dashed: true,
    colour: colours.reference,
    points: nodes.map((n) => ({ x: n, y })),
  });
  return drawFigure({
    title: "A member crashes: detection time and the cost of monitoring",
    subtitle:
      "Simulated LAN (one way 0.25–0.75 ms), period 1 s. Medians with 95 % intervals over seeds; rings are outliers.",
    columns: 2,
    panels: [
      {
        title: "From the crash to …",
        x,
        y: { label: "seconds", scale: "linear" },
        series: [
          patina(
            "first suspicion",
            estimated((line) => line.suspectedSec),
            {
              colour: colours.third,
              shape: "triangle",
            },
          ),
          patina(
            "all members declare it down",
            estimated((line) => line.allDownSec),
          ),
          patina(
            "φ accrual: first suspicion",
            estimated((line) => line.suspectedSec, phi),
            { colour: colours.third, ...phiLook },
          ),
          patina(
            "φ accrual: all declare it down",
            estimated((line) => line.allDownSec, phi),
            phiLook,
          ),
        ],
      },
      {
        title: "Spread of the suspicion: from the first member to the last",
        x,
        y: { label: "seconds", scale: "linear" },
        series: [
          patina(
            "spread of the suspicion",
            estimated((line) => line.newsSec),
            { colour: colours.fifth, shape: "square" },
          ),
        ],
      },
      {
        title: "Idle traffic",
        x,
        y: { label: "bytes per second per member", scale: "linear", domain: [0, 120] },
        series: [
          patina(
            "Patina's bytes",
            lines.map((line) => ({ x: line.nodes, y: line.bytesPerSec })),
            { colour: colours.sixth, shape: "square" },
          ),
          patina(
            "φ accrual's bytes",
            phi.map((line) => ({ x: line.nodes, y: line.bytesPerSec })),
            { colour: colours.sixth, ...phiLook },
          ),
        ],
      },
      {
        title: "Against SWIM's theory",
        x,
        y: { label: "per member and period", scale: "linear", domain: [0, 2.5] },
        series: [
          patina(
            "messages",
            lines.map((line) => ({ x: line.nodes, y: line.messagesPerPeriod })),
            { colour: colours.fourth, shape: "triangle" },
          ),
          patina(
            "periods to the next ping",
            lines.map((line) => ({ x: line.nodes, y: line.periodsToPing })),
            {
              colour: colours.second,
              shape: "diamond",
            },
          ),
          flat("theory: 2, and e/(e−1)", swimMessagesPerPeriod),
          flat("theory: 2, and e/(e−1)", swimPeriodsToDetection),
        ],
      },
      ...tradeOffPanels("Speed against mistakes under loss and pauses", summary),
    ],
  });
}
