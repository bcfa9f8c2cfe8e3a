/** Writes versions into a snapshot, under the fresh actor of the node that is rebuilt from it. */
import type { ActorId } from "../base/ids.ts";
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { bracket } from "../order/brackets.ts";
import { encodeChunks, type RowChange } from "../wire/changes.ts";
import { targetChunkBytes } from "../wire/limits.ts";
import type { Chunk, Store, StoreSummary } from "../node/store.ts";

const lastCounter = 0xffff;
/** Bounds the size of a version, since peers hold it in memory while they apply it. */
const deletesPerVersion = 10_000;

export interface FreshVersion {
  readonly chunks: readonly Chunk[];
  readonly summary: StoreSummary;
}

export class FreshVersions {
  readonly written: FreshVersion[] = [];
  readonly #into: Store;
  readonly #actor: ActorId;
  readonly #wallMs: number;
  readonly #seal: (chunk: Chunk) => Chunk;
  #last: Hlc | null = null;

  /** @param actor an actor that has written nothing yet */
  constructor(into: Store, actor: ActorId, wallMs: number, seal: (chunk: Chunk) => Chunk) {
    this.#into = into;
    this.#actor = actor;
    this.#wallMs = wallMs;
    this.#seal = seal;
  }

  get now(): Hlc {
    return { ms: Math.floor(this.#wallMs), counter: 0 };
  }

  /** Writes an empty version. Peers apply all versions between two of these as one transaction (OR03). */
  bracket(): void {
    this.#store([this.#seal(bracket(this.#actor, this.written.length + 1, this.#wallMs))]);
  }

  /** @param hlc the version's timestamp; it is raised if it is not later than the previous version's */
  write(hlc: Hlc, changes: readonly RowChange[]): void {
    this.writePayloads(hlc, encodeChunks(changes, targetChunkBytes));
  }

  /** Writes deletes with the current time, since their timestamps were purged with their tombstones. */
  writeDeletes(deletes: readonly RowChange[]): void {
    for (let at = 0; at < deletes.length; at += deletesPerVersion)
      this.write(this.now, deletes.slice(at, at + deletesPerVersion));
  }

  writePayloads(hlc: Hlc, payloads: readonly Uint8Array[]): void {
    const last = this.#last;
    this.#last = last !== null && compareHlc(hlc, last) <= 0 ? after(last) : hlc;
    const head = { actor: this.#actor, version: this.written.length + 1, hlc: this.#last };
    const count = payloads.length;
    this.#store(payloads.map((payload, index) => this.#seal({ ...head, index, count, payload })));
  }

  #store(chunks: readonly Chunk[]): void {
    this.written.push({ chunks, summary: this.#into.receive(this.#wallMs, chunks, []).summary });
  }
}

function after({ ms, counter }: Hlc): Hlc {
  return counter < lastCounter ? { ms, counter: counter + 1 } : { ms: ms + 1, counter: 0 };
}
