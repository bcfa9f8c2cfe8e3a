/**
 * Folders that releases have written, from `test/golden/folders`. Their nodes listened on 127.0.77.x, where no test
 * does, and their certificates last from 2024 until 2106. A test has to override their addresses and absolute paths.
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";

const golden = join(import.meta.dirname, "../golden/folders");

/** @param part a folder within the archive, whose contents alone are unpacked */
export function unpackStored(name: string, into: string, part?: string): void {
  const only = part === undefined ? [] : ["--strip-components=2", `./${part}`];
  execFileSync("tar", ["-xzf", join(golden, `${name}.tar.gz`), "-C", into, ...only]);
}
