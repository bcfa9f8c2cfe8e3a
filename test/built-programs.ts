/**
 * Tests start nodes and commands by the hundred. From its sources each would load hundreds of files, which takes a
 * third of the work of a start: so they start what the package holds. It is built when the first test file asks for
 * it, once for a run. While files are watched the sources are started, as they may change.
 */
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { Plugin } from "vitest/config";
import { bundledName, scriptUrl } from "../packaging/script-names.ts";
import { bundleFolder, ensureBundle } from "../runtime/front/http/pages/bundle.ts";
import { catalogImageFolder } from "./support/catalog-image.ts";

const root = join(import.meta.dirname, "..");
const folder = join(tmpdir(), `patina-built-${process.pid}`);
/** Where the processes of this run keep compiled code: it goes with what it was compiled from. */
export const compileCache = join(folder, "compiled");
const bundler = join(root, "packaging/bundle.mjs");

let building: Promise<string> | undefined;

/** Laid out as the package is installed. @returns the folder of what was built. */
async function build(): Promise<string> {
  const dist = join(folder, "dist");
  mkdirSync(join(dist, "visualizer"), { recursive: true });
  for (const name of ["docs", "experiments", "node_modules"]) {
    symlinkSync(join(root, name), join(folder, name));
  }
  const [catalogImage] = await Promise.all([
    catalogImageFolder(),
    ensureBundle(),
    promisify(execFile)(process.execPath, [bundler, dist]),
  ]);
  symlinkSync(bundleFolder, join(dist, "visualizer/dist"));
  symlinkSync(catalogImage, join(dist, "pg-catalog"));
  return dist;
}

function namesPrograms(code: string, id: string): boolean {
  return [...code.matchAll(scriptUrl)].some(([, path = ""]) =>
    relative(root, resolve(dirname(id), path)).startsWith("runtime/"),
  );
}

/** What a source names by URL to start it, and is built, is started as it was built. */
export function builtPrograms(): Plugin {
  process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  // The copies in which faults are hunted (`mutants/workspace.ts`) hold no more than the protocol's sources.
  let isBuilt = existsSync(bundler);
  return {
    name: "built-programs",
    enforce: "pre",
    // What names them is read anew in each run, as each has a build of its own.
    configureVitest({ vitest, defineCacheKeyGenerator }) {
      if (vitest.config.watch) isBuilt = false;
      defineCacheKeyGenerator(({ id, sourceCode }) =>
        namesPrograms(sourceCode, id) ? false : null,
      );
    },
    async transform(code, id) {
      if (!isBuilt || !namesPrograms(code, id)) return null;
      const dist = await (building ??= build());
      return code.replace(scriptUrl, (written, path: string) => {
        const built = join(dist, bundledName(resolve(dirname(id), path)));
        return existsSync(built) ? `new URL("${pathToFileURL(built).href}")` : written;
      });
    },
  };
}
