/** What takes seconds to build and never changes is kept between test files and runs, until the next `npm ci`. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";

const kept = join(import.meta.dirname, "../../node_modules/.cache/builds");

/**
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
  const unfinished = mkdtempSync(`${folder}-unfinished-`);
  try {
    await build(unfinished);
    renameSync(unfinished, folder);
  } catch (error) {
    // Another process may have finished first.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}
