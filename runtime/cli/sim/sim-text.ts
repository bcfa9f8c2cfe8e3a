/** Formats the results of `patina sim` as text, for a single run and for a sweep (a scenario run with many seeds). */
import { shellWord } from "../../../core/base/shell-word.ts";
import type { RunResult, Times } from "../../../sim/measure/result.ts";
import { failingReasons } from "../../../sim/measure/untested.ts";
import { verdictOf, wasEndedEarly, writesText } from "../../../sim/measure/verdict.ts";
import { escapeForTerminal } from "../../engine/observe/terminal-escape.ts";
import { formatBytes, formatCount, formatDuration, plural } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import { neverHappened } from "./module-tally.ts";
import { countsText, listed, ownFacts, runFacts, sweepFacts } from "./module-text.ts";
import type { TaskResult } from "./run-task.ts";
import { eachKindFirst } from "./search/failure-kinds.ts";
import type { SweepReport } from "./sweep-report.ts";
import type { Paint } from "../common/terminal.ts";

/** Maximum violations and failed runs listed; `--json` has them all. */
const maxListed = 10;

/** One run: the verdict, then what happened. */
export function runText(
  result: TaskResult,
  files: readonly string[],
  paint: Paint,
  omitted: readonly string[] = [],
): string[] {
  const lines = [verdict(result, paint)];
  const all: (readonly [string, string])[] = [
    ["time", `${formatDuration(result.virtualMs)} virtual in ${formatDuration(result.wallMs)}`],
    ["writes", writesText(result.writes)],
    ...runFacts(result, paint),
    ["messages", trafficText(result)],
    ...droppedFacts(result),
    ...windowFacts(result),
    ["faults", faultsText(result.faults)],
    ["state hash", hashText(result)],
    ["trace hash", result.traceHash],
    ...files.map((file) => ["written", file] as const),
  ];
  const shown = all.filter(([name]) => !omitted.includes(name));
  lines.push(
    ...facts(shown, result),
    ...doublecheckLines(result, paint),
    ...storyLines(result),
    ...violationLines(result, paint),
    ...replayLines(result),
  );
  return lines;
}

function ackedText({ acked, unchanged = 0 }: RunResult["writes"]): string {
  const more = unchanged === 0 ? "" : `, ${formatCount(unchanged)} changed nothing`;
  return `${formatCount(acked)} acknowledged${more}`;
}

function droppedFacts({ dropped }: RunResult): (readonly [string, string])[] {
  const causes = Object.entries<number>(dropped ?? {}).flatMap(([why, count]) =>
    count === 0 ? [] : [`${why} ${formatCount(count)}`],
  );
  return causes.length === 0 ? [] : [["dropped", causes.join(", ")]];
}

function windowFacts({ window }: RunResult): (readonly [string, string])[] {
  if (window === undefined) return [];
  const { fromMs, toMs, messages, bytes, bytesPerNodeSec, writes, spread, calls } = window;
  const timed = (what: string, { medianMs, p99Ms }: Times): string[] =>
    medianMs === null || p99Ms === null
      ? []
      : [
          `${what} ${formatDuration(medianMs)} (median), ${formatDuration(p99Ms)} (99th ` +
            "percentile)",
        ];
  return listed("window", [
    `${formatDuration(fromMs)} to ${formatDuration(toMs)}: ${plural(messages, "message")} ` +
      `(${formatBytes(bytes)}), ${formatBytes(bytesPerNodeSec)}/s per node`,
    ...timed(`${plural(writes, "write")}, on the last node after`, spread),
    ...(calls === undefined
      ? []
      : timed(`${calls.ok} of ${plural(calls.made, "call")} ok, after`, calls)),
  ]);
}

function hashText(result: RunResult): string {
  if (result.stateHash !== "") return result.stateHash;
  if (result.apart !== undefined) return "none: the sides stay apart";
  if (wasEndedEarly(result)) return "none: the run was ended early";
  return result.convergedAfterMs === null ? "none: the nodes differ" : "none: no node is running";
}

function doublecheckLines({ doublecheck, traceHash: first }: TaskResult, paint: Paint): string[] {
  if (doublecheck === undefined) return [];
  const { equal, traceHash, outside = [] } = doublecheck;
  const lines = outside.map((call) => `the module does not depend on the seed alone: ${call}`);
  const other =
    traceHash === first ? "the results differed" : `the trace differed: trace hash ${traceHash}`;
  if (!equal) lines.unshift(`on a second run, ${other}`);
  if (!equal && outside.length === 0) {
    lines.push(
      "a module must keep mutable data in its `state`: other variables carry over to the " +
        "next run",
    );
  }
  return lines.map((line) => paint("red", `  ${line}`));
}

function verdict(result: TaskResult, paint: Paint): string {
  const title = `${result.scenario}, seed ${result.seed}, ${plural(result.nodes, "node")}`;
  const twice =
    result.doublecheck === undefined
      ? ""
      : result.doublecheck.equal
        ? "; both runs identical"
        : "; the two runs DIFFER";
  const found =
    result.violations.length === 0 ? "" : `; ${plural(result.violations.length, "violation")}`;
  return `${mark(result.ok, paint)} ${title}: ${verdictOf(result)}${found}${twice}`;
}

function mark(ok: boolean, paint: Paint): string {
  return ok ? paint("green", "✓") : paint("red", "✗");
}

function violationLines(result: TaskResult, paint: Paint): string[] {
  const lines = result.violations.slice(0, maxListed).map(({ check, atMs, nodeName, detail }) => {
    const where = nodeName === undefined ? "" : ` on ${nodeName}`;
    return `  ${paint("red", check)} at ${formatDuration(atMs)}${where}: ${detail.replaceAll("\n", "\n  ")}`;
  });
  const more = result.violations.length - lines.length;
  if (more > 0) lines.push(`  and ${plural(more, "more violation")}`);
  const [first] = result.violations;
  if (first !== undefined && !result.ok) lines.push(`  repeat with: ${first.repro}`);
  return lines;
}

