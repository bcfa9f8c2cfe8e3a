/** The sources of released commits, for tests that run them beside today's. */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { keptBuild } from "../support/kept-builds.ts";

/** Oldest first. */
export const releases = ["3340753", "0de9324", "3bc6da54", "fa794c8d", "4683c439"] as const;
export type Release = (typeof releases)[number];

const root = join(import.meta.dirname, "../..");
const unpacked = [
  "core",
  "sim",
  "runtime",
  "experiments",
  "packaging",
  "package.json",
  "tsconfig*.json",
];

/** A new folder with the release's sources and this clone's packages. Null if the clone lacks the commit. */
export function unpackRelease(release: Release): string | null {
  const dir = mkdtempSync(join(tmpdir(), "patina-release-"));
  try {
    const archive = ["archive", release, ...unpacked];
    const tar = execFileSync("git", archive, { cwd: root, maxBuffer: 2 ** 28, stdio: "pipe" });
    execFileSync("tar", ["-x", "-C", dir], { input: tar });
  } catch {
    rmSync(dir, { recursive: true });
    return null;
  }
  symlinkSync(join(root, "node_modules"), join(dir, "node_modules"));
  return dir;
}

/**
 * The release's `patina`, bundled as in its package. From a new folder of sources, a node would first strip the types
 * of hundreds of files. Null if the clone lacks the commit.
 */
export async function releasedProgram(
  release: Exclude<Release, "3340753" | "0de9324">,
): Promise<string | null> {
  if (spawnSync("git", ["cat-file", "-e", release], { cwd: root }).status !== 0) return null;
  const built = await keptBuild(`release-${release}`, async (folder) => {
    const cwd = unpackRelease(release);
    if (cwd === null) throw new Error(`could not unpack ${release}`);
    try {
      await promisify(execFile)(process.execPath, ["packaging/bundle.mjs", folder], { cwd });
    } finally {
      rmSync(cwd, { recursive: true });
    }
  });
  return join(built, "runtime/cli/main.js");
}
