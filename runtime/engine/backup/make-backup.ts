/**
 * Makes one backup of a live database. The file is cut into blocks. Those that the previous backup has are referenced, and only
 * the others are stored, many to a pack (a file of compressed blocks).
 *
 * Several nodes may share one target, and any of them may remove expired backups, without locks: every name is used once, and
 * nothing written ever changes. A run builds on one earlier backup, which nobody removes before the run is over (`retention.ts`).
 */
import { mkdirSync, readFileSync, rmSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { zstdCompressSync } from "node:zlib";
import { assert } from "../../../core/base/assert.ts";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { isInFuture } from "../../../core/clock/stored-time.ts";
import { writeGently } from "../store/file/gentle-sync.ts";
import { copyOwner } from "../store/copies/backup-access.ts";
import { regionalOf } from "../store/copies/backup-origin.ts";
import { PageSnapshot } from "../store/copies/page-snapshot.ts";
import { countVersions, sampleActors } from "./lineage.ts";
import {
  type Block,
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
  type Shelf,
  type Stored,
  stemLength,
  type Target,
  timeOf,
} from "./target.ts";
import { type Pack, verifyPacks } from "./verify-packs.ts";
import { thresholds } from "../../base/process/thresholds.ts";

export interface MakeOptions {
  /** The path of the database file. */
  readonly path: string;
  /** A folder for packs waiting to be stored. The backup creates and removes it. */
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
  readonly bytes: number;
  /** Bytes of the database that were read; the rest had not changed. */
  readonly readBytes: number;
  /** Bytes sent to the target. */
  readonly storedBytes: number;
  /** The backup that this one builds on; null if none. */
  readonly base: string | null;
  /** Packs of earlier backups that are damaged or missing. This one does not use them. */
  readonly damagedPacks: readonly string[];
}

/** A pack with less than this share still in use is not reused, so that it can eventually be removed. */
const minUsedShare = 0.5;
/** A pack older than this is not reused if it has any unused block, which may hold values that a purge has since erased. */
const maxPartlyUsedMs = 7 * 86_400_000;
/** How many recent backups are tried as a base. */
const maxBases = 3;
/** Blocks processed before yielding to the event loop. */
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
  const packs = new Packs(stem, spool, path);
  const blocks: Block[] = [];
  let readBytes = 0;
  let isNeeded = false;
  try {
    const regional = regionalOf(snapshot.db);
    // A node that moves keeps the rows of its former region for a while.
    const region = regional?.region ?? about.node.region;
    const contents = {
      node: { ...about.node, region },
      regional: [...(regional?.tables ?? [])],
      authors: sampleActors(snapshot.db),
      ...countVersions(snapshot.db, region),
    };
    const { pageBytes, bytes, mark } = snapshot;
    const blockBytes = Math.max(thresholds.backupBlockBytes, pageBytes);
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
      throw new BackupError("failed", `the backup to ${target.place} timed out`);
    };
    const storedBytes = await packs.store(target, goOn);
    assert(packs.areStored, "a manifest names only packs that the target has");
    const { name } = about.node;
    const full = `${stem}-${plainName(name)}`;
    const made = new Date(timeOf(full)).toISOString();
    const head = { ...about, made, pageBytes, blockBytes, bytes, mark, packs: packs.list };
    const manifest = encodeManifest({ ...head, ...contents }, blocks);
    // Check the time limit again: once it has passed, this run's packs may be removed.
    goOn();
    // A write that reports failure may still have succeeded.
    isNeeded = true;
    await target.write("backups", full, manifest);
    await confirm(target, "backups", full, manifest.length);
    await confirmPacks(target, full, packs.list);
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
    if (!isNeeded) await packs.withdraw(target);
  }
}

/**
 * Reads back the last byte of a file just written: a store, or a proxy in front of it, may
 * acknowledge data that it then drops.
 */
async function confirm(target: Target, shelf: Shelf, name: string, bytes: number): Promise<void> {
  try {
    if ((await target.read(shelf, name, bytes - 1, 1)).length === 1) return;
  } catch (error) {
    if (!(error instanceof BackupError) || error.kind !== "missing") throw error;
  }
  const what = `${target.place} accepted ${shelf}/${name}, but did not store it completely`;
  throw new BackupError("failed", `${what}, so no backup was made; check the store`);
}

