/** Fetches the backup that a command line names: a single file, or one from a backup folder or bucket. */
import { rmSync, statSync } from "node:fs";
import { download, isWebAddress, shownAddress } from "../../engine/backup/download.ts";
import { DamagedPackError, fetchBackup } from "../../engine/backup/fetch-backup.ts";
import {
  asNodeOf,
  type ChosenBackup,
  clusterAndReseedText,
  findBackup,
} from "../../engine/backup/find-backup.ts";
import { readManifest } from "../../engine/backup/manifest.ts";
import { openTarget } from "../../engine/backup/open-target.ts";
import { isAddress, isS3 } from "../../engine/config/backup-place.ts";
import { BackupError } from "../../engine/backup/target.ts";
import {
  type BackupContents,
  type BackupOrigin,
  type Regional,
  regionText,
} from "../../engine/store/copies/backup-origin.ts";
import {
  type Candidate,
  type Copied,
  partialOf,
  placeBackup,
  refusePlace,
  restoreBackup,
} from "../../engine/store/copies/backup.ts";
import { StoreOpenError } from "../../engine/store/database/open-database.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { formatBytes, formatCount } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { checkRows } from "./backup-rows.ts";
import { parseTime, timeText } from "../common/time-text.ts";

export interface SourceFlags {
  readonly at?: string;
  readonly name?: string;
}

export interface Source extends SourceFlags {
  /** A file that `patina backup` wrote, or a folder or bucket as in `backup.target`. */
  readonly from: string;
  readonly credentialsFile: string | null;
  /** Considers only backups made in this region. */
  readonly region?: string | null;
  /** Ignores backups made since this reseed. */
  readonly beforeReseed?: number | undefined;
  /**
   * Refuses a backup with regional rows of any other region. Null if the node's region is unknown; absent to accept any
   * region.
   */
  readonly forRegion?: string | null;
  /** If the backups have regional rows, prefers one of this region. */
  readonly preferRegion?: string | null;
  /**
   * For verification: checks every row even if the checksums match, and uses the newest backup even
   * if an earlier one may be the better choice.
   */
  readonly deep?: true;
}

/** Throws to refuse a backup. It is given the origin, or the path of a copy if the backup records none. */
export type Accept = (backup: BackupOrigin | string) => void;

export interface Brought extends Copied {
  readonly contents: BackupContents;
}

/**
 * Restores the source's database to `to`, which must not hold a database.
 * @param accept throws to refuse the backup.
 * @throws CliError
 */
export async function bringBackup(
  source: Source,
  to: string,
  accept: Accept,
  terminal: Terminal,
): Promise<Brought> {
  const { from, at, name, region = null, forRegion, beforeReseed, credentialsFile } = source;
  const atMs = at === undefined ? null : parseTime(at, Date.now());
  if (isAddress(from) && !isWebAddress(from) && !isS3(from))
    throw usageError("the backup must be a file, a folder, or an http(s):// or s3:// address");
  let contents: BackupContents = { origin: null, tables: [], regional: null };
  const checkContents = (found: BackupContents): void => {
    contents = found;
    printContents(found, terminal);
    refuseOtherRegion(found.regional, forRegion);
  };
  return withCliErrors(async () => {
    const shown = isWebAddress(from) ? shownAddress(from) : from;
    const checkCandidate = (found: Candidate): void => {
      refuseLater(shown, found.origin, atMs);
      checkContents(found);
      accept(found.origin ?? found.path);
      if (source.deep === true || !found.hasChecksum) checkRows(found.path, shown);
    };
    if (name !== undefined && !isBackupTarget(from)) {
      throw usageError(`--name: ${shown} is a single backup, not a backup folder or bucket`);
    }
    if (isWebAddress(from)) {
      refusePlace(to);
      const file = partialOf(to);
      const progress = (bytes: number): void =>
        terminal.progress(`${shown}: ${formatBytes(bytes)}`);
      try {
        await download(from, file, progress, (why) => terminal.talk(why));
      } catch (error) {
        // The next run starts over.
        rmSync(file, { force: true });
        throw error;
      }
      terminal.clearProgress();
      const { bytes } = placeBackup(file, to, shown, checkCandidate);
      return { bytes, contents };
    }
    if (!isBackupTarget(from)) {
      const { bytes } = restoreBackup(from, to, checkCandidate);
      return { bytes, contents };
    }
    refusePlace(to);
    const target = await openTarget(from, process.env, credentialsFile, {
      retrying: (why) => terminal.talk(why),
    });
    const found = await findBackup(target, {
      byMs: atMs,
      name: name ?? null,
      region,
      forRegion,
      preferRegion: source.preferRegion,
      beforeReseed,
    });
    if (found.doubt !== null && source.deep !== true) throw new BackupError("refused", found.doubt);
    for (const text of [found.remark, found.doubt]) if (text !== null) terminal.complain(text);
    const manifest = await readManifest(target, found.name, found.bytes);
    const { head } = manifest;
    // Refuse before the download, so that the user does not wait for nothing.
    accept(head);
    const { regional: tables = [], node } = head;
    refuseOtherRegion(tables.length === 0 ? null : { region: node.region, tables }, forRegion);
    terminal.talk(`${target.place}: ${found.name}, ${formatBytes(head.bytes)}`);
    const partial = partialOf(to);
    // Journal files from an interrupted check belong to an earlier state of the file.
    for (const suffix of ["-wal", "-shm", "-journal"]) rmSync(partial + suffix, { force: true });
    const progress = (done: number, all: number): void =>
      terminal.progress(`${formatBytes(done)} of ${formatBytes(all)}`);
    await fetchBackup({ target, manifest, file: partial, progress }).catch((error: unknown) => {
      throw error instanceof DamagedPackError ? withAdvice(error, found) : error;
    });
    terminal.clearProgress();
    const { bytes } = placeBackup(partial, to, found.name, (candidate) => {
      checkContents({ ...candidate, origin: head });
      const isEmpty = candidate.tables.every(({ rows }) => rows === 0);
      if (source.deep === true) checkRows(partial, found.name);
      else if (isEmpty && found.doubtIfEmpty !== null)
        throw new CliError(exitCodes.failure, found.doubtIfEmpty);
    });
    return { bytes, contents };
  });
}

