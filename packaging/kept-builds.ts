/** What takes seconds to build is kept between programs and test runs, until the next `npm ci`. */
import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";

const root = join(import.meta.dirname, "..");
const kept = join(root, "node_modules/.cache/builds");
const retryMs = 200;

/**
 * Of the processes that ask at the same time, one builds and the others wait.
 * @param name must change with whatever the build depends on
 * @param build fills an empty folder, which is moved into place only when it is complete
 * @returns the folder, which the caller must not change
 */
export async function keptBuild(
  name: string,
  build: (folder: string) => Promise<unknown>,
): Promise<string> {
  const folder = join(kept, name);
  if (existsSync(folder)) return folder;
  mkdirSync(kept, { recursive: true });
  const lock = await takeLock(`${folder}.lock`);
  try {
    if (existsSync(folder)) return folder;
    const unfinished = `${folder}-unfinished`;
    rmSync(unfinished, { recursive: true, force: true });
    mkdirSync(unfinished);
    await build(unfinished);
    renameSync(unfinished, folder);
    return folder;
  } finally {
    lock.close();
  }
}

/** Node.js has no file locks. SQLite's are released even if their process is killed. */
export async function takeLock(path: string): Promise<{ close(): void }> {
  const db = new Database(path, { timeout: 0 });
  for (;;) {
    try {
      return db.exec("BEGIN IMMEDIATE");
    } catch (error) {
      if ((error as { code?: string }).code !== "SQLITE_BUSY") throw error;
      await sleep(retryMs);
    }
  }
}

/**
 * A hash for the name of a build. It covers the versions of all dependencies too.
 * @param patterns of the files that the build reads, from the root
 * @param input whatever else it depends on, as a value that JSON can hold
 */
export function contentHash(patterns: readonly string[], input: unknown): string {
  const hash = createHash("sha1").update(JSON.stringify(input));
  for (const path of globSync([...patterns, "package-lock.json"], { cwd: root }).sort())
    hash.update(`\0${path}\0`).update(readFileSync(join(root, path)));
  return hash.digest("hex");
}
