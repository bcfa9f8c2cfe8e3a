/**
 * Checks the seals (signatures, see `signing.ts`) of many chunks of versions at once. A valid signature proves its own chunk and,
 * through its link, the content and seal of the actor's previous chunk. So in a run of one actor's chunks only the last signature
 * is checked. Checks run in this thread while they take little of its time. Beyond that they run on libuv's threads, so that they
 * do not delay datagrams.
 */
import type { ActorId } from "../../../core/base/ids.ts";
import type { Chunk } from "../../../core/node/store.ts";
import type { ActorKey } from "./actor-keys.ts";
import { verifyBytes, verifyOnThreadPool } from "./signatures.ts";
import {
  chunkDigest,
  chunkMark,
  longChunkDigest,
  parseSeal,
  type Seal,
  signedBytes,
  sliceBytes,
} from "./signing.ts";

/** A seal whose actor's key is known. */
interface Signed {
  readonly seal: Seal;
  readonly actor: ActorKey;
  readonly bytes: Uint8Array;
}

/** A chunk whose seal has a known key. `why` is set if its signature turns out to be invalid. */
interface Entry extends Omit<Signed, "bytes"> {
  readonly digest: Buffer;
  readonly mark: string;
  /** The mark of the previous chunk. A mark is the hash of a chunk and its seal (`chunkMark`). */
  readonly before: string;
  proven: boolean;
  why: string | null;
}

/** The reason for rejecting a version that may yet be valid. The peer that sent it is not penalized. */
export const unconfirmed =
  "it is signed under a former authority, and neither the node that wrote it nor a second member has offered it";

/** The result for a chunk that cannot be checked until its actor's credential arrives. */
export const unknownKey = "it is signed with an unknown key";

export interface SealCheckOptions {
  readonly clusterId: number;
  readonly find: (keyId: string) => ActorKey | undefined;
  /** The actor under which an actor writes to this node's region. Null or absent if there are no regional tables. */
  readonly regionalOf?: (actor: ActorId) => ActorId | null;
  /** Yields to other work. Awaited between two slices of a long payload. */
  readonly giveWay: () => Promise<void>;
}

export interface SealCounts {
  /** Chunks found valid. */
  proven: number;
  /** Signatures that were actually checked. */
  signatures: number;
  /** Chunks that had been proven before. */
  remembered: number;
}

/** The part of this thread's time that checks may take, and how long they may take in a row. */
const inlinePart = 1 / 5;
const inlineBurstMs = 2;

/** The limit on marks kept of recently proven chunks, since broadcast delivers some twice. About 5 MiB. */
const maxRemembered = 32_768;

export class SealCheck {
  readonly #options: SealCheckOptions;
  /** Two generations: when the younger is full it becomes the older. */
  #young = new Set<string>();
  #old = new Set<string>();
  /** When the inline checks so far will amount to `inlinePart` of the time, by `performance.now()`. */
  #paidUpMs = 0;
  readonly counts: SealCounts = { proven: 0, signatures: 0, remembered: 0 };

  constructor(options: SealCheckOptions) {
    this.#options = options;
  }

  /** Keys that are needed for these chunks and not known. */
  unknownKeys(chunks: readonly Chunk[]): Set<string> {
    const unknown = new Set<string>();
    for (const { seal } of chunks) {
      const parsed = seal === undefined ? null : parseSeal(seal);
      if (parsed !== null && this.#options.find(parsed.keyId) === undefined) {
        unknown.add(parsed.keyId);
      }
    }
    return unknown;
  }

  /**
   * Returns what is wrong with each chunk; null if it is valid. Never throws because of a chunk's content.
   * @param mayTake whether this version may be accepted under a key of a former authority
   */
  async check(
    chunks: readonly Chunk[],
    mayTake: (actor: ActorKey, version: number) => boolean = () => false,
  ): Promise<readonly (string | null)[]> {
    const entries: (Entry | string)[] = [];
    for (const chunk of chunks) {
      const entry = this.#enter(chunk, mayTake);
      entries.push(entry instanceof Promise ? await entry : entry);
    }
    const byMark = new Map<string, Entry>();
    for (const entry of entries) if (typeof entry !== "string") byMark.set(entry.mark, entry);
    await this.#prove(byMark);
    return entries.map((entry) => {
      if (typeof entry === "string") return entry;
      // Two copies of one chunk and its seal have one mark; what proves one proves the other.
      const { proven, why } = byMark.get(entry.mark) as Entry;
      return proven ? null : (why ?? "its signature was not checked");
    });
  }