/**
 * Suggests an earlier backup. Backups share packs (files of database blocks), so it must be one that does not use the damaged
 * pack.
 */
function withAdvice({ pack, message }: DamagedPackError, { earlier }: ChosenBackup): BackupError {
  const other = earlier.find(({ head }) => head.packs.every(({ name }) => name !== pack));
  const older =
    other === undefined
      ? "No earlier backup can be used instead"
      : `To use the newest backup that does not need it, add --name ${other.name}`;
  return new BackupError(
    "damaged",
    `${message}. ${older}. For a new one, run patina backup --full on a node`,
  );
}

function isBackupTarget(from: string): boolean {
  return isS3(from) || statSync(from, { throwIfNoEntry: false })?.isDirectory() === true;
}

function refuseLater(file: string, origin: BackupOrigin | null, atMs: number | null): void {
  if (atMs === null) return;
  const why = origin === null ? "has no creation time" : `was made later, at ${origin.made}`;
  // Compare whole seconds, because times are printed without fractions.
  if (origin !== null && Math.floor(Date.parse(origin.made) / 1000) * 1000 <= atMs) return;
  throw new CliError(exitCodes.notFound, `--at: ${file} ${why}; name another backup`);
}

/** @param own the configured region; null if none is. @throws CliError */
function refuseOtherRegion(regional: Regional | null, own: string | null | undefined): void {
  if (regional === null || typeof own !== "string" || regional.region === own) return;
  const { region, tables } = regional;
  throw new CliError(
    exitCodes.failure,
    `this backup has the regional rows (${tables.join(", ")}) of ${regionText(region)}; name a backup of ${regionText(own)}, or, ${asNodeOf(region)}`,
  );
}

function printContents({ origin, tables }: BackupContents, terminal: Terminal): void {
  if (origin !== null) {
    const { made, node, cluster } = origin;
    const where = node.region === "" ? "" : ` in ${node.region}`;
    const time = timeText(Date.parse(made));
    terminal.talk(`made ${time} by ${node.name}${where}, of ${clusterAndReseedText(cluster)}`);
  }
  const lines = tables.map(({ name, rows }) => [name, formatCount(rows), "rows"]);
  for (const line of formatTable(lines, ["left", "right", "left"])) terminal.talk(`  ${line}`);
}

const codes: Readonly<Record<BackupError["kind"], ExitCode>> = {
  damaged: exitCodes.failure,
  missing: exitCodes.notFound,
  refused: exitCodes.failure,
  failed: exitCodes.failure,
};

/** @throws CliError for problems with a backup, or with its folder or bucket */
export async function withCliErrors<T>(act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    if (error instanceof StoreOpenError) throw new CliError(exitCodes.failure, error.message);
    if (error instanceof BackupError) throw new CliError(codes[error.kind], error.message);
    throw error;
  }
}
