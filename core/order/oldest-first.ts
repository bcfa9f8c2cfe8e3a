/**
 * Answers a peer's request with the oldest versions first, so that it can apply them as they come. `Store.serve` begins
 * with the newest of a range, so it is asked for one short range after the other.
 */
import type { Chunk, Store, Served, VersionRange, Want } from "../node/store.ts";
import { chunkSize } from "../wire/chunk.ts";
import type { Stage } from "./stage.ts";

/** The size charged against the byte limit for a marker (which is sent in place of overwritten versions). */
const markerBytes = 32;

export function serveOldestFirst(
  store: Store,
  stage: Stage,
  wants: readonly Want[],
  maxBytes: number,
): Served {
  const answer = new Answer(maxBytes);
  const { chunks, overwritten } = answer;
  for (const [i, want] of wants.entries()) {
    const rest = stage.has(want.actor, want.from)
      ? answer.addStaged(stage, want)
      : answer.addHeld(store, want);
    if (rest !== null) return { chunks, overwritten, rest: [rest, ...wants.slice(i + 1)] };
  }
  return { chunks, overwritten, rest: [] };
}

class Answer {
  readonly chunks: Chunk[] = [];
  readonly overwritten: VersionRange[] = [];
  #bytesLeft: number;

  constructor(maxBytes: number) {
    this.#bytesLeft = maxBytes;
  }

  /** @returns what did not fit; null if all did */
  addHeld(store: Store, want: Want): Want | null {
    let span = 1;
    for (let from = want.from; from <= want.to; ) {
      const to = Math.min(want.to, from + span - 1);
      const served = store.serve([{ ...want, from, to }], Math.max(0, this.#bytesLeft));
      if (served.rest.length > 0 && to > from) {
        span = 1;
        continue;
      }
      const bytes = sizeOf(served);
      if (!this.#take(bytes)) return { ...want, from };
      for (const chunk of served.chunks.toSorted((a, b) => a.version - b.version))
        this.chunks.push(chunk);
      for (const range of served.overwritten.toReversed()) this.#addMarkers(range);
      if (served.rest.length > 0) return { ...want, from };
      from = to + 1;
      // As many as should fit, if the next versions are like these.
      const fitting = Math.floor((span * this.#bytesLeft) / (bytes + 1));
      span = Math.max(1, Math.min(8 * span, fitting));
    }
    return null;
  }

  /** Peers ask for staged versions only if those are stranded (OR06). */
  addStaged(stage: Stage, want: Want): Want | null {
    const { actor, from, to, chunks: ranges = [[0, Infinity]] } = want;
    for (let version = from; version <= to && stage.has(actor, version); version++) {
      const { count } = stage.chunk(actor, version, 0);
      for (const [low, high] of ranges) {
        for (let index = low; index <= Math.min(high, count - 1); index++) {
          const chunk = stage.chunk(actor, version, index);
          if (!this.#take(chunkSize(chunk))) return { ...want, from: version };
          this.chunks.push(chunk);
        }
      }
    }
    return null;
  }

  /** The first item always fits; otherwise a large one could never be sent. */
  #take(bytes: number): boolean {
    if (bytes > this.#bytesLeft && this.chunks.length + this.overwritten.length > 0) return false;
    this.#bytesLeft -= bytes;
    return true;
  }

  #addMarkers(range: VersionRange): void {
    const last = this.overwritten.at(-1);
    if (last?.actor !== range.actor || last.to + 1 !== range.from) this.overwritten.push(range);
    else this.overwritten[this.overwritten.length - 1] = { ...last, to: range.to };
  }
}

function sizeOf({ chunks, overwritten }: Served): number {
  return chunks.reduce((sum, chunk) => sum + chunkSize(chunk), overwritten.length * markerBytes);
}