  /** @returns the chunk's entry, or the reason to reject it without checking a signature */
  #enter(
    chunk: Chunk,
    mayTake: (actor: ActorKey, version: number) => boolean,
  ): Entry | string | Promise<Entry> {
    if (chunk.seal === undefined) return "it is not signed";
    const seal = parseSeal(chunk.seal);
    if (seal === null) return "its signature has an unknown format";
    const owner = this.#options.find(seal.keyId);
    if (owner === undefined) return unknownKey;
    const isRegional = this.#options.regionalOf?.(owner.actor) === chunk.actor;
    const actor = isRegional ? { ...owner, actor: chunk.actor } : owner;
    if (actor.actor !== chunk.actor) return `it is signed by ${actor.name}, which did not write it`;
    if (actor.former && !mayTake(actor, chunk.version)) return unconfirmed;
    const { clusterId, giveWay } = this.#options;
    const signed = { seal, actor, bytes: chunk.seal };
    if (chunk.payload.length <= sliceBytes) {
      return this.#entry(signed, chunkDigest(clusterId, seal.link, chunk));
    }
    const digest = longChunkDigest(clusterId, seal.link, chunk, giveWay);
    return digest.then((known) => this.#entry(signed, known));
  }

  #entry({ seal, actor, bytes }: Signed, digest: Buffer): Entry {
    const mark = chunkMark(digest, bytes);
    const before = seal.link.toString("latin1");
    const proven = this.#young.has(mark) || this.#old.has(mark);
    if (proven) this.counts.remembered++;
    return { seal, actor, digest, mark, before, proven, why: null };
  }

  async #prove(byMark: ReadonlyMap<string, Entry>): Promise<void> {
    const linked = new Set<Entry>();
    for (const entry of byMark.values()) {
      const before = chunkBefore(byMark, entry);
      if (before !== undefined) linked.add(before);
    }
    let tips: Entry[] = [];
    for (const entry of byMark.values()) {
      if (entry.proven) this.#proveLinked(byMark, entry);
      else if (!linked.has(entry)) tips.push(entry);
    }
    while (tips.length > 0) {
      const unproven = tips.filter((entry) => !entry.proven);
      const verdicts = unproven.map((entry) => this.#verify(entry));
      this.counts.signatures += unproven.length;
      tips = [];
      for (let i = 0; i < unproven.length; i++) {
        const entry = unproven[i] as Entry;
        if (verdicts[i] === true || (await verdicts[i]) === true) {
          this.#remember(entry);
          this.#proveLinked(byMark, entry);
          continue;
        }
        entry.why = `the signature of ${entry.actor.name} is invalid`;
        // The chunk that a bad seal links to needs its own signature checked.
        const before = chunkBefore(byMark, entry);
        if (before?.proven === false && before.why === null) tips.push(before);
      }
    }
  }

  #verify({ digest, actor, seal }: Entry): boolean | Promise<boolean> {
    const bytes = signedBytes(digest);
    const nowMs = performance.now();
    if ((this.#paidUpMs - nowMs) * inlinePart >= inlineBurstMs)
      return verifyOnThreadPool(actor.publicKey, bytes, seal.signature);
    const isValid = verifyBytes(actor.publicKey, bytes, seal.signature);
    // A check that seems to take longer has been waiting for a core.
    const tookMs = Math.min(performance.now() - nowMs, inlineBurstMs);
    this.#paidUpMs = Math.max(this.#paidUpMs, nowMs) + tookMs / inlinePart;
    return isValid;
  }

  /** A proven chunk proves the previous chunk that it links to, and so on. */
  #proveLinked(byMark: ReadonlyMap<string, Entry>, from: Entry): void {
    let entry = chunkBefore(byMark, from);
    while (entry?.proven === false) {
      this.#remember(entry);
      entry = chunkBefore(byMark, entry);
    }
  }

  #remember(entry: Entry): void {
    entry.proven = true;
    this.counts.proven++;
    if (this.#young.size >= maxRemembered / 2) {
      this.#old = this.#young;
      this.#young = new Set();
    }
    this.#young.add(entry.mark);
  }
}

/** The previous chunk that the entry links to. Only a chunk signed with the same key counts. */
function chunkBefore(byMark: ReadonlyMap<string, Entry>, entry: Entry): Entry | undefined {
  const before = byMark.get(entry.before);
  return before?.seal.keyId === entry.seal.keyId ? before : undefined;
}
