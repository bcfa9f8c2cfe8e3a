/**
 * `patina agent --reload PID`, for service managers. It takes the node's own options to find the node's files, because a hardened
 * systemd unit hides the node's process even from the unit's other commands.
 */
import { notedPid } from "../../node/pid-file.ts";
import { configOf } from "../common/config-source.ts";
import { CliError, type ExitCode, exitCodes, fileError } from "../common/exit-codes.ts";
import { reloadBySignal, sendReloadSignal } from "../common/reload-by-signal.ts";
import type { Terminal } from "../common/terminal.ts";
import type { StartFlags } from "./prepare.ts";
import { reportReload } from "./reload-report.ts";

interface Flags extends StartFlags {
  readonly reload: number;
  readonly json?: true;
}

/** @throws CliError (exit 3) if the configuration has an error */
export async function reloadProcess(flags: Flags, terminal: Terminal): Promise<ExitCode> {
  const { reload: pid, dir = "." } = flags;
  try {
    process.chdir(dir);
  } catch (error) {
    throw fileError(`cannot use ${dir}`, error);
  }
  const { path } = configOf(flags).config.db;
  if (notedPid(path) !== pid) {
    // A systemd drop-in file may have started the node with other options. A reload must still take effect then.
    sendReloadSignal(pid);
    terminal.complain(
      `process ${pid} was told to reload, but it does not use ${path}, so only its log has the outcome; give this command the options with which the node was started`,
    );
    return exitCodes.ok;
  }
  const { changes, error } = await reloadBySignal(path, pid);
  if (error !== null) throw new CliError(exitCodes.configuration, `nothing was reloaded: ${error}`);
  return reportReload(changes, flags, terminal);
}
