/** The synchronous functions of `node:fs` for simulated programs. Paths map into the real folder that holds the machine's disk. */
import real from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Any } from "../../../../sim/protocol/api.ts";
import { programFolder } from "../../../base/program-folder.ts";
import { diskBytes } from "../kernel/disk.ts";
import { notSimulated } from "../kernel/errors.ts";
import { acting, running } from "../kernel/thread.ts";
import * as content from "./fs-content.ts";
import * as folders from "./fs-folders.ts";
import { blockBytes, OpenFile, openFileOf } from "./open-file.ts";

type Path = string | URL | Buffer;
export type Call = (...args: Any[]) => Any;

/** The only real file that programs may read: it has Patina's release number. */
const packageFile = join(programFolder, "package.json");

function textOf(path: Path): string {
  if (path instanceof URL) return fileURLToPath(path);
  return Buffer.isBuffer(path) ? path.toString() : path;
}

export function realPath(path: Path): string {
  const { machine, process } = acting();
  return machine.disk.realPath(textOf(path), process.cwd);
}

/** Wraps a function whose first `count` arguments are paths or file descriptors. */
function onDisk(call: Call, count = 1): Call {
  return (...args: unknown[]) => {
    const { disk } = acting().machine;
    const isPath = (arg: unknown, i: number): arg is Path => i < count && typeof arg !== "number";
    try {
      return call(...args.map((arg, i) => (isPath(arg, i) ? realPath(arg) : arg)));
    } catch (error) {
      const texts = error as Record<string, unknown>;
      for (const key of ["message", "path", "dest"])
        if (typeof texts[key] === "string") texts[key] = disk.hideFolder(texts[key]);
      throw error;
    }
  };
}

function givingPath(call: Call): Call {
  return onDisk((...args) => {
    const path = call(...args) as string | undefined;
    return path && (running().machine.disk.hideFolder(path) || "/");
  });
}

/** Wraps a function whose first argument is a file descriptor. */
function onFile(syscall: string, call: (file: OpenFile, ...args: Any[]) => unknown): Call {
  return (descriptor: number, ...args) => call(openFileOf(descriptor, syscall), ...args);
}

function statting(call: Call): Call {
  return onDisk((file: string | number, options?: real.StatOptions) => {
    const opened = typeof file === "number" ? openFileOf(file, "fstat") : undefined;
    const stats = call(file, options) as real.Stats | undefined;
    if (stats === undefined) return undefined;
    const { number, modifiedMs } = opened?.inode ?? running().machine.disk.inodeOf(file as string);
    const times = { mtimeMs: modifiedMs, ctimeMs: modifiedMs, birthtimeNs: number, ctimeNs: 0 };
    const others = { dev: 1, ino: number, uid: 0, gid: 0, atimeMs: modifiedMs, birthtimeMs: 0 };
    for (const [key, value] of Object.entries({ ...others, ...times }))
      Reflect.set(stats, key, options?.bigint === true ? BigInt(Math.floor(value)) : value);
    return stats;
  });
}

const statfsSync = onDisk((path: string) => {
  real.accessSync(path);
  const free = Math.floor(running().machine.disk.freeBytes / blockBytes);
  return { type: 0, bsize: blockBytes, blocks: diskBytes / blockBytes, bfree: free, bavail: free };
});

const readFile = onDisk(content.readFile);

function readFileSync(path: Path | number, options: BufferEncoding): string | Buffer {
  if (path === packageFile) return real.readFileSync(path, options);
  const pid = /^\/proc\/(\d+)\/schedstat$/.exec(String(path))?.[1];
  const process = running().machine.processes.get(Number(pid));
  return process ? `${Math.round(process.main.ranUs * 1000)} 0 0\n` : readFile(path, options);
}

const readdirSync = onDisk((path: string, options?: Any) => {
  const entries = real.readdirSync(path, options) as unknown[];
  const { disk } = running().machine;
  for (const entry of entries)
    if (entry instanceof real.Dirent) entry.parentPath = disk.hideFolder(entry.parentPath) || "/";
  return entries;
});

function msOf(time: Date | number | string): number {
  return typeof time === "object" ? time.getTime() : Number(time) * 1000;
}

const symlinkAt = onDisk((path: string, target: string) => folders.symlink(target, path));
const realpathSync = givingPath(real.realpathSync);
const fsyncSync = onFile("fsync", (file) => file.sync());
/** Does nothing, because a simulated machine has only one user. */
const chownSync = (): void => {};

export const syncFunctions = {
  accessSync: onDisk(real.accessSync),
  appendFileSync: onDisk(content.appendFile),
  chmodSync: onDisk(real.chmodSync),
  chownSync,
  closeSync: onFile("close", (file) => file.close()),
  copyFileSync: onDisk(content.copyFile, 2),
  cpSync: onDisk(folders.cp, 2),
  existsSync: onDisk(real.existsSync),
  fchmodSync: onFile("fchmod", ({ descriptor }, mode) => real.fchmodSync(descriptor, mode)),
  fchownSync: chownSync,
  fdatasyncSync: fsyncSync,
  fstatSync: statting(real.fstatSync),
  fsyncSync,
  ftruncateSync: onDisk(content.truncate),
  futimesSync: onFile("futime", ({ inode }, _accessed, modified) => {
    inode.modifiedMs = msOf(modified);
  }),
  globSync: notSimulated("fs.globSync"),
  lchownSync: chownSync,
  linkSync: onDisk(folders.link, 2),
  lstatSync: statting(real.lstatSync),
  mkdirSync: givingPath(folders.mkdir),
  mkdtempSync: givingPath(folders.mkdtemp),
  openSync: onDisk((path, flags, mode) => new OpenFile(path, flags ?? "r", mode).descriptor),
  readdirSync,
  readFileSync: readFileSync as Call,
  readlinkSync: givingPath(real.readlinkSync),
  readSync: onDisk(content.read),
  readvSync: notSimulated("fs.readv"),
  realpathSync: Object.assign(realpathSync, { native: realpathSync }),
  renameSync: onDisk(folders.rename, 2),
  rmdirSync: onDisk(folders.rmdir),
  rmSync: onDisk(folders.rm),
  statfsSync,
  statSync: statting(real.statSync),
  symlinkSync: (target: Path, path: Path): void => symlinkAt(path, textOf(target)),
  truncateSync: onDisk(content.truncate),
  unlinkSync: onDisk(folders.unlink),
  utimesSync: onDisk((path: string, _accessed: unknown, modified: Date | number) => {
    real.accessSync(path);
    running().machine.disk.inodeOf(path).modifiedMs = msOf(modified);
  }),
  writeFileSync: onDisk(content.writeFile),
  writeSync: onDisk(content.write),
  writevSync: onDisk(content.writev),
};
