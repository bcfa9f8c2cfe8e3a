/** `patina quarantine`: the versions whose merge failed on a node. */
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatCount } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";

export interface QuarantineFlags extends NodeFlags {
  readonly retry?: true;
}

/** @throws CliError */
export async function quarantineCommand(
  flags: QuarantineFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  if (flags.retry === true)
    for (const line of await withNode(flags, (client) => client.retryVersions(), 0))
      terminal.talk(line);
  const { db, actor_names: names } = await withNode(flags, (client) => client.status());
  const { failed, failed_versions: versions } = db;
  if (flags.json === true) terminal.print(JSON.stringify({ failed, versions }));
  else if (failed === 0) terminal.talk("no version has failed to merge on this node");
  else {
    const rows = versions.map(({ actor, version, why }) => [
      names?.[actor] ?? actor,
      String(version),
      shownLine(why),
    ]);
    const all = [["ACTOR", "VERSION", "WHY"], ...rows];
    for (const line of formatTable(all, ["left", "right", "left"])) terminal.print(line);
    if (failed > rows.length) terminal.talk(`and ${formatCount(failed - rows.length)} more`);
  }
  if (db.quarantined > failed)
    terminal.talk("other versions wait for a schema change: see patina status");
  return flags.retry === true && failed > 0 ? exitCodes.failure : exitCodes.ok;
}
