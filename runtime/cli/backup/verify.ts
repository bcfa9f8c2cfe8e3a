/** `patina backup verify`: a trial restore into a temporary folder, with a check of every row. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeLeftovers, temporaryOf } from "../../engine/store/copies/backup-leftovers.ts";
import type { ConfigFlags } from "../common/options.ts";
import { type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { formatBytes } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";
import { bringBackup, type SourceFlags } from "./backup-source.ts";
import { runningConfigOf } from "../common/config-source.ts";
import { backupContentsJson, configuredRegion } from "./restore.ts";

export interface BackupVerifyFlags extends ConfigFlags, SourceFlags {
  readonly json?: true;
}

/** @throws CliError */
export async function backupVerifyCommand(
  given: string | undefined,
  flags: BackupVerifyFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const loaded = runningConfigOf(flags);
  const { target, credentialsFile } = loaded.config.backup;
  const from = given ?? target;
  if (from === null) {
    throw usageError("the configuration has no backup.target; name the backup to verify");
  }
  const base = join(tmpdir(), "patina-verify");
  removeLeftovers(base);
  const folder = mkdtempSync(`${temporaryOf(base)}-`);
  try {
    const preferRegion = configuredRegion(loaded);
    const source = { ...flags, from, credentialsFile, preferRegion, deep: true } as const;
    const { bytes, contents } = await bringBackup(
      source,
      join(folder, "state.db"),
      () => {},
      terminal,
    );
    if (flags.json === true)
      terminal.print(JSON.stringify({ bytes, ...backupContentsJson(contents) }));
    else terminal.print(`the backup is intact: ${formatBytes(bytes)}`);
    return exitCodes.ok;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
