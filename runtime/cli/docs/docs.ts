/** `patina docs`: serves the manual as a site. The package has the site, and a clone builds it (`packaging/site`). */
import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { programFolder } from "../../base/program-folder.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { type ListenAddress, serveUntilSignal } from "../common/page-server.ts";
import { withScratchFolder } from "../common/scratch-folder.ts";
import type { Terminal } from "../common/terminal.ts";
import { manualFolder } from "../common/version.ts";
import { archiveName, type SiteFiles, unpackSite } from "./archive.ts";
import { startSiteServer } from "./server.ts";

export interface DocsFlags extends ListenAddress {
  readonly json?: true;
}

const builder = join(programFolder, "packaging/site/main.ts");

/** @throws CliError if the port is unavailable (exit 2), or the site cannot be built or read (exit 1). */
export async function docsCommand(flags: DocsFlags, terminal: Terminal): Promise<ExitCode> {
  const server = await startSiteServer(flags, async () =>
    existsSync(builder) ? await buildSite(terminal) : readSite(programFolder),
  );
  await serveUntilSignal(server, flags.json === true, terminal);
  return exitCodes.ok;
}

async function buildSite(terminal: Terminal): Promise<SiteFiles> {
  if (!existsSync(join(programFolder, "node_modules/vitepress")))
    throw new CliError(exitCodes.failure, "cannot build the site without VitePress: run npm ci");
  terminal.talk("Building the site if its sources have changed, which can take a minute.");
  return await withScratchFolder(tmpdir(), async (folder) => {
    try {
      await promisify(execFile)(process.execPath, [builder, folder], { cwd: programFolder });
    } catch (error) {
      const { stderr, message } = error as Error & { stderr: string };
      throw new CliError(exitCodes.failure, `cannot build the site: ${stderr.trim() || message}`);
    }
    return readSite(folder);
  });
}

function readSite(folder: string): SiteFiles {
  try {
    return unpackSite(readFileSync(join(folder, archiveName)), manualFolder());
  } catch (error) {
    const { message } = error as Error;
    throw new CliError(exitCodes.failure, `cannot read the site (${message}): reinstall Patina`);
  }
}
