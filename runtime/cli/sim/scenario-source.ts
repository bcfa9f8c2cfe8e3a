/**
 * Turns a command-line argument, a built-in name or a path, into a scenario with a given number of nodes. A source
 * survives structured cloning, so that every thread of a sweep can build its own scenario.
 */
import { statSync } from "node:fs";
import { dirname } from "node:path";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { drawScenario, randomSchemas } from "../../../sim/random-schema/scenario.ts";
import { faultsShare, swarm, swarmScenario } from "../../../sim/built-in/swarm.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { parseScenarioText } from "../../../sim/scenario/parse.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { buildScenario, findBuiltIn, suggestScenario } from "../../../sim/built-in/built-in.ts";
import { readText } from "../../engine/config/read-text.ts";
import { type Changes, ScenarioBase } from "../../lab/study/change.ts";
import { cellText } from "../../lab/study/design.ts";
import { CliError, exitCodes, orUsageError, usageError } from "../common/exit-codes.ts";
import { programFaults, programFaultsScenario } from "../../../sim/built-in/program-faults.ts";
import { sickHosts, sickHostsScenario } from "../../../sim/built-in/sick-hosts.ts";

/** `set` has the values that replace the scenario's. */
export type ScenarioSource = Origin & { readonly set?: Changes };

type Origin =
  | { readonly kind: "builtIn"; readonly name: string }
  /** A built-in scenario that is generated from each seed. */
  | { readonly kind: "drawn"; readonly name: string }
  | {
      readonly kind: "file";
      /** The path as the user typed it, for the command that repeats the run. */
      readonly path: string;
      readonly text: string;
      /** The scenario's name in error messages. */
      readonly title: string;
    };

type Draw = (seed: string, nodes?: number) => Scenario;

export const draws = new Map<string, Draw>([
  [randomSchemas.name, drawScenario],
  [swarm.name, swarmScenario],
  [sickHosts.name, sickHostsScenario],
  [programFaults.name, programFaultsScenario],
]);

/** The minimum and maximum number of nodes; null for the scenario's own number. */
export type NodeRange = readonly [least: number, most: number] | null;

/** @throws CliError (exit 2) for an unknown name or a missing file. */
export function openScenario(word: string): ScenarioSource {
  if (findBuiltIn(word) !== null) return { kind: "builtIn", name: word };
  if (draws.has(word)) return { kind: "drawn", name: word };
  if (word.startsWith(inCommand))
    return { kind: "file", path: word, text: textOf(word), title: "scenario" };
  const looksLikePath = /[/\\]|\.json$/.test(word);
  if (!looksLikePath && statSync(word, { throwIfNoEntry: false })?.isFile() !== true) {
    const near = suggestScenario(word);
    const remedy =
      near === null ? "see `patina sim --list` for the built-in ones" : `did you mean ${near}?`;
    throw usageError(`unknown scenario ${word}: ${remedy}`);
  }
  const text = orUsageError(`cannot read ${word}`, () => readText(word));
  return { kind: "file", path: word, text, title: word };
}

/** The prefix of a scenario given inline as JSON, percent-encoded or not. */
const inCommand = "json:";

function textOf(word: string): string {
  const text = word.slice(inCommand.length);
  if (text.trimStart().startsWith("{")) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    throw usageError("the scenario after json: is neither JSON nor percent-encoded JSON");
  }
}

/** The scenario's name or path, for the command that repeats the run. */
export function sourceName(source: ScenarioSource): string {
  return source.kind === "file" ? source.path : source.name;
}

/**
 * Builds the scenario for `nodes` nodes, or for its own number. `seed` matters only for generated scenarios.
 * @throws CliError: a file that is not valid (exit 3), a number of nodes or a value that does not fit (exit 2).
 */
export function resolveScenario(
  source: ScenarioSource,
  nodes: number | null,
  seed: string,
): Scenario {
  const { set = {} } = source;
  if (source.kind === "file") {
    return changed(baseOf(source), nodes === null ? set : { nodes, ...set });
  }
  const isPlain = Object.keys(set).length === 0;
  if (source.kind === "drawn") {
    const draw = draws.get(source.name) as Draw;
    const drawn = withNodes(nodes, () => draw(seed, nodes ?? undefined));
    const { durationMs } = set;
    const isResized = source.name === swarm.name && typeof durationMs === "number";
    const all = isResized ? { "faults.0.toMs": faultsShare * durationMs, ...set } : set;
    return isPlain ? drawn : changed(new ScenarioBase(drawn, source.name), all);
  }
  const builtIn = findBuiltIn(source.name);
  if (builtIn === null) throw usageError(`unknown scenario ${source.name}`);
  const count = nodes ?? builtIn.nodes;
  const scenario = withNodes(nodes, () => buildScenario(builtIn, count));
  if (isPlain) return scenario;
  const { name, summary } = builtIn;
  const file = { nodes: count, ...builtIn.build(count), name, summary };
  return changed(new ScenarioBase(file, name), set);
}

/** Parsed scenarios, cached by path and text, so that a thread reads a latency matrix only once. */
const bases = new Map<string, ScenarioBase>();

function baseOf({ path, text, title }: Extract<Origin, { kind: "file" }>): ScenarioBase {
  const key = `${path}\n${text}`;
  try {
    const folder = path.startsWith(inCommand) ? "." : dirname(path);
    return getOrAdd(bases, key, () => new ScenarioBase(JSON.parse(text), title, folder));
  } catch (error) {
    if (error instanceof ScenarioError) throw new CliError(exitCodes.configuration, error.message);
    if (/\.[cm]?[jt]s$/.test(path)) {
      const why = `${title} is a module, not a scenario; run it with --use ${title}`;
      throw new CliError(exitCodes.configuration, why);
    }
    const parsed = parseScenarioText(text, title);
    throw parsed.ok ? error : new CliError(exitCodes.configuration, parsed.error);
  }
}

function changed(base: ScenarioBase, changes: Changes): Scenario {
  try {
    return base.with(changes);
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    const { nodes, ...others } = changes;
    const isAlone = typeof nodes === "number" && Object.keys(others).length === 0;
    const what = isAlone ? `--nodes ${nodes}` : cellText(changes);
    const remedy =
      error.path?.includes(".groups[") === true ? "; groups may be shares: [0.5, 0.5]" : "";
    throw usageError(`${what} does not fit: ${error.message}${remedy}`);
  }
}

function withNodes(nodes: number | null, build: () => Scenario): Scenario {
  try {
    return build();
  } catch (error) {
    if (error instanceof RangeError) throw usageError(`--nodes ${nodes}: ${error.message}`);
    throw error;
  }
}

/** How many nodes the run with this seed takes: the same for the same seed, evenly spread over seeds. */
export function nodesOfSeed(range: NodeRange, seed: string): number | null {
  if (range === null) return null;
  const [least, most] = range;
  return least === most
    ? least
    : least +
        createRng(seed)
          .fork("nodes")
          .below(most - least + 1);
}
