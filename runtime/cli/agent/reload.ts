/** `patina reload`, through the API of the running node. */
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";

export interface ReloadFlags extends NodeFlags {
  readonly json?: true;
}

/**
 * Exits with 7 if the schema was refused, or 1 if certificates or services were. All other changes apply even then.
 * @throws CliError
 */
export async function reloadCommand(flags: ReloadFlags, terminal: Terminal): Promise<ExitCode> {
  const changes = await withNode(flags, (client) => client.reload(), 0);
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else if (changes.length === 0) terminal.print("nothing has changed");
  else for (const change of changes) terminal.print(change);
  const refused = (what: string): boolean =>
    changes.some((change) => change.startsWith(`${what}: refused`));
  if (refused("schema")) return exitCodes.schemaRefused;
  return refused("certificates") || refused("services") ? exitCodes.failure : exitCodes.ok;
}
