/**
 * Picks the chunks that a peer asks for, newest version first, up to a size limit. Chunks are read one by one, so
 * memory is bounded by the answer, whatever the size of a version.
 */
import { assert } from "../base/assert.ts";
import type { ActorId } from "../base/ids.ts";
import { chunkSize } from "../wire/chunk.ts";
import type { HeldVersions, PartialVersion } from "./held-versions.ts";
import type { Chunk, Served, VersionRange, Want } from "./store.ts";

/** Where a store keeps its versions. */
export interface VersionSource<Log extends HeldVersions> {
  find(actor: ActorId): Log | undefined;
  /** The highest complete version from `from` to `to` whose content is held. */
  highest(log: Log, from: number, to: number): VersionContent | null;
  part(log: Log, partial: PartialVersion, index: number): Chunk;
}

interface VersionContent {
  readonly version: number;
  readonly count: number;
  chunk(index: number): Chunk;
}

/** The size charged against the byte limit for a marker (which is sent in place of overwritten versions). */
const markerBytes = 32;

type ChunkRanges = readonly (readonly [from: number, to: number])[];

const allChunks: ChunkRanges = [[0, Number.MAX_SAFE_INTEGER]];

export function serveFrom<Log extends HeldVersions>(
  source: VersionSource<Log>,
  wants: readonly Want[],
  maxBytes: number,
): Served {
  const answer = new Answer(source, maxBytes);
  for (let i = 0; i < wants.length; i++) {
    const want = wants[i] as Want;
    const log = source.find(want.actor);
    const rest = log === undefined ? [] : answer.serve(log, want);
    if (rest.length > 0) return answer.finish([...rest, ...wants.slice(i + 1)]);
  }
  return answer.finish([]);
}

class Answer<Log extends HeldVersions> {
  readonly #source: VersionSource<Log>;
  readonly #chunks: Chunk[] = [];
  readonly #overwritten: VersionRange[] = [];
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(source: VersionSource<Log>, maxBytes: number) {
    this.#source = source;
    this.#maxBytes = maxBytes;
  }

  finish(rest: readonly Want[]): Served {
    return { chunks: this.#chunks, overwritten: this.#overwritten, rest };
  }

  /** Adds as much of `want` as fits, and returns the rest. */
  serve(log: Log, want: Want): Want[] {
    const { actor, from } = want;
    const ranges = want.chunks ?? allChunks;
    let next = Math.min(want.to, log.head);
    while (next >= from) {
      const whole = this.#source.highest(log, from, next);
      const partial = highestPartial(log, from, next);
      const version = Math.max(whole?.version ?? 0, partial?.version ?? 0);
      // The held versions above `version`, up to `next`, have no content any more.
      const marked = this.#addMarkers(log, Math.max(from, version + 1), next);
      if (marked !== null) return [{ actor, from, to: marked }];
      if (version < from) return [];
      const before = this.#chunks.length;
      const left =
        whole?.version === version
          ? this.#addWhole(whole, ranges)
          : this.#addPartial(log, partial as PartialVersion, ranges);
      if (left !== null) {
        const begun = this.#chunks.length > before;
        return begun ? restOf(actor, from, version, left) : [{ ...want, to: version }];
      }
      next = version - 1;
    }
    return [];
  }

  /** Returns the version at which the answer became full; null if all markers fit. */
  #addMarkers(log: Log, from: number, to: number): number | null {
    if (to < from) return null;
    const held = log.held.within(from, to);
    for (let i = held.length - 1; i >= 0; i--) {
      const [low, high] = held[i] as readonly [number, number];
      if (this.#isFull(markerBytes)) return high;
      this.#bytes += markerBytes;
      this.#overwritten.push({ actor: log.actor, from: low, to: high });
    }
    return null;
  }

  /** Returns the chunk ranges that did not fit; null if all did. */
  #addWhole(whole: VersionContent, ranges: ChunkRanges): ChunkRanges | null {
    for (const [low, high] of mergedRanges(ranges, whole.count)) {
      for (let index = low; index <= high; index++) {
        const chunk = whole.chunk(index);
        if (!this.#take(chunk)) return rangesFrom(ranges, chunk);
      }
    }
    return null;
  }

  #addPartial(log: Log, partial: PartialVersion, ranges: ChunkRanges): ChunkRanges | null {
    const { count } = partial;
    for (const [low, high] of mergedRanges(ranges, count)) {
      for (const [first, last] of partial.have.within(low, high)) {
        for (let index = first; index <= last; index++) {
          const chunk = this.#source.part(log, partial, index);
          if (!this.#take(chunk)) return rangesFrom(ranges, chunk);
        }
      }
    }
    return null;
  }

  /** Adds a chunk to the answer. Returns false if the answer is full. */
  #take(chunk: Chunk): boolean {
    const size = chunkSize(chunk);
    if (this.#isFull(size)) return false;
    this.#bytes += size;
    this.#chunks.push(chunk);
    return true;
  }

  /** Whether `more` bytes would exceed the limit. The first item always fits, or a large one could never be sent. */
  #isFull(more: number): boolean {
    const empty = this.#chunks.length === 0 && this.#overwritten.length === 0;
    return !empty && this.#bytes + more > this.#maxBytes;
  }
}

function highestPartial(log: HeldVersions, from: number, to: number): PartialVersion | null {
  let highest: PartialVersion | null = null;
  for (const partial of log.partials.values()) {
    if (partial.version < from || partial.version > to) continue;
    if (highest === null || partial.version > highest.version) highest = partial;
  }
  return highest;
}

/** Merges the ranges into disjoint, ascending ones, limited to indexes below `count`. */
function mergedRanges(ranges: ChunkRanges, count: number): [number, number][] {
  const merged: [number, number][] = [];
  for (const [from, to] of [...ranges].sort((a, b) => a[0] - b[0])) {
    const last = merged.at(-1);
    const low = Math.max(0, from, (last?.[1] ?? -1) + 1);
    const high = Math.min(to, count - 1);
    if (high >= low) merged.push([low, high]);
  }
  return merged;
}

function restOf(actor: ActorId, from: number, version: number, left: ChunkRanges): Want[] {
  const rest: Want[] = [{ actor, from: version, to: version, chunks: left }];
  if (version > from) rest.push({ actor, from, to: version - 1 });
  return rest;
}

function rangesFrom(ranges: ChunkRanges, { index, count }: Chunk): ChunkRanges {
  assert(index < count, "a chunk's index is less than its version's chunk count");
  const rest: [number, number][] = [];
  for (const [low, high] of ranges) {
    const last = Math.min(high, count - 1);
    if (last >= index) rest.push([Math.max(low, index), last]);
  }
  return rest;
}
