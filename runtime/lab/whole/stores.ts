/** The `storeFactory` with which the simulator runs each node as a complete `patina agent` on a simulated machine. */
import type { WholeStores } from "../../../sim/run/whole-run.ts";
import { memoryStores } from "../../../sim/store/memory-disk.ts";
import { HostedRun } from "./hosted-run.ts";

export { loadSharedPackages as loadWholeNodes } from "../os/program/thread-modules.ts";

/**
 * Call within `allowAwait`, after `loadWholeNodes`.
 * @param work gets the stores, and a function that removes the files of the runs so far
 */
export function withWholeStores<T>(work: (stores: WholeStores, clear: () => void) => T): T {
  const runs: HostedRun[] = [];
  const clear = (): void => {
    for (const run of runs.splice(0)) run.close();
  };
  const stores: WholeStores = {
    // Its disks are never opened: a whole node has the files of its machine.
    ...memoryStores(),
    name: "sqlite",
    host(...given) {
      const run = new HostedRun(...given);
      runs.push(run);
      return run;
    },
  };
  try {
    return work(stores, clear);
  } finally {
    clear();
  }
}
