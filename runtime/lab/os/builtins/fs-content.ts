/** Simulates the functions of `node:fs` that read and write files. Callers have already mapped simulated paths to real ones. */
import real from "node:fs";
import type { Any } from "../../../../sim/protocol/api.ts";
import { systemError } from "../kernel/errors.ts";
import { acting } from "../kernel/thread.ts";
import { OpenFile, openFileOf } from "./open-file.ts";

type Data = string | NodeJS.ArrayBufferView;
type Options =
  | BufferEncoding
  | null
  | { encoding?: BufferEncoding | null; flag?: string | number; mode?: real.Mode; flush?: boolean };

function optionsOf(given?: Options): Exclude<Options, string | null> {
  return typeof given === "string" ? { encoding: given } : (given ?? {});
}

function bytesOf(data: Data, encoding?: BufferEncoding | null): Buffer {
  if (typeof data === "string") return Buffer.from(data, encoding ?? "utf8");
  if (ArrayBuffer.isView(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const error = new TypeError(
    'The "data" argument must be a string, Buffer, TypedArray or DataView',
  );
  throw Object.assign(error, { code: "ERR_INVALID_ARG_TYPE" });
}

function positionOf(given: unknown): number | null {
  const isNumber = typeof given === "number" || typeof given === "bigint";
  return isNumber && given >= 0 ? Number(given) : null;
}

/** Parses the arguments `offset, length, position`, which may also be given as an object with those keys. */
function rangeOf(buffer: NodeJS.ArrayBufferView, rest: Any[]): [number, number, number | null] {
  const isObject = typeof rest[0] === "object" && rest[0] !== null;
  const given = isObject ? rest[0] : { offset: rest[0], length: rest[1], position: rest[2] };
  const offset: number = given.offset ?? 0;
  return [offset, given.length ?? buffer.byteLength - offset, positionOf(given.position)];
}

function withFile<T>(
  target: string | number,
  flags: string | number,
  mode: real.Mode | undefined,
  work: (file: OpenFile) => T,
): T {
  if (typeof target === "number") return work(openFileOf(target, "open"));
  const file = new OpenFile(target, flags, mode);
  try {
    return work(file);
  } finally {
    file.close();
  }
}

export function read(descriptor: number, buffer: NodeJS.ArrayBufferView, ...rest: Any[]): number {
  // Standard input is empty.
  if (descriptor === 0) return 0;
  return openFileOf(descriptor, "read").read(buffer, ...rangeOf(buffer, rest));
}

export function write(descriptor: number, data: Data, ...rest: Any[]): number {
  const isText = typeof data === "string";
  const all = bytesOf(data, isText ? rest[1] : null);
  const [offset, length, position] = isText
    ? [0, all.length, positionOf(rest[0])]
    : rangeOf(data, rest);
  const bytes = all.subarray(offset, offset + length);
  if (descriptor > 2) return openFileOf(descriptor, "write").write(bytes, position);
  acting().process.options.print(descriptor, bytes.toString());
  return bytes.length;
}

export function writev(descriptor: number, buffers: readonly Data[], position?: unknown): number {
  return write(descriptor, Buffer.concat(buffers.map((one) => bytesOf(one))), { position });
}

export function readFile(target: string | number, given?: Options): string | Buffer {
  const { encoding, flag = "r" } = optionsOf(given);
  const bytes =
    target === 0 ? Buffer.alloc(0) : withFile(target, flag, undefined, (file) => file.readToEnd());
  return encoding ? bytes.toString(encoding) : bytes;
}

export function writeFile(target: string | number, data: Data, given?: Options): void {
  const { encoding, flag = "w", mode, flush = false } = optionsOf(given);
  const bytes = bytesOf(data, encoding);
  if (target === 1 || target === 2) return void write(target, bytes);
  withFile(target, flag, mode, (file) => {
    // A full disk leaves the file created or truncated.
    requireSpace();
    file.write(bytes, null);
    if (flush) file.sync();
  });
}

export function appendFile(target: string | number, data: Data, given?: Options): void {
  writeFile(target, data, { flag: "a", ...optionsOf(given) });
}

export function copyFile(from: string, to: string, mode = 0): void {
  requireSpace();
  const flag = mode & real.constants.COPYFILE_EXCL ? "wx" : "w";
  writeFile(to, real.readFileSync(from), { flag });
  real.chmodSync(to, real.statSync(from).mode);
}

export function truncate(target: string | number, length = 0): void {
  withFile(target, "r+", undefined, (file) => file.truncate(Math.max(0, length)));
}

function requireSpace(): void {
  if (acting().machine.disk.isFull) throw systemError("ENOSPC", "write", "no space left on device");
}
