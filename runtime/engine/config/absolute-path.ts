import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { isAbsolute, join, sep } from "node:path";

/** Resolves a setting's path. A leading `~` is the home folder, since no shell expands it in a file or after `KEY=`. */
export function absolutePath(path: string, folder: string): string {
  if (path === "~" || path.startsWith("~/") || path.startsWith(`~${sep}`))
    return join(homeFolder(folder), path.slice(1));
  return isAbsolute(path) ? path : join(folder, path);
}

/** Releases up to 0.4.0 advised to create a folder named `~`. A node that has its data there must still find it. */
function homeFolder(folder: string): string {
  const literal = join(folder, "~");
  return existsSync(literal) ? literal : homedir();
}
