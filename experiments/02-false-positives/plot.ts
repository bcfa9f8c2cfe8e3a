import type { Io } from "../../sim/labs/swim/lifeguard.ts";
import { readable } from "../../runtime/lab/plot/axes.ts";
import { drawFigure } from "../../runtime/lab/plot/draw.ts";
import type { Panel, Point, Series } from "../../runtime/lab/plot/figure.ts";
import { colours } from "../../runtime/lab/plot/palette.ts";
import type { Summary } from "./summary.ts";
import { type TradeOff, tradeOffPanels } from "../framework/trade-off.ts";

const looks = [
  ["SWIM", colours.second, "square"],
  ["health", colours.fifth, "triangle"],
  ["suspicion", colours.third, "diamond"],
  ["buddy", colours.fourth, "cross"],
  ["Lifeguard", colours.patina, "circle"],
  ["Patina", colours.sixth, "star"],
  ["φ accrual", colours.reference, "circle"],
] as const;

const foot = 0.5;

export function plot(summary: Summary & Partial<TradeOff>): string {
  const { lines } = summary;
  const counts = (value: number): string => (value < 1 ? "0" : readable(value));
  const ticks = [foot, 10, 100, 1000, 1e4, 1e5, 1e6];
  const y = { label: "false positives", scale: "log", ticks, format: counts } as const;
  const bars = (io: Io, told: "byAny" | "byHealthy", colour: string): Series => ({
    name: told === "byAny" ? "reported by any member" : "reported by healthy members",
    kind: "bars",
    colour,
    points: lines
      .filter((line) => line.io === io)
      .map(({ parts, [told]: { median, low, high } }): Point => {
        const [at, from, to] = [median, low, high].map((value) => Math.max(foot, value));
        return { x: parts, y: at as number, low: from, high: to };
      }),
  });
  const byParts = (title: string, io: Io): Panel => ({
    title,
    x: {
      label: "",
      scale: "band",
      categories: lines.filter((line) => line.io === io).map(({ parts }) => parts),
    },
    y,
    series: [bars(io, "byAny", colours.second), bars(io, "byHealthy", colours.patina)],
  });
  const over = (key: "bySlow" | "byOpenMs"): Series[] =>
    looks.flatMap(([name, colour, shape]): Series[] => {
      const line = lines.find(({ io, parts }) => io === "stalls" && parts === name);
      if (line === undefined) return [];
      const points = line[key].map(([x, byAny]) => ({ x, y: Math.max(foot, byAny) }));
      return [{ name, kind: "line", colour, shape, points }];
    });
  const slow = [1, 4, 8, 16, 32];
  const open = [1, 4, 16, 64, 256, 1024, 4096, 16_384];
  return drawFigure({
    title: "Healthy members declared dead because others are slow",
    subtitle:
      "128 members, of which 1 to 32 stall repeatedly for two minutes. Sums over the grid, " +
      "medians of the seeds; log scale, 0 at the bottom.",
    columns: 1,
    panels: [
      byParts("Activities stall with the messages that they send", "stalls"),
      byParts(
        "Messages are queued, and the program keeps running (a sixth of the points)",
        "waits",
      ),
      {
        title:
          "Activities stall: reported by any member, by number of slow members (mean of the seeds)",
        x: { label: "slow members", scale: "log", ticks: slow },
        y,
        series: over("bySlow"),
      },
      {
        title: "The same, by the time between stalls",
        x: {
          label: "milliseconds",
          scale: "log",
          ticks: open,
          format: (ms) => ms.toLocaleString("en"),
        },
        y,
        series: over("byOpenMs"),
      },
      ...tradeOffPanels("Speed against mistakes, with 4 slow members among 32", summary),
    ],
  });
}
