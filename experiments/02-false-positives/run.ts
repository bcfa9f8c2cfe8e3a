/** Slow members, and how many healthy ones are declared dead because of them. */
import type { SwimConfig } from "../../core/swim/config.ts";
import { falsePositives } from "../../sim/labs/swim/lifeguard.ts";
import { experiment } from "../framework/experiment.ts";
import { claims } from "./claims.ts";
import { type Cell, cells, configs } from "./grid.ts";
import { plot } from "./plot.ts";
import { type Row, summarise, type Summary } from "./summary.ts";
import { tables } from "./tables.ts";
import { withTradeOff } from "../framework/trade-off.ts";

function runCell(cell: Cell): Row {
  return falsePositives(cell, cell.seed, configs[cell.parts] as SwimConfig, cell.io);
}

const membershipAlone = experiment<Cell, Row, Summary>({
  name: "02-false-positives",
  title: "False positives",
  question:
    "When some members are slow, how many healthy ones are declared dead, with and without " +
    "each part of Lifeguard?",
  measured: [],
  profiles: ["lan"],
  // Cells with many false positives: a count of 0 would survive most changes.
  spotChecks: [
    { io: "waits", parts: "Patina", members: 16, blockedMs: 32_768, openMs: 1 },
    { io: "waits", parts: "Lifeguard", members: 16, blockedMs: 32_768, openMs: 1 },
    { io: "stalls", parts: "SWIM", members: 16, blockedMs: 16_384, openMs: 1 },
  ],
  cells,
  weight: ({ io, parts }) => (io === "waits" && parts !== "Patina" ? 3 : 1),
  runCell,
  summarise,
  claims,
  plot,
  values: tables,
});

export default withTradeOff("slow", membershipAlone);
