/** Keeps rewritten files on disk. Parsing all of a node, or a large package, takes far longer than a run. */
import { hash } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { threadId } from "node:worker_threads";
import { compileCacheFolder } from "../../../base/process/compile-cache.ts";
import { readText } from "../../loader/source.ts";

/**
 * Covers what decides the code that a compiler makes. In the package, all of that is in one file.
 * @param helpers the paths of its other files, from its own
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