/** Withdraws a backup whose packs were removed while it was made. A wrong clock can make another node remove them. */
async function confirmPacks(target: Target, backup: string, packs: readonly Pack[]): Promise<void> {
  const stored = new Set((await target.list("packs")).map(({ name }) => name));
  const lost = packs.find(({ name }) => !stored.has(name));
  if (lost === undefined) return;
  await target.remove("backups", backup);
  const what = `${target.place}/packs/${lost.name} was removed during the backup, so no backup was made`;
  throw new BackupError("failed", `${what}; check the clocks of the hosts that back up there`);
}

function plainName(name: string): string {
  return name.replace(/[^\w.-]+/g, "-").slice(0, 63) || "node";
}

interface Base {
  readonly manifest: Manifest;
  /** The locations of the blocks that this backup may reuse, by digest. */
  readonly places: ReadonlyMap<string, PlaceOf>;
  readonly damaged: readonly string[];
}

interface PlaceOf extends Omit<Place, "pack"> {
  readonly pack: Pack;
}

/** The readable backup of this node with the latest date; null if there is none. @throws BackupError */
export async function lastOf(target: Target, { name, id }: Head["node"]): Promise<Stored | null> {
  for (const stored of (await ownBackups(target, name)).slice(0, maxBases)) {
    const head = await unlessDamaged(readHead(target, stored.name));
    if (head?.node.id === id) return stored;
  }
  return null;
}

/** The backups of nodes with this name, newest first. */
async function ownBackups(target: Target, node: string): Promise<readonly Stored[]> {
  const ending = `-${plainName(node)}`;
  const isOwn = ({ name }: Stored): boolean => name.slice(stemLength) === ending;
  return (await target.list("backups")).filter(isOwn).toSorted(byTime);
}

/** Returns null if the file being read is missing or damaged. A backup made without it is larger, but still complete. */
async function unlessDamaged<T>(reading: Promise<T>): Promise<T | null> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof BackupError && error.kind !== "failed") return null;
    throw error;
  }
}

