/** A worker thread of a sweep (a scenario that `patina sim` runs with many seeds). It runs the seeds that it is handed. */
import { parentPort, workerData } from "node:worker_threads";
import { CliError } from "../common/exit-codes.ts";
import { startCoverage } from "./coverage.ts";
import { runOfSweep, type RunPlan, type TaskResult } from "./run-task.ts";
import { collectYoungGeneration } from "../../lab/run/sim-engine.ts";
import type { AnswerMessage, TaskMessage } from "../common/thread-pool.ts";

export interface SweepTask {
  readonly run: number;
  readonly seed: string;
  /** The index of the run's plan in `plans`. */
  readonly cell: number;
}

const { plans, isCovered } = workerData as { plans: readonly RunPlan[]; isCovered: boolean };
const unreached = isCovered ? startCoverage() : () => ({});

parentPort?.on("message", async (given: TaskMessage<SweepTask> | "unreached") => {
  if (given === "unreached") return parentPort?.postMessage(unreached());
  const { index, task } = given;
  let message: AnswerMessage<TaskResult>;
  try {
    message = { index, answer: await runOfSweep(plans[task.cell] as RunPlan, task.seed, task.run) };
  } catch (error) {
    const {
      name,
      stack,
      message: text,
    } = error instanceof Error ? error : new Error(String(error));
    const story = `run ${task.run}, seed ${task.seed}: ${stack ?? text}`;
    const thrown =
      error instanceof CliError ? { name, story: text, exitCode: error.exitCode } : { name, story };
    message = { index, thrown };
  }
  parentPort?.postMessage(message);
  collectYoungGeneration();
});
