/**
 * Prepares the `package.json` that goes into the package. npm packs what is in the folder, so this
 * file replaces the clone's own while the package is written. The original is restored even if npm
 * is killed.
 */
import { execFileSync, spawn } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join, posix } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(import.meta.dirname, "..");
const [manifest, kept, shrinkwrap] = ["package.json", ".package.json", "npm-shrinkwrap.json"].map(
  (name) => join(root, name),
);
const lookEveryMs = 100;

/**
 * npm honours a shrinkwrap file only for packages from a registry. So that other installs are
 * pinned too, the package lists all its transitive dependencies as direct ones.
 */
export function pinVersions() {
  const { packages, ...lock } = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
  const needed = neededOf(packages);
  const {
    scripts: _s,
    devDependencies: _d,
    allowScripts: _a,
    ...own
  } = JSON.parse(readFileSync(manifest, "utf8"));
  const direct = needed
    .filter(
      ([path, { optional }]) => /^node_modules\/(?!.*\/node_modules\/)/.test(path) && !optional,
    )
    .map(([path, { version }]) => [path.slice("node_modules/".length), version]);
  own.dependencies = Object.fromEntries(direct);
  const { name, version, license, bin, engines } = own;
  const itself = { name, version, license, dependencies: own.dependencies, bin, engines };
  const { atime, mtime } = statSync(manifest);
  copyFileSync(manifest, kept);
  utimesSync(kept, atime, mtime);
  putBackAfter(runningNpm());
  write(shrinkwrap, { ...lock, packages: { "": itself, ...Object.fromEntries(needed) } });
  write(`${manifest}.new`, own);
  renameSync(`${manifest}.new`, manifest);
}

/**
 * The entries of the lock file that an installation needs. Their `dev` flags do not tell: a tool such
 * as the compiler loses its flag if a dependency names it as an optional peer.
 */
function neededOf(packages) {
  const paths = new Set([""]);
  for (const path of paths) {
    const { dependencies, optionalDependencies, peerDependencies, peerDependenciesMeta } =
      packages[path];
    const peers = Object.keys(peerDependencies ?? {}).filter(
      (name) => !peerDependenciesMeta?.[name]?.optional,
    );
    for (const name of [...Object.keys({ ...dependencies, ...optionalDependencies }), ...peers]) {
      const folders = path.split("/");
      const found = [...folders.keys(), folders.length]
        .map((depth) => posix.join(...folders.slice(0, depth), "node_modules", name))
        .findLast((candidate) => candidate in packages);
      if (found !== undefined) paths.add(found);
    }
  }
  return Object.entries(packages).filter(([path]) => path !== "" && paths.has(path));
}

export function putBack() {
  rmSync(shrinkwrap, { force: true });
  if (existsSync(kept)) renameSync(kept, manifest);
}

function write(path, value) {
  writeFileSync(path, `${JSON.stringify(value, null, 2)}\n`);
}

/**
 * A killed npm runs no `postpack`, so a separate process waits until npm exits or `postpack` has
 * run.
 */
function putBackAfter(npm) {
  if (npm === null) return;
  const words = [fileURLToPath(import.meta.url), String(npm)];
  // Not in the clone's folder, which npm removes if it created it.
  spawn(process.execPath, words, { cwd: "/", detached: true, stdio: "ignore" }).unref();
}

/**
 * The npm process that runs this script, possibly through a shell; null if it cannot be determined.
 */
function runningNpm() {
  try {
    for (let pid = process.ppid; pid > 1; ) {
      const told = execFileSync("ps", ["-o", "ppid=,args=", "-p", String(pid)], {
        encoding: "utf8",
        stdio: ["ignore", "pipe", "ignore"],
      });
      const [, parent, program] = /^\s*(\d+)\s+(.*)/.exec(told) ?? [];
      if (/(?:^|[\s/])npm(?:-cli\.js)?(?:\s|$)/.test(program ?? "")) return pid;
      pid = Number(parent ?? 0);
    }
  } catch {
    // `ps` is not available.
  }
  return null;
}

function runs(pid) {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const npm = Number(process.argv[2]);
  const timer = setInterval(() => {
    if (existsSync(kept) && runs(npm)) return;
    clearInterval(timer);
    if (existsSync(kept)) putBack();
  }, lookEveryMs);
}
