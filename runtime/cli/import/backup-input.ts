/** A backup as the input of an import, in any form that `patina restore` takes. */
import type { PatinaClient } from "../../client/client.ts";
import { isS3 } from "../../engine/config/backup-place.ts";
import { regionText } from "../../engine/store/copies/backup-origin.ts";
import { bringBackup } from "../backup/backup-source.ts";
import { runningConfigOf } from "../common/config-source.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { sameName } from "../schema/schema-model.ts";
import type { ImportFlags } from "./source.ts";

/** Writes the backup's database to the file `to`. @throws CliError, PatinaError */
export async function fetchForImport(
  client: PatinaClient,
  from: string,
  to: string,
  flags: ImportFlags,
  terminal: Terminal,
): Promise<void> {
  const region = await client.status().then(
    (status) => status.region,
    (error: unknown) => {
      // A dry run needs no node.
      if (flags.dryRun === true) return null;
      throw error;
    },
  );
  const credentialsFile = isS3(from) ? runningConfigOf(flags).config.backup.credentialsFile : null;
  const source = { ...flags, from, credentialsFile, preferRegion: region };
  const { regional } = (await bringBackup(source, to, () => {}, terminal)).contents;
  if (regional === null || region === null || regional.region === region) return;
  const asked = flags.table?.split(",");
  const foreign = regional.tables.filter(
    (table) => asked?.some((name) => sameName(name.trim(), table)) ?? true,
  );
  if (foreign.length === 0) return;
  throw new CliError(
    exitCodes.failure,
    `this backup has the regional rows (${foreign.join(", ")}) of ${regionText(regional.region)}, and the node is in ${regionText(region)}; ` +
      "import it through a node of that region, or name other tables with --table",
  );
}