function storyLines({ story = [] }: TaskResult): string[] {
  return story.map((line) => `  ${escapeForTerminal(line)}`);
}

function replayLines({ story, trace }: TaskResult): string[] {
  if (story === undefined) return [];
  return trace === undefined
    ? ["  to watch it: add --trace FILE, and then run patina replay FILE"]
    : [`  to watch it: patina replay ${shellWord(trace)}`];
}

function trafficText(result: RunResult): string {
  const total = `${formatCount(result.messages)} (${formatBytes(result.bytes)})`;
  if (result.ownProtocol === true) return total;
  const planes = Object.entries(result.planes).map(
    ([plane, { messages, bytes }]) => `${plane} ${formatCount(messages)} (${formatBytes(bytes)})`,
  );
  return `${total}: ${planes.join(", ")}`;
}

function faultsText(faults: Readonly<Record<string, number>>): string {
  return countsText(faults) || "none";
}

function failedRuns({ failedByKind = {} }: SweepReport): number {
  return Object.values(failedByKind).reduce((a, b) => a + b, 0);
}

function searchLines({ search }: SweepReport): string[] {
  if (search === undefined || search.situations === 0) return [];
  const { situations, branched, lately = 0, runsSinceNew } = search;
  const news =
    lately > 0
      ? `${formatCount(lately)} of them only in the last tenth of the runs`
      : `none new for ${plural(runsSinceNew ?? 0, "run")}`;
  return [
    `${plural(situations, "situation")} reached${runsSinceNew === undefined ? "" : `, ${news}`}`,
    ...(branched === 0 ? [] : [`${plural(branched, "run")} branched from earlier ones`]),
  ];
}

export function sweepVerdict(report: SweepReport, paint: Paint): string {
  const failed = failedRuns(report);
  const shard =
    report.shard === undefined ? "" : ` (shard ${report.shard.index} of ${report.shard.of})`;
  const isUntested =
    report.shard === undefined && failingReasons(report.untested ?? {}, report.runs).length > 0;
  const never = report.shard === undefined ? neverHappened(report) : [];
  const found =
    (failed === 0 ? "none failed" : `${formatCount(failed)} failed`) +
    (report.interrupted === true ? "; interrupted" : "") +
    (isUntested ? "; too many runs tested nothing" : "") +
    (never.length === 0 ? "" : `; never happened: ${never.join(", ")}`);
  const nodes = report.nodes === "default" ? "" : ` of ${report.nodes} nodes`;
  return `${mark(report.ok, paint)} ${report.scenario}: ${plural(report.runs, "run")}${nodes}${shard}, ${found}`;
}

/** A sweep: the verdict, what was injected, and each failed run with the line that repeats it. */
export function sweepText(report: SweepReport, paint: Paint): string[] {
  const { convergedAfterMs: after, unsettled = 0 } = report;
  const leftOut =
    unsettled === 0 ? "" : `; never in ${plural(unsettled, "run")}, which these times leave out`;
  const kinds = Object.entries(report.failedByKind ?? {})
    .sort(([, a], [, b]) => b - a)
    .slice(0, maxListed)
    .map(([kind, runs]) => `${formatCount(runs)} × ${kind.split("\n")[0]}`);
  const lines = [
    sweepVerdict(report, paint),
    ...facts(
      [
        ["seeds", `derived from ${report.seed}: run 1 is --seed ${report.seed}/1, and so on`],
        ["time", `${formatDuration(report.virtualMs)} virtual in ${formatDuration(report.wallMs)}`],
        [
          "agreement",
          after === null
            ? "never"
            : `after ${formatDuration(after.median)} (median), ${formatDuration(after.p99)} ` +
              `(99th percentile), ${formatDuration(after.worst)} at worst (run ` +
              `${after.worstRun})${leftOut}`,
        ],
        ["writes", `${ackedText(report.writes)}, ${formatCount(report.writes.lost)} lost`],
        ...sweepFacts(report, paint),
        ["messages", `${formatCount(report.messages)} (${formatBytes(report.bytes)})`],
        ["faults", faultsText(report.faults)],
        ...listed("search", searchLines(report)),
        ...listed("failures", kinds),
      ],
      report,
    ),
  ];
  return [...lines, ...failedLines(eachKindFirst(report.failed), report.failed.length, paint)];
}

/** Lists the first few failed runs from `some`, out of `count` in all. `where` returns text to put after a run's number. */
export function failedLines(
  some: readonly TaskResult[],
  count: number,
  paint: Paint,
  where: (result: TaskResult) => string = () => "",
): string[] {
  const shown = some.slice(0, maxListed);
  const lines = shown.flatMap((result, i) => [
    `run ${result.run}${where(result)}: ${verdict(result, paint)}`,
    ...doublecheckLines(result, paint),
    ...(i === 0 ? storyLines(result) : []),
    ...violationLines(result, paint),
    ...(result.repro === undefined ? [] : [`  repeat with: ${result.repro}`]),
    ...(i === 0 || result.trace !== undefined ? replayLines(result) : []),
  ]);
  const more = count - shown.length;
  return more === 0
    ? lines
    : [...lines, `and ${plural(more, "more failed run")}; --json lists them all`];
}

function facts(
  rows: readonly (readonly [string, string])[],
  of: RunResult | SweepReport,
): string[] {
  const shown = of.ownProtocol === true ? ownFacts(rows, of) : rows;
  return formatTable(shown).map((line) => `  ${line}`);
}
