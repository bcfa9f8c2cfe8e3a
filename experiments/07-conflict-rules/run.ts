/** Two rules for who wins when transactions collide. */
import { experiment, type Size, withSeeds } from "../framework/experiment.ts";
import { markdownTable } from "../framework/page.ts";
import { type Estimate, estimate } from "../../runtime/lab/plot/statistics.ts";
import { claims } from "./claims.ts";
import { play, type Verdicts } from "./history.ts";
import { type Cell, delays, type Line, middle, type Row, skews, type Summary } from "./lines.ts";
import { plot } from "./plot.ts";
import { counterOrder, stampOrder } from "./rules.ts";

function cells(size: Size, seed: string): Cell[] {
  const settings = [
    ...delays.map((delayMs) => ({ delayMs, skewMs: middle.skewMs })),
    ...skews
      .filter((skewMs) => skewMs !== middle.skewMs)
      .map((skewMs) => ({ delayMs: middle.delayMs, skewMs })),
  ];
  const rows = size === "full" ? 2000 : 200;
  const parameters = settings.flatMap((setting) =>
    (["stamp", "counter"] as const).map((rule) => ({ rule, ...setting, rows })),
  );
  return withSeeds(parameters, seed, () => (size === "full" ? 20 : 6));
}

function runCell({ rule, ...history }: Cell): Row {
  return { ...play({ ...history, nodes: 5 }, rule === "stamp" ? stampOrder : counterOrder) };
}

function summarise(rows: readonly (Cell & Row)[]): Summary {
  const groups = Map.groupBy(rows, ({ rule, delayMs, skewMs }) => `${rule}/${delayMs}/${skewMs}`);
  const lines = Array.from(groups.values(), (group): Line => {
    const { rule, delayMs, skewMs } = group[0] as Cell;
    const ofContested = (key: keyof Verdicts): Estimate =>
      estimate(group.map((row) => row[key] / Math.max(1, row.contested)));
    return {
      rule,
      delayMs,
      skewMs,
      contested: estimate(group.map((row) => row.contested / row.rows)),
      notLatest: ofContested("notLatest"),
      mixed: ofContested("mixed"),
      busyWon: ofContested("busyWon"),
      disputed: estimate(group.map((row) => row.disputed / row.rows)),
      undone: group.reduce((sum, row) => sum + row.undone, 0),
    };
  });
  return { lines };
}

function values(summary: Summary): Record<string, string> {
  const text = ({ median, low, high }: Estimate): string =>
    `${(median * 100).toFixed(1)} (${(low * 100).toFixed(1)}–${(high * 100).toFixed(1)})`;
  const table = markdownTable([
    [
      "rule, delay, skew",
      "runs",
      "contested",
      "not the latest",
      "by being busier",
      "mixed",
      "disputed writer",
    ],
    ...summary.lines.map((line) => [
      `${line.rule}, ${line.delayMs} ms, ${line.skewMs} ms`,
      String(line.contested.n),
      text(line.contested),
      text(line.notLatest),
      text(line.busyWon),
      text(line.mixed),
      text(line.disputed),
    ]),
  ]);
  return { table };
}

export default experiment<Cell, Row, Summary>({
  name: "07-conflict-rules",
  title: "Conflict rules",
  question:
    "When transactions collide, which one survives, entirely or in part, under stamp order " +
    "and under per-cell counters?",
  measured: [],
  profiles: [],
  spotChecks: [
    { rule: "stamp", ...middle },
    { rule: "counter", ...middle },
  ],
  cells,
  runCell,
  summarise,
  claims,
  plot,
  values,
});
