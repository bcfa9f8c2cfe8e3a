/** The synchronous functions of `node:fs`, on the disk of the running thread's machine. */
import real from "node:fs";
import { join } from "node:path";
import { Readable, Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import type { Any } from "../../../../sim/protocol/api.ts";
import { programFolder } from "../../../base/program-folder.ts";
import { costs } from "../kernel/costs.ts";
import { diskBytes } from "../kernel/disk.ts";
import { notSimulated, systemError } from "../kernel/errors.ts";
import { acting, running } from "../kernel/thread.ts";

type Path = string | URL;
type Call = (...args: Any[]) => Any;

const blockBytes = 4096;
/** The only real file that programs may read: it has their version. */
const packageFile = join(programFolder, "package.json");

/** By real file descriptor. */
const openFiles = new Map<number, { readonly path: string; readonly forget: () => void }>();

export function realPath(path: Path): string {
  const { machine, process } = acting();
  return machine.disk.realPath(path instanceof URL ? fileURLToPath(path) : path, process.cwd);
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

function requireSpace(): void {
  if (running().machine.disk.isFull)
    throw systemError("ENOSPC", "write", "no space left on device");
}

export function sync(): void {
  const thread = acting();
  thread.block(costs.syncUs * thread.machine.disk.slowFactor);
}

function writing(call: Call): Call {
  return onDisk((file: string | number, data: unknown, options?: real.WriteFileOptions) => {
    const { disk } = running().machine;
    // A full disk leaves the file created or truncated.
    call(file, disk.isFull ? "" : data, options);
    requireSpace();
    if (typeof file === "string") disk.touch(file);
  });
}

function statting(call: Call): Call {
  return onDisk((file: string | number, options?: real.StatOptions) => {
    const stats = call(file, options) as real.Stats | undefined;
    if (stats === undefined) return undefined;
    const path = typeof file === "string" ? file : (openFiles.get(file)?.path ?? "");
    const { number, modifiedMs } = running().machine.disk.inodeOf(path);
    const times = { mtimeMs: modifiedMs, ctimeMs: modifiedMs, birthtimeNs: number, ctimeNs: 0 };
    for (const [key, value] of Object.entries({ dev: 1, ino: number, uid: 0, gid: 0, ...times }))
      Reflect.set(stats, key, options?.bigint === true ? BigInt(Math.floor(value)) : value);
    return stats;
  });
}

const openSync = onDisk((path: string, flags: string, mode?: number): number => {
  const descriptor = real.openSync(path, flags, mode);
  openFiles.set(descriptor, { path, forget: running().hold(() => close(descriptor)) });
  return descriptor;
});

function close(descriptor: number): void {
  const file = openFiles.get(descriptor);
  if (file === undefined) throw systemError("EBADF", "close");
  file.forget();
  openFiles.delete(descriptor);
  real.closeSync(descriptor);
}

function writeSync(descriptor: number, data: string | Uint8Array, ...rest: Any[]): number {
  const { process, machine } = acting();
  if (descriptor <= 2) {
    const bytes = Buffer.from(typeof data === "string" ? data : data.subarray(rest[0]));
    process.options.print(descriptor, bytes.toString());
    return bytes.length;
  }
  if (machine.disk.isFull) {
    // The blocks that a file already has can be overwritten.
    const { size } = real.fstatSync(descriptor);
    const position = (typeof data === "string" ? rest[0] : rest[2]) ?? size;
    if (position + data.length > Math.ceil(size / blockBytes) * blockBytes) requireSpace();
  }
  return (real.writeSync as Call)(descriptor, data, ...rest);
}

const statfsSync = onDisk((path: string) => {
  real.accessSync(path);
  const free = Math.floor(running().machine.disk.freeBytes / blockBytes);
  return { type: 0, bsize: blockBytes, blocks: diskBytes / blockBytes, bfree: free, bavail: free };
});

const readFile = onDisk(real.readFileSync);
const appendFileSync = writing(real.appendFileSync);
const writeFileSync = writing(real.writeFileSync);

function createWriteStream(path: Path, { flags = "w", mode = 0o666 } = {}): Writable {
  writeFileSync(path, "", { flag: flags, mode });
  return new Writable({
    write: (bytes, _encoding, done) =>
      void Promise.try(appendFileSync, path, bytes).then(() => done(), done),
  });
}

function readFileSync(path: Path, options: BufferEncoding): string | Buffer {
  if (path === packageFile) return real.readFileSync(path, options);
  const pid = /^\/proc\/(\d+)\/schedstat$/.exec(String(path))?.[1];
  const process = running().machine.processes.get(Number(pid));
  return process ? `${Math.round(process.main.ranUs * 1000)} 0 0\n` : readFile(path, options);
}

function* contentOf(path: Path): Generator<Buffer> {
  yield readFile(path);
}

export const fs = {
  constants: real.constants,
  accessSync: onDisk(real.accessSync),
  appendFileSync,
  chmodSync: onDisk(real.chmodSync),
  chownSync: (): void => {},
  closeSync: onDisk(close),
  copyFileSync: onDisk((from: string, to: string, mode?: number) => {
    requireSpace();
    real.copyFileSync(from, to, mode);
  }, 2),
  createReadStream: (path: Path): Readable => Readable.from(contentOf(path)),
  createWriteStream,
  existsSync: onDisk(real.existsSync),
  fdatasyncSync: sync,
  fstatSync: statting(real.fstatSync),
  fsyncSync: sync,
  ftruncateSync: onDisk(real.ftruncateSync),
  globSync: notSimulated("fs.globSync"),
  linkSync: onDisk(real.linkSync, 2),
  lstatSync: statting(real.lstatSync),
  mkdirSync: givingPath(real.mkdirSync),
  mkdtempSync: givingPath((prefix: string) => {
    const path = prefix + running().rng.uint32().toString(36).padStart(6, "0").slice(-6);
    real.mkdirSync(path, { mode: 0o700 });
    return path;
  }),
  openAsBlob: notSimulated("fs.openAsBlob"),
  openSync,
  readdirSync: onDisk(real.readdirSync),
  readFileSync: readFileSync as Call,
  readlinkSync: givingPath(real.readlinkSync),
  readSync: onDisk(real.readSync),
  realpathSync: givingPath(real.realpathSync),
  renameSync: onDisk(real.renameSync, 2),
  rmdirSync: onDisk(real.rmdirSync),
  rmSync: onDisk(real.rmSync),
  statfsSync,
  statSync: statting(real.statSync),
  truncateSync: onDisk(real.truncateSync),
  unlinkSync: onDisk(real.unlinkSync),
  utimesSync: onDisk((path: string, _accessed: unknown, modified: Date | number) => {
    real.accessSync(path);
    const ms = typeof modified === "number" ? modified * 1000 : modified.getTime();
    running().machine.disk.inodeOf(path).modifiedMs = ms;
  }),
  writeFileSync,
  writeSync,
};
