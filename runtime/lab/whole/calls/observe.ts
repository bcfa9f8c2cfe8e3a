/** Intercepts the connections that simulated programs open, so that their calls are recorded whichever library they use. */
import type { CallFaults } from "../../../../sim/faults/call-faults.ts";
import type { CallLog } from "../../../../sim/module/call-log.ts";
import { clientName } from "../../../../sim/module/programs.ts";
import type { System } from "../../os/kernel/machine.ts";
import type { Process } from "../../os/kernel/process.ts";
import { ports } from "../hosts/host.ts";
import type { Bridge } from "../nodes/bridge.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";
import { HeldLocks } from "./held-locks.ts";
import { HttpConversation } from "./http-conversation.ts";
import { ObservedConnection } from "./observed-connection.ts";
import { PostgresConversation } from "./postgres-conversation.ts";
import { ProgramConnection } from "./program-connection.ts";

const interfaces = new Map<number | string, "http" | "consul" | "postgres">([
  [ports.api, "http"],
  [ports.consul, "consul"],
  [ports.postgres, "postgres"],
]);

export function observeCalls(
  bridge: Bridge,
  log: CallLog,
  faults: CallFaults,
): System["intercept"] {
  const locksOf = new WeakMap<Process, HeldLocks>();
  return (process, endpoint, target, to) => {
    const { machine } = process;
    const { program } = process.options;
    const via = interfaces.get(to);
    const node = bridge.world.nodes[target.n] as HostedNode | undefined;
    if (program === undefined || node === undefined || !bridge.hasBegun) return null;
    const client = clientName(program.name, machine.name);
    if (via === undefined) {
      if (program.isBuiltIn === true) return null;
      return new ProgramConnection(`${target.name}:${to}`, {
        connected: () => void (log.hasReachedProgram = true),
        note: (text) => bridge.note(machine.n, client, text),
      });
    }
    const locks = locksOf.get(process) ?? new HeldLocks();
    locksOf.set(process, locks);
    return new ObservedConnection({
      bridge,
      log,
      faults,
      endpoint,
      node,
      via,
      locks,
      conversation: via === "postgres" ? new PostgresConversation() : new HttpConversation(),
      client,
      program: { name: program.name, host: machine.n },
      isOfModule: program.isBuiltIn !== true,
    });
  };
}
