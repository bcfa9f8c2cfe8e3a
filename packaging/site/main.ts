/**
 * Writes the site's archive into a folder: `node packaging/site/main.ts FOLDER`. It is a program of its own because
 * VitePress prints its progress and changes `NODE_ENV`.
 */
import { copyFileSync } from "node:fs";
import { basename, join } from "node:path";
import { builtSite } from "./build.ts";

try {
  const archive = await builtSite();
  copyFileSync(archive, join(process.argv[2] ?? ".", basename(archive)));
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exitCode = 1;
}
