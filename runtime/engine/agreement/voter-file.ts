/**
 * The file in which a voter persists its consensus state: a head, a record that names its owner, and a record for each write.
 * Integers are big-endian.
 *
 * The head is "PATINAVOTER" and the version (1 byte). A record is its body's length (4 bytes), its body's CRC-32 (4), and the
 * body.
 *
 * After each sync an empty file beside it, the *mark*, is renamed to end in the synced length. So a bad record beyond that length
 * is a torn write, and one before it is damage. The mark also survives when an old copy of the folder is restored over it, and so
 * reveals that.
 */
import { randomInt } from "node:crypto";
import {
  type FileHandle,
  open,
  readdir,
  readFile,
  rename,
  rm,
  utimes,
  writeFile,
} from "node:fs/promises";
import { basename, dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { crc32 } from "node:zlib";
import type { Stored } from "../../../core/agreement/messages.ts";
import type { Change } from "../../../core/agreement/state.ts";
import { decodeRow, encodeRow } from "../../../core/agreement/wire.ts";
import { Reader } from "../../../core/wire/reader.ts";
import { Writer } from "../../../core/wire/writer.ts";
import { TimeSlice } from "../../base/process/time-slice.ts";
import { fileIdentity, isCopy } from "../store/file/file-identity.ts";

const magic = "PATINAVOTER";
const version = 1;
const head = Buffer.from(magic + String.fromCharCode(version));
/** The file is rewritten when it has doubled, and grown by this much besides. */
const slackBytes = 4 * 2 ** 20;

export interface Owner {
  /** Where the voter ran. It is stored, but not compared: a voter may move. */
  readonly address: string;
  /** The reseed id, if there is one. */
  readonly clusterId: number;
}

/** The JSON that begins the record of a write. */
type RecordHead = { readonly ballot: Stored["hardState"]; readonly stamp: Stored["position"] };

export type Write = Stored & { readonly isWhole: boolean };

export class VoterFile {
  readonly #path: string;
  readonly #owner: Owner;
  readonly #rows = new Map<string, Change>();
  #file: FileHandle | null = null;
  /** Random for each rewrite, so that the mark of an earlier file is not taken for this one's. */
  #edition = 0;
  #length = 0;
  /** The hard state and the position that were last written; null while there is no file. */
  #last: Omit<Stored, "changes"> | null = null;
  #maxLength = 0;
  /**
   * The highest log index found on opening, even in files that were set aside as unusable, which keep it in their names. A later
   * group of voters must begin above it, or fencing tokens could go backwards.
   */
  voidIndex = 0;

  constructor(path: string, owner: Owner) {
    this.#path = path;
    this.#owner = owner;
  }

  /**
   * @param setAside called if the file must not be used, after it was renamed
   * @param whyVoid a reason not to use the file, whatever it holds
   * @returns null if there is no usable file
   */
  async open(
    setAside: (why: string, path: string) => void,
    whyVoid?: string,
  ): Promise<Stored | null> {
    for (const [, index = 0] of await this.#siblings("void"))
      if (Number.isSafeInteger(index)) this.voidIndex = Math.max(this.voidIndex, index);
    if (fileIdentity(this.#path) === "") return null;
    const content = await this.#read(await readFile(this.#path));
    const found = whyVoid ?? content;
    if (typeof found === "string") {
      const aside = `${this.#path}.void-${Date.now()}-${this.voidIndex}`;
      await rename(this.#path, aside);
      setAside(found, aside);
      this.#rows.clear();
      return null;
    }
    // After a failed sync the system's cache can hold pages that it will never write, so a second sync proves nothing.
    await this.#rewrite(found);
    this.#last = { hardState: found.hardState, position: found.position };
    return found;
  }

  /** Stores all or none. One call at a time; after a failure, only `close` may follow. */
  async write(writes: readonly Write[]): Promise<void> {
    for (const { isWhole, changes } of writes) {
      if (isWhole) this.#rows.clear();
      for (const change of changes) this.#apply(change);
    }
    const [file, last] = [this.#file, writes.at(-1) as Write];
    this.#last = { hardState: last.hardState, position: last.position };
    if (file === null || this.#length > this.#maxLength || writes.some(({ isWhole }) => isWhole))
      return await this.#rewrite({ ...last, changes: [...this.#rows.values()] });
    const bytes = record(await encode({ ...last, changes: writes.flatMap((one) => one.changes) }));
    await file.writeFile(bytes);
    await file.datasync();
    const mark = this.#mark();
    this.#length += bytes.length;
    await rename(mark, this.#mark());
  }

  /** Rewrites the file without the values that were overwritten or deleted. Counts as a call of `write`. */
  async erase(): Promise<void> {
    if (this.#last !== null)
      await this.#rewrite({ ...this.#last, changes: [...this.#rows.values()] });
  }

  async close(): Promise<void> {
    await this.#file?.close().catch(() => {});
  }

  #mark(edition = this.#edition, length = this.#length): string {
    return `${this.#path}.at-${edition}-${length}`;
  }

  /** The numbers in the names of marks, or of files that were set aside. */
  async #siblings(kind: "at" | "void"): Promise<number[][]> {
    const start = `${basename(this.#path)}.${kind}-`;
    const names = (await readdir(dirname(this.#path))).filter((name) => name.startsWith(start));
    return names.map((name) => name.slice(start.length).split("-").map(Number));
  }

  #apply(change: Change): void {
    const name = `${change.table} ${change.name}`;
    if (change.value === null) this.#rows.delete(name);
    else this.#rows.set(name, change);
  }

  /** @returns the content, or why it is void */
  async #read(bytes: Buffer): Promise<Stored | string> {
    if (bytes.indexOf(magic) === 0 && (bytes[magic.length] ?? 0) > version)
      throw new Error("it was written by a newer release");
    const slice = new TimeSlice();
    const bodies: Buffer[] = [];
    let at = head.length;
    while (at + 8 < bytes.length) {
      const length = bytes.readUInt32BE(at);
      const body = bytes.subarray(at + 8, at + 8 + length);
      if (length === 0 || body.length < length || crc32(body) !== bytes.readUInt32BE(at + 4)) break;
      bodies.push(body);
      at += 8 + body.length;
      if (slice.isOver) await slice.next();
    }
    if (bytes.indexOf(head) !== 0 || bodies.length < 2) return "it is damaged";
    const owner = JSON.parse(String(bodies.shift())) as Owner & {
      identity: string;
      edition: number;
    };
    const last = bodies.at(-1) as Buffer;
    const { ballot, stamp } = JSON.parse(new Reader(last).string(last.length)) as RecordHead;
    this.voidIndex = Math.max(this.voidIndex, stamp.index);
    if (
      (await this.#siblings("at")).some(
        ([edition, length = 0]) => edition === owner.edition && at < length,
      )
    )
      return "it is damaged, or was set back";
    if (owner.clusterId !== this.#owner.clusterId)
      return "it belongs to another cluster, or predates a reseed";
    if (isCopy(owner.identity, await identityOf(this.#path))) return "it is a copy";

    for (const body of bodies) {
      const r = new Reader(body);
      r.string(body.length);
      while (r.remaining > 0) {
        this.#apply(decodeRow(r.bytes(body.length)));
        if (slice.isOver) await slice.next();
      }
    }

    return { hardState: ballot, position: stamp, changes: [...this.#rows.values()] };
  }

  async #rewrite(stored: Stored): Promise<void> {
    const fresh = `${this.#path}.new`;
    await this.close();
    await rm(fresh, { force: true });
    const file = (this.#file = await open(fresh, "wx", 0o600));
    const identity = await identityOf(fresh);
    const edition = (this.#edition = randomInt(2 ** 47));
    const owner = record(Buffer.from(JSON.stringify({ ...this.#owner, identity, edition })));
    const state = record(await encode(stored));
    this.#length = head.length + owner.length + state.length;
    this.#maxLength = 2 * this.#length + slackBytes;
    for (const part of [head, owner, state]) await file.writeFile(part);
    await file.sync();
    await rename(fresh, this.#path);
    for (const mark of await this.#siblings("at")) await rm(this.#mark(...mark), { force: true });
    await writeFile(this.#mark(), "", { mode: 0o600 });
    if (process.platform === "win32") return;
    const folder = await open(dirname(this.#path));
    await folder.sync().finally(() => folder.close());
  }
}

/**
 * Tells a file from a copy. Inodes are reused, so it needs the birth time, which is trusted only after a later change of the file.
 */
async function identityOf(path: string): Promise<string> {
  await sleep(11);
  await utimes(path, new Date(), new Date());
  return fileIdentity(path);
}

function record(body: Uint8Array): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(8), body]);
  bytes.writeUInt32BE(body.length);
  bytes.writeUInt32BE(crc32(body), 4);
  return bytes;
}

async function encode({ hardState, position, changes }: Stored): Promise<Uint8Array> {
  const [w, slice] = [new Writer(), new TimeSlice()];
  w.string(JSON.stringify({ ballot: hardState, stamp: position } satisfies RecordHead));
  for (const change of changes) {
    w.bytes(encodeRow(change));
    if (slice.isOver) await slice.next();
  }
  return w.view();
}
