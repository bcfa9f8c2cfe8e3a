/** Finds the lines of a user's merge policies that a test never ran, by V8's block coverage. */
import { randomUUID } from "node:crypto";
import { realpathSync } from "node:fs";
import type { Profiler } from "node:inspector";
import { Session } from "node:inspector/promises";
import { registerHooks } from "node:module";
import { dirname, relative } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { CustomPolicies } from "../../../core/crdt/custom-policy.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import { hookUserImports } from "../../engine/config/user-module.ts";
import type { Lines } from "../../lab/run/protocol-files.ts";
import { readSource } from "../../lab/loader/source.ts";
import { unreachedLines } from "../../lab/loader/unreached.ts";

/** Marks the URLs of the files that are loaded again. */
const query = "?counted";

/** Runs `test` on the policies of the module at `path`. Call once for a module. */
export async function withPolicyCoverage<T>(
  path: string,
  test: (policies: CustomPolicies) => Promise<T>,
): Promise<{ readonly result: T; readonly unreached: Lines }> {
  const file = realpathSync(path);
  const session = new Session();
  session.connect();
  try {
    await session.post("Profiler.enable");
    await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
    const { module, urls } = await loadAgain(file);
    // Resets the counts: what runs only while the module loads is no part of a policy.
    await session.post("Profiler.takePreciseCoverage");
    const result = await test(module.policies ?? {});
    const unreached: Record<string, number[]> = {};
    for (const { url, functions } of (await session.post("Profiler.takePreciseCoverage")).result) {
      if (!urls.has(url)) continue;
      const lines = unreachedLines(readSource(url), withinCalled(functions));
      if (lines.length > 0) unreached[relative(dirname(file), fileURLToPath(url))] = lines;
    }
    return { result, unreached };
  } finally {
    session.disconnect();
  }
}

/** V8 counts only in code that it compiles from now on, so the file and its relative imports get new URLs. */
async function loadAgain(file: string): Promise<{ module: SimModule; urls: Set<string> }> {
  const urls = new Set<string>();
  const entry = pathToFileURL(file).href;
  const usual = hookUserImports(() => {});
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const found = next(specifier, context);
      const isOwn =
        specifier === entry || (urls.has(context.parentURL ?? "") && specifier.startsWith("."));
      return isOwn ? { ...found, url: found.url + query } : found;
    },
    load(url, context, next) {
      const loaded = next(url, context);
      if (!url.endsWith(query) || !loaded.format?.startsWith("module")) return loaded;
      const source =
        typeof loaded.source === "string" ? loaded.source : new TextDecoder().decode(loaded.source);
      urls.add(url);
      // A unique comment makes V8 compile the file again: code from its compile cache has no coverage counters.
      return { ...loaded, source: `${source}\n// ${randomUUID()}` };
    },
  });
  try {
    return { module: ((await import(entry)) as { default: SimModule }).default, urls };
  } finally {
    hooks.deregister();
    usual.deregister();
  }
}

/** Leaves out the module's other functions, such as its clients. If a helper never ran, the line that calls it is listed. */
function withinCalled(
  functions: readonly Profiler.FunctionCoverage[],
): Profiler.FunctionCoverage[] {
  const wholeOf = ({ ranges }: Profiler.FunctionCoverage) => ranges[0] as Profiler.CoverageRange;
  const called = functions.map(wholeOf).filter(({ count }) => count > 0);
  return functions.filter((one) => {
    const { startOffset, endOffset } = wholeOf(one);
    return called.some((outer) => outer.startOffset <= startOffset && endOffset <= outer.endOffset);
  });
}
