/** Asks Git for the files of a clone, and for those that have changed. */
import { execFileSync } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { Tree } from "./tree.ts";

function listed(cwd: string, command: string, ...words: string[]): string[] {
  const options = { cwd, encoding: "utf8", stdio: "pipe", maxBuffer: 2 ** 28 } as const;
  return execFileSync("git", [command, "-z", ...words], options)
    .split("\0")
    .filter(Boolean);
}

/**
 * What has changed since this branch left `base`, committed or not. A renamed file counts under both names.
 * @throws if `base` is no commit
 */
export function changedFiles(clone: string, base: string): string[] {
  return [
    ...listed(
      clone,
      "diff",
      "--name-only",
      "--no-renames",
      "--merge-base",
      "--end-of-options",
      base,
      "--",
    ),
    ...listed(clone, "ls-files", "--others", "--exclude-standard"),
  ];
}

export function treeOf(clone: string, changed: readonly string[] = []): Tree {
  const files = listed(clone, "ls-files", "--cached", "--others", "--exclude-standard");
  const texts = new Map<string, string>();
  const read = (path: string): string =>
    statSync(path, { throwIfNoEntry: false })?.isFile() === true ? readFileSync(path, "utf8") : "";
  return new Tree([...files, ...changed], (file) => {
    const text = texts.get(file) ?? read(join(clone, file));
    texts.set(file, text);
    return text;
  });
}
