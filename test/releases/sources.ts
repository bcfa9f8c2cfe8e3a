/** Builds the sources of released commits, for tests that run them beside today's. */
import { execFile, spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { type Release, unpackRelease } from "../../bench/common/releases.ts";
import { keptBuild } from "../../packaging/kept-builds.ts";

const root = join(import.meta.dirname, "../..");

/**
 * The release's `patina`, bundled as in its package. From a new folder of sources, a node would first strip the types
 * of hundreds of files. Null if the clone lacks the commit.
 */
export async function releasedProgram(release: Release): Promise<string | null> {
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
