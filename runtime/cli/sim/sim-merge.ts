/** `patina sim merge`: combines the shards of one sweep (a scenario run with many seeds) into a single report. */
import { statSync } from "node:fs";
import { type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { readJsonFile } from "../common/json-file.ts";
import { mergeFolders } from "./search/merge-folders.ts";
import { type PlotFlags, plotOptionsOf } from "./plot-options.ts";
import { checkPlotFlags, checkStudyFiles, type SimFlags } from "./sim-options.ts";
import { sweepText } from "./sim-text.ts";
import { mergeStudies, printStudy } from "./study.ts";
import { isShardReport, mergeReports, type SweepReport } from "./sweep-report.ts";
import { resultJson } from "./result-json.ts";
import type { Terminal } from "../common/terminal.ts";

/** @throws CliError (exit 2) if a file is missing or is not a shard, or the shards are from different sweeps. */
export function mergeCommand(
  files: readonly string[],
  flags: Pick<SimFlags, "json" | "csv" | "measure"> & PlotFlags,
  terminal: Terminal,
): ExitCode {
  checkPlotFlags(flags);
  if (files.every((file) => statSync(file, { throwIfNoEntry: false })?.isDirectory()))
    return printSearches(files, flags, terminal);
  const parts = files.map((file) => ({ file, report: readReport(file) }));
  const merged = mergeReports(parts);
  const { csv = null, plot = null, measure } = flags;
  if (parts.some(({ report }) => "study" in report) || (csv ?? plot ?? measure) !== undefined) {
    checkStudyFiles({ csv, plot });
    const study = mergeStudies(merged, parts, measure);
    const look = plotOptionsOf(flags, study.study);
    printStudy(study, { csv, plot, look }, flags.json === true, terminal);
  } else if (flags.json === true) terminal.print(resultJson(merged));
  else for (const line of sweepText(merged, terminal.paint)) terminal.print(line);
  return merged.ok ? exitCodes.ok : exitCodes.failure;
}

function printSearches(
  folders: readonly string[],
  { json, csv, plot, measure }: Pick<SimFlags, "json" | "csv" | "plot" | "measure">,
  terminal: Terminal,
): ExitCode {
  if ((csv ?? plot ?? measure) !== undefined)
    throw usageError("--csv, --plot and --measure need the shards of a study, not folders");
  const searches = mergeFolders(folders);
  for (const { files, report } of searches) {
    for (const file of files) terminal.talk(`${file}, of ${statSync(file).mtime.toISOString()}`);
    if (json === true) terminal.print(resultJson(report));
    else for (const line of sweepText(report, terminal.paint)) terminal.print(line);
  }
  return searches.every(({ report }) => report.ok) ? exitCodes.ok : exitCodes.failure;
}

function readReport(file: string): SweepReport {
  const json = readJsonFile(
    file,
    "not one JSON object, as `patina sim … --shard I/N --json` prints",
  );
  if (typeof json === "object" && json !== null && "corpus" in json)
    throw usageError(`${file}: a file of --corpus; name its folder instead`);
  if (!isShardReport(json))
    throw usageError(
      `${file}: not the result of a shard (patina sim … --runs K --shard I/N --json)`,
    );
  return json;
}
