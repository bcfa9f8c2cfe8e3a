/**
 * `patina doctor`'s check for a recent backup of this node. A bucket's keys and address may be in the node's environment alone, so
 * what the running node reports counts for more than a test from the operator's shell.
 */
import { isInFuture } from "../../../core/clock/stored-time.ts";
import type { Status } from "../../client/wire/node-status.ts";
import { listBackups } from "../../engine/backup/find-backup.ts";
import { openTarget } from "../../engine/backup/open-target.ts";
import { BackupError, timeOf } from "../../engine/backup/target.ts";
import { isAddress } from "../../engine/config/backup-place.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { formatDuration } from "../common/format.ts";
import { finding } from "./checks.ts";
import type { Finding } from "./doctor.ts";

/** Intervals after which a backup is overdue. This allows for the time that a backup takes, and for one failure. */
const latePast = 3;

/** Returns no findings if backups are not configured. @param counters the running node's; empty if it gave none */
export async function checkBackups(
  { backup, gossip, name }: NodeConfig,
  counters: Status["counters"],
): Promise<Finding[]> {
  const { target: place, credentialsFile, intervalMinutes } = backup;
  if (place === null) return [];
  const isFailing = Boolean(counters["backup_failing"]);
  const reportedMs = (counters["backup_timestamp_seconds"] ?? 0) * 1000;
  if (isAddress(place) && reportedMs > 0 && !isFailing)
    return [ageFinding(place.replace(/\?.*/, ""), reportedMs, intervalMinutes)];
  try {
    const target = await openTarget(place, process.env, credentialsFile);
    const found = await listBackups(target);
    if (isFailing) {
      const what = `${target.place} can be read from this shell, but the node could not back up to it: check the node's own keys and permissions`;
      return [finding("backup", "warning", what)];
    }
    const own = found.filter(
      ({ head }) => head?.node.name === name && head.cluster.id === gossip.clusterId,
    );
    const made = (own.find((one) => !isInFuture(timeOf(one.name), Date.now())) ?? own[0])?.head
      ?.made;
    if (made === undefined)
      return [finding("backup", "warning", `${target.place} has no backup of this node yet`)];
    return [ageFinding(target.place, Date.parse(made), intervalMinutes)];
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    const mayBeOurKeys = isAddress(place) && credentialsFile === null && error.kind === "refused";
    if (!mayBeOurKeys) return [finding("backup", "problem", error.message)];
    const what = `could not test the bucket with this shell's environment, which may differ from the node's: ${error.message}`;
    return isFailing
      ? [finding("backup", "problem", `the node cannot back up, and its log says why; ${what}`)]
      : [finding("backup", "warning", what)];
  }
}

function ageFinding(place: string, madeMs: number, intervalMinutes: number): Finding {
  if (isInFuture(madeMs, Date.now())) {
    const what = `${place}: the last backup of this node is dated in the future, so its age is unknown`;
    return finding("backup", "warning", `${what}: check the clock`);
  }
  const ageMs = Math.max(0, Date.now() - madeMs);
  const what = `${place}: the last backup of this node is ${formatDuration(ageMs)} old`;
  if (ageMs < latePast * intervalMinutes * 60_000) return finding("backup", "ok", what);
  const due = `one is due every ${intervalMinutes} minutes`;
  return finding("backup", "warning", `${what}, but ${due}: see the node's log`);
}
