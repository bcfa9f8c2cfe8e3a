/** Starts a function from a user's test as a process on a simulated machine. */
import type { Machine } from "../kernel/machine.ts";
import type { Process, ProcessOptions } from "../kernel/process.ts";
import { running } from "../kernel/thread.ts";
import type { Simulation } from "../simulation.ts";
import { type NodeJs, nodeJsOf } from "../user/node-js.ts";
import { runClosure } from "./closure.ts";
import { watchRealResources } from "./guards.ts";
import { routeNodeJs } from "./routes.ts";
import { ThreadSources } from "./sources.ts";

/** Call only while no simulated thread is running. */
export function spawnClosure(
  simulation: Simulation,
  machine: Machine,
  closure: () => unknown,
  options: ProcessOptions,
): Process {
  routeNodeJs();
  const main = (): unknown => runClosure(running(), closure);
  const process = simulation.spawn(machine, main, options);
  (nodeJsOf(process.main) as NodeJs).sources = new ThreadSources(process.main);
  process.onExit(watchRealResources());
  return process;
}
