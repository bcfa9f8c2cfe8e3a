/** Simulates the callback functions and streams of `node:fs`. Each runs its synchronous counterpart after a simulated delay. */
import real from "node:fs";
import { promisify } from "node:util";
import type { Any } from "../../../../sim/protocol/api.ts";
import { costs } from "../kernel/costs.ts";
import { running } from "../kernel/thread.ts";
import { type Call, syncFunctions } from "./fs-sync.ts";
import { openFileOf } from "./open-file.ts";

function later(call: Call, us: number = costs.fileUs): Call {
  return (...args) => {
    const done: Call = typeof args.at(-1) === "function" ? args.pop() : () => {};
    const thread = running();
    const operate = (): void => {
      let result: unknown;
      try {
        result = call(...args);
      } catch (error) {
        if (!thread.hasHalted) done(error);
        return;
      }
      done(null, result);
    };
    thread.post(operate, us * thread.machine.disk.slowFactor);
  };
}

/** Makes the asynchronous form of a function such as `read`, whose callback gets a count of bytes and then the buffer. */
function counting(call: Call, countName: string, bufferName = "buffer"): Call {
  const operation = later(call);
  const withCallback: Call = (descriptor, ...rest) => {
    const done: Call = rest.pop();
    // Only `read` may be called without a buffer, which it then takes from its options, or makes.
    const hasBuffer = typeof rest[0] === "string" || ArrayBuffer.isView(rest[0]);
    if (countName === "bytesRead" && !hasBuffer)
      rest.unshift(rest[0]?.buffer ?? Buffer.alloc(16_384));
    operation(descriptor, ...rest, (error: unknown, count = 0) => done(error, count, rest[0]));
  };
  const withPromise: Call = (...args) =>
    new Promise((resolve, reject) => {
      withCallback(...args, (error: Error | null, count: number, buffer: unknown) => {
        if (error === null) resolve({ [countName]: count, [bufferName]: buffer });
        else reject(error);
      });
    });
  return Object.assign(withCallback, { [promisify.custom]: withPromise });
}

const fsync = later((descriptor) => openFileOf(descriptor, "fsync").finishSync(), costs.syncUs);
const exists = later(syncFunctions.existsSync);

export const callbackFunctions: Readonly<Record<string, Call>> = {
  ...Object.fromEntries(
    Object.entries(syncFunctions).map(([name, call]) => [name.replace(/Sync$/, ""), later(call)]),
  ),
  exists: (path, done) => exists(path, (_error: unknown, found: boolean) => done(found)),
  fdatasync: fsync,
  fsync,
  read: counting(syncFunctions.readSync, "bytesRead"),
  write: counting(syncFunctions.writeSync, "bytesWritten"),
  writev: counting(syncFunctions.writevSync, "bytesWritten", "buffers"),
};

/** Node.js's own streams take the functions that they call as an option. */
function streamOptions(given: Any): Any {
  const options = typeof given === "string" ? { encoding: given } : { ...given };
  return {
    ...options,
    fd: options.fd?.fd ?? options.fd,
    fs: { ...callbackFunctions, ...options.fs },
  };
}

export function createReadStream(path: real.PathLike, options?: unknown): real.ReadStream {
  return real.createReadStream(path, streamOptions(options));
}

export function createWriteStream(path: real.PathLike, options?: unknown): real.WriteStream {
  return real.createWriteStream(path, streamOptions(options));
}
