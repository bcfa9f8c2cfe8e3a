/**
 * Restores a database file from an incremental backup, which stores the file's blocks in packs. Each block is verified by its
 * digest, and blocks already in the file are not fetched again, so an interrupted restore resumes where it stopped.
 */
import { type FileHandle, open, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { zstdDecompressSync } from "node:zlib";
import { type Block, digestOf, type Manifest } from "./manifest.ts";
import { BackupError, type Target } from "./target.ts";
import { thresholds } from "../../base/process/thresholds.ts";

/** The number of requests that run concurrently. */
const atOnce = 4;
/** Damaged blocks are requested again, because a store may repair itself. */
const attempts = 2;

export interface FetchOptions {
  readonly target: Target;
  readonly manifest: Manifest;
  /** The database file to restore. If it exists, only its missing blocks are fetched. */
  readonly file: string;
  readonly progress: (doneBytes: number, allBytes: number) => void;
}

interface Wanted {
  /** The block's index in the database. */
  readonly index: number;
  readonly block: Block;
}

interface Range {
  readonly pack: string;
  readonly from: number;
  to: number;
  readonly wanted: Wanted[];
}

/** @throws BackupError; the blocks fetched so far stay in the file */
export async function fetchBackup(options: FetchOptions): Promise<void> {
  const { target, manifest, file: path, progress } = options;
  const { bytes, blockBytes } = manifest.head;
  const file = await open(path, "a+", 0o600).then(async (made) => {
    await made.close();
    return open(path, "r+");
  });
  try {
    const missing = await missingFrom(file, manifest);
    await refuseFullDisk(path, missing.length * blockBytes);
    await file.truncate(bytes);
    let doneBytes = bytes - Math.min(bytes, missing.length * blockBytes);
    const ranges = rangesOf(manifest, missing);
    const work = async (): Promise<void> => {
      for (let range = ranges.shift(); range !== undefined; range = ranges.shift()) {
        progress(doneBytes, bytes);
        await fetchRange(target, file, range, manifest.head);
        doneBytes += range.wanted.length * blockBytes;
      }
    };
    try {
      await Promise.all(Array.from({ length: atOnce }, work));
    } catch (error) {
      // The other workers stop after their current range.
      ranges.length = 0;
      throw error;
    }
    await file.sync();
  } catch (error) {
    throw explained(path, error);
  } finally {
    await file.close();
  }
}

async function missingFrom(file: FileHandle, { head, blocks }: Manifest): Promise<Wanted[]> {
  const { blockBytes } = head;
  const { size } = await file.stat();
  const content = Buffer.alloc(blockBytes);
  const missing: Wanted[] = [];
  for (const [index, block] of blocks.entries()) {
    const at = index * blockBytes;
    if (at < size) {
      content.fill(0);
      await file.read(content, 0, blockBytes, at);
      if (digestOf(content) === block.digest) continue;
    }
    missing.push({ index, block });
  }
  return missing;
}

async function refuseFullDisk(path: string, needed: number): Promise<void> {
  const { bavail, bsize } = await statfs(dirname(path));
  const free = bavail * bsize;
  if (free >= needed) return;
  const [wanted, there] = [Math.ceil(needed / 1e6), Math.floor(free / 1e6)];
  const what = `${path} needs another ${wanted} MB, but only ${there} MB are free; free some space`;
  throw new BackupError("refused", what);
}

function rangesOf({ head }: Manifest, missing: readonly Wanted[]): Range[] {
  const ranges: Range[] = [];
  const byPlace = missing.toSorted(
    (a, b) => a.block.pack - b.block.pack || a.block.at - b.block.at || a.index - b.index,
  );
  for (const wanted of byPlace) {
    const { pack: number, at, bytes } = wanted.block;
    const pack = (head.packs[number] as { name: string }).name;
    const last = ranges.at(-1);
    const to = at + bytes;
    if (
      last?.pack === pack &&
      at <= last.to + thresholds.restoreGapBytes &&
      to - last.from <= thresholds.restoreRangeBytes
    ) {
      last.to = Math.max(last.to, to);
      last.wanted.push(wanted);
    } else ranges.push({ pack, from: at, to, wanted: [wanted] });
  }
  return ranges;
}

async function fetchRange(
  target: Target,
  file: FileHandle,
  { pack, from, to, wanted }: Range,
  { bytes: allBytes, blockBytes }: Manifest["head"],
): Promise<void> {
  let left: readonly Wanted[] = wanted;
  for (let attempt = 0; attempt < attempts; attempt++) {
    const bytes = await target.read("packs", pack, from, to - from);
    const wrong: Wanted[] = [];
    for (const one of left) {
      const { at, bytes: length } = one.block;
      const content = contentOf(
        bytes.subarray(at - from, at - from + length),
        one.block,
        blockBytes,
      );
      if (content === null) {
        wrong.push(one);
        continue;
      }
      const place = one.index * blockBytes;
      await file.write(content, 0, Math.min(blockBytes, allBytes - place), place);
    }
    if (wrong.length === 0) return;
    left = wrong;
  }
  throw new DamagedPackError(target, pack);
}

export class DamagedPackError extends BackupError {
  readonly pack: string;

  constructor({ place }: Target, pack: string) {
    super("damaged", `${place}/packs/${pack} is damaged (a checksum does not match)`);
    this.pack = pack;
  }
}

/** Decompresses a stored block. Returns null if the block is damaged. */
export function contentOf(piece: Buffer, { digest }: Block, blockBytes: number): Buffer | null {
  try {
    const content = zstdDecompressSync(piece, { maxOutputLength: blockBytes });
    return content.length === blockBytes && digestOf(content) === digest ? content : null;
  } catch {
    return null;
  }
}

function explained(path: string, error: unknown): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (code !== "ENOSPC" && code !== "EDQUOT") return error;
  return new BackupError("failed", `${path}: the disk is full; free some space and run this again`);
}
