/** Keeps the secrets that a command writes from being committed. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { systemReason } from "./exit-codes.ts";
import type { Terminal } from "./terminal.ts";

export function isInRepository(folder: string): boolean {
  const path = resolve(folder);
  return (
    existsSync(join(path, ".git")) || (dirname(path) !== path && isInRepository(dirname(path)))
  );
}

/** Adds the patterns that the folder's `.gitignore` lacks, or warns that it cannot. */
export function ignoreInGit(folder: string, patterns: readonly string[], terminal: Terminal): void {
  const path = join(folder, ".gitignore");
  try {
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    const lines = text.split(/\r?\n/);
    // An exception may undo the patterns above it.
    const final = lines.slice(lines.findLastIndex((line) => line.startsWith("!")) + 1);
    const missing = patterns.filter((pattern) => !final.includes(pattern));
    if (missing.length === 0) return;
    appendFileSync(path, `${lines.at(-1) === "" ? "" : "\n"}${missing.join("\n")}\n`);
    terminal.talk(`added ${missing.join(", ")} to ${path}`);
  } catch (error) {
    terminal.complain(
      `cannot write ${path}: ${systemReason(error)}; do not commit ${patterns.join(", ")}`,
    );
  }
}
