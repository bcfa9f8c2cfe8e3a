/** The disk that every guest has at `/mnt`: the release's files, the Dockerfile, and an installation of the last release. */
import { cpSync, existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { lastRelease, unpackRelease } from "../../bench/common/releases.ts";
import { run } from "../../packaging/release/tools.ts";
import { programVersion } from "../../runtime/cli/common/version.ts";
import { root } from "../integration/manual/examples.ts";

export const debianPackage = join(root, `release/patina_${programVersion()}_amd64.deb`);

export function writeFilesDisk(folder: string): void {
  const tree = join(folder, "tree");
  if (!existsSync(join(tree, "node_modules/patina"))) installLastRelease(tree);
  for (const path of ["release", "packaging/Dockerfile", "packaging/Dockerfile.dockerignore"]) {
    const copy = join(tree, "clone", path);
    rmSync(copy, { recursive: true, force: true });
    cpSync(join(root, path), copy, { recursive: true });
  }
  rmSync(join(folder, "files"), { force: true });
  run(folder, "mke2fs", "-q", "-t", "ext4", "-d", tree, "files", "2G");
}

/** Its programs and locked dependencies, where npm would put them. Its web pages are not built. */
function installLastRelease(tree: string): void {
  const sources = unpackRelease(lastRelease);
  if (sources === null)
    throw new Error(`this clone lacks the commit ${lastRelease}; fetch the whole history`);
  const home = join(tree, "node_modules/unfinished");
  mkdirSync(home, { recursive: true });
  run(sources, process.execPath, "packaging/bundle.mjs", join(home, "dist"));
  rmSync(sources, { recursive: true });
  const paths = ["package.json", "package-lock.json", "packaging"];
  run(root, "git", "archive", `--output=${join(home, "files.tar")}`, lastRelease, ...paths);
  run(home, "tar", "-xf", "files.tar");
  run(home, "npm", "ci", "--omit=dev", "--ignore-scripts", "--no-audit", "--loglevel=error");
  run(home, "chmod", "+x", "packaging/patina.mjs");
  cpSync(process.execPath, join(tree, "node"));
  renameSync(home, join(tree, "node_modules/patina"));
}
