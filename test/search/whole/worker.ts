/** A thread of the search on whole nodes. */
import { parentPort, workerData } from "node:worker_threads";
import type { TaskMessage } from "../../../runtime/cli/common/thread-pool.ts";
import { type RunPlan, runOfSweep } from "../../../runtime/cli/sim/run-task.ts";
import { startCoverage } from "./coverage.ts";

const { plan, seed, isCovered } = workerData as { plan: RunPlan; seed: string; isCovered: boolean };
const takeCoverage = isCovered ? startCoverage() : () => [];

parentPort?.on("message", async (given: TaskMessage<number> | "coverage") => {
  if (given === "coverage") return parentPort?.postMessage(takeCoverage());
  const { index, task: run } = given;
  const answer = await runOfSweep(plan, `${seed}/${run}`, run).catch(({ stack }: Error) => stack);
  parentPort?.postMessage({ index, answer });
});
