/** Explains why the program of a script check has not started. The system's own error is misleading in the common cases. */
import { existsSync } from "node:fs";

export function whyUnstarted(program: string, error: NodeJS.ErrnoException): string {
  if (error.code === "EACCES")
    return `${error.message}: the node's user may not run it; check its mode, and those of its folders`;
  if (error.code !== "ENOENT") return error.message;
  if (program.includes("/") && existsSync(program))
    return `${error.message}: the file exists, but not the interpreter in its first line; correct that line, or change Windows line endings to LF`;
  if (/\s/.test(program))
    return `${error.message}: no such program; make each argument an item of args, or use ["sh", "-c", "…"]`;
  return `${error.message}: no such program; the service sees neither /home nor the host's /tmp`;
}
