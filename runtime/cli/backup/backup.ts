/**
 * `patina backup FILE`, through the API of the running node. A node that runs as a service can write only next to its
 * database, and has a private `/tmp`. In that case it writes the backup there, and this command moves it to FILE.
 */
import { accessSync, constants, existsSync, readdirSync } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import { hasProc, seesSameFile } from "../../base/process/process-table.ts";
import { isAddress } from "../../engine/config/backup-place.ts";
import { runningPid } from "../../node/pid-file.ts";
import type { PatinaClient } from "../../client/client.ts";
import { PatinaError } from "../../client/connection.ts";
import {
  noteBackupFile,
  removeLeftovers,
  temporaryOf,
} from "../../engine/store/copies/backup-leftovers.ts";
import { moveBackup } from "../../engine/store/copies/backup.ts";
import { StoreOpenError } from "../../engine/store/database/open-database.ts";
import { runningConfigOf } from "../common/config-source.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  systemReason,
  usageError,
} from "../common/exit-codes.ts";
import { isAddressGiven, type NodeFlags, withNode } from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";

export interface BackupFlags extends NodeFlags {
  readonly full?: true;
  readonly json?: true;
}

/** @throws CliError */
export async function backupCommand(
  given: string | undefined,
  flags: BackupFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const file = given ?? configuredTarget(flags);
  if (given === undefined || isBackupTarget(file, flags)) {
    const { backupToTarget } = await import("./keep-backup.ts");
    return await backupToTarget(file, flags, terminal);
  }
  const path = resolve(file);
  if (entriesOf(path) !== null) {
    const why = `${path} is a folder with other files; name a new file in it, or write ${file}/ to keep incremental backups there`;
    throw new CliError(exitCodes.failure, why);
  }
  const node = localNode(flags);
  if (node !== null) removeLeftovers(node.dbPath);
  await withNode(flags, (client) => backUp(client, path, node), 0);
  if (flags.json === true) terminal.print(JSON.stringify({ path }));
  else terminal.print(`${path}: written; use patina restore to create a node from it`);
  return exitCodes.ok;
}

function configuredTarget(flags: BackupFlags): string {
  // A node at a given address need not be the one that the configuration describes.
  const target = isAddressGiven(flags) ? null : runningConfigOf(flags).config.backup.target;
  if (target !== null) return target;
  throw usageError(
    "name a file, a folder or an s3:// address for the backup, or set backup.target",
  );
}

/** Whether the argument names a bucket or a backup folder rather than a file. */
function isBackupTarget(file: string, flags: BackupFlags): boolean {
  if (isAddress(file) || existsSync(join(file, "backups"))) return true;
  if (file.endsWith("/") || file.endsWith(sep) || entriesOf(file)?.length === 0) return true;
  return !isAddressGiven(flags) && runningConfigOf(flags).config.backup.target === resolve(file);
}

/** Null if the path is not a readable folder. */
function entriesOf(path: string): readonly string[] | null {
  return unlessThrown(() => readdirSync(path), null);
}

interface NodeHere {
  readonly pid: number;
  readonly dbPath: string;
}

/** The node, if it runs on this machine and the user can write to its database folder; otherwise null. */
function localNode(flags: BackupFlags): NodeHere | null {
  if (isAddressGiven(flags)) return null;
  const { path: dbPath } = runningConfigOf(flags).config.db;
  const pid = runningPid(dbPath);
  return pid === null || !isWritable(dirname(dbPath)) ? null : { pid, dbPath };
}

async function backUp(client: PatinaClient, path: string, node: NodeHere | null): Promise<void> {
  if (node !== null && !existsSync(dirname(path))) {
    throw new CliError(exitCodes.failure, `${path}: its folder does not exist; create it first`);
  }
  const mayMove = node !== null && !existsSync(path) && isWritable(dirname(path));
  if (!mayMove) {
    await client.backup(path);
    return;
  }
  if (!hasProc || seesSameFile(node.pid, dirname(path))) {
    try {
      await client.backup(path);
      return;
    } catch (error) {
      // The node cannot write to this path, but the user may be able to.
      if (!(error instanceof PatinaError) || error.code !== "bad_parameter") throw error;
    }
  }
  const copy = temporaryOf(node.dbPath);
  await client.backup(copy);
  const done = noteBackupFile(node.dbPath, path);
  try {
    moveBackup(copy, path);
  } catch (error) {
    if (error instanceof StoreOpenError) throw new CliError(exitCodes.failure, error.message);
    throw new CliError(exitCodes.failure, `${path} cannot be written: ${systemReason(error)}`);
  } finally {
    await done();
  }
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
