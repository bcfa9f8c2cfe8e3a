/** Finds the manual and the version of the installed package. */
import { createHash } from "node:crypto";
import { existsSync, globSync, readFileSync } from "node:fs";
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

/** The version, and a hash of the code that simulations run: two clones of one version may differ. */
export function programFingerprint(): string {
  const patterns = [
    "{core,sim,runtime}/**/*.{ts,js}",
    "experiments/{framework,examples,[0-9]*}/*.{ts,js}",
  ];
  const hash = createHash("sha256");
  for (const file of globSync(patterns, { cwd: programFolder }).sort())
    hash.update(readFileSync(join(programFolder, file)));
  return `${programVersion()}+${hash.digest("hex").slice(0, 12)}`;
}
