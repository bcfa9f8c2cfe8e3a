/** `patina backup PLACE`: adds a backup to a backup folder or bucket now. It reads the node's files directly. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { makeBackup } from "../../engine/backup/make-backup.ts";
import { openTarget } from "../../engine/backup/open-target.ts";
import { collectUnfinished } from "../../engine/backup/retention.ts";
import { BackupError } from "../../engine/backup/target.ts";
import { readTls } from "../../engine/config/tls-files.ts";
import { readCertificate } from "../../engine/security/certificate-info.ts";
import { openReader } from "../../engine/store/local/reader.ts";
import type { BackupFlags } from "./backup.ts";
import { CliError, type ExitCode, exitCodes, systemReason } from "../common/exit-codes.ts";
import { formatBytes } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";
import { programVersion } from "../common/version.ts";
import { withCliErrors } from "./backup-source.ts";
import { runningConfigOf } from "../common/config-source.ts";
import { isAddressGiven, withNode } from "../common/find-node.ts";
import { isAddress } from "../../engine/config/backup-place.ts";
import { copyOwner } from "../../engine/store/copies/backup-access.ts";
import { removeLeftovers, temporaryOf } from "../../engine/store/copies/backup-leftovers.ts";
import { runningPid } from "../../node/pid-file.ts";
import { readIsComplete, readIsRestored } from "../../engine/store/database/complete.ts";
import { reseedIdOf } from "../../engine/store/database/reseed-id.ts";
import { closedFolderMode } from "../../engine/store/file/private-files.ts";
import { syncFolder } from "../../engine/store/file/sync.ts";

/** @throws CliError */
export async function backupToTarget(
  place: string,
  flags: BackupFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  if (isAddressGiven(flags)) {
    const why =
      "a backup to a folder or bucket must be made on the node's machine: specify its " +
      "configuration with -c";
    throw new CliError(exitCodes.usage, why);
  }
  const { db, gossip, name, backup } = runningConfigOf(flags).config;
  if (runningPid(db.path) !== null) await requireReady(flags);
  return await withCliErrors(async () => {
    const node = nodeIn(db.path);
    removeLeftovers(db.path);
    // A missing backup.target may be a disk that is not mounted.
    if (!isAddress(place) && resolve(place) !== backup.target) createFolder(place, db.path);
    const target = await openTarget(place, process.env, backup.credentialsFile, {
      database: db.path,
      retrying: (why) => terminal.talk(why),
    });
    const { tls, region, clusterId: id } = gossip;
    const cluster = tls === null ? null : readCertificate(readTls(tls).cert).cluster;
    const made = await makeBackup({
      path: db.path,
      spool: temporaryOf(db.path),
      target,
      about: {
        version: programVersion(),
        node: { name, id: node, region },
        cluster: { id, name: cluster, reseedId: reseedIdOf(db.path) ?? undefined },
        keepDays: backup.keepDays,
      },
      nowMs: Date.now,
      full: flags.full === true,
      run: randomBytes(4).toString("hex"),
    });
    // There may be no node that uses and tidies this target, so clean up interrupted backups here.
    await collectUnfinished(target, Date.now()).catch((error: unknown) => {
      if (!(error instanceof BackupError)) throw error;
      terminal.talk(`could not remove the files left by interrupted backups: ${error.message}`);
    });
    for (const pack of made.damagedPacks) {
      terminal.complain(
        `${target.place}/packs/${pack} is damaged: earlier backups may need it, the new one does not`,
      );
    }
    const { bytes, storedBytes } = made;
    const stored = `${formatBytes(bytes)}, ${formatBytes(storedBytes)} of it new`;
    if (flags.json === true) terminal.print(JSON.stringify({ place: target.place, ...made }));
    else
      terminal.print(
        `${target.place}: ${made.name}, ${stored}; use patina restore to create a node from it`,
      );
    return exitCodes.ok;
  });
}

/** A restore takes the newest backup, so a backup of a node that lacks data would hide better backups. */
async function requireReady(flags: BackupFlags): Promise<void> {
  // Go on if the status is unavailable: reading the files needs neither an API token nor a node that answers.
  const status = await withNode(flags, (client) => client.status()).catch(() => null);
  if (status?.phase === "joining" || status?.phase === "behind")
    throw new CliError(exitCodes.failure, `no backup was made, because ${status.unready}`);
}

function createFolder(path: string, database: string): void {
  if (existsSync(path)) return;
  try {
    mkdirSync(path, closedFolderMode);
    copyOwner(database, path);
    syncFolder(dirname(path));
  } catch (error) {
    throw new CliError(exitCodes.failure, `cannot create ${path}: ${systemReason(error)}`);
  }
}

function nodeIn(path: string): string {
  const db = openReader(path);
  try {
    if (!readIsComplete(db) && !readIsRestored(db)) {
      const why = `no backup was made, because ${path} has not received all of the cluster's data; back up a node that is ready`;
      throw new CliError(exitCodes.failure, why);
    }
    return db.prepare("SELECT node FROM patina_state").pluck().get() as string;
  } finally {
    db.close();
  }
}
