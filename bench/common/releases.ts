/** The sources of released commits, for tests and benchmarks that run them beside today's. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** The only release whose nodes work beside today's. */
export const lastRelease = "73f89dea";

/** Oldest first. What any of them has stored must open. */
export const releases = [
  "3340753",
  "0de9324",
  "3bc6da54",
  "fa794c8d",
  "4683c439",
  "316f28c5",
  "7c2d22fa",
  lastRelease,
] as const;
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

/**
 * A new folder with the release's sources and this clone's packages. Those lack some that nodes of 0.4.0 and earlier
 * need. Null if the clone lacks the commit.
 */
export function unpackRelease(release: string): string | null {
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
