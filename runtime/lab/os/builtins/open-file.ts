/** A file descriptor of a simulated process. It tells the simulated disk of each change, which a power loss may then undo. */
import real from "node:fs";
import { costs } from "../kernel/costs.ts";
import { type Disk, type Inode, markSynced, type Synced } from "../kernel/disk.ts";
import { systemError } from "../kernel/errors.ts";
import { acting, running } from "../kernel/thread.ts";

export const blockBytes = 4096;

const { O_RDONLY, O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, O_SYNC, O_DSYNC } =
  real.constants;

const openFiles = new Map<number, OpenFile>();

/** @throws EBADF unless the running process has opened the descriptor */
export function openFileOf(descriptor: number, syscall: string): OpenFile {
  const file = openFiles.get(descriptor);
  if (file?.owner !== acting().process) throw systemError("EBADF", syscall, "bad file descriptor");
  return file;
}

/** Blocks the calling thread for the simulated duration of an fsync. */
export function waitForDisk(): void {
  const thread = acting();
  thread.block(costs.syncUs * thread.machine.disk.slowFactor);
}

/** @throws if the power is lost at this moment */
export function beginSync(what: Synced): void {
  acting().machine.disk.beforeSync?.(what);
  acting();
}

export class OpenFile {
  readonly descriptor: number;
  readonly owner: object;
  readonly inode: Inode;
  readonly #disk: Disk;
  readonly #path: string;
  readonly #flags: number;
  readonly #discard: () => void;
  #position = 0;

  /** @param path a real one */
  constructor(path: string, given: string | number, mode?: real.Mode | null) {
    const thread = acting();
    const flags = typeof given === "number" ? given : parseFlags(given);
    const isNew = (flags & O_CREAT) !== 0 && !real.existsSync(path);
    // The synced content must be read before it is overwritten or truncated.
    const readable = flags & O_WRONLY ? (flags & ~O_WRONLY) | O_RDWR : flags;
    this.descriptor = real.openSync(path, readable & ~(O_TRUNC | O_SYNC | O_DSYNC), mode);
    this.owner = thread.process;
    this.#disk = thread.machine.disk;
    this.#path = path;
    this.#flags = flags;
    this.inode = isNew
      ? this.#disk.created(path)
      : this.#disk.inodeWith(real.fstatSync(this.descriptor, { bigint: true }));
    this.#discard = thread.hold(() => this.close());
    openFiles.set(this.descriptor, this);
    if ((flags & O_TRUNC) !== 0 && !isNew) this.truncate(0);
  }

  get size(): number {
    return real.fstatSync(this.descriptor).size;
  }

  /** @param position null for the descriptor's current position, which then advances */
  read(
    into: NodeJS.ArrayBufferView,
    offset: number,
    length: number,
    position: number | null,
  ): number {
    if (this.#flags & O_WRONLY) throw systemError("EBADF", "read", "bad file descriptor");
    const count = real.readSync(this.descriptor, into, offset, length, position ?? this.#position);
    if (position === null) this.#position += count;
    return count;
  }

  readToEnd(): Buffer {
    const bytes = Buffer.alloc(Math.max(1, this.size - this.#position));
    return bytes.subarray(0, this.read(bytes, 0, bytes.length, null));
  }

  /** @param position as for `read` */
  write(bytes: Uint8Array, position: number | null): number {
    if (!(this.#flags & (O_WRONLY | O_RDWR)))
      throw systemError("EBADF", "write", "bad file descriptor");
    if (bytes.length === 0) return 0;
    const { size } = this;
    const at = this.#flags & O_APPEND ? size : (position ?? this.#position);
    // The blocks that a file already has can be overwritten.
    if (this.#disk.isFull && at + bytes.length > Math.ceil(size / blockBytes) * blockBytes)
      throw systemError("ENOSPC", "write", "no space left on device");
    this.#willChange(at, size);
    const count = real.writeSync(this.descriptor, bytes, 0, bytes.length, at);
    if (position === null) this.#position = at + count;
    if (this.#flags & (O_SYNC | O_DSYNC)) this.sync();
    return count;
  }

  truncate(length: number): void {
    const { size } = this;
    if (length === size) return;
    const unsynced = this.#willChange(length, size);
    real.ftruncateSync(this.descriptor, length);
    unsynced.leastBytes = Math.min(unsynced.leastBytes, length);
  }

  sync(): void {
    this.finishSync();
    waitForDisk();
  }

  /** Syncs without blocking, for a caller that has already waited for the simulated duration of the sync. */
  finishSync(): void {
    beginSync("file");
    if (!real.fstatSync(this.descriptor).isDirectory()) markSynced(this.inode);
    else if (real.existsSync(this.#path)) this.#disk.folders.sync(this.#path);
  }

  close(): void {
    this.#discard();
    openFiles.delete(this.descriptor);
    real.closeSync(this.descriptor);
  }

  /** Marks the file as unsynced. If synced bytes are about to change, saves them so that a power loss can restore them. */
  #willChange(from: number, size: number): NonNullable<Inode["unsynced"]> {
    running().machine.disk.touch(this.inode);
    const unsynced = (this.inode.unsynced ??= { leastBytes: size, synced: null });
    if (from < unsynced.leastBytes && unsynced.synced === null) {
      unsynced.synced = Buffer.alloc(unsynced.leastBytes);
      real.readSync(this.descriptor, unsynced.synced, 0, unsynced.leastBytes, 0);
    }
    return unsynced;
  }
}

/** See "File system flags" in the documentation of Node.js. */
function parseFlags(text: string): number {
  if (!/^(rs?|sr|wx?|xw|a[xs]?|[xs]a)\+?$/.test(text)) {
    const error = new TypeError(`The argument 'flags' is invalid. Received '${text}'`);
    throw Object.assign(error, { code: "ERR_INVALID_ARG_VALUE" });
  }
  const ofLetter: Record<string, number> = {
    w: O_CREAT | O_TRUNC,
    a: O_CREAT | O_APPEND,
    x: O_EXCL,
    s: O_SYNC,
  };
  const access = text.endsWith("+") ? O_RDWR : text.includes("r") ? O_RDONLY : O_WRONLY;
  return text.split("").reduce((flags, letter) => flags | (ofLetter[letter] ?? 0), access);
}
