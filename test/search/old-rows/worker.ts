/** A thread of `npm run sim:old-rows`. */
import { writeFileSync } from "node:fs";
import { parentPort } from "node:worker_threads";
import type { TaskMessage } from "../../../runtime/cli/common/thread-pool.ts";
import { collectYoungGeneration } from "../../../runtime/lab/run/sim-engine.ts";
import { planOf, verdictOf } from "./old-rows.ts";

export interface OldRowsTask {
  readonly seed: string;
  /** The file that gets the run's trace. */
  readonly trace: string | undefined;
}

parentPort?.on("message", ({ index, task: { seed, trace } }: TaskMessage<OldRowsTask>) => {
  const lines: string[] = [];
  const onLine = trace === undefined ? undefined : (line: string) => void lines.push(line);
  const answer = verdictOf(planOf(seed), onLine);
  if (trace !== undefined) writeFileSync(trace, lines.join(""));
  parentPort?.postMessage({ index, answer });
  collectYoungGeneration();
});
