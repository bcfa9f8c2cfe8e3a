/** `node:fs/promises` for simulated programs, built on the callback functions of `fs-callbacks.ts`. */
import real from "node:fs";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import type { Any } from "../../../../sim/protocol/api.ts";
import { notSimulated } from "../kernel/errors.ts";
import { callbackFunctions, createReadStream, createWriteStream } from "./fs-callbacks.ts";
import type { Call } from "./fs-sync.ts";

function promised(name: string): Call {
  return promisify(callbackFunctions[name] as Call) as Call;
}

/** The methods of a `FileHandle`, and the functions that they call with its descriptor. */
const methods = Object.entries({
  appendFile: "appendFile",
  chmod: "fchmod",
  chown: "fchown",
  datasync: "fdatasync",
  read: "read",
  readFile: "readFile",
  readv: "readv",
  stat: "fstat",
  sync: "fsync",
  truncate: "ftruncate",
  utimes: "futimes",
  write: "write",
  writev: "writev",
}).map(([method, name]) => [method, promised(name)] as const);

const [open, close, writeFile] = [promised("open"), promised("close"), promised("writeFile")];

/** Implements `writeFile`. Unlike the synchronous and callback forms, it also takes an iterable or a stream. */
async function writeAll(target: Any, data: Any, options?: unknown): Promise<void> {
  const isWhole = typeof data !== "object" || ArrayBuffer.isView(data);
  const pieces = isWhole ? null : await Array.fromAsync(data, (piece: Any) => Buffer.from(piece));
  await writeFile(target?.fd ?? target, pieces === null ? data : Buffer.concat(pieces), options);
}

function handleOf(descriptor: number): object {
  const handle: Any = {
    fd: descriptor,
    async close() {
      const { fd } = handle;
      handle.fd = -1;
      if (fd !== -1) await close(fd);
    },
    [Symbol.asyncDispose]: () => handle.close(),
    createReadStream: (options?: object) => createReadStream("", streamOptions(options)),
    createWriteStream: (options?: object) => createWriteStream("", streamOptions(options)),
    readLines: (options?: object) =>
      createInterface({ input: handle.createReadStream(options), crlfDelay: Infinity }),
    readableWebStream: notSimulated("FileHandle.readableWebStream"),
    writeFile: (data: unknown, options?: unknown) => writeAll(handle.fd, data, options),
  };
  const closeHandle = (_fd: number, done: Call): void => handle.close().then(() => done(), done);
  const streamOptions = (options?: object): object => ({
    ...options,
    fd: handle.fd,
    fs: { close: closeHandle },
  });
  for (const [name, call] of methods)
    handle[name] = (...args: unknown[]) => call(handle.fd, ...args);
  return handle;
}

export const fsPromises: object = {
  ...Object.fromEntries(
    Object.keys(real.promises)
      .filter((name) => name in callbackFunctions)
      .map((name) => [name, promised(name)]),
  ),
  constants: real.constants,
  open: async (path: unknown, flags?: unknown, mode?: unknown) =>
    handleOf(await open(path, flags, mode)),
  writeFile: writeAll,
};
