/** Runs a test's script against whole nodes on simulated hosts (`runtime/lab/whole`), on virtual time. */
import { loadSharedPackages } from "../../runtime/lab/os/program/thread-modules.ts";
import { Simulation } from "../../runtime/lab/os/simulation.ts";
import { type ClusterOptions, WholeCluster } from "../../runtime/lab/whole/hosts/cluster.ts";
import type { WholeHost } from "../../runtime/lab/whole/hosts/host.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { Cuts } from "../../sim/network/cuts.ts";
import { createLatencyModel } from "../../sim/network/latency.ts";

export { sleep } from "../../runtime/lab/os/builtins/timers.ts";
export { until, within } from "../../runtime/lab/whole/hosts/cluster.ts";

export interface ScriptOptions extends ClusterOptions {
  /** How many hosts form the cluster before the script begins: a, b, c and so on. Three by default. */
  readonly hosts?: number;
  readonly seed?: string;
  /** The virtual time after which the script is taken to hang. */
  readonly limitMs?: number;
}

type Hosts = [WholeHost, WholeHost, WholeHost, WholeHost, WholeHost];

/**
 * The script may await only what is simulated: use `sleep` and `until` from here, and not `expect.poll`. An uncaught
 * exception in any node fails the test.
 */
export async function onWholeNodes<T>(
  options: ScriptOptions,
  script: (hosts: Hosts, cluster: WholeCluster) => Promise<T>,
): Promise<T> {
  await loadSharedPackages();
  // A simulation cannot run within a microtask.
  return await new Promise((resolve) => {
    setImmediate(() => resolve(Promise.try(() => simulate(options, script))));
  });
}

function simulate<T>(
  { hosts = 3, seed = "1", limitMs = 1_800_000, ...options }: ScriptOptions,
  script: (hosts: Hosts, cluster: WholeCluster) => Promise<T>,
): T {
  const latency = createLatencyModel({ min: 1, max: 5 }, () => 0);
  const simulation = new Simulation(createRng(seed), { cuts: new Cuts(), latency, loss: 0 });
  simulation.uncaught = (_process, error) => simulation.outside.uncaught(error);
  const cluster = new WholeCluster(simulation, options);
  for (const name of "abcdefghi".slice(0, hosts)) cluster.addHost(name);
  try {
    return simulation.complete(async () => {
      if (hosts > 0) await cluster.found();
      return await script([...cluster.hosts] as Hosts, cluster);
    }, limitMs);
  } catch (error) {
    if (process.env["PATINA_TEST_LOGS"]) for (const { log } of cluster.hosts) console.log(log);
    throw error;
  } finally {
    simulation.close();
  }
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
