/** `patina leave`, through the API of the running node. */
import { setTimeout as sleep } from "node:timers/promises";
import { runningPid } from "../../node/pid-file.ts";
import { runningConfigOf } from "../common/config-source.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { isAddressGiven, type NodeFlags, withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";

export interface LeaveFlags extends NodeFlags {
  readonly force?: true;
}

/** @throws CliError */
export async function leaveCommand(flags: LeaveFlags, terminal: Terminal): Promise<ExitCode> {
  const path = isAddressGiven(flags) ? null : runningConfigOf(flags).config.db.path;
  const pid = path === null ? null : runningPid(path);
  const changes = await withNode(flags, (client) => client.leave(flags), 0);
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else for (const change of changes) terminal.print(change);
  // Do not wait for a node that is process 1: its container ends with it, which would kill this command.
  if (pid === 1) return exitCodes.ok;
  // Wait for the node to exit: it tells its peers while it stops, and the caller may shut down the machine next.
  if (path !== null && pid !== null) while (runningPid(path) === pid) await sleep(100);
  return exitCodes.ok;
}
