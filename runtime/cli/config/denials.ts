/**
 * Checks whether this process may read or write a node's files. It asks the kernel, so that access control lists and symbolic
 * links count too.
 */
import { accessSync, constants } from "node:fs";
import { dirname } from "node:path";

export interface Use {
  readonly path: string;
  readonly verb: "read" | "write";
}

/** The path itself, or the folder above it, whose permissions forbid the use. Null if none do, as for a missing file. */
export function obstacleTo({ path, verb }: Use): string | null {
  if (!isDenied(path, constants.R_OK | (verb === "write" ? constants.W_OK : 0))) return null;
  let obstacle = path;
  while (dirname(obstacle) !== obstacle && isDenied(dirname(obstacle), constants.X_OK))
    obstacle = dirname(obstacle);
  return obstacle;
}

function isDenied(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}
