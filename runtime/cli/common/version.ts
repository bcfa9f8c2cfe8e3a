/** Finds the manual and the version of the installed package. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { programFolder } from "../../base/program-folder.ts";

/** The manual's folder: next to the sources in a clone, and next to the build output in the package. */
export function manualFolder(): string {
  const inClone = join(programFolder, "docs");
  return existsSync(inClone) ? inClone : join(programFolder, "../docs");
}

export function programVersion(): string {
  const text = readFileSync(join(programFolder, "package.json"), "utf8");
  return (JSON.parse(text) as { version: string }).version;
}
