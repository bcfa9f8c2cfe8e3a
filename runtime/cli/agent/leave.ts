/** `patina leave`, through the API of the running node. */
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";

export interface LeaveFlags extends NodeFlags {
  readonly force?: true;
  readonly json?: true;
}

/** @throws CliError */
export async function leaveCommand(flags: LeaveFlags, terminal: Terminal): Promise<ExitCode> {
  const changes = await withNode(flags, (client) => client.leave(flags), 0);
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else for (const change of changes) terminal.print(change);
  return exitCodes.ok;
}
