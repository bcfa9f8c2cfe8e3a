/** Injects faults such as a full disk or a hung writer into a simulated host. Each acts from outside the node, as in reality. */
import { quoteName } from "../../../../core/sql/quoting.ts";
import type { HostFault, Variant } from "../../../../sim/scenario/host-faults.ts";
import { endlessMark } from "../../os/builtins/sqlite-connection.ts";
import { sleep } from "../../os/builtins/timers.ts";
import type { WholeHost } from "../hosts/host.ts";
import type { Bridge } from "./bridge.ts";

export type Lift = () => void;

/** Makes a sync take half a second. */
const slowDiskFactor = 1000;
const lockRetryMs = 100;

/**
 * @param table one that clients write
 * @returns null if the fault does not apply now
 */
export function beginHostFault(
  bridge: Bridge,
  host: WholeHost,
  { kind, variant, untilMs }: HostFault,
  table: string,
): Lift | null {
  const { disk } = host.machine;
  if (kind === "full-disk") {
    const { freeBytes } = disk;
    disk.freeBytes = 0;
    return () => void (disk.freeBytes = freeBytes);
  }
  if (kind === "slow-writer") {
    disk.slowFactor = slowDiskFactor;
    return () => void (disk.slowFactor = 1);
  }
  const child = host.child(kind === "kill" ? (variant as Variant<"kill">) : "writer");
  if (child === undefined) return null;
  switch (kind) {
    case "kill":
      child.kill("SIGKILL");
      return () => {};
    case "hung-writer":
      child.kill("SIGSTOP");
      return () => child.kill("SIGCONT");
    case "file-lock":
      return untilLifted(bridge, async (signal) => {
        signal.addEventListener("abort", () => disk.foreignLock?.release());
        while (!signal.aborted && !host.lockDatabase((untilMs ?? Infinity) - bridge.nowMs))
          await sleep(lockRetryMs);
      });
    case "long-write": {
      const sql = `DELETE FROM ${quoteName(table)} WHERE 0 /* ${endlessMark} */`;
      const query = "?timeout=0&cancel_on_close=true";
      return untilLifted(bridge, (signal) => host.write([sql], query, { signal }));
    }
    default:
      return untilLifted(bridge, async (signal) => {
        const session = host.session();
        signal.addEventListener("abort", () => session.close());
        await session.ask(`BEGIN; ALTER TABLE ${quoteName(table)} ADD COLUMN never_added text`);
        if (variant === "catalog") await session.ask("SELECT count(*) FROM catalog_health");
      });
  }
}

/** Starts a client on the outside thread. The result aborts its signal. */
export function untilLifted(bridge: Bridge, client: (signal: AbortSignal) => unknown): Lift {
  const controller = new AbortController();
  bridge.outside(() => client(controller.signal));
  return () => bridge.outside(() => controller.abort());
}
