/** Resolves the entry points of the running program, in the sources or in the build output. */
import { extname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { programFolder } from "../../base/program-folder.ts";

/** The URL of `patina/sim`, `patina/core` or `patina/trace`; null for any other name. */
export function ownEntry(specifier: string): string | null {
  const name = /^patina\/(sim|core|trace)$/.exec(specifier)?.[1];
  if (name === undefined) return null;
  const file = `${name}${extname(import.meta.filename)}`;
  return pathToFileURL(join(programFolder, "packaging/exports", file)).href;
}
