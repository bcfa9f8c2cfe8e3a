/** Runs a test's script against whole nodes on simulated hosts (`runtime/lab/whole`), on virtual time. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { programFolder } from "../../runtime/base/program-folder.ts";
import { running } from "../../runtime/lab/os/kernel/thread.ts";
import { loadSharedPackages } from "../../runtime/lab/os/program/thread-modules.ts";
import { Simulation } from "../../runtime/lab/os/simulation.ts";
import { type ClusterOptions, WholeCluster } from "../../runtime/lab/whole/hosts/cluster.ts";
import type { WholeHost } from "../../runtime/lab/whole/hosts/host.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { Cuts } from "../../sim/network/cuts.ts";
import { createLatencyModel } from "../../sim/network/latency.ts";

export { sleep, timeoutSignal } from "../../runtime/lab/os/builtins/timers.ts";
export { until, within } from "../../runtime/lab/whole/hosts/cluster.ts";

export interface ScriptOptions extends ClusterOptions {
  /** How many hosts form the cluster before the script begins: a, b, c and so on. Three by default. */
  readonly hosts?: number;
  readonly seed?: string;
  /** The virtual time after which the script is taken to hang. */
  readonly limitMs?: number;
}

type Hosts = [WholeHost, WholeHost, WholeHost, WholeHost, WholeHost];

const clusters = new WeakMap<object, WholeCluster>();

/**
 * The script may await only what is simulated: use `sleep` and `until` from here, and `poll` in place of `expect.poll`.
 * An uncaught exception in any node fails the test.
 */
export async function onWholeNodes<T>(
  { hosts = 3, limitMs, ...options }: ScriptOptions,
  script: (hosts: Hosts, cluster: WholeCluster) => Promise<T>,
): Promise<T> {
  const { cluster, run, close } = openSimulation(options);
  for (const name of "abcdefghi".slice(0, hosts)) cluster.addHost(name);
  try {
    return await run(async () => {
      if (hosts > 0) await cluster.found();
      return await script([...cluster.hosts] as Hosts, cluster);
    }, limitMs);
  } finally {
    await close();
  }
}

/** As `onWholeNodes`, for a script that makes its own hosts. */
export function simulated<T>(script: () => Promise<T>): Promise<T> {
  return onWholeNodes({ hosts: 0 }, script);
}

/** For tests that build on each other. Virtual time stands still between two calls of `run`. */
export function openSimulation({
  seed = "1",
  ...options
}: Omit<ScriptOptions, "hosts" | "limitMs"> = {}) {
  const latency = createLatencyModel({ min: 1, max: 5 }, () => 0);
  const simulation = new Simulation(createRng(seed), { cuts: new Cuts(), latency, loss: 0 });
  simulation.uncaught = (_process, error) => simulation.outside.uncaught(error);
  const cluster = new WholeCluster(simulation, options);
  clusters.set(simulation, cluster);
  const run = async <T>(script: () => Promise<T>, limitMs = 1_800_000): Promise<T> => {
    await loadSharedPackages();
    try {
      return await inNewTask(() => simulation.complete(script, limitMs));
    } catch (error) {
      if (process.env["PATINA_TEST_LOGS"]) for (const { log } of cluster.hosts) console.log(log);
      throw error;
    }
  };
  return { cluster, run, close: () => inNewTask(() => simulation.close()) };
}

/** A simulation cannot run within a microtask. */
function inNewTask<T>(work: () => T): Promise<T> {
  return new Promise((resolve) => {
    setImmediate(() => resolve(Promise.try(work)));
  });
}

/** The hosts of the script that calls this. */
export function runningCluster(): WholeCluster {
  return clusters.get(running().machine.system) as WholeCluster;
}

/** A copy of a module for the calling script, with the simulation's clock and randomness. @param path in the repository */
export async function importSimulated<Module>(path: string): Promise<Module> {
  const thread = running();
  return (await thread.machine.system.evaluate(
    thread,
    pathToFileURL(join(programFolder, path)),
  )) as Module;
}

let lastCut = 0;

/** Cuts the groups off from each other. @returns a function that heals the cut */
export function partition(...groups: (readonly WholeHost[])[]): () => void {
  const { cuts } = (groups.flat()[0] as WholeHost).machine.system.paths;
  const id = ++lastCut;
  const numbers = groups.map((group) => group.map(({ machine }) => machine.n));
  cuts.partition(id, numbers, false);
  return () => void cuts.lift(id);
}

/** Delays each packet in one direction. @returns a function that ends the delay */
export function delay(from: WholeHost, to: WholeHost, delayMs: () => number): () => void {
  const { cuts } = from.machine.system.paths;
  const id = ++lastCut;
  const delayUs = (): number => Math.round(delayMs() * 1000);
  cuts.link(id, from.machine.n, to.machine.n, { loss: 0, cut: false, delayUs });
  return () => void cuts.lift(id);
}
