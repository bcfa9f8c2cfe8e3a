/** Fetches the backup that a command line names: a single file, or one from a backup folder or bucket. */
import { rmSync, statSync } from "node:fs";
import { download, isWebAddress, shownAddress } from "../../backup/download.ts";
import { fetchBackup } from "../../backup/fetch-backup.ts";
import { clusterAndReseedText, findBackup } from "../../backup/find-backup.ts";
import { readManifest } from "../../backup/manifest.ts";
import { openTarget } from "../../backup/open-target.ts";
import { isS3 } from "../../config/backup-place.ts";
import { BackupError } from "../../backup/target.ts";
import type { BackupContents, BackupOrigin } from "../../store/engine/backup-origin.ts";
import {
  type Candidate,
  type Copied,
  partialOf,
  placeBackup,
  refusePlace,
  restoreBackup,
} from "../../store/engine/backup.ts";
import { StoreOpenError } from "../../store/engine/open-database.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../exit-codes.ts";
import { formatBytes, formatCount, formatTable } from "../format.ts";
import type { Terminal } from "../terminal.ts";
import { checkRows } from "./backup-rows.ts";

export interface SourceFlags {
  readonly at?: string;
  readonly name?: string;
}

export interface Source extends SourceFlags {
  /** A file that `patina backup` wrote, or a folder or bucket as in `backup.target`. */
  readonly from: string;
  readonly credentialsFile: string | null;
  /** Of several backups, only those made in this region count. */
  readonly region?: string | null;
  /** Check every row even if the checksums match. */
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
  const { from, at, name, region = null, credentialsFile } = source;
  const atMs = at === undefined ? null : parseTime(at);
  let contents: BackupContents = { origin: null, tables: [] };
  const look = (found: BackupContents): void => {
    contents = found;
    printContents(found, terminal);
  };
  return withCliErrors(async () => {
    const shown = isWebAddress(from) ? shownAddress(from) : from;
    const lookAtOne = (found: Candidate): void => {
      refuseLater(shown, found.origin, atMs);
      look(found);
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
      await download(from, file, progress, (why) => terminal.talk(why));
      terminal.clearProgress();
      const { bytes } = placeBackup(file, to, shown, lookAtOne);
      return { bytes, contents };
    }
    if (!isBackupTarget(from)) {
      const { bytes } = restoreBackup(from, to, lookAtOne);
      return { bytes, contents };
    }
    refusePlace(to);
    const target = await openTarget(from, process.env, credentialsFile, {
      retrying: (why) => terminal.talk(why),
    });
    const found = await findBackup(target, { byMs: atMs, name: name ?? null, region });
    const manifest = await readManifest(target, found.name, found.bytes);
    const { head } = manifest;
    // Refuse before the download, so that nobody waits for it in vain.
    accept(head);
    terminal.talk(`${target.place}: ${found.name}, ${formatBytes(head.bytes)}`);
    const partial = partialOf(to);
    // Journal files from an interrupted check belong to an earlier state of the file.
    for (const suffix of ["-wal", "-shm", "-journal"]) rmSync(partial + suffix, { force: true });
    const progress = (done: number, all: number): void =>
      terminal.progress(`${formatBytes(done)} of ${formatBytes(all)}`);
    await fetchBackup({ target, manifest, file: partial, progress });
    terminal.clearProgress();
    const { bytes } = placeBackup(partial, to, found.name, ({ tables }) => {
      look({ origin: head, tables });
      if (source.deep === true) checkRows(partial, found.name);
    });
    return { bytes, contents };
  });
}

function isBackupTarget(from: string): boolean {
  return isS3(from) || statSync(from, { throwIfNoEntry: false })?.isDirectory() === true;
}

function refuseLater(file: string, origin: BackupOrigin | null, atMs: number | null): void {
  if (atMs === null) return;
  const why =
    origin === null ? "does not say when it was made" : `was made later, at ${origin.made}`;
  if (origin !== null && Date.parse(origin.made) <= atMs) return;
  throw new CliError(exitCodes.notFound, `--at: ${file} ${why}; name another backup`);
}

const timeForm =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?))?\s?(Z|[+-]\d\d:\d\d)?$/i;

/** Parses `--at`. A time without a zone is UTC, like all times that this program prints. @throws CliError */
function parseTime(text: string): number {
  const [, day, time = "00:00", zone = "Z"] = timeForm.exec(text.trim()) ?? [];
  const ms = Date.parse(`${day}T${time}${zone.toUpperCase()}`);
  // Date.parse turns 30 February into a day in March.
  if (!Number.isNaN(ms) && new Date(`${day}`).toISOString().startsWith(`${day}`)) return ms;
  throw usageError(
    `--at must be a valid time such as "2026-12-24 03:00" (UTC) or 2026-12-24T03:00+01:00`,
  );
}

/** Prints the backup's origin and its row counts. */
function printContents({ origin, tables }: BackupContents, terminal: Terminal): void {
  if (origin !== null) {
    const { made, node, cluster } = origin;
    const where = node.region === "" ? "" : ` in ${node.region}`;
    const time = made.replace("T", " ").replace(/(\.\d+)?Z$/, " UTC");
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
