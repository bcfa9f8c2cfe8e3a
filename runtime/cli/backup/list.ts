/** `patina backup list`: lists the backups in a folder or bucket. */
import {
  clusterAndReseedText,
  type FoundBackup,
  listBackups,
} from "../../engine/backup/find-backup.ts";
import { openTarget } from "../../engine/backup/open-target.ts";
import type { ConfigFlags } from "../common/options.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatBytes } from "../common/format.ts";
import { type Align, formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { withCliErrors } from "./backup-source.ts";
import { runningConfigOf } from "../common/config-source.ts";

export interface BackupListFlags extends ConfigFlags {
  readonly json?: true;
}

/** @throws CliError */
export async function backupListCommand(
  given: string | undefined,
  flags: BackupListFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const { target: own, credentialsFile } = runningConfigOf(flags).config.backup;
  const place = given ?? own;
  if (place === null) {
    const why = "the configuration has no backup.target; name a folder or an s3:// address";
    throw new CliError(exitCodes.usage, why);
  }
  const found = await withCliErrors(async () =>
    listBackups(
      await openTarget(place, process.env, credentialsFile, {
        retrying: (why) => terminal.talk(why),
      }),
    ),
  );
  if (flags.json === true) terminal.print(JSON.stringify(found.map(jsonOf)));
  else if (found.length === 0) terminal.talk("no backups found");
  else {
    for (const line of table(found)) terminal.print(line);
    for (const { why } of found) if (why !== null) terminal.complain(why);
  }
  return exitCodes.ok;
}

function jsonOf({ name, head, why }: FoundBackup): Record<string, unknown> {
  if (head === null) return { name, why };
  const { made, node, cluster, bytes, version } = head;
  return {
    name,
    made,
    node: node.name,
    region: node.region,
    cluster_id: cluster.id,
    reseed_id: cluster.reseedId ?? null,
    bytes,
    version,
  };
}

const aligns: readonly Align[] = ["left", "left", "left", "right", "left"];

function table(found: readonly FoundBackup[]): string[] {
  const rows = found.map(({ name, head }) => {
    if (head === null) return ["unreadable", "", "", "", name];
    const made = head.made.replace("T", " ").replace(/(\.\d+)?Z$/, "");
    return [
      made,
      head.node.name + (head.node.region === "" ? "" : ` in ${head.node.region}`),
      clusterAndReseedText(head.cluster),
      formatBytes(head.bytes),
      name,
    ];
  });
  return formatTable([["made (UTC)", "node", "of", "size", "name"], ...rows], aligns);
}
