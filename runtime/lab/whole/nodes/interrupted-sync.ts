/** Injects a power loss just before an fsync. A power loss at a random time hardly ever falls between a write and its fsync. */
import type { Faults } from "../../../../sim/faults/faults.ts";
import type { HostFault } from "../../../../sim/scenario/host-faults.ts";
import type { Circumstances } from "./circumstances.ts";
import type { Lift } from "./host-faults.ts";
import type { HostedNode } from "./hosted-node.ts";

/** The loss comes at one of so many syncs. That is about as many as replacing a few files takes. */
const withinSyncs = 8;
const outageUs = 1_000_000;

export function interruptSync(
  now: Circumstances,
  faults: Faults,
  node: HostedNode,
  { variant = "any", atMs }: HostFault,
): Lift {
  const { bridge } = now;
  const { machine } = node.host;
  let left = machine.rng.fork(`interrupted-sync/${atMs}`).below(withinSyncs);
  const lift = (): void => void (machine.disk.beforeSync = null);
  // A crash would end another fault that must stay.
  const mayCrash = (): boolean =>
    node.up &&
    !now.inForce.some(
      (fault) =>
        fault.stays === true &&
        fault.kind !== "interrupted-sync" &&
        "node" in fault &&
        fault.node === node.n,
    );
  machine.disk.beforeSync = (what) => {
    if ((variant !== "any" && variant !== what) || !mayCrash() || left-- > 0) return;
    lift();
    machine.powerOff();
    bridge.inWorld(() => {
      const id = faults.inject({ kind: "crash", atMs: bridge.nowMs, node: node.n, disk: "torn" });
      if (id !== null) bridge.world.after(outageUs, () => faults.lift(id));
    });
  };
  return lift;
}
