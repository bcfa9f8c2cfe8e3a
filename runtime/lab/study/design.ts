/** Defines what a study (a sweep of simulated runs over combinations of values) runs and measures, and validates it up front. */
import { noDrops } from "../../../sim/network/traffic.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import { readArray, readOneOf, ScenarioError, show } from "../../../sim/scenario/json-reader.ts";
import { type Changes, pathOf } from "./change.ts";

export interface StudyDesign {
  /** The values of each key. Every combination is a cell; the last key changes fastest. */
  readonly vary: Readonly<Record<string, readonly unknown[]>>;
  /** Runs per cell. */
  readonly runs: number;
  /** All measured columns. */
  readonly columns: readonly string[];
  /** The columns shown in the table and the plot. */
  readonly measures: readonly string[];
}

/**
 * One run of a study: the varied keys, `run` (from 1, across all cells), `seed`, and the measures; null where a run has
 * none.
 */
export type StudyRow = Readonly<Record<string, unknown>>;

const workloadColumns =
  "made ok redirected availability medianMs p99Ms maxMs messagesPerOp stable.medianMs stable.p99Ms stable.maxMs";

/** The limit on runs in a study, because all rows are kept in memory. */
const maxRuns = 1_000_000;

/** @throws ScenarioError */
export function designOf(
  vary: StudyDesign["vary"],
  runs: number,
  measures: readonly string[] | undefined,
  ...modules: (SimModule | undefined)[]
): StudyDesign {
  let total = runs;
  for (const [key, values] of Object.entries(vary)) {
    const texts = readArray(values, key).map((value) => JSON.stringify(value));
    if (texts.length === 0) throw new ScenarioError(key, "has no values");
    if (!texts.every(Boolean)) throw new ScenarioError(key, "has a value that is not JSON");
    const twice = texts.find((text, i) => texts.indexOf(text) !== i);
    if (twice !== undefined) throw new ScenarioError(key, `has the value ${twice} twice`);
    total *= texts.length;
  }
  checkApart(Object.keys(vary));
  if (total > maxRuns)
    throw new ScenarioError("", `a study has at most ${maxRuns} runs in all, not ${total}`);
  const columns = [...new Set(modules.flatMap(columnsOf))];
  for (const name of readArray(measures ?? [], "measures")) readOneOf(name, "measure", columns);
  const usual =
    /^(convergedAfterMs|window\.bytesPerNodeSec|calls\.(failed|medianMs)|workload\.(availability|medianMs|messagesPerOp)|metrics\..*)$/;
  return { vary, runs, columns, measures: measures ?? columns.filter((name) => usual.test(name)) };
}

/** @throws ScenarioError if one key would overwrite another */
export function checkApart(keys: readonly string[]): void {
  const paths = keys.map((key) => `${pathOf(key).join(".")}.`);
  paths.forEach((path, i) => {
    const other = paths.findIndex((one, j) => j !== i && path.startsWith(one));
    if (other < 0 || (keys[other] === "nodes" && keys[i] !== "nodes")) return;
    const how = path === paths[other] ? "is given twice" : `is a part of ${show(keys[other])}`;
    throw new ScenarioError(keys[i] as string, `${how}; remove one of them`);
  });
}

export function cellsOf(vary: StudyDesign["vary"]): Changes[] {
  return Object.entries(vary).reduce<Changes[]>(
    (cells, [key, values]) =>
      cells.flatMap((cell) => values.map((one) => ({ ...cell, [key]: one }))),
    [{}],
  );
}

export function valueText(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

/** Formats a cell's values, such as "network.loss=0.1, nodes=30". */
export function cellText(cell: Changes): string {
  return Object.entries(cell)
    .map(([key, value]) => `${key}=${valueText(value)}`)
    .join(", ");
}

const detectionColumns =
  "crashes missed suspected.meanMs declared.meanMs declared.maxMs knownToAll.meanMs falseSuspicions falseDeaths unreachableDeaths";

/**
 * Each column is named by the path of its value in a run's result, except `violations` and
 * `partitions`, which are summed.
 */
function columnsOf(module: SimModule | undefined): string[] {
  const under = (prefix: string, names: string | object = {}): string[] =>
    (typeof names === "string" ? names.split(" ") : Object.keys(names)).map(
      (name) => `${prefix}.${name}`,
    );
  const ifAny = (names: object | undefined, columns: string[]) =>
    Object.keys(names ?? {}).length > 0 ? columns : [];
  const ofPatina = (columns: string[]) => (module?.protocol === undefined ? columns : []);
  const planes = ["swim", "gossip", "sync"].flatMap((name) =>
    under(`planes.${name}`, "messages bytes"),
  );
  return [
    ..."ok converged convergedAfterMs violations".split(" "),
    ...under("metrics", module?.metrics),
    ...under("sometimes", module?.sometimes),
    ...ifAny(module?.clients, under("calls", "made ok failed unanswered medianMs p99Ms")),
    ...under("workload", module?.workload && workloadColumns),
    ...ifAny(module?.filters, under("filtered", "dropped held delayed")),
    ...ofPatina(under("writes", "acked unchanged failed lost lostWithDisk")),
    ...ofPatina(under("partitions", "versionsApart rowsApart")),
    ...under("window", "messages bytes bytesPerNodeSec"),
    ...ofPatina(["window.writes", ...under("window.spread", "medianMs p99Ms maxMs")]),
    ...ifAny(module?.clients, under("window.calls", "made ok medianMs p99Ms maxMs")),
    ...ofPatina(planes.map((name) => `window.${name}`)),
    ..."messages bytes".split(" "),
    ...ofPatina(planes),
    ..."virtualMs events".split(" "),
    ...under("dropped", noDrops),
    "cpuMs",
    ...under("detection", module?.detector && detectionColumns),
  ];
}

export function rowOf(
  { columns }: StudyDesign,
  cell: Changes,
  run: number,
  result: RunResult & { readonly repro?: string },
): StudyRow {
  const most = (key: "versionsApart" | "rowsApart"): number =>
    Math.max(0, ...result.partitions.map((partition) => partition[key]));
  const plain = {
    ...result,
    violations: result.violations.length,
    writes: { unchanged: 0, ...result.writes },
    partitions: { versionsApart: most("versionsApart"), rowsApart: most("rowsApart") },
  };
  const valueOf = (name: string): unknown => {
    // A module's names may have dots.
    const path = /^(metrics|sometimes)\.(.*)$/s.exec(name)?.slice(1) ?? name.split(".");
    return path.reduce<unknown>((o, key) => (o as Changes | undefined)?.[key], plain) ?? null;
  };
  return {
    ...cell,
    ...("nodes" in cell ? {} : { nodes: result.nodes }),
    run,
    seed: result.seed,
    ...Object.fromEntries(columns.map((name) => [name, valueOf(name)])),
    traceHash: result.traceHash,
    broken: [...new Set(result.violations.map(({ check }) => check))].join(" ") || null,
    repro: result.ok ? null : (result.repro ?? result.violations[0]?.repro ?? null),
    ...Object.fromEntries(Object.entries(result.faults).map(([kind, n]) => [`faults.${kind}`, n])),
  };
}
