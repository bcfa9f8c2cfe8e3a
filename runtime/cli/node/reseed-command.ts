/**
 * `patina reseed`: resets a whole cluster to a snapshot. One node restarts from a backup under a new reseed id, and the
 * others join it with empty databases. Existing files are moved aside, never deleted.
 */
import { randomInt } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, renameSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import Database from "better-sqlite3";
import { makeEmpty } from "../../node/reseeded.ts";
import { partialOf, refusePlace } from "../../store/engine/backup.ts";
import { holdsDatabase, reseedIdOf, writeReseedId } from "../../store/engine/reseed-id.ts";
import { syncFile, syncFolder } from "../../store/file/sync.ts";
import type { ConfigFlags } from "../commands/shared.ts";
import { type ExitCode, exitCodes, usageError } from "../exit-codes.ts";
import { formatBytes } from "../format.ts";
import type { Terminal } from "../terminal.ts";
import { bringBackup, type SourceFlags, withCliErrors } from "./backup-source.ts";
import { acceptOwnCluster, type ClusterFlags } from "./backup-cluster.ts";
import { giveToNode, placeFor, stoppedConfigOf, told } from "./restore-command.ts";
import { leastReseedId, mostReseedId } from "../../config/reseed-ids.ts";

export interface ReseedFlags extends ConfigFlags, SourceFlags, ClusterFlags {
  /** The reseed id that the first node printed. */
  readonly join?: number;
  readonly json?: true;
}

/** @param from the backup; null with `--join`. @throws CliError */
export async function reseedCommand(
  from: string | null,
  flags: ReseedFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const { join: joined } = flags;
  if ((from === null) === (joined === undefined)) {
    throw usageError(
      "on the first node name a backup; on all others say --join with the id that it printed",
    );
  }
  const loaded = stoppedConfigOf(flags);
  const path = placeFor(loaded);
  const print = (text: string, json: Record<string, unknown>): void =>
    terminal.print(flags.json === true ? JSON.stringify({ path, ...json }) : text);
  return await withCliErrors(async () => {
    if (from === null) {
      const id = joined as number;
      if (holdsDatabase(path) && reseedIdOf(path) === id) {
        print(`${path} already has reseed id ${id}; nothing was changed`, {
          reseed_id: id,
          former: null,
        });
        return exitCodes.ok;
      }
      const former = moveAside(path);
      await makeEmpty(path, id);
      giveToNode(path);
      const where = former === null ? "" : `; the former database is in ${former}`;
      const what =
        "start this node once the first one is running: it fetches the data from its peers";
      print(`${path}: empty${where}\n${what}`, { reseed_id: id, former });
      return exitCodes.ok;
    }
    const id = randomInt(leastReseedId, mostReseedId);
    const fresh = `${path}-reseed`;
    const source = { ...flags, from, credentialsFile: loaded.config.backup.credentialsFile };
    // Left over from a reseed that was interrupted before the final rename.
    if (existsSync(fresh)) renameSync(fresh, partialOf(fresh));
    const accept = acceptOwnCluster(loaded, flags, terminal);
    const { bytes, contents } = await bringBackup(source, fresh, accept, terminal);
    writeReseedId(fresh, id);
    syncFile(fresh);
    const former = moveAside(path);
    refusePlace(path);
    renameSync(fresh, path);
    syncFolder(dirname(path));
    giveToNode(path);
    print(steps(path, bytes, former, id), { bytes, reseed_id: id, former, ...told(contents) });
    return exitCodes.ok;
  });
}

function steps(path: string, bytes: number, former: string | null, id: number): string {
  const where = former === null ? "" : `; the former database is in ${former}`;
  return `${path}: ${formatBytes(bytes)}${where}
The cluster's reseed id is ${id}. Now, in this order:
  1. start this node
  2. on each other node: stop it, run patina reseed --join ${id}, and start it
A node that skips step 2 cannot connect. On new or emptied nodes, set gossip.reseed_id = ${id}.`;
}

/** Moves all of the database's files to a folder next to it. @returns the folder, or null if there were no files. */
function moveAside(path: string): string | null {
  const [folder, name] = [dirname(path), basename(path)];
  checkpointWal(path);
  // The lock file stays, because it marks this path as a node's database location.
  const parts = ["", "-wal", "-shm", "-journal", "-progress", "-peers", "-live"];
  const wanted = new Set([...parts.map((part) => name + part), `${name}.pid`]);
  const there = readdirSync(folder).filter(
    (one) => wanted.has(one) || one.startsWith(`${name}-live`),
  );
  if (there.length === 0) return null;
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
  const aside = join(folder, `${name}-before-${time}`);
  mkdirSync(aside);
  for (const one of there) renameSync(join(folder, one), join(aside, one));
  syncFolder(aside);
  syncFolder(folder);
  return aside;
}

/** Checkpoints the WAL, so that all data is in one file and an interrupted move cannot split it. */
function checkpointWal(path: string): void {
  if (!holdsDatabase(path)) return;
  try {
    const db = new Database(path, { fileMustExist: true });
    db.pragma("wal_checkpoint(TRUNCATE)");
    db.close();
  } catch {
    // The database is damaged or the disk is full. Move it as it is.
  }
}
