/** Finds the lines of a user's protocol module that this thread's simulations never ran, using V8's block coverage. */
import { Session } from "node:inspector";
import { swarmScenario } from "../../../sim/built-in/swarm.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import { runScenario } from "../../../sim/run/run.ts";
import type { Lines } from "../../lab/run/protocol-files.ts";
import { protocols } from "./module-file.ts";

const warmUp: SimModule = {
  workload: { name: "kv", cas: false },
  protocol: (node) => ({
    request(data, reply) {
      node.send(node.peers, { kind: "copy", data });
      node.disk.set("data", data);
      node.disk.sync();
      reply(null);
    },
    message: () => node.setTimer("idle", node.rng.between(1, 9)),
    timer() {},
    state: () => ({ data: node.disk.get("data") }),
  }),
};

/** Starts measuring. Call it before the module is loaded. The returned function stops, and gives the lines that never ran. */
export function startCoverage(): () => Lines {
  // V8 puts slow counters into every function that it compiles from now on, so the simulator is compiled first.
  runScenario({ ...swarmScenario(1), durationMs: 1000 }, { seed: 1, use: warmUp });
  const session = new Session();
  session.connect();
  // A session within the thread answers synchronously.
  session.post("Profiler.enable");
  session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
  return () => {
    const lines: Lines = {};
    session.post("Profiler.takePreciseCoverage", (error, taken) => {
      if (error !== null) return;
      for (const files of protocols.values()) Object.assign(lines, files.unreached(taken.result));
    });
    session.disconnect();
    return lines;
  };
}
