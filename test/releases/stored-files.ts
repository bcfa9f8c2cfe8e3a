/**
 * Folders that releases have written, from `test/golden/folders`. Since 0.7.0, `record/main.ts` writes them.
 *
 * The nodes of earlier ones listened on 127.0.77.x, where no test does, and their certificates last from 2024 until 2106. A test
 * has to override their addresses and absolute paths.
 */
import { execFileSync } from "node:child_process";
import { globSync } from "node:fs";
import { basename, join } from "node:path";

const golden = join(import.meta.dirname, "../golden/folders");

export function storedPath(name: string): string {
  return join(golden, `${name}.tar.gz`);
}

/** The archives of one kind, such as `disks`, that any release has left. */
export function storedNames(kind: string): string[] {
  return globSync(`*-${kind}.tar.gz`, { cwd: golden }).map((file) => basename(file, ".tar.gz"));
}

/** @param part a folder within the archive, whose contents alone are unpacked */
export function unpackStored(name: string, into: string, part?: string): void {
  const only = part === undefined ? [] : ["--strip-components=2", `./${part}`];
  execFileSync("tar", ["-xzf", storedPath(name), "-C", into, ...only]);
}
