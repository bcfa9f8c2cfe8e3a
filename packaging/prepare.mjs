/**
 * npm runs this in four cases. After `npm install` in a clone there is nothing to do, since a clone
 * runs from its sources. The same holds when npm links the clone, for `npm install -g .` and for
 * `npx patina` in one of its folders; it says "null" then. Before a folder is packed, which is also
 * how npm installs from a git address, the package is built unless `prepack` has just done so, and
 * its dependencies are pinned to the tested versions in `package-lock.json`. With `--after`, as
 * `postpack`, it restores the clone.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { pinVersions, putBack } from "./pinned-manifest.mjs";

const root = join(import.meta.dirname, "..");
const sources = ["core", "sim", "runtime", "visualizer", "experiments", "packaging"];
const packs = (process.env.npm_package_resolved ?? "null") !== "null";
const isNpm = process.env.npm_config_user_agent?.startsWith("npm/") === true;

if (process.argv[2] === "--after") putBack();
else if (packs || !isNpm) {
  putBack();
  if (!isBuilt()) await import("./build.mjs");
  if (packs) pinVersions();
}

/** Nothing has changed since the last build. */
function isBuilt() {
  const built = join(root, "dist/package.json");
  if (!existsSync(built)) return false;
  const { mtimeMs } = statSync(built);
  return sources
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true }).map((name) => join(folder, name)),
    )
    .concat("package.json")
    .every((path) => statSync(join(root, path)).mtimeMs <= mtimeMs);
}
