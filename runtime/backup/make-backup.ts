/**
 * One backup of a database that is in use. It is cut into blocks; those that the backup before has are named, and only
 * the others are stored, many to a pack.
 *
 * Several nodes may keep backups in one place, and any of them may collect what is too old, without locks:
 * every name is used once, and what is written never changes. A run builds on one former backup, which nobody
 * removes before the run is over (`retention.ts`).
 */
import { mkdirSync, readFileSync, rmSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { zstdCompressSync } from "node:zlib";
import { writeGently } from "../store/file/gentle-sync.ts";
import { PageSnapshot } from "../store/engine/page-snapshot.ts";
import {
  type Block,
  usualBlockBytes,
  digestOf,
  encodeManifest,
  type Head,
  type Manifest,
  type Place,
  readHead,
  readManifest,
} from "./manifest.ts";
import { longestRunMs, maxBaseAgeMs } from "./retention.ts";
import {
  BackupError,
  byTime,
  nameStem,
  type Stored,
  stemLength,
  type Target,
  timeOf,
} from "./target.ts";
import { type Pack, verifyPacks } from "./verify-packs.ts";

export interface MakeOptions {
  /** The database. */
  readonly path: string;
  /** A folder for packs that wait to be stored, made and removed here. */
  readonly spool: string;
  readonly target: Target;
  readonly about: Pick<Head, "version" | "node" | "cluster" | "keepDays">;
  readonly nowMs: () => number;
  /** Names this run: 8 hex digits, drawn at random. */
  readonly run: string;
  /** Reuse nothing from earlier backups. */
  readonly full?: boolean;
  /** Bytes of reused packs to read back, instead of the default. */
  readonly verifyBytes?: number;
}

export interface Made {
  readonly name: string;
  readonly madeMs: number;
  /** Of the database. */
  readonly bytes: number;
  /** Of it, what was read; the rest had not changed. */
  readonly readBytes: number;
  /** What was sent. */
  readonly storedBytes: number;
  /** The one that it builds on; null: none. */
  readonly base: string | null;
  /** Packs of earlier backups that are damaged or missing. This one does not use them. */
  readonly damagedPacks: readonly string[];
}

/** Sent at once, and held in memory meanwhile. */
const packBytes = 16 * 2 ** 20;
/** A pack of which less than this is still needed is not built on: so it can be removed some day. */
const leastUsed = 0.5;
/** With more packs than this the smallest are written together anew. */
const maxPacks = 256;
/** Backups that are looked at for one to build on. */
const maxBases = 3;
/** So many blocks, and other work has its turn. */
const blocksAtOnce = 16;

/** @throws BackupError, StoreOpenError */
export async function makeBackup(options: MakeOptions): Promise<Made> {
  const { target, path, spool, nowMs, run, about } = options;
  rmSync(spool, { recursive: true, force: true });
  const beganMs = nowMs();
  const base = options.full === true ? null : await findBase(options, beganMs);
  const snapshot = new PageSnapshot(path);
  const madeMs = nowMs();
  const stem = nameStem(madeMs, run);
  const packs = new Packs(stem, spool);
  const blocks: Block[] = [];
  let readBytes = 0;
  try {
    const { pageBytes, bytes, mark } = snapshot;
    const blockBytes = Math.max(usualBlockBytes, pageBytes);
    const changed = base === null ? null : changedBlocks(base.manifest.head, snapshot, blockBytes);
    const content = Buffer.alloc(blockBytes);
    for (let i = 0; i * blockBytes < bytes; i++) {
      if (i % blocksAtOnce === 0) await turn();
      const known = base?.manifest.blocks[i];
      if (known !== undefined && changed !== null && !changed.has(i)) {
        const place = base?.places.get(known.digest);
        if (place !== undefined) {
          blocks.push(packs.take(known.digest, place));
          continue;
        }
      }
      snapshot.read(i * blockBytes, content);
      readBytes += Math.min(blockBytes, bytes - i * blockBytes);
      const digest = digestOf(content);
      const place = base?.places.get(digest);
      if (place !== undefined) blocks.push(packs.take(digest, place));
      else blocks.push(packs.add(digest, content));
    }
    snapshot.close();
    const goOn = (): void => {
      if (nowMs() - beganMs < longestRunMs) return;
      throw new BackupError("failed", `${target.place} takes too long: the backup was given up`);
    };
    const storedBytes = await packs.store(target, goOn);
    const { name } = about.node;
    const full = `${stem}-${plainName(name)}`;
    const made = new Date(timeOf(full)).toISOString();
    const head = { ...about, made, pageBytes, blockBytes, bytes, mark, packs: packs.list };
    const manifest = encodeManifest(head, blocks);
    // Past that time its packs may be taken away.
    goOn();
    await target.write("backups", full, manifest);
    return {
      name: full,
      madeMs,
      bytes,
      readBytes,
      storedBytes: storedBytes + manifest.length,
      base: base?.manifest.name ?? null,
      damagedPacks: base?.damaged ?? [],
    };
  } finally {
    snapshot.close();
    rmSync(spool, { recursive: true, force: true });
  }
}

/** For names of files. */
function plainName(name: string): string {
  return name.replace(/[^\w.-]+/g, "-").slice(0, 63) || "node";
}

interface Base {
  readonly manifest: Manifest;
  /** By digest: where blocks are that this backup may name too. */
  readonly places: ReadonlyMap<string, PlaceOf>;
  readonly damaged: readonly string[];
}

interface PlaceOf extends Omit<Place, "pack"> {
  readonly pack: Pack;
}

/** The newest backup of this node that can be read; null: there is none. @throws BackupError */
export async function lastOf(target: Target, { name, id }: Head["node"]): Promise<Stored | null> {
  for (const stored of (await ownBackups(target, name)).slice(0, maxBases)) {
    const head = await unlessDamaged(readHead(target, stored.name));
    if (head?.node.id === id) return stored;
  }
  return null;
}

/** Of nodes with this name, the newest first. */
async function ownBackups(target: Target, node: string): Promise<readonly Stored[]> {
  const ending = `-${plainName(node)}`;
  const isOwn = ({ name }: Stored): boolean => name.slice(stemLength) === ending;
  return (await target.list("backups")).filter(isOwn).toSorted(byTime);
}

/** Null: it is gone meanwhile, or not readable. Without it a backup takes more room, and is as whole. */
async function unlessDamaged<T>(reading: Promise<T>): Promise<T | null> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof BackupError && error.kind !== "failed") return null;
    throw error;
  }
}

