/** Loads the user's test module that `--use` names, once on each thread. */
import { hash } from "node:crypto";
import fs, { readFileSync, realpathSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename, dirname, extname, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { SimModule } from "../../../sim/module/api.ts";
import { readModule } from "../../../sim/module/read-module.ts";
import type { Tolerance } from "../../../sim/module/tolerance.ts";
import { describeError } from "../../../sim/protocol/user-code.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { readWorkloadOptions } from "../../../sim/workloads/read-workload.ts";
import { interceptOutsideCalls, watchOutsideCalls } from "../../lab/run/outside-calls.ts";
import { withProgramFiles } from "../../lab/whole/programs/program-files.ts";
import type { ProtocolFiles } from "../../lab/run/protocol-files.ts";
import { CliError, exitCodes, systemReason, usageError } from "../common/exit-codes.ts";
import { hookUserImports, loadError } from "../../engine/config/user-module.ts";
import type { RunPlan } from "./run-task.ts";

/** The names of the globals that exist before any module is loaded. */
const builtInGlobals = new Set(Object.getOwnPropertyNames(globalThis));

const loaded = new Map<string, Promise<SimModule>>();
/** For each module, maps the files that it imported or read while loading to their base names ("" for the module itself). */
const filesOf = new Map<string, Map<string, string>>();

/** The loaded modules that have code for nodes, such as a protocol, by path. */
export const protocols = new Map<string | null, ProtocolFiles>();

/** Hashes of the files of a loaded module. */
export function moduleFingerprint(path: string): string[] {
  return [...(filesOf.get(path) ?? [])]
    .filter(([file]) => fs.statSync(file, { throwIfNoEntry: false })?.isFile())
    .map(([file, name]) => `${name} ${hash("sha256", readFileSync(file))}`)
    .sort();
}

/** @throws CliError if the file does not exist (exit 2), or is not a valid module (exit 3) */
export async function moduleOf(
  plan: Pick<RunPlan, "use" | "program" | "workload" | "baseline" | "tolerates" | "doublecheck">,
): Promise<SimModule | undefined> {
  if (plan.program !== undefined)
    return withPrograms((await moduleOf({ ...plan, program: undefined })) ?? {}, plan.program);
  if (plan.use === null)
    return plan.workload === undefined ? undefined : withWorkload({}, plan.workload);
  interceptOutsideCalls();
  if (plan.doublecheck) watchOutsideCalls();
  if (!loaded.has(plan.use)) loaded.set(plan.use, load(plan.use));
  return planned(await (loaded.get(plan.use) as Promise<SimModule>), plan);
}

/** The module as `--workload`, `--baseline` and `--tolerates` change it. */
export function planned(
  whole: SimModule,
  plan: { readonly workload?: string; readonly baseline?: boolean; readonly tolerates?: Tolerance },
): SimModule {
  const { tolerates } = plan;
  const module =
    plan.baseline === true
      ? { workload: whole.workload, params: whole.params }
      : { ...whole, ...(tolerates && { tolerates }) };
  return plan.workload === undefined ? module : withWorkload(module, plan.workload);
}

/** @param commands the values of `--program`: a file, and then its arguments */
function withPrograms(module: SimModule, commands: readonly string[]): SimModule {
  const programs = { ...module.programs };
  for (const command of commands) {
    const [run = "", ...args] = fs.existsSync(command) ? [command] : command.trim().split(/\s+/);
    const stem = basename(run, extname(run));
    let name = stem;
    for (let copy = 2; Object.hasOwn(programs, name); copy++) name = `${stem}-${copy}`;
    programs[name] = { run, args };
  }
  try {
    return withProgramFiles(readModule({ ...module, programs }));
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    throw usageError(error.message.replace(/^programs\S*/, "--program:"));
  }
}

/** If the module names the same workload, its options stay. */
function withWorkload(module: SimModule, name: string): SimModule {
  const { workload, params = {} } = module;
  if (workload !== undefined && readWorkloadOptions(workload, params).name === name) return module;
  try {
    return readModule({ ...module, workload: name });
  } catch (error) {
    throw error instanceof ScenarioError ? usageError(`--${error.message}`) : error;
  }
}

async function load(path: string): Promise<SimModule> {
  const exported = await defaultExportOf(path, "--use", "defineModule({ … })");
  try {
    const module = withProgramFiles(readModule(exported), dirname(path));
    if ((module.protocol ?? module.detector ?? module.dissemination) === undefined) return module;
    const files = await filesFor(path, module);
    protocols.set(path, files);
    return files.module();
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    throw new CliError(exitCodes.configuration, `${path}: ${error.message}`);
  }
}

async function filesFor(path: string, module: SimModule): Promise<ProtocolFiles> {
  // On demand, because the processes of real nodes need no parser.
  const { protocolFiles } = await import("../../lab/run/protocol-files.ts");
  const hooks = hookUserImports(() => {});
  try {
    return await protocolFiles(pathToFileURL(realpathSync(path)).href, module, builtInGlobals);
  } finally {
    hooks.deregister();
  }
}

/** Imports a user's file. Errors name the `flag` that gave it, and the `form` that it should export. */
export async function defaultExportOf(path: string, flag: string, form: string): Promise<unknown> {
  let url: string;
  try {
    readFileSync(path);
    url = pathToFileURL(realpathSync(path)).href;
  } catch (error) {
    throw usageError(`${flag}: cannot read ${path}: ${systemReason(error)}`);
  }
  const invalid = (why: string) => new CliError(exitCodes.configuration, `${path}: ${why}`);
  if (!/^\.[cm]?[jt]s$/.test(extname(path))) throw invalid("a module must be a .ts or .js file");
  const files = new Map([[fileURLToPath(url), ""]]);
  filesOf.set(path, files);
  const note = (given: unknown): void => {
    const file = String(given).startsWith("file:")
      ? fileURLToPath(String(given))
      : resolve(String(given));
    if (!files.has(file)) files.set(file, basename(file));
  };
  const stopWatching = watchReads(note);
  const hooks = hookUserImports(note);
  let exported: { readonly default?: unknown };
  try {
    exported = (await import(url)) as typeof exported;
  } catch (error) {
    throw invalid(`cannot be loaded: ${loadError(error, describeError(error))}`);
  } finally {
    hooks.deregister();
    stopWatching();
  }
  if (exported.default === undefined) {
    throw invalid(`has no default export: write export default ${form}`);
  }
  return exported.default;
}

/** Tells `note` of each file that is read whole, such as a schema, until the returned function is called. */
function watchReads(note: (file: unknown) => void): () => void {
  const [sync, promised] = [fs.readFileSync, fs.promises.readFile];
  const watch = {
    apply(read: () => unknown, self: unknown, given: unknown[]): unknown {
      note(given[0]);
      return Reflect.apply(read, self, given);
    },
  } as ProxyHandler<never>;
  const use = (...both: [typeof sync, typeof promised]): void => {
    [fs.readFileSync, fs.promises.readFile] = both;
    syncBuiltinESMExports();
  };
  use(new Proxy(sync as never, watch), new Proxy(promised as never, watch));
  return () => use(sync, promised);
}
