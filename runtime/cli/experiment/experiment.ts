/** `patina experiment`: list, run, merge, render. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Experiment, Size } from "../../../experiments/framework/experiment.ts";
import {
  publishedFolder,
  readResults,
  writeGathered,
  writeResults,
} from "../../../experiments/framework/folder.ts";
import {
  experimentNames,
  loadAll,
  loadExperiment,
} from "../../../experiments/framework/registry.ts";
import {
  recomputed,
  type Results,
  resultsOf,
  type Shard,
} from "../../../experiments/framework/results.ts";
import { nearest } from "../../../core/base/nearest.ts";
import { type ExitCode, exitCodes, orUsageError, usageError } from "../common/exit-codes.ts";
import { formatTable } from "../common/table.ts";
import { mergeShards, readShard } from "./experiment-merge.ts";
import { runCells } from "./experiment-run.ts";
import { programSource } from "./experiment-source.ts";
import { formatDuration } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";

export interface RunFlags {
  readonly quick?: true;
  readonly seed: string;
  readonly jobs?: number;
  readonly shard?: readonly [shard: number, of: number];
  readonly out?: string;
  readonly json?: true;
}

export type OutFlags = Pick<RunFlags, "out" | "json">;

export async function listExperiments(
  flags: { readonly json?: true },
  terminal: Terminal,
): Promise<ExitCode> {
  const list = (await loadAll()).map((experiment) => ({
    name: experiment.name,
    title: experiment.title,
    question: experiment.question,
    cells: experiment.cells("full", "1").length,
  }));
  if (flags.json === true) {
    terminal.print(JSON.stringify(list));
    return exitCodes.ok;
  }
  const rows = list.map(({ name, cells, question }) => [name, String(cells), question]);
  const table = [["name", "cells", "question"], ...rows];
  for (const line of formatTable(table, ["left", "right", "left"])) terminal.print(line);
  return exitCodes.ok;
}

/** @throws CliError (exit 2): an unknown name, a folder that cannot be written. */
export async function runExperiments(
  word: string,
  flags: RunFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const experiments = await selectExperiments(word);
  // A quick run is a trial: it writes results only with --out.
  const folder =
    flags.out ?? (flags.quick === true || flags.shard !== undefined ? null : publishedFolder);
  if (folder !== null) makeFolder(folder);
  // Loaded before the cells run, so that a source file edited meanwhile cannot break the pages.
  const all = folder === null || flags.shard !== undefined ? null : await loadAll();
  const size: Size = flags.quick === true ? "quick" : "full";
  const source = programSource();
  let ok = true;
  for (const experiment of experiments) {
    const plan = { experiment: experiment.name, size, seed: flags.seed };
    terminal.talk(terminal.paintTalk("dim", `${experiment.title}: ${experiment.question}`));
    const startedMs = performance.now();
    const shard = flags.shard ?? null;
    const jobs = flags.jobs ?? null;
    const done = await runCells({ experiment, plan, shard, jobs }, terminal);
    if (shard !== null) {
      const part: Shard = {
        ...plan,
        ...source,
        shard: { index: shard[0], of: shard[1], node: process.version },
        done: done.toSorted((a, b) => a.index - b.index),
      };
      writeShard(part, flags, terminal);
      continue;
    }
    const results = resultsOf(experiment, plan, done, { ...source, node: process.version });
    if (folder !== null) writeResults(folder, experiment, results);
    printResults(experiment, results, folder, flags, terminal);
    terminal.talk(
      terminal.paintTalk("dim", `took ${formatDuration(performance.now() - startedMs)}`),
    );
    ok &&= results.claims.every(({ holds }) => holds);
  }
  if (folder !== null && all !== null) refreshOverview(folder, all, terminal);
  return ok ? exitCodes.ok : exitCodes.failure;
}