/** The newest backup of this node that is whole, and will be there for longer than this run takes. */
async function findBase(
  { target, about, verifyBytes }: MakeOptions,
  nowMs: number,
): Promise<Base | null> {
  for (const { name, bytes } of (await ownBackups(target, about.node.name)).slice(0, maxBases)) {
    const manifest = await unlessDamaged(readManifest(target, name, bytes));
    if (manifest === null || manifest.head.node.id !== about.node.id) continue;
    const keepDays = Math.min(manifest.head.keepDays, about.keepDays);
    if (nowMs - timeOf(name) > maxBaseAgeMs(keepDays)) return null;
    const stored = new Map((await target.list("packs")).map((pack) => [pack.name, pack.bytes]));
    const lost = manifest.head.packs.filter((pack) => stored.get(pack.name) !== pack.bytes);
    const worthy = worthReusing(manifest, stored);
    const { usable, damaged } = await verifyPacks(target, manifest, worthy, nowMs, verifyBytes);
    return {
      manifest,
      places: placesOf(manifest, usable),
      damaged: [...lost.map((pack) => pack.name), ...damaged],
    };
  }
  return null;
}

/** Packs that exist and are worth keeping. @param stored packs with their lengths. */
function worthReusing(
  { head, blocks }: Manifest,
  stored: ReadonlyMap<string, number>,
): readonly Pack[] {
  const used = new Map<number, number>();
  const unique = new Map(blocks.map((block) => [block.digest, block]));
  for (const { pack, bytes } of unique.values()) used.set(pack, (used.get(pack) ?? 0) + bytes);
  const kept = [...used.keys()]
    .filter((pack) => {
      const { name, bytes } = head.packs[pack] as Head["packs"][number];
      return stored.get(name) === bytes && (used.get(pack) as number) >= bytes * leastUsed;
    })
    .sort((a, b) => (used.get(b) as number) - (used.get(a) as number));
  const worthy = kept.length > maxPacks ? kept.slice(0, maxPacks / 2) : kept;
  return worthy.map((pack) => head.packs[pack] as Pack);
}

