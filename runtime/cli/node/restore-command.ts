/** `patina restore FILE|PLACE`: the database of a new node, which goes on under fresh ids. */
import { chownSync, existsSync, realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { runningPid } from "../../node/pid-file.ts";
import type { LoadedConfig } from "../../config/load-config.ts";
import { acceptOwnCluster, type ClusterFlags } from "./backup-cluster.ts";
import type { BackupContents } from "../../store/engine/backup-origin.ts";
import type { ConfigFlags } from "../commands/shared.ts";
import { bringBackup, type SourceFlags } from "./backup-source.ts";
import { configOf, runningConfigOf } from "./config-source.ts";
import { CliError, type ExitCode, exitCodes } from "../exit-codes.ts";
import { formerSignatures } from "../tls/former-signatures.ts";
import { formatBytes } from "../format.ts";
import type { Terminal } from "../terminal.ts";

export interface RestoreFlags extends ConfigFlags, SourceFlags, ClusterFlags {
  readonly json?: true;
}

/** @param from a file, or a place of many backups. @throws CliError */
export async function restoreCommand(
  from: string,
  flags: RestoreFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const loaded = stoppedConfigOf(flags);
  const { config } = loaded;
  const path = placeFor(loaded);
  const source = { ...flags, from, credentialsFile: config.backup.credentialsFile };
  const accept = acceptOwnCluster(loaded, flags, terminal);
  const { bytes, contents } = await bringBackup(source, path, accept, terminal);
  giveToNode(path);
  if (flags.json === true) terminal.print(JSON.stringify({ path, bytes, ...told(contents) }));
  else terminal.print(`${path}: ${formatBytes(bytes)}; a node that opens it takes fresh ids`);
  const remark = formerSignatures(path, config);
  if (remark !== null) terminal.talk(remark);
  return exitCodes.ok;
}

/** For programs. */
export function told({ origin, tables }: BackupContents): Record<string, unknown> {
  const rows = Object.fromEntries(tables.map((table) => [table.name, table.rows]));
  return { made: origin?.made, node: origin?.node.name, cluster_id: origin?.cluster.id, rows };
}

/** Where the database of a node belongs that does not run. @throws CliError */
export function placeFor(loaded: LoadedConfig): string {
  const { path } = loaded.config.db;
  const pid = runningPid(path);
  if (pid !== null) {
    const why = `the node of ${path} is running (process ${pid}); stop it first, or name another database with --set db.path=FILE`;
    throw new CliError(exitCodes.failure, why);
  }
  const file = unsaidPlace(loaded);
  if (file === null) return path;
  const why = `${file} does not say where the database is; name it with --set db.path=FILE, as the node's service has it (in packaging/patina.service: /var/lib/patina/state.db)`;
  throw new CliError(exitCodes.configuration, why);
}

/**
 * The configuration of the stopped node. A running node that shares the file may be a different one, so its settings
 * are used only if the database cannot be located otherwise. @throws CliError
 */
export function stoppedConfigOf(flags: ConfigFlags): LoadedConfig {
  try {
    const own = configOf(flags);
    if (unsaidPlace(own) === null) return own;
  } catch (error) {
    // The file may be incomplete without the environment of its service.
    if (!(error instanceof CliError)) throw error;
  }
  return runningConfigOf(flags);
}

/**
 * The configuration, where it is in another folder, leaves the database to where the node is started, and no node was
 * started here: it would look elsewhere for it. Null: the place is known.
 */
function unsaidPlace({ config, settings, files }: LoadedConfig): string | null {
  const { path } = config.db;
  const said = settings.some(({ key, origin }) => key === "db.path" && origin !== "default");
  const [first] = files;
  if (said || first === undefined) return null;
  if (realpathSync(dirname(first)) === realpathSync(dirname(path))) return null;
  return existsSync(`${path}-lock`) ? null : first;
}

/** Root restores for a node that runs as whoever has the folder. */
export function giveToNode(path: string): void {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = statSync(dirname(path));
  chownSync(path, uid, gid);
}
