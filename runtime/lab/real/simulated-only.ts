/** Before a user's protocol runs on real nodes, refuses the faults, settings and node features that exist only in simulation. */
import type { SimModule } from "../../../sim/module/api.ts";
import type { KeyValueStore } from "../../../sim/protocol/api.ts";
import type { ProtocolRun } from "../../../sim/protocol/process.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import type { DiskFate, Fault, Scenario } from "../../../sim/scenario/scenario.ts";

export const realActions = [
  "crash",
  "blackout",
  "pause",
  "isolate",
  "mute",
  "deafen",
  "split",
  "unlink",
];
const realKinds = [
  "crash",
  "restart",
  "pause",
  "resume",
  "partition",
  "link",
  "heal",
  "trigger",
  "swarm",
  "random",
];

const nodeRemedies = {
  nowMs: "use node.monotonicMs or node.wallMs",
  ghost: "return the facts from state()",
  kv: "keep the data on the nodes",
};

function refuse(path: string, remedy: string, what = ""): never {
  throw new ScenarioError(path, `${what} exists only in simulation; ${remedy}`.trimStart());
}

/** The parts of a `ProtocolRun` with which reading `nowMs`, `ghost` or `kv` throws. */
export function withoutSimulated(
  make: ProtocolRun["make"],
): Pick<ProtocolRun, "make" | "ghost" | "kv"> {
  return {
    ghost: () => undefined,
    kv: { clientOf: () => ({}) as KeyValueStore },
    make(node) {
      for (const [key, remedy] of Object.entries(nodeRemedies))
        Object.defineProperty(node, key, {
          enumerable: false,
          get: () => refuse(`node.${key}`, remedy),
        });
      return make(node);
    },
  };
}

/**
 * Latencies and the times of syncs are accepted: they are the simulator's estimates of what a real run measures.
 * @throws ScenarioError
 */
export function checkRealScenario(scenario: Scenario, { filters = {} }: SimModule): void {
  const {
    latencyMs: _latency,
    latencyMatrix: _matrix,
    connections: _connections,
    ...network
  } = scenario.network;
  for (const [part, values] of Object.entries({ network, clocks: scenario.clocks })) {
    for (const [key, value] of Object.entries(values))
      if (value) refuse(`${part}.${key}`, "leave it out");
  }
  for (const key of ["cpu", "fleet", "catalog"] as const)
    if (scenario[key]) refuse(key, "leave it out");
  scenario.nodes.forEach(({ bandwidthBytesPerSec }, n) => {
    if (bandwidthBytesPerSec) refuse(`nodes[${n}].bandwidthBytesPerSec`, "leave it out");
  });
  const paths = Object.keys(filters).map((name) => `filters.${name}`);
  for (const path of paths)
    if (!scenario.off?.includes(path)) refuse(path, `add --set 'off=${JSON.stringify(paths)}'`);
  scenario.faults.forEach((fault, i) => checkRealFault(fault, `faults[${i}]`));
}

/** @throws ScenarioError */
export function checkRealFault(fault: Fault, path: string): void {
  const allow = (given: readonly string[], real: readonly string[]): void => {
    const other = given.find((one) => !real.includes(one));
    if (other !== undefined) refuse(path, `real processes have ${real.join(", ")}`, `"${other}"`);
  };
  const allowDisks = (actions: readonly string[], disks: readonly DiskFate[] = ["torn"]): void => {
    if (disks.includes("torn") && actions.some((one) => one === "crash" || one === "blackout"))
      refuse(path, 'choose the disk "kept" or "lost"', 'a power loss ("torn")');
  };
  allow([fault.kind], realKinds);
  if (fault.kind === "crash") allowDisks(["crash"], [fault.disk]);
  else if (fault.kind === "link" && !fault.cut) refuse(path, "cut it", "a slow or lossy link");
  else if (fault.kind === "random") {
    allow(fault.kinds, ["crash", "pause", "partition"]);
    allowDisks(fault.kinds, fault.disks);
  } else if (fault.kind === "trigger") {
    allow([fault.action], realActions);
    allowDisks([fault.action], fault.disk && [fault.disk]);
  } else if (fault.kind === "swarm") {
    allow(fault.actions, realActions);
    allowDisks(fault.actions, fault.disks);
  }
}