function placesOf(
  { head, blocks }: Manifest,
  usable: ReadonlyMap<string, Pack>,
): ReadonlyMap<string, PlaceOf> {
  const places = new Map<string, PlaceOf>();
  for (const { digest, pack: index, at, bytes } of blocks) {
    const pack = usable.get((head.packs[index] as Pack).name);
    if (pack !== undefined) places.set(digest, { pack, at, bytes });
  }
  return places;
}

/** Null: each may be another. */
function changedBlocks(
  head: Head,
  snapshot: PageSnapshot,
  blockBytes: number,
): ReadonlySet<number> | null {
  const isAlike = head.pageBytes === snapshot.pageBytes && head.blockBytes === blockBytes;
  const pages = isAlike ? snapshot.changedSince(head.mark) : null;
  if (pages === null) return null;
  const changed = new Set(
    [...pages].map((page) => Math.floor((page * head.pageBytes) / blockBytes)),
  );
  // The last ones hold zeros where there are no pages any more.
  const shortest = Math.min(head.bytes, snapshot.bytes);
  if (head.bytes !== snapshot.bytes) changed.add(Math.floor(shortest / blockBytes));
  return changed;
}

/** The packs that a backup names: those of the one before, and its own. */
class Packs {
  readonly list: Pack[] = [];
  readonly #stem: string;
  readonly #spool: string;
  readonly #numbers = new Map<string, number>();
  readonly #own = new Map<string, Block>();
  /** Full ones, in files of the spool. */
  readonly #full: string[] = [];
  #pieces: Buffer[] = [];
  /** The pack that is being filled; -1: none yet. */
  #filling = -1;

  constructor(stem: string, spool: string) {
    this.#stem = stem;
    this.#spool = spool;
  }

  take(digest: string, { pack: reused, at, bytes }: PlaceOf): Block {
    const { name } = reused;
    let pack = this.#numbers.get(name);
    if (pack === undefined) {
      pack = this.list.push(reused) - 1;
      this.#numbers.set(name, pack);
    }
    return { digest, pack, at, bytes };
  }

  add(digest: string, content: Buffer): Block {
    const known = this.#own.get(digest);
    if (known !== undefined) return known;
    const piece = zstdCompressSync(content);
    if (this.#filling < 0) {
      const number = String(this.#full.length).padStart(4, "0");
      this.#filling = this.list.push({ name: `${this.#stem}-${number}`, bytes: 0 }) - 1;
    }
    const pack = this.list[this.#filling] as (typeof this.list)[number];
    const block = { digest, pack: this.#filling, at: pack.bytes, bytes: piece.length };
    pack.bytes += piece.length;
    this.#pieces.push(piece);
    this.#own.set(digest, block);
    if (pack.bytes >= packBytes) this.#putAside(pack.name, pack.bytes);
    return block;
  }

  #putAside(name: string, bytes: number): void {
    mkdirSync(this.#spool, { recursive: true, mode: 0o700 });
    const { bavail, blocks, bsize } = statfsSync(this.#spool);
    if (bavail * bsize - bytes < Math.min(blocks * bsize * leastFree, leastFreeBytes)) {
      const why = `${this.#spool}: the disk is nearly full; make room, the backup is made again then`;
      throw new BackupError("failed", why);
    }
    writeGently(join(this.#spool, name), Buffer.concat(this.#pieces));
    this.#full.push(name);
    this.#pieces = [];
    this.#filling = -1;
  }

  /** @param goOn throws when it takes too long. @returns how many bytes that were. */
  async store(target: Target, goOn: () => void): Promise<number> {
    let stored = 0;
    for (const name of this.#full) {
      goOn();
      const file = join(this.#spool, name);
      stored += statSync(file).size;
      if (target.adopt !== undefined) await target.adopt("packs", name, file);
      else await target.write("packs", name, readFileSync(file));
      rmSync(file, { force: true });
    }
    const last = this.list[this.#filling];
    if (last === undefined) return stored;
    goOn();
    await target.write("packs", last.name, Buffer.concat(this.#pieces));
    return stored + last.bytes;
  }
}

/** The node itself needs room: so much of the disk is left free, but no more than that. */
const leastFree = 0.05;
const leastFreeBytes = 2 ** 30;
