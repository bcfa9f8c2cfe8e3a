/** Assembles the folder that a host gets: the npm package, its dependencies for one platform, and Node.js. */
import { hash } from "node:crypto";
import { cpSync, globSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { leastGlibc, nodeVersion, type Platform } from "./platforms.ts";
import { npmPack, run, unpack } from "./tools.ts";

/** What is there for compilers, bundlers and other runtimes. */
const neverLoaded = [
  "{dist,node_modules}/**/*.{map,d.ts,d.cts,d.mts,bare}",
  "node_modules/@types",
  "node_modules/**/.{npmignore,gitattributes}",
  "node_modules/better-sqlite3/{deps,src}",
  "node_modules/@opentelemetry/*/build/{esm,esnext}",
  // Only the native part of @matrixai/quic is imported, and that needs none of the package's dependencies.
  "node_modules/{@matrixai/!(quic*),ip-num}",
];

/** @param npmPackage the file that `npm pack` made */
export function assemble(npmPackage: string, platform: Platform, home: string): void {
  mkdirSync(home, { recursive: true });
  addNode(platform, home);
  unpack(npmPackage, home);
  const target = ["--os=linux", `--cpu=${platform.cpu}`, "--libc=glibc"];
  run(
    home,
    "npm",
    "ci",
    "--ignore-scripts",
    "--no-bin-links",
    "--no-audit",
    "--loglevel=error",
    ...target,
  );
  prune(home, platform);
  for (const path of ["bin/node", ...globSync("**/*.node", { cwd: home })]) {
    const why = whyUnfit(readFileSync(join(home, path)), platform);
    if (why !== null) throw new Error(`${path} ${why}`);
  }
  cpSync(join(import.meta.dirname, "../host/launcher.sh"), join(home, "bin/patina"));
}

function addNode({ cpu, nodeIntegrity }: Platform, home: string): void {
  const name = `node-linux-${cpu}@${nodeVersion}`;
  const file = npmPack(home, home, name);
  if (`sha512-${hash("sha512", readFileSync(file), "base64")}` !== nodeIntegrity)
    throw new Error(`${name} does not have the checksum in packaging/release/platforms.ts`);
  unpack(file, home, "bin/node", "LICENSE");
  renameSync(join(home, "LICENSE"), join(home, "LICENSE-nodejs"));
  rmSync(file);
}

function prune(home: string, { cpu }: Platform): void {
  const foreign = globSync("**/prebuilds/*", { cwd: home }).filter(
    (path) => basename(path, ".node") !== `linux-${cpu}`,
  );
  for (const path of [...foreign, ...globSync(neverLoaded, { cwd: home })])
    rmSync(join(home, path), { recursive: true, force: true });
}

/** Why a binary would not run on every host that the manual names; null if it would. */
export function whyUnfit(binary: Buffer, { name, elfMachine }: Platform): string | null {
  const text = binary.toString("latin1");
  const machineOffset = 18;
  if (!text.startsWith("\x7fELF") || binary.readUInt16LE(machineOffset) !== elfMachine)
    return `is not for Linux on ${name}`;
  for (const [, version = ""] of text.matchAll(/GLIBC_(2\.\d+)/g)) {
    if (version.localeCompare(leastGlibc, "en", { numeric: true }) > 0)
      return `needs glibc ${version}, but the package and the manual promise ${leastGlibc}`;
  }
  return null;
}
