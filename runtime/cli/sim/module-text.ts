/** Formats the part of `patina sim`'s report about SQL errors and the user's module: calls, metrics, warnings and coverage. */
import { reasonTexts, type Untested, type UntestedCounts } from "../../../sim/measure/untested.ts";
import type {
  CallCounts,
  OperationCounts,
  RunResult,
  WorkloadReport,
} from "../../../sim/measure/result.ts";
import { isMistake } from "../../../sim/measure/sql-errors.ts";
import { neverSeen } from "../../../sim/module/outcomes.ts";
import { escapeForTerminal } from "../../engine/observe/terminal-escape.ts";
import { formatCount, formatDuration, plural } from "../common/format.ts";
import type { Paint } from "../common/terminal.ts";
import { detectionLines, type Detections, detectionWarnings } from "./detection-text.ts";
import { lastingLines } from "./lasting-tally.ts";
import type { ModuleTotals } from "./module-tally.ts";

type Fact = readonly [name: string, text: string];

const maxErrors = 5;

export function runFacts(result: RunResult & Pick<ModuleTotals, "lasting">, paint: Paint): Fact[] {
  const {
    calls,
    filtered,
    sometimes = {},
    metrics = {},
    workload,
    untested,
    warnings = [],
  } = result;
  const others = warnings.filter((text) => !Object.values(untested ?? {}).includes(text));
  const facts: Fact[] = [];
  if (workload !== undefined) facts.push(...workloadFacts(workload));
  else if (calls !== undefined) facts.push(["calls", callsText(calls) + timesText(calls)]);
  if (result.stretchMs !== undefined)
    facts.push(["stretched", `to outlast a timeout of ${formatDuration(result.stretchMs)}`]);
  if (filtered !== undefined) facts.push(["filtered", countsText(filtered)]);
  return [
    ...facts,
    ...detectionFacts(result, paint),
    ...listed("lasting", lastingLines(result.lasting, paint)),
    ...untestedFacts(untested, paint),
    ...listed(
      "warning",
      others.map((text) => paint("yellow", escapeForTerminal(text))),
    ),
    ...idleFilterFacts(result, paint),
    ...errorFacts(result, paint),
    ...listed(
      "sometimes",
      Object.entries(sometimes).map(([name, is]) => `${name}: ${is ? "yes" : "not in this run"}`),
    ),
    ...listed(
      "metrics",
      Object.entries(metrics).map(([name, value]) => `${name}: ${numberText(value)}`),
    ),
  ];
}

export function sweepFacts(totals: ModuleTotals, paint: Paint): Fact[] {
  const { calls, sometimes = {}, metrics = {}, workload = {}, warned = {} } = totals;
  const hasWorkload = totals.workload !== undefined;
  return [
    ...listed(
      "calls",
      calls === undefined ? [] : [callsText(calls) + (hasWorkload ? " or redirected" : "")],
    ),
    ...detectionFacts(totals, paint),
    ...idleFilterFacts(totals, paint),
    ...errorFacts(totals, paint),
    ...listed(
      "sometimes",
      Object.entries(sometimes).map(
        ([name, runs]) =>
          `${name}: ${runs === 0 ? paint("red", "never") : `in ${plural(runs, "run")}`}`,
      ),
    ),
    ...listed("never seen", neverSeen(totals.outcomes)),
    ...listed("metrics", summaryLines(metrics)),
    ...listed("workload", summaryLines(workload)),
    ...listed("", hasWorkload ? ["times leave out calls that failed or timed out"] : []),
    ...listed(
      "warning",
      Object.entries(warned).map(([text, runs]) =>
        paint("yellow", `in ${plural(runs, "run")}: ${escapeForTerminal(text)}`),
      ),
    ),
    ...listed("lasting", lastingLines(totals.lasting, paint)),
    ...untestedFacts(totals.untested, paint),
    ...reachFacts(totals, paint),
  ];
}

function reachFacts(
  { timers = {}, stretched, unreachedLines = {} }: ModuleTotals,
  paint: Paint,
): Fact[] {
  const idle = Object.entries(timers)
    .filter(([, { fired }]) => fired === 0)
    .map(
      ([name, { longestMs }]) =>
        `timer "${escapeForTerminal(name)}" (${formatDuration(longestMs)}) never fired`,
    );
  const missed = Object.entries(unreachedLines)
    .filter(([, lines]) => lines.length > 0)
    .map(([file, lines]) => `${file}:${rangesText(lines)} never ran`);
  const long =
    stretched &&
    `${plural(stretched.runs, "run")}, to outlast timeouts of up to ${formatDuration(stretched.longestMs)}`;
  return [
    ...listed("stretched", long === undefined ? [] : [long]),
    ...listed(
      "unreached",
      [...idle, ...missed].map((line) => paint("yellow", line)),
    ),
  ];
}

/** Such as "3, 7-9". */
export function rangesText(lines: readonly number[]): string {
  const firsts = lines.filter((line, i) => lines[i - 1] !== line - 1);
  const lasts = lines.filter((line, i) => lines[i + 1] !== line + 1);
  return firsts.map((first, i) => (first === lasts[i] ? first : `${first}-${lasts[i]}`)).join(", ");
}

