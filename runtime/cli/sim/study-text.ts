/** Formats a study (`patina sim --vary`) as text, with a table row for each cell: one combination of the varied values. */
import { cellText, valueText } from "../../lab/study/design.ts";
import { captionOf, shownMeasures, type StudyEstimate } from "../../lab/study/summary.ts";
import { formatCount, formatDuration } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Paint } from "../common/terminal.ts";
import { sweepFacts } from "./module-text.ts";
import { failedLines, sweepVerdict } from "./sim-text.ts";
import type { StudyReport } from "./study.ts";

export function studyText(report: StudyReport, files: readonly string[], paint: Paint): string[] {
  const { study, seed, errors, filteredBy, sometimes, untested, warned } = report;
  const keys = Object.keys(study.vary);
  const measures = shownMeasures(study);
  const rows = study.cells.map((cell) => [
    ...keys.map((key) => valueText(cell.values[key])),
    `${cell.failed} of ${cell.runs}`,
    ...measures.map((name) => estimateText(cell.measures[name] ?? null, cell.runs)),
  ]);
  const head = [...keys, "failed", ...measures];
  const table = formatTable(
    [head, ...rows],
    head.map(() => "right"),
  );
  const lacks = rows.some((row) => row.some((text) => text.includes("(n=")));
  const facts = [
    ["seeds", `${seed}/1 to ${seed}/${study.runs}${keys.length > 0 ? " for each line" : ""}`],
    ["time", `${formatDuration(report.virtualMs)} virtual in ${formatDuration(report.wallMs)}`],
    ...sweepFacts({ errors, filteredBy, sometimes, untested, warned }, paint),
    ...files.map((file) => ["written", file]),
  ];
  const caption =
    report.shard === undefined
      ? `${captionOf(study, measures)}${study.runs < 6 ? " A confidence interval needs --runs 6." : ""}`
      : "Results of this shard only; use patina sim merge to combine the --json output of all " +
        "shards.";
  // One failure per cell is more informative than ten from the first cell.
  const cellOf = (run = 1) => study.cells[Math.floor((run - 1) / study.runs)]?.values ?? {};
  const firsts = Array.from(
    Map.groupBy(report.failed, ({ run }) => cellOf(run)).values(),
    (all) => all[0],
  );
  return [
    sweepVerdict(report, paint),
    "",
    ...table.map((line, i) => `  ${i === 0 ? paint("bold", line) : line}`),
    paint("dim", `  ${caption}${lacks ? " n: the runs that have a value." : ""}`),
    "",
    ...formatTable(facts).map((line) => `  ${line}`),
    ...failedLines(
      keys.length === 0 ? report.failed : firsts.filter((first) => first !== undefined),
      report.failed.length,
      paint,
      ({ run }) => (keys.length === 0 ? "" : ` (${cellText(cellOf(run))})`),
    ),
  ];
}

function estimateText(one: StudyEstimate | null, runs: number): string {
  if (one === null) return "none";
  const text = (value: number): string =>
    formatCount(Math.abs(value) >= 100 ? Math.round(value) : Number(value.toPrecision(3)));
  const interval = one.n > 1 ? ` [${text(one.low)} – ${text(one.high)}]` : "";
  return `${text(one.value)}${interval}${one.n < runs ? ` (n=${one.n})` : ""}`;
}
