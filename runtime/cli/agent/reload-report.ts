/** Prints what a reload of a node's configuration has changed, and chooses the command's exit code. */
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import type { CommonFlags } from "../common/patina-command.ts";
import type { Terminal } from "../common/terminal.ts";

/** @returns 7 if the schema was refused, or 1 if certificates or services were. All other changes apply even then. */
export function reportReload(
  changes: readonly string[],
  flags: CommonFlags,
  terminal: Terminal,
): ExitCode {
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else if (changes.length === 0) terminal.print("nothing has changed");
  else for (const change of changes) terminal.print(change);
  const refused = (what: string): boolean =>
    changes.some((change) => change.startsWith(`${what}: refused`));
  if (refused("schema")) return exitCodes.schemaRefused;
  return refused("certificates") || refused("services") ? exitCodes.failure : exitCodes.ok;
}
