/** The lines of a node's code that no simulated node has run, by V8's block coverage. */
import { globSync } from "node:fs";
import { type Profiler, Session } from "node:inspector";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { programFolder } from "../../../runtime/base/program-folder.ts";
import { readSource } from "../../../runtime/lab/loader/source.ts";
import { judgedOffsets, unreachedLines } from "../../../runtime/lab/loader/unreached.ts";
import { compiledSuffix, rewrite } from "../../../runtime/lab/os/program/compile.ts";

export type Scripts = readonly Profiler.ScriptCoverage[];

export interface FileCoverage {
  readonly path: string;
  /** How many lines have code. Types, imports and `throw` statements do not count. */
  readonly lines: number;
  readonly unreached: readonly number[];
}

/** Call before the first run. Returns the function that ends the count. */
export function startCoverage(): () => Scripts {
  const session = new Session();
  session.connect();
  session.post("Profiler.enable");
  session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
  return () => {
    let scripts: Scripts = [];
    session.post("Profiler.takePreciseCoverage", (_error, { result }) => {
      scripts = result.filter(({ url }) => url.endsWith(compiledSuffix));
    });
    session.disconnect();
    return scripts;
  };
}

/** @param scripts of all threads */
export function coverageOf(folder: string, scripts: Scripts): FileCoverage[] {
  const byUrl = Map.groupBy(scripts, ({ url }) => url);
  const paths = globSync(`${folder}/**/*.ts`, { cwd: programFolder, exclude: ["**/*.d.ts"] });
  return paths.sort().map((path) => {
    const source = readSource(pathToFileURL(join(programFolder, path)).href);
    const { offsetOf } = rewrite(source);
    const imports = source.tree.body.findLast(({ type }) => type === "ImportDeclaration");
    const ranges = [{ startOffset: imports?.end ?? 0, endOffset: source.text.length, count: 0 }];
    const withWords = judgedOffsets(source);
    const nothingRan = [{ functionName: "", isBlockCoverage: true, ranges }];
    const all = unreachedLines(source, nothingRan).filter((line) => withWords.has(line));
    const missed = (byUrl.get(source.url + compiledSuffix) ?? []).map(
      ({ functions }) => new Set(unreachedLines(source, functions, offsetOf)),
    );
    const unreached = all.filter((line) => missed.every((lines) => lines.has(line)));
    return { path, lines: all.length, unreached };
  });
}
