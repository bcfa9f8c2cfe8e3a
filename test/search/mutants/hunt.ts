/** Puts one mutant into a copy of the source and finds out who notices: first the simulator, then the tests. */
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import type { Project } from "typescript/unstable/sync";
import { simEngineOptions } from "../../../runtime/lab/run/sim-engine.ts";
import type { Mutant } from "./mutant.ts";
import type { ProbeLine } from "./probe.ts";
import type { Ended, Workspace } from "./workspace.ts";

export interface Verdict {
  readonly mutant: Mutant;
  /** Null: it survived. */
  readonly caught: {
    /** `check converge`, `test WI05: …`. */
    readonly by: string;
    /** Where the simulator caught it: scenario and seed. */
    readonly where: string;
    readonly detail: string;
  } | null;
  /** Why the mutant was not hunted: it no longer fits the source. */
  readonly compileError?: string;
  /** Runs of the simulator, the one that caught it included. */
  readonly runs: number;
  readonly seconds: number;
}

export interface HuntOptions {
  /** A copy without a fault, which no other hunt uses meanwhile. It is left as it was. */
  readonly workspace: Workspace;
  /** A program that is silent for longer is taken to hang. */
  readonly limitMs: number;
  readonly progress: (mutant: Mutant, doing: string) => void;
}

/** In nodes, roughly. It only tunes the garbage collector. */
const largestCluster = 50;

/** Errors of the compiler that say that the fault is no program, rather than a wrong one. */
const noProgram = [2304, 2305, 2339, 2551, 2552, 2554, 18004];

export async function hunt(mutant: Mutant, options: HuntOptions): Promise<Verdict> {
  const startedMs = performance.now();
  const { workspace } = options;
  const verdict = (caught: Verdict["caught"], runs: number): Verdict => ({
    mutant,
    caught,
    runs,
    seconds: (performance.now() - startedMs) / 1000,
  });
  const undo = workspace.apply(mutant);
  try {
    options.progress(mutant, "compiling");
    const compileError = compileErrorOf(workspace, mutant);
    if (compileError !== undefined) return { ...verdict(null, 0), compileError };
    const sim = await probe(workspace, mutant, options);
    if (sim.caught !== null) return verdict(sim.caught, sim.runs);
    return verdict(await runTests(workspace, mutant, options), sim.runs);
  } finally {
    undo();
  }
}

/** If the mutated file uses an unknown name, any test would fail, and so seem to catch the mutant. */
function compileErrorOf({ folder, compiler }: Workspace, { file }: Mutant): string | undefined {
  const config = join(folder, "tsconfig.json");
  using snapshot = compiler.updateSnapshot({
    openProjects: [config],
    fileChanges: { invalidateAll: true },
  });
  const { program } = snapshot.getProject(config) as Project;
  // Checking the whole project would take longer than most hunts.
  const wrong = program
    .getSemanticDiagnostics(join(folder, file))
    .find(({ code }) => noProgram.includes(code));
  return wrong && `${file}: ${wrong.text}`;
}

async function probe(
  workspace: Workspace,
  mutant: Mutant,
  { limitMs, progress }: HuntOptions,
): Promise<{ caught: Verdict["caught"]; runs: number }> {
  if (mutant.sim.length === 0) return { caught: null, runs: 0 };
  let runs = 0;
  let last: ProbeLine | null = null;
  let where = mutant.sim[0]?.scenario ?? "";
  const ended = await workspace.run(
    [
      ...simEngineOptions(largestCluster),
      "test/search/mutants/probe.ts",
      JSON.stringify(mutant.sim),
    ],
    limitMs,
    (text) => {
      const line = JSON.parse(text) as ProbeLine;
      last = line;
      if (line.type !== "ran") return;
      runs++;
      where = line.scenario;
      progress(mutant, `${line.scenario}, ${runs} runs`);
    },
  );
  const end = last as ProbeLine | null;
  if (end?.type === "caught") {
    const { scenario, seed, by, detail } = end;
    return { caught: { by, where: `${scenario} --seed ${seed}`, detail }, runs: end.runs };
  }
  if (end?.type === "survived" && ended.exitCode === 0) return { caught: null, runs };
  if (end === null)
    throw new Error(`${mutant.name}: the simulator does not start: ${ended.errors}`);
  return { caught: { ...howItEnded(ended), where }, runs: runs + 1 };
}

function howItEnded({ exitCode, errors }: Ended): { by: string; detail: string } {
  if (exitCode === null) return { by: "hang", detail: "the run did not end" };
  return { by: "crash", detail: errors.trim().split("\n").at(-1) ?? `exit code ${exitCode}` };
}

interface TestReport {
  readonly testResults: readonly {
    readonly name: string;
    readonly message?: string;
    readonly assertionResults: readonly {
      readonly status: string;
      readonly title: string;
      readonly failureMessages?: readonly string[];
    }[];
  }[];
}

async function runTests(
  workspace: Workspace,
  mutant: Mutant,
  { limitMs, progress }: HuntOptions,
): Promise<Verdict["caught"]> {
  if (mutant.tests.length === 0) return null;
  progress(mutant, `tests in ${mutant.tests.join(", ")}`);
  const report = join(workspace.folder, "report.json");
  const ended = await workspace.run(
    [
      "node_modules/vitest/vitest.mjs",
      "run",
      ...mutant.tests,
      "--bail=1",
      // A busy machine is no fault: only the limit for the whole program says that it hangs.
      `--testTimeout=${limitMs}`,
      "--reporter=dot",
      "--reporter=json",
      `--outputFile.json=${report}`,
    ],
    limitMs,
  );
  if (ended.exitCode === null) return { by: "test hang", where: "", detail: "did not end" };
  if (ended.exitCode === 0) return null;
  const { testResults } = JSON.parse(readFileSync(report, "utf8")) as TestReport;
  for (const { name, message, assertionResults } of testResults) {
    const failed = assertionResults.find(({ status }) => status === "failed");
    if (failed !== undefined) {
      const detail = failed.failureMessages?.[0]?.split("\n")[0] ?? "";
      return { by: `test ${failed.title}`, where: relative(workspace.folder, name), detail };
    }
    // A file that does not load would seem to catch every mutant.
    if (message !== undefined && message !== "")
      throw new Error(
        `${mutant.name}: ${relative(workspace.folder, name)} does not load: ${message}`,
      );
  }
  throw new Error(`${mutant.name}: vitest failed without a failed test: ${ended.errors}`);
}