function summaryLines(summaries: NonNullable<ModuleTotals["metrics"]>): string[] {
  return Object.entries(summaries).map(([name, all]) => {
    if (all === null) return `${name}: none`;
    const leftOut = all.leftOut === undefined ? "" : `; no value in ${plural(all.leftOut, "run")}`;
    return `${name}: median ${numberText(all.median)}, from ${numberText(all.least)} to ${numberText(all.most)}${leftOut}`;
  });
}

function workloadFacts({ name, availability, messagesPerOp, stable, ops }: WorkloadReport): Fact[] {
  const share = availability === null ? "none" : `${Math.floor(availability * 1000) / 10} %`;
  const cost = !messagesPerOp ? "" : `, ${messagesPerOp.toFixed(1)} messages per successful call`;
  const lines = Object.entries(ops).map(([op, counts]) => {
    const { made, ok, redirected } = counts;
    const ends = { ok, ...(redirected > 0 && { redirected }), failed: made - ok - redirected };
    return `${op}: ${countsText(ends)}${timesText(counts)}`;
  });
  const { medianMs = null, maxMs = null } = stable ?? {};
  if (medianMs !== null && maxMs !== null)
    lines.push(
      `in every read after ${formatDuration(medianMs)} (median), ${formatDuration(maxMs)} at worst`,
    );
  return listed("workload", [`${name}: availability ${share}${cost}`, ...lines]);
}

function timesText({ made, ok, medianMs, p99Ms }: CallCounts | OperationCounts): string {
  if (medianMs === null || p99Ms === null) return "";
  const of = ok === made ? "" : ` (of the ${formatCount(ok)} ok only)`;
  return `; median ${formatDuration(medianMs)}, 99th percentile ${formatDuration(p99Ms)}${of}`;
}

/** @param untested the reasons why runs were vacuous: texts for a single run, or counts for a sweep (many runs) */
function untestedFacts(untested: Untested | UntestedCounts | undefined, paint: Paint): Fact[] {
  if (untested === undefined) return [];
  const lines = Object.entries<string | number>(untested).map(([reason, found]) =>
    typeof found === "string"
      ? escapeForTerminal(found)
      : `in ${plural(found, "run")}: ${reasonTexts[reason as keyof Untested]}`,
  );
  const remedy = `if that is intended: --set 'expect.allow=${JSON.stringify(Object.keys(untested))}'`;
  return listed("untested", [...lines.map((line) => paint("yellow", line)), remedy]);
}

/** The summary for a module's own protocol, which omits the facts about Patina's data. */
export function ownFacts(
  facts: readonly Fact[],
  of: { readonly convergedAfterMs: unknown },
): Fact[] {
  return facts.flatMap(([name, text]): Fact[] => {
    if (name === "agreement") return of.convergedAfterMs === null ? [] : [["settled", text]];
    return name === "writes" || name === "state hash" ? [] : [[name, text]];
  });
}

function detectionFacts(detections: Detections, paint: Paint): Fact[] {
  const warnings = detectionWarnings(detections).map((text) => paint("yellow", text));
  return [...listed("detector", detectionLines(detections)), ...listed("warning", warnings)];
}

function idleFilterFacts(
  { filteredBy = {} }: Pick<ModuleTotals, "filteredBy">,
  paint: Paint,
): Fact[] {
  const idle = Object.keys(filteredBy).filter((name) => filteredBy[name] === 0);
  const warning = (name: string): string =>
    paint(
      "yellow",
      `filters.${name} acted on no message; check the kind and the nodes that it looks for`,
    );
  return listed("warning", idle.map(warning));
}

/** SQL errors come first: a property may hold only because its SQL never ran. */
function errorFacts({ errors = [] }: Pick<ModuleTotals, "errors">, paint: Paint): Fact[] {
  const sorted = errors.toSorted(
    (a, b) => Number(isMistake(b.code)) - Number(isMistake(a.code)) || b.count - a.count,
  );
  const lines = sorted.slice(0, maxErrors).map(({ error, code, count }) => {
    const line = `${formatCount(count)} × ${escapeForTerminal(error)}`;
    return isMistake(code) ? paint("red", line) : line;
  });
  const more = errors.length - lines.length;
  return listed("errors", more === 0 ? lines : [...lines, `and ${more} more in --json`]);
}

function callsText({ made, ok, failed, unanswered }: NonNullable<ModuleTotals["calls"]>): string {
  return `${formatCount(made)}: ${countsText({ ok, ...(unanswered > 0 && { unanswered }), failed })}`;
}

export function countsText(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([name, count]) => `${formatCount(count)} ${name}`)
    .join(", ");
}

function numberText(value: number | null): string {
  if (value === null) return "none";
  return String(Number.isInteger(value) ? value : Number(value.toPrecision(6)));
}

export function listed(name: string, lines: readonly string[]): Fact[] {
  return lines.map((line, i) => [i === 0 ? name : "", line]);
}