/** The newest readable backup of this node, if it will be kept for longer than this run can take. */
async function findBase(
  { target, about, verifyBytes }: MakeOptions,
  nowMs: number,
): Promise<Base | null> {
  const own = await ownBackups(target, about.node.name);
  const dated = own.filter(({ name }) => !isInFuture(timeOf(name), nowMs));
  for (const { name, bytes } of dated.slice(0, maxBases)) {
    const manifest = await unlessDamaged(readManifest(target, name, bytes));
    if (manifest === null || manifest.head.node.id !== about.node.id) continue;
    const keepDays = Math.min(manifest.head.keepDays, about.keepDays);
    if (nowMs - timeOf(name) > maxBaseAgeMs(keepDays)) return null;
    const stored = new Map((await target.list("packs")).map((pack) => [pack.name, pack.bytes]));
    const lost = manifest.head.packs.filter((pack) => stored.get(pack.name) !== pack.bytes);
    const worthy = worthReusing(manifest, stored, nowMs);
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
  nowMs: number,
): readonly Pack[] {
  const used = new Map<number, number>();
  const unique = new Map(blocks.map((block) => [block.digest, block]));
  for (const { pack, bytes } of unique.values()) used.set(pack, (used.get(pack) ?? 0) + bytes);
  const kept = [...used.keys()]
    .filter((pack) => {
      const { name, bytes } = head.packs[pack] as Head["packs"][number];
      const share = nowMs - timeOf(name) > maxPartlyUsedMs ? 1 : minUsedShare;
      return stored.get(name) === bytes && (used.get(pack) as number) >= bytes * share;
    })
    .sort((a, b) => (used.get(b) as number) - (used.get(a) as number));
  const worthy =
    kept.length > thresholds.backupPacks ? kept.slice(0, thresholds.backupPacks / 2) : kept;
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

/** The blocks that changed since the backup of `head`; null if any may have. */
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
  // If the size changed, so did the zero padding in the last block.
  const shortest = Math.min(head.bytes, snapshot.bytes);
  if (head.bytes !== snapshot.bytes) changed.add(Math.floor(shortest / blockBytes));
  return changed;
}

/** The packs that a backup refers to: those reused from its base, and its own. */
class Packs {
  readonly list: Pack[] = [];
  readonly #stem: string;
  readonly #spool: string;
  readonly #database: string;
  /** Names of the packs that the target has accepted. */
  readonly #stored: string[] = [];
  readonly #numbers = new Map<string, number>();
  readonly #own = new Map<string, Block>();
  /** Names of the full packs waiting in the spool. */
  readonly #full: string[] = [];
  #pieces: Buffer[] = [];
  /** The index of the pack that is being filled; -1 if there is none yet. */
  #filling = -1;

  constructor(stem: string, spool: string, database: string) {
    this.#database = database;
    this.#stem = stem;
    this.#spool = spool;
  }

  get areStored(): boolean {
    return this.#numbers.size + this.#stored.length === this.list.length;
  }

  take(digest: string, { pack: reused, at, bytes }: PlaceOf): Block {
    const { name } = reused;
    const pack = getOrAdd(this.#numbers, name, () => this.list.push(reused) - 1);
    return { digest, pack, at, bytes };
  }

  add(digest: string, content: Buffer): Block {
    const known = this.#own.get(digest);
    if (known !== undefined) return known;
    const piece = zstdCompressSync(content);
    if (this.#filling < 0) {
      assert(this.#pieces.length === 0, "a new pack begins empty");
      const number = String(this.#full.length).padStart(4, "0");
      this.#filling = this.list.push({ name: `${this.#stem}-${number}`, bytes: 0 }) - 1;
    }
    const pack = this.list[this.#filling] as (typeof this.list)[number];
    const block = { digest, pack: this.#filling, at: pack.bytes, bytes: piece.length };
    pack.bytes += piece.length;
    this.#pieces.push(piece);
    this.#own.set(digest, block);
    if (pack.bytes >= thresholds.backupPackBytes) this.#spoolPack(pack.name, pack.bytes);
    return block;
  }

  #spoolPack(name: string, bytes: number): void {
    mkdirSync(this.#spool, { recursive: true, mode: 0o700 });
    // Give the spool the database's owner, so that the node can remove it if this process is killed.
    copyOwner(this.#database, this.#spool);
    const { bavail, blocks, bsize } = statfsSync(this.#spool);
    if (bavail * bsize - bytes < Math.min(blocks * bsize * minFreeShare, minFreeBytes)) {
      const why = `${this.#spool}: the disk is nearly full; free some space, and the backup will be retried`;
      throw new BackupError("failed", why);
    }
    writeGently(join(this.#spool, name), Buffer.concat(this.#pieces));
    this.#full.push(name);
    this.#pieces = [];
    this.#filling = -1;
  }

  /** @param goOn throws if the run takes too long. @returns the number of bytes stored. */
  async store(target: Target, goOn: () => void): Promise<number> {
    let stored = 0;
    for (const name of this.#full) {
      goOn();
      const file = join(this.#spool, name);
      const { size } = statSync(file);
      stored += size;
      if (target.adopt !== undefined) await target.adopt("packs", name, file);
      else await target.write("packs", name, readFileSync(file));
      this.#stored.push(name);
      await confirm(target, "packs", name, size);
      rmSync(file, { force: true });
    }
    const last = this.list[this.#filling];
    if (last === undefined) return stored;
    goOn();
    await target.write("packs", last.name, Buffer.concat(this.#pieces));
    this.#stored.push(last.name);
    await confirm(target, "packs", last.name, last.bytes);
    return stored + last.bytes;
  }

  /** Removes the packs of a run that has failed, since they may have filled the target. */
  async withdraw(target: Target): Promise<void> {
    try {
      for (const name of this.#stored) await target.remove("packs", name);
    } catch (error) {
      // `retention.ts` removes the rest later.
      if (!(error instanceof BackupError)) throw error;
    }
  }
}

/** The node needs disk space too, so this share of the disk stays free, up to `minFreeBytes`. */
const minFreeShare = 0.05;
const minFreeBytes = 2 ** 30;
