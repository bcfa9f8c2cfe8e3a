/** Checks that the backup target is reachable and holds a recent backup of this node. */
import { listBackups } from "../../engine/backup/find-backup.ts";
import { openTarget } from "../../engine/backup/open-target.ts";
import { BackupError } from "../../engine/backup/target.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { formatDuration } from "../common/format.ts";
import type { Finding } from "./doctor.ts";

/** Intervals after which a backup is overdue. This allows for the time that a backup takes, and for one failure. */
const latePast = 3;

/** Returns no findings if backups are not configured. */
export async function checkBackups({ backup, gossip, name }: NodeConfig): Promise<Finding[]> {
  const { target: place, credentialsFile, intervalMinutes } = backup;
  if (place === null) return [];
  const finding = (verdict: Finding["verdict"], what: string): Finding[] => [
    { check: "backup", verdict, what },
  ];
  try {
    const target = await openTarget(place, process.env, credentialsFile);
    const found = await listBackups(target);
    const own = found.find(
      ({ head }) => head?.node.name === name && head.cluster.id === gossip.clusterId,
    );
    const made = own?.head?.made;
    if (made === undefined)
      return finding("warning", `${target.place} has no backup of this node yet`);
    const ageMs = Date.now() - Date.parse(made);
    const what = `${target.place}: the last backup of this node is ${formatDuration(ageMs)} old`;
    if (ageMs < latePast * intervalMinutes * 60_000) return finding("ok", what);
    return finding(
      "warning",
      `${what}, but one is due every ${intervalMinutes} minutes: see the node's log`,
    );
  } catch (error) {
    if (error instanceof BackupError) return finding("problem", error.message);
    throw error;
  }
}
