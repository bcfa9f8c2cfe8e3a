/** `node:fs` for a user's simulated program. The files of the program's packages are copied to the simulated disk on first use. */
import real from "node:fs";
import { isAbsolute, join, normalize } from "node:path";
import { fileURLToPath } from "node:url";
import { fsPromises } from "../builtins/fs-promises.ts";
import { fs } from "../builtins/fs.ts";
import type { Disk } from "../kernel/disk.ts";
import { running } from "../kernel/thread.ts";
import { type Call, type Members, refuseOthers } from "./surface.ts";

/** The paths that have been copied to each disk. The program may have changed or removed them since. */
const installed = new WeakMap<Disk, Set<string>>();

/** Copies a real file, or a folder with its entries, to the same path on the disk. */
function install(path: string, depth: number): void {
  const { disk } = running().machine;
  if (!installed.has(disk)) installed.set(disk, new Set());
  const paths = installed.get(disk) as Set<string>;
  const found = real.existsSync(path) ? real.statSync(path) : undefined;
  if (found?.isDirectory() === true) {
    disk.makeFolder(path);
    if (depth > 0) for (const name of real.readdirSync(path)) install(join(path, name), depth - 1);
  } else if (found?.isFile() === true && !paths.has(path)) {
    paths.add(path);
    if (!real.existsSync(disk.realPath(path))) disk.write(path, real.readFileSync(path));
  }
}

/** @param isOwn whether a real path lies in one of the program's packages */
function installing(functions: object, isOwn: (path: string) => boolean): Members {
  const wrap = (name: string, call: Call): Call =>
    new Proxy(call, {
      apply(_call, self, args: Members[]) {
        const path: unknown = args[0] instanceof URL ? fileURLToPath(args[0]) : args[0];
        const levels = args[1]?.["recursive"] === true ? Infinity : 1;
        if (typeof path === "string" && isAbsolute(path) && isOwn(normalize(path)))
          install(normalize(path), /^(readdir|opendir|cp)/.test(name) ? levels : 0);
        return Reflect.apply(call, self, args);
      },
    });
  return Object.fromEntries(
    Object.entries(functions).map(([name, value]) => [
      name,
      typeof value === "function" ? wrap(name, value as Call) : value,
    ]),
  );
}

export function fsModule(isOwn: (path: string) => boolean): Members {
  const promises = refuseOthers(installing(fsPromises, isOwn), real.promises, "fs/promises");
  return { ...installing(fs, isOwn), promises };
}
