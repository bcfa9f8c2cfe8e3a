/**
 * The manifest of a backup: a line that names the format, a JSON head for listing and retention, and the digest and
 * location of each block of the database. Each part is verified by a digest in the part before it.
 */
import { hash } from "node:crypto";
import { zstdCompressSync, zstdDecompressSync } from "node:zlib";
import * as v from "valibot";
import { BackupError, type Target } from "./target.ts";
import { thresholds } from "../../base/process/thresholds.ts";

const format = 1;
const firstLine = /^patina-backup (\d{1,4}) (\d{8}) ([0-9a-f]{64})\n/;
const firstLineBytes = "patina-backup 1 ".length + 8 + 1 + 64 + 1;
const maxHeadBytes = 2 ** 26;
/** An entry holds the digest, the pack number, and the offset and length in that pack. */
const digestBytes = 32;
const entryBytes = digestBytes + 12;

const whole = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const headForm = v.object({
  /** When the backup was made: ISO 8601, in UTC. */
  made: v.pipe(v.string(), v.isoTimestamp()),
  /** The release of Patina that made the backup. */
  version: v.string(),
  node: v.object({ name: v.string(), id: v.string(), region: v.string() }),
  cluster: v.object({ id: whole, name: v.nullable(v.string()), reseedId: v.optional(whole) }),
  keepDays: whole,
  /** The tables whose rows are those of `node.region` alone. Absent in backups of earlier releases. */
  regional: v.optional(v.array(v.string())),
  /** A sample of the database's actors (see `lineage.ts`). Absent in backups of earlier releases. */
  authors: v.optional(v.array(v.string())),
  /** How many versions of shared tables the database holds. Absent in backups of earlier releases. */
  versions: v.optional(whole),
  /** How many versions of regional tables it holds. Absent in backups of earlier releases. */
  regionalVersions: v.optional(whole),
  pageBytes: v.pipe(whole, v.minValue(512), v.maxValue(65_536)),
  blockBytes: v.pipe(whole, v.minValue(512), v.maxValue(2 ** 24)),
  bytes: v.pipe(whole, v.minValue(1)),
  /** Identifies the state of the file that was backed up (`PageSnapshot.mark`). It is used to find the pages changed since. */
  mark: v.string(),
  /** `verifiedMs`: when a backup last read the pack back; absent: never. */
  packs: v.array(v.object({ name: v.string(), bytes: whole, verifiedMs: v.optional(whole) })),
  /** SHA-256 of what follows the head. */
  blocks: v.string(),
});

export type Head = Readonly<v.InferOutput<typeof headForm>>;

/** The location of a block in a pack. */
export interface Place {
  /** Index into the head's list of packs. */
  readonly pack: number;
  readonly at: number;
  readonly bytes: number;
}

export interface Block extends Place {
  /** The SHA-256 of the block's content, as 32 latin1 characters. */
  readonly digest: string;
}

export interface Manifest {
  readonly name: string;
  readonly head: Head;
  readonly blocks: readonly Block[];
}

export function digestOf(bytes: Uint8Array): string {
  return hash("sha256", bytes, "buffer").toString("latin1");
}

export function encodeManifest(head: Omit<Head, "blocks">, blocks: readonly Block[]): Buffer {
  const table = Buffer.alloc(blocks.length * entryBytes);
  blocks.forEach(({ digest, pack, at, bytes }, i) => {
    let next = i * entryBytes;
    next += table.write(digest, next, "latin1");
    next = table.writeUInt32LE(pack, next);
    next = table.writeUInt32LE(at, next);
    table.writeUInt32LE(bytes, next);
  });
  const body = zstdCompressSync(table);
  const text = Buffer.from(JSON.stringify({ ...head, blocks: hash("sha256", body) }));
  const length = String(text.length).padStart(8, "0");
  const line = `patina-backup ${format} ${length} ${hash("sha256", text)}\n`;
  return Buffer.concat([Buffer.from(line), text, body]);
}

/** @throws BackupError */
export async function readHead(target: Target, name: string): Promise<Head> {
  const begin = await target.read("backups", name, 0, thresholds.backupHeadBytes);
  const end = headEnd(target, name, begin);
  const all = end <= begin.length ? begin : await target.read("backups", name, 0, end);
  return headIn(target, name, all);
}

/** @param bytes the stored bytes. @throws BackupError */
export async function readManifest(target: Target, name: string, bytes: number): Promise<Manifest> {
  const all = await target.read("backups", name, 0, bytes);
  const head = headIn(target, name, all);
  const body = all.subarray(headEnd(target, name, all));
  const count = Math.ceil(head.bytes / head.blockBytes);
  let table: Buffer;
  try {
    if (hash("sha256", body) !== head.blocks) throw damaged(target, name);
    table = zstdDecompressSync(body, { maxOutputLength: Math.max(1, count * entryBytes) });
  } catch {
    throw damaged(target, name);
  }
  if (table.length !== count * entryBytes) throw damaged(target, name);
  const blocks = Array.from({ length: count }, (_, i) => {
    const at = i * entryBytes;
    return {
      digest: table.toString("latin1", at, at + digestBytes),
      pack: table.readUInt32LE(at + digestBytes),
      at: table.readUInt32LE(at + digestBytes + 4),
      bytes: table.readUInt32LE(at + digestBytes + 8),
    };
  });
  const isWithin = ({ pack, at, bytes: length }: Block): boolean =>
    at + length <= (head.packs[pack]?.bytes ?? -1);
  if (!blocks.every(isWithin)) throw damaged(target, name);
  return { name, head, blocks };
}

function headEnd(target: Target, name: string, begin: Buffer): number {
  const [, version, length] = firstLine.exec(begin.toString("latin1", 0, firstLineBytes)) ?? [];
  if (version !== undefined && Number(version) > format) {
    const what = `${target.place}/backups/${name} was made by a newer version of Patina; upgrade to read it`;
    throw new BackupError("refused", what);
  }
  if (length === undefined || Number(length) > maxHeadBytes) throw damaged(target, name);
  return firstLineBytes + Number(length);
}

function headIn(target: Target, name: string, all: Buffer): Head {
  const [, , , sum] = firstLine.exec(all.toString("latin1", 0, firstLineBytes)) ?? [];
  const text = all.subarray(firstLineBytes, headEnd(target, name, all));
  if (hash("sha256", text) !== sum) throw damaged(target, name);
  const read = v.safeParse(headForm, JSON.parse(text.toString()));
  if (!read.success) throw damaged(target, name);
  return read.output;
}

function damaged(target: Target, name: string): BackupError {
  const what = `${target.place}/backups/${name} is damaged or is not a backup; use another one`;
  return new BackupError("damaged", what);
}
