/** Caches on disk the files compiled for the simulator, since parsing a whole node or a large package takes longer than a run. */
import { hash } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { threadId } from "node:worker_threads";
import { compileCacheFolder } from "../../../base/process/compile-cache.ts";
import { readText } from "../../loader/source.ts";

/**
 * Hashes a compiler's source and settings, so that changing them invalidates the cache. In the built package, it is one file.
 * @param helpers the paths of the compiler's other files, relative to `url`
 */
export function hashOfCompiler(url: string, settings: string, ...helpers: string[]): string {
  const others = [...helpers, "../../loader/links.ts", "../../loader/edits.ts"];
  const paths = url.endsWith(".ts") ? ["", ...others] : [""];
  return hash("sha1", settings + paths.map((path) => readText(new URL(path, url).href)).join());
}

/** @param key everything that the code depends on */
export function cachedCode(key: string, make: () => string): string {
  const folder = compileCacheFolder({});
  if (folder === undefined) return make();
  const path = join(folder, "simulated", hash("sha1", key));
  try {
    return readFileSync(path, "utf8");
  } catch {
    const code = make();
    keep(path, code);
    return code;
  }
}

function keep(path: string, code: string): void {
  const partial = `${path}-${process.pid}-${threadId}`;
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(partial, code);
    renameSync(partial, path);
  } catch {
    // The next process parses the file again.
  }
}
