/**
 * The stage holds complete versions that may not be applied yet. Their content is on disk, and only their numbers are in
 * memory. A staged version does not count as held.
 */
import { assert } from "../base/assert.ts";
import { getOrAdd } from "../base/get-or-add.ts";
import type { ActorId } from "../base/ids.ts";
import { IntervalSet } from "../base/interval-set.ts";
import type { Chunk, VersionRange } from "../node/store.ts";
import { chunkSize } from "../wire/chunk.ts";
import type { OrderPort, Segment } from "./port.ts";

export class Stage {
  readonly #port: OrderPort;
  /** Actors without staged versions have no entry. */
  readonly #versions = new Map<ActorId, IntervalSet>();
  /** The segment read last of each actor, since versions are read in sequence. */
  readonly #cache = new Map<ActorId, Segment>();

  constructor(port: OrderPort) {
    this.#port = port;
    for (const range of port.segments()) this.#index(range);
  }

  get actors(): ReadonlyMap<ActorId, IntervalSet> {
    return this.#versions;
  }

  has(actor: ActorId, version: number): boolean {
    return this.#versions.get(actor)?.has(version) === true;
  }

  /** @param chunks all chunks of each version, in order */
  add(wallMs: number, chunks: Iterable<Chunk>): void {
    const added: VersionRange[] = [];
    this.#port.addSegments(wallMs, this.#segmentsOf(chunks, added));
    for (const range of added) this.#index(range);
  }

  chunk(actor: ActorId, version: number, index: number): Chunk {
    const cached = find(this.#cache.get(actor), version, index);
    if (cached !== undefined) return cached;
    const segment = this.#port.readSegment(actor, version, index);
    if (segment.length > 1) this.#cache.set(actor, segment);
    const chunk = find(segment, version, index);
    assert(chunk !== undefined, "a staged version has all its chunks");
    return chunk;
  }

  /** The chunks of the actor's staged versions from `from` to `to`, in order. */
  *chunks(actor: ActorId, from: number, to: number): Generator<Chunk, undefined> {
    for (const [low, high] of this.#versions.get(actor)?.within(from, to) ?? []) {
      for (let version = low; version <= high; version++) {
        const first = this.chunk(actor, version, 0);
        yield first;
        for (let index = 1; index < first.count; index++) yield this.chunk(actor, version, index);
      }
    }
  }

  /** Removes these actors' versions that the store holds by now. @returns the actors that had any */
  removeHeld(actors: readonly ActorId[]): ActorId[] {
    const upTo = new Map<ActorId, number>();
    for (const actor of actors) {
      const versions = this.#versions.get(actor);
      const held = this.#port.heldOf(actor);
      if (versions === undefined || held === undefined || versions.removeAll(held) === 0) continue;
      upTo.set(actor, versions.min === undefined ? Number.MAX_SAFE_INTEGER : versions.min - 1);
      if (versions.isEmpty) this.#discard(actor);
    }
    if (upTo.size > 0) this.#port.removeSegments(upTo);
    return [...upTo.keys()];
  }

  removeAll(actor: ActorId): void {
    this.#port.removeSegments(new Map([[actor, Number.MAX_SAFE_INTEGER]]));
    this.#discard(actor);
  }

  #discard(actor: ActorId): void {
    this.#versions.delete(actor);
    this.#cache.delete(actor);
  }

  #index({ actor, from, to }: VersionRange): void {
    getOrAdd(this.#versions, actor, () => new IntervalSet()).add(from, to);
  }

  *#segmentsOf(chunks: Iterable<Chunk>, added: VersionRange[]): Generator<Segment> {
    let segment: Chunk[] = [];
    let bytes = 0;
    for (const chunk of chunks) {
      const last = segment.at(-1);
      bytes += chunkSize(chunk);
      if (last !== undefined && (bytes > this.#port.sizes.segmentBytes || !follows(last, chunk))) {
        added.push(rangeOf(segment));
        yield segment;
        segment = [];
        bytes = chunkSize(chunk);
      }
      segment.push(chunk);
    }
    if (segment.length === 0) return;
    added.push(rangeOf(segment));
    yield segment;
  }
}

export function rangeOf(segment: Segment): VersionRange {
  const { actor, version } = segment[0] as Chunk;
  return { actor, from: version, to: version + segment.length - 1 };
}

function follows(last: Chunk, next: Chunk): boolean {
  const areSmall = last.count === 1 && next.count === 1;
  return areSmall && next.actor === last.actor && next.version === last.version + 1;
}

function find(segment: Segment | undefined, version: number, index: number): Chunk | undefined {
  const chunk = segment?.[version - (segment[0] as Chunk).version];
  return chunk?.index === index ? chunk : undefined;
}
