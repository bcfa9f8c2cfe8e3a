/** A thread that plants one bug, and runs seeds until the row's judge reports it. */
import { readFileSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import type { TaskMessage } from "../../../runtime/cli/common/thread-pool.ts";
import { runOfSweep } from "../../../runtime/cli/sim/run-task.ts";
import { replacedTexts } from "../../../runtime/lab/os/program/compile.ts";
import { mutate } from "../mutants/mutant.ts";
import { searchPlan } from "../whole/seeds.ts";
import type { Bug, Row } from "./row.ts";

export interface Outcome {
  /** What the row's judge has reported; null if nothing. */
  readonly finding: string | null;
  /** The other violations, or the exception of the simulator. */
  readonly others: readonly string[];
}

const { row, bug, seed } = workerData as { row: Row; bug: Bug; seed: string };
const file = new URL(`../../../${bug.file}`, import.meta.url);
replacedTexts.set(file.href, mutate(bug, readFileSync(file, "utf8")));

async function outcomeOf(run: number): Promise<Outcome> {
  const { violations } = await runOfSweep(searchPlan, `${seed}/${run}`, run);
  const own = violations.find(
    ({ check, kind = "" }) => check === row.judge && (row.kinds?.includes(kind) ?? true),
  );
  return {
    finding: own === undefined ? null : `${own.kind} on ${own.nodeName ?? "all"}: ${own.detail}`,
    others: violations.map(({ check, kind, detail }) => `${check} (${kind}): ${detail}`),
  };
}

parentPort?.on("message", async ({ index, task: run }: TaskMessage<number>) => {
  const failed = ({ stack = "" }: Error): Outcome => ({ finding: null, others: [stack] });
  parentPort?.postMessage({ index, answer: await outcomeOf(run).catch(failed) });
});
