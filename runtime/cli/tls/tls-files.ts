/** Reads and writes certificates and keys. Only the owner can read a key, and files are replaced only on request. */
import { chmodSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { makeFolder, syncFile, syncFolder } from "../../store/file/sync.ts";
import { systemReason, usageError } from "../exit-codes.ts";

const keyMode = 0o600;
const certificateMode = 0o644;

export interface FileToWrite {
  readonly path: string;
  readonly text: string;
  readonly secret: boolean;
}

/**
 * Writes each file under a temporary name, and renames them once all are synced to disk.
 * @throws CliError (exit 2) if a file cannot be written, or exists and `replace` is not set.
 */
export function writeFiles(files: readonly FileToWrite[], replace: boolean, hint: string): void {
  const there = files.find(({ path }) => existsSync(path));
  if (there !== undefined && !replace) throw usageError(`${there.path} is there already: ${hint}`);
  const written: string[] = [];
  let path = "";
  try {
    for (const file of files) {
      path = file.path;
      makeFolder(dirname(path));
      const beside = tempPathOf(path);
      rmSync(beside, { force: true });
      const mode = file.secret ? keyMode : certificateMode;
      writeFileSync(beside, file.text, { flag: "wx", mode });
      written.push(beside);
      // Set the exact mode, whatever the umask is.
      chmodSync(beside, mode);
      syncFile(beside);
    }
    for (const file of files) {
      path = file.path;
      renameSync(tempPathOf(path), path);
    }
    for (const folder of new Set(files.map((file) => dirname(file.path)))) syncFolder(folder);
  } catch (error) {
    throw usageError(`cannot write ${path}: ${systemReason(error)}`);
  } finally {
    for (const beside of written) rmSync(beside, { force: true });
  }
}

/** @throws CliError (exit 2) naming the path, the reason and what to do. */
export function readTextFile(path: string, hint: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw usageError(`cannot read ${path}: ${systemReason(error)} (${hint})`);
  }
}

function tempPathOf(path: string): string {
  return `${path}.${process.pid}.new`;
}
