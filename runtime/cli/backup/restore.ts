/** `patina restore FILE|PLACE`: creates a new node's database from a backup. The node takes fresh ids. */
import { chmodSync, chownSync, existsSync, realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { runningPid } from "../../node/pid-file.ts";
import { type LoadedConfig, loadConfig, usualFiles } from "../../engine/config/load-config.ts";
import { acceptOwnCluster, type ClusterFlags } from "./backup-cluster.ts";
import type { BackupContents } from "../../engine/store/copies/backup-origin.ts";
import type { ConfigFlags } from "../common/options.ts";
import { schemaOutlook } from "./backup-schema.ts";
import { bringBackup, type SourceFlags, withCliErrors } from "./backup-source.ts";
import { asCliError, configOf, runningConfigOf, sourcesOf } from "../common/config-source.ts";
import { CliError, type ExitCode, exitCodes, fileError } from "../common/exit-codes.ts";
import { formerSignatures } from "../tls/former-signatures.ts";
import { formatBytes } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";
import Database from "better-sqlite3";
import { newLineage } from "../../../core/lineage/lineage.ts";
import { dropAgreement } from "../../engine/store/database/purge-record.ts";
import { markRestored } from "../../engine/store/database/complete.ts";
import { writeLineage } from "../../engine/store/database/lineage-table.ts";
import { restrictTo } from "../../engine/store/copies/backup-access.ts";
import { removeDatabase } from "../../engine/writer/rebuild/database-files.ts";
import { formerText, replaceDatabase } from "./replace-database.ts";
import { carriedFileOf } from "../../engine/catalog/own/carried.ts";
import { makeFolder } from "../../engine/store/file/sync.ts";
import { writeRestoreNote } from "../agent/restore-note.ts";
import { provideLog } from "../../engine/store/file/kept-log.ts";
import { isForGroup, nodeFolderMode } from "../../engine/store/file/private-files.ts";

export interface RestoreFlags extends ConfigFlags, SourceFlags, ClusterFlags {
  readonly replace?: true;
  readonly dir?: string;
  readonly json?: true;
}

/** @param from a backup file, folder or bucket. @throws CliError */
export async function restoreCommand(
  from: string,
  flags: RestoreFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const loaded = flags.dir === undefined ? stoppedConfigOf(flags) : configIn(flags.dir, flags);
  const { config } = loaded;
  const path = placeFor(loaded);
  const { credentialsFile } = config.backup;
  const source = { ...flags, from, credentialsFile, forRegion: configuredRegion(loaded) };
  const accept = acceptOwnCluster(loaded, flags, terminal);
  const file = flags.replace === true ? `${path}-restore` : path;
  if (file !== path) removeDatabase(file);
  const { bytes, contents } = await bringBackup(source, file, accept, terminal);
  openToReaders(file);
  if (file !== path) restrictTo(path, file);
  const { remarks } = schemaOutlook(file, config);
  markForJoining(file, flags.otherCluster === true);
  const former = file === path ? null : await withCliErrors(() => replaceDatabase(path, file));
  handOverDatabase(path);
  if (flags.json === true)
    terminal.print(
      JSON.stringify({ path, bytes, former: former ?? undefined, ...backupContentsJson(contents) }),
    );
  else
    terminal.print(
      `${path}: ${formatBytes(bytes)}; a node that opens it gets new ids${formerText(former)}`,
    );
  for (const text of remarks) terminal.talk(text);
  prepareFirstStart(loaded, contents, terminal);
  warnOfRegion(contents, loaded, terminal);
  if (config.catalog && !existsSync(carriedFileOf(path))) {
    terminal.talk(
      "this node will have only the services that the backup registers under its name; have this host's programs register again, and deregister those that are gone",
    );
  }
  const remark = formerSignatures(path, config);
  if (remark !== null) terminal.talk(remark);
  return exitCodes.ok;
}

/** The configuration that `patina agent --dir` would have. @throws CliError */
function configIn(dir: string, flags: ConfigFlags): LoadedConfig {
  try {
    makeFolder(dir, nodeFolderMode);
  } catch (error) {
    throw fileError(`cannot create ${dir}`, error);
  }
  try {
    const sources = { ...sourcesOf(flags), cwd: resolve(dir), usualFiles };
    // With the folder given, the default path is as certain as a configured one.
    return loadConfig({
      ...sources,
      set: [...sources.set, `db.path=${loadConfig(sources).config.db.path}`],
    });
  } catch (error) {
    throw asCliError(error);
  }
}

/** On a new machine, lets `patina agent --init` and `--join` accept the database. */
export function prepareFirstStart(
  { config }: LoadedConfig,
  contents: BackupContents,
  terminal: Terminal,
): void {
  const note = writeRestoreNote(config, contents);
  if (note === null) return;
  giveToNode(note);
  terminal.talk(
    `no node has run in ${dirname(note)} yet: start one there with patina agent --join, or with --init if no member is left`,
  );
}

/** @param isForAnyCluster lets the database join whichever cluster its bootstrap nodes lead to */
function markForJoining(path: string, isForAnyCluster: boolean): void {
  const db = new Database(path, { fileMustExist: true });
  try {
    markRestored(db);
    dropAgreement(db);
    if (isForAnyCluster) writeLineage(db, newLineage);
  } finally {
    db.close();
  }
}

/** The configured region; null if the configuration names none, as on a new machine. */
export function configuredRegion({ config, settings }: LoadedConfig): string | null {
  const isSet = settings.some(({ key, origin }) => key === "gossip.region" && origin !== "default");
  return isSet ? config.gossip.region : null;
}

/** Warns if the node is configured for another region than the backup's: it would drop the regional rows when it starts. */
export function warnOfRegion(
  { regional }: BackupContents,
  { config }: LoadedConfig,
  terminal: Terminal,
): void {
  if (regional === null || regional.region === config.gossip.region) return;
  const { region, tables } = regional;
  terminal.complain(
    `to keep the regional rows (${tables.join(", ")}), start the node with gossip.region = "${region}"`,
  );
}

export function backupContentsJson({ origin, tables }: BackupContents): Record<string, unknown> {
  const rows = Object.fromEntries(tables.map((table) => [table.name, table.rows]));
  return { made: origin?.made, node: origin?.node.name, cluster_id: origin?.cluster.id, rows };
}

/** The database path to restore to. @throws CliError if the node is running, or the path is uncertain */
export function placeFor(loaded: LoadedConfig): string {
  const { path } = loaded.config.db;
  const pid = runningPid(path);
  if (pid !== null) {
    const why = `the node of ${path} is running (process ${pid}); stop it first, or name another database with --set db.path=FILE`;
    throw new CliError(exitCodes.failure, why);
  }
  const file = fileLackingDbPath(loaded);
  if (file === null) return path;
  const why =
    `${file} does not set db.path; use --set db.path=FILE with the path that the node's ` +
    "service uses (in packaging/patina.service: /var/lib/patina/state.db)";
  throw new CliError(exitCodes.configuration, why);
}

/**
 * The configuration of the stopped node. A running node that shares the file may be a different one, so its settings
 * are used only if the database cannot be located otherwise. @throws CliError
 */
export function stoppedConfigOf(flags: ConfigFlags): LoadedConfig {
  try {
    const own = configOf(flags);
    if (fileLackingDbPath(own) === null) return own;
  } catch (error) {
    // The file may be incomplete without the environment of its service.
    if (!(error instanceof CliError)) throw error;
  }
  // The database goes where `patina agent` would look for it, so do not look for a project in parent folders.
  return runningConfigOf(flags, null);
}

/**
 * Returns the configuration file if the database path is uncertain, otherwise null. It is uncertain if `db.path` is not
 * set, the file is in another folder, and no node has run in this one: the node would look for it elsewhere.
 */
function fileLackingDbPath({ config, settings, files }: LoadedConfig): string | null {
  const { path } = config.db;
  const said = settings.some(({ key, origin }) => key === "db.path" && origin !== "default");
  const [first] = files;
  if (said || first === undefined) return null;
  if (realpathSync(dirname(first)) === realpathSync(dirname(path))) return null;
  return existsSync(`${path}-lock`) ? null : first;
}

/** Lets the file's group read it if the folder's mode allows that, as for a new database. The backup's own mode is no guide. */
export function openToReaders(file: string): void {
  giveToNode(file);
  const [folder, { gid, mode }] = [statSync(dirname(file)), statSync(file)];
  if (isForGroup(folder.mode) && folder.gid === gid) chmodSync(file, mode | 0o040);
}

/** Lets the node and its readers open the database. A database that the node already owns keeps its group. */
export function handOverDatabase(path: string): void {
  if (statSync(path).uid !== statSync(dirname(path)).uid) giveToNode(path);
  provideLog(path);
}

/** When run as root, gives the file to the folder's owner, which is the user that the node runs as. */
export function giveToNode(path: string): void {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = statSync(dirname(path));
  chownSync(path, uid, gid);
}