/** @throws CliError (exit 2) if a file is not a shard, or the shards are from different runs. */
export async function mergeExperiments(
  files: readonly string[],
  flags: OutFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const parts = files.map((file) => ({ file, shard: readShard(file) }));
  const first = parts[0] as (typeof parts)[number];
  const [experiment] = await selectExperiments(first.shard.experiment);
  const results = mergeShards(experiment as Experiment, parts);
  const folder = flags.out ?? (results.size === "quick" ? null : publishedFolder);
  if (folder !== null) {
    makeFolder(folder);
    writeResults(folder, experiment as Experiment, results);
    refreshOverview(folder, await loadAll(), terminal);
  }
  printResults(experiment as Experiment, results, folder, flags, terminal);
  return results.claims.every(({ holds }) => holds) ? exitCodes.ok : exitCodes.failure;
}

/** Rebuilds pages, tables and plots from the stored results. @throws CliError (exit 2) when there are none. */
export async function renderExperiments(
  word: string,
  flags: OutFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const folder = flags.out ?? publishedFolder;
  let rendered = 0;
  for (const experiment of await selectExperiments(word)) {
    const results = resultsIn(folder, experiment.name);
    if (results === null) continue;
    writeResults(folder, experiment, recomputed(experiment, results));
    rendered++;
    terminal.talk(join(folder, experiment.name));
  }
  if (rendered === 0) {
    throw usageError(
      `${folder} holds no results of ${word}; create them with \`patina experiment run\``,
    );
  }
  writeGathered(folder, await loadAll());
  if (flags.json === true) terminal.print(JSON.stringify({ folder, rendered }));
  return exitCodes.ok;
}

function resultsIn(folder: string, name: string): Results | null {
  try {
    return readResults(folder, name);
  } catch (error) {
    throw usageError(
      `${(error as Error).message}; create them with \`patina experiment run ${name}\``,
    );
  }
}

async function selectExperiments(word: string): Promise<Experiment[]> {
  if (word === "all") return await loadAll();
  // The experiment's number alone is accepted too.
  const name = experimentNames.find(
    (each) => each === word || (/^\d+$/.test(word) && Number.parseInt(each, 10) === Number(word)),
  );
  if (name !== undefined) return [await loadExperiment(name)];
  const near = nearest(word, experimentNames);
  const hint = near === null ? "see `patina experiment list`" : `did you mean ${near}?`;
  throw usageError(`no such experiment: ${word}; ${hint}`);
}

/**
 * Rebuilds the overview pages. The results are already saved, so a failure, perhaps from another experiment, is only a
 * warning.
 */
function refreshOverview(folder: string, all: readonly Experiment[], terminal: Terminal): void {
  try {
    writeGathered(folder, all);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    terminal.complain(
      `README.md and report.html in ${folder} were not updated (${why}); regenerate them ` +
        "with `patina experiment render all`",
    );
  }
}

function makeFolder(folder: string): void {
  orUsageError(`--out: cannot write ${folder}`, () => mkdirSync(folder, { recursive: true }));
}

function writeShard(part: Shard, flags: RunFlags, terminal: Terminal): void {
  if (flags.json === true) terminal.print(JSON.stringify(part));
  const { index, of } = part.shard;
  const file = `${part.experiment}.shard-${index}-of-${of}.json`;
  // Shards are not results: without --out they go to the working directory.
  const path = join(flags.out ?? ".", file);
  if (flags.json === true && flags.out === undefined) return;
  writeFileSync(path, `${JSON.stringify(part)}\n`);
  const { length } = part.done;
  terminal.talk(`${path}: ${length} ${length === 1 ? "cell" : "cells"}`);
}

function printResults(
  experiment: Experiment,
  results: Results,
  folder: string | null,
  flags: OutFlags,
  terminal: Terminal,
): void {
  if (flags.json === true) {
    terminal.print(JSON.stringify(results));
    return;
  }
  terminal.print(terminal.paint("bold", experiment.title));
  for (const { text, holds } of results.claims) {
    terminal.print(
      "  " +
        `${holds ? terminal.paint("green", "✓") : terminal.paint("red", "✗ not confirmed:")} ${text}`,
    );
  }
  const { rows, run } = results;
  const took = `${rows.length} runs, ${formatDuration(run.cpuSeconds * 1000)} of CPU time`;
  terminal.print(
    `  ${took}${folder === null ? "" : `; ${join(folder, experiment.name, "README.md")}`}`,
  );
}
