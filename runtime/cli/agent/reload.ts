/** `patina reload`, through the API of the running node. */
import type { ExitCode } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import { reportReload } from "./reload-report.ts";

/** @throws CliError */
export async function reloadCommand(flags: NodeFlags, terminal: Terminal): Promise<ExitCode> {
  const changes = await withNode(flags, (client) => client.reload(), 0);
  return reportReload(changes, flags, terminal);
}
