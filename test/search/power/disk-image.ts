/**
 * What a disk holds after the power has failed: made from the log that `disk-log.c` writes. What was synced
 * is there. Of everything else each write may have reached the disk, in any order, whole, in part or not at all,
 * as POSIX leaves it; changes to a folder reach it in their order, and a new name only counts once its folder was synced.
 */
import { closeSync, fstatSync, lstatSync, mkdirSync, openSync, readdirSync } from "node:fs";
import { readFileSync, readSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";

/** As `disk-log.c` has them. */
const recordBytes = 32;
const mark = Buffer.alloc(8);
mark.writeBigUInt64LE(0x9d2f5e61c0b7a384n);

/** Disks write a sector whole or not at all. */
const sectorBytes = 512;

const kinds = ["", "made", "written", "resized", "syncs", "synced", "renamed", "removed"];

/** What becomes of what was not synced: all of it is gone, all is there, or chance decides of each piece. */
export type Fate = "dropped" | "kept" | "torn";

type Change =
  | { readonly at: number; readonly bytes: Buffer }
  /** Cut or made longer. */
  | { readonly size: number };

class Content {
  bytes = Buffer.alloc(0);
  length = 0;

  apply(change: Change): void {
    if ("size" in change) {
      this.#reach(change.size);
      // What comes later finds zeros there.
      if (change.size < this.length) this.bytes.fill(0, change.size, this.length);
      this.length = change.size;
      return;
    }
    const end = change.at + change.bytes.length;
    this.#reach(end);
    change.bytes.copy(this.bytes, change.at);
    this.length = Math.max(this.length, end);
  }

  #reach(length: number): void {
    if (length <= this.bytes.length) return;
    const longer = Buffer.alloc(Math.max(length, this.bytes.length * 2));
    this.bytes.copy(longer, 0, 0, this.length);
    this.bytes = longer;
  }

  copy(): Content {
    const other = new Content();
    other.bytes = Buffer.from(this.bytes.subarray(0, this.length));
    other.length = this.length;
    return other;
  }
}

/** Changes of which the first so many are on the disk. */
class Unsynced<T> {
  list: T[] = [];
  #synced = 0;
  /** How many changes there had been when a thread began to sync. */
  readonly #covered = new Map<number, number>();

  begin(thread: number): void {
    this.#covered.set(thread, this.#synced + this.list.length);
  }

  /** @returns those that are on the disk now and were not before. */
  end(thread: number): T[] {
    const covered = (this.#covered.get(thread) ?? 0) - this.#synced;
    this.#covered.delete(thread);
    if (covered <= 0) return [];
    this.#synced += covered;
    return this.list.splice(0, covered);
  }
}

class File {
  readonly synced = new Content();
  readonly unsynced = new Unsynced<Change>();

  sync(thread: number): void {
    for (const change of this.unsynced.end(thread)) this.synced.apply(change);
  }

  after(fate: Fate, random: () => number): Content {
    if (fate === "dropped" || this.unsynced.list.length === 0) return this.synced;
    const content = this.synced.copy();
    for (const change of this.unsynced.list) {
      if (fate === "kept") content.apply(change);
      else if ("size" in change) {
        if (random() < 0.5) content.apply(change);
      } else for (const part of tornParts(change, random)) content.apply(part);
    }
    return content;
  }
}

/** A write that did not reach the disk, reached it whole, or with some of its sectors. */
function tornParts(
  { at, bytes }: Extract<Change, { bytes: Buffer }>,
  random: () => number,
): Change[] {
  const fate = random();
  if (fate < 0.4) return [];
  if (fate < 0.8) return [{ at, bytes }];
  const parts: Change[] = [];
  for (let from = 0; from < bytes.length; ) {
    const to = Math.min(bytes.length, from + sectorBytes - ((at + from) % sectorBytes));
    if (random() < 0.5) parts.push({ at: at + from, bytes: bytes.subarray(from, to) });
    from = to;
  }
  return parts;
}

/** Names that a change gives or takes away, together or not at all. */
type Naming = readonly (readonly [name: string, to: File | Folder | null])[];

class Folder {
  readonly synced = new Map<string, File | Folder>();
  /** With what was not synced. */
  readonly now = new Map<string, File | Folder>();
  readonly unsynced = new Unsynced<Naming>();

  name(naming: Naming): void {
    this.unsynced.list.push(naming);
    put(this.now, naming);
  }

  sync(thread: number): void {
    for (const naming of this.unsynced.end(thread)) put(this.synced, naming);
  }

  after(fate: Fate, random: () => number): ReadonlyMap<string, File | Folder> {
    if (fate === "dropped") return this.synced;
    if (fate === "kept") return this.now;
    const names = new Map(this.synced);
    const count = Math.floor(random() * (this.unsynced.list.length + 1));
    for (const naming of this.unsynced.list.slice(0, count)) put(names, naming);
    return names;
  }
}

function put(names: Map<string, File | Folder>, naming: Naming): void {
  for (const [name, to] of naming) {
    if (to === null) names.delete(name);
    else names.set(name, to);
  }
}

export class DiskImage {
  readonly #root: string;
  readonly #log: string;
  readonly #top: Folder;
  readonly #byInode = new Map<number, File | Folder>();
  #read = 0;

  /** What is under `root` now is on the disk. @param log begins after that. */
  constructor(root: string, log: string) {
    this.#root = root;
    this.#log = log;
    this.#top = this.#load(root) as Folder;
  }

