/** Replays the clients, faults and checks of a recorded real run, feeding them the reports of the replayed nodes. */
import type { Run } from "../../../sim/run/run.ts";
import type { RunLine } from "../real/recording.ts";
import { RemoteNode } from "../real/remote-node.ts";
import { clientsOnly, WatchingRun } from "../real/watching-run.ts";
import type { RepeatedNodes } from "./repeat-nodes.ts";
import type { Subject } from "./schedule.ts";

/** Returns the finished run, or why it has diverged from the recording. */
export function repeatWatch(
  lines: readonly RunLine[],
  nodes: RepeatedNodes,
  { scenario, seed, module }: Subject,
  trace: (line: string) => void,
): Run | string {
  const use = lines[0]?.k === "run" && lines[0].isRemote ? clientsOnly(module) : module;
  const watching = new WatchingRun(scenario, { seed, use, trace });
  const { run } = watching;
  const now = (): string => `at ${(run.nowUs / 1000).toFixed(1)} ms`;
  for (const line of lines) {
    if (run.done) break;
    if (line.k === "advance") {
      if (line.orders !== watching.orders) return `${now()} the clients or faults take another way`;
      watching.advance(line.toUs);
    } else if (line.k === "heard") {
      const { n, atUs, heardUs } = line;
      const reports =
        typeof line.reports === "string" ? nodes.reports.get(line.reports) : line.reports;
      if (reports === undefined) return `${now()} the recording of n${n} ends`;
      // A process's death is among the recorded reports. It counts only if its cause has been repeated.
      const failure = reports.find(({ type }) => type === "failed");
      if (failure?.type === "failed" && !nodes.failures.some((one) => one.n === n))
        return `no handler causes the real failure ${now()} (${failure.text})`;
      watching.hear(n, atUs, heardUs, reports);
    }
  }
  if (run.world.nodes.some((node) => node instanceof RemoteNode && node.isSilent))
    return "a real node stopped answering, but here every handler returns";
  return run.done ? run : `the real run ended ${now()}, and this one goes on`;
}