  #load(path: string): File | Folder {
    const found = lstatSync(path);
    const made = found.isDirectory() ? new Folder() : new File();
    this.#byInode.set(found.ino, made);
    if (made instanceof File) {
      made.synced.apply({ at: 0, bytes: readFileSync(path) });
      return made;
    }
    for (const name of readdirSync(path)) {
      const inner = this.#load(join(path, name));
      made.now.set(name, inner);
      made.synced.set(name, inner);
    }
    return made;
  }

  /** Goes on to the last record that ends at `position` of the log or before. */
  advance(position: number): void {
    const log = openSync(this.#log, "r");
    try {
      const { size } = fstatSync(log);
      const end = Math.min(position, size);
      while (this.#read + recordBytes <= end) {
        const head = readAt(log, this.#read, recordBytes);
        const from = this.#read + recordBytes;
        const next = from + head.readUInt32LE(8);
        if (next < size && !readAt(log, next, Math.min(8, size - next)).equals(mark)) {
          this.#read = nextMark(log, from, size);
          continue;
        }
        if (next > end) return;
        const body = readAt(log, from, next - from);
        const [inode, at] = [Number(head.readBigUInt64LE(16)), Number(head.readBigUInt64LE(24))];
        this.#carryOut(kinds[head.readUInt32LE(12)] ?? "", inode, at, body);
        this.#read = next;
      }
    } finally {
      closeSync(log);
    }
  }

  /**
   * Every process was killed, and some amid a write: what it had done of that is in the file, and may not be in the log.
   * It is no more on the disk than any other write.
   */
  adopt(): void {
    this.#adopt(this.#top, this.#root);
  }

  #adopt(folder: Folder, path: string): void {
    for (const [name, found] of folder.now) {
      const own = join(path, name);
      if (found instanceof Folder) this.#adopt(found, own);
      else {
        const bytes = readFileSync(own);
        const { list } = found.unsynced;
        const known = found.after("kept", Math.random);
        if (!bytes.equals(known.bytes.subarray(0, known.length))) {
          list.push({ at: 0, bytes }, { size: bytes.length });
        }
      }
    }
  }

  #carryOut(kind: string, inode: number, at: number, body: Buffer): void {
    if (kind === "made") this.#make(inode, at === 1, body.toString());
    else if (kind === "removed") this.#folderOf(body.toString()).name([[nameOf(body), null]]);
    else if (kind === "renamed") this.#rename(body.toString().split("\n") as [string, string]);
    // A sync of a file whose creation is not in the log is ignored. That can only leave less on the disk.
    else if (kind === "syncs") this.#byInode.get(inode)?.unsynced.begin(at);
    else if (kind === "synced") this.#byInode.get(inode)?.sync(at);
    else if (kind === "written" || kind === "resized") {
      const file = this.#of(inode);
      if (!(file instanceof File)) throw new Error("a folder was written to");
      file.unsynced.list.push(kind === "written" ? { at, bytes: body } : { size: at });
    } else throw new Error(`what was done to ${body.toString()} is not followed`);
  }

  #make(inode: number, folder: boolean, path: string): void {
    const parent = this.#folderOf(path);
    const there = parent.now.get(basename(path));
    if (there !== undefined && there === this.#byInode.get(inode)) return;
    const made = folder ? new Folder() : new File();
    this.#byInode.set(inode, made);
    parent.name([[basename(path), made]]);
  }

  #rename([from, to]: readonly [string, string]): void {
    const folder = this.#folderOf(from);
    const moved = folder.now.get(basename(from));
    if (moved === undefined || folder !== this.#folderOf(to)) {
      throw new Error(`the move of ${from} to ${to} is not followed`);
    }
    folder.name([
      [basename(from), null],
      [basename(to), moved],
    ]);
  }

  #of(inode: number): File | Folder {
    const found = this.#byInode.get(inode);
    if (found === undefined) throw new Error(`nobody made the file of inode ${inode}`);
    return found;
  }

  #folderOf(path: string): Folder {
    let folder = this.#top;
    for (const name of relative(this.#root, dirname(path)).split("/")) {
      if (name === "") continue;
      const next = folder.now.get(name);
      if (!(next instanceof Folder)) throw new Error(`${path}: nobody made its folder`);
      folder = next;
    }
    return folder;
  }

  /** Writes to the new folder `to` what the disk may hold had the power failed here. */
  cut(to: string, fate: Fate, random: () => number): void {
    write(this.#top, to, fate, random);
  }
}

function write(found: File | Folder, to: string, fate: Fate, random: () => number): void {
  if (found instanceof File) {
    const content = found.after(fate, random);
    writeFileSync(to, content.bytes.subarray(0, content.length));
    return;
  }
  mkdirSync(to);
  for (const [name, inner] of found.after(fate, random)) write(inner, join(to, name), fate, random);
}

function nameOf(path: Buffer): string {
  return basename(path.toString());
}

/** Where the next record begins behind one that was cut short. */
function nextMark(log: number, from: number, size: number): number {
  const window = 1 << 20;
  for (let at = from; at < size; at += window) {
    const found = readAt(log, at, Math.min(window + mark.length, size - at)).indexOf(mark);
    if (found >= 0) return at + found;
  }
  return size;
}

function readAt(file: number, at: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafeSlow(length);
  let read = 0;
  while (read < length) read += readSync(file, bytes, read, length - read, at + read);
  return bytes;
}
