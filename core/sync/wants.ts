/**
 * Chooses what anti-entropy requests from a peer next: offered versions that are neither held nor on their way, each actor's
 * oldest first. A request takes only a limited number of versions (a slice), so that several peers share the work.
 */
import type { Interval } from "../base/interval-set.ts";
import type { Want } from "../node/store.ts";
import { maxRangesPerEntry, maxWants } from "../wire/sync-messages.ts";
import type { ActorVersions, PartialVersion } from "./actor-versions.ts";
import type { VersionTracker } from "./version-tracker.ts";
import type { Ranges } from "./marker-pool.ts";

/** A range of wanted versions that is marked as requested in the version tracker. */
export interface AskedWant {
  readonly tracker: ActorVersions;
  readonly from: number;
  readonly to: number;
  /** Chunk ranges of one version, or null for whole versions. */
  readonly chunks: readonly Interval[] | null;
}

/** A version that the peer holds in part. */
export interface PartOffer {
  readonly tracker: ActorVersions;
  readonly version: number;
  readonly count: number;
  readonly have: readonly Interval[];
}

/** Each actor gets at least this many versions of a slice, so that a request is not a thousand tiny wants. */
const minPerActor = 8;

/** The most partial versions that one request asks for. */
const maxPartWants = 8;

/** Maximum chunks of one version in one request. At the target chunk size, they fill one window. */
const maxChunksPerWant = 16;

/**
 * Chooses at most `limit` versions out of `offered`, takes them out of it and marks them as asked.
 * What turns out to be held is taken out too.
 */
export function chooseWants(
  books: VersionTracker,
  offered: Ranges,
  limit: number,
  monoMs: number,
): AskedWant[] {
  const wants: AskedWant[] = [];
  const perActor = Math.max(minPerActor, Math.ceil(limit / Math.max(1, offered.size)));
  let left = limit;
  for (const [tracker, set] of offered) {
    if (left <= 0 || wants.length >= maxWants - 1) break;
    let quota = Math.min(perActor, left);
    const done: Interval[] = [];
    for (let i = 0; i < set.size && quota > 0 && wants.length < maxWants - 1; i++) {
      const [low, high] = set.rangeAt(i);
      for (const range of tracker.held.within(low, high)) done.push(range);
      for (const [from, last] of tracker.wanting(low, high)) {
        if (quota <= 0 || wants.length >= maxWants - 1) break;
        const to = Math.min(last, from + quota - 1);
        done.push(...takeRange(books, tracker, from, to, wants, monoMs));
        quota -= to - from + 1;
        left -= to - from + 1;
      }
    }
    for (const [from, to] of done) set.remove(from, to);
    if (set.isEmpty) offered.delete(tracker);
  }
  return wants;
}

/** Requests `from`..`to`; of versions held in part, only the missing chunks. Returns the ranges now on their way. */
function takeRange(
  books: VersionTracker,
  tracker: ActorVersions,
  from: number,
  to: number,
  wants: AskedWant[],
  monoMs: number,
): Interval[] {
  const parts = [...tracker.partialsWithin(from, to)].sort((a, b) => a.version - b.version);
  const whole: Interval[] = [];
  const done: Interval[] = [];
  let next = from;
  for (const part of parts) {
    if (part.version > next) whole.push([next, part.version - 1]);
    next = part.version + 1;
    if (isBeingPushed(part, monoMs)) {
      done.push([part.version, part.version]);
      continue;
    }
    const chunks = firstChunks(tracker.wantingChunks(part));
    if (chunks.length === 0) continue;
    books.askChunks(tracker, part.version, chunks, true);
    wants.push({ tracker, from: part.version, to: part.version, chunks });
    if (tracker.wantingChunks(part).length === 0) done.push([part.version, part.version]);
  }
  if (next <= to) whole.push([next, to]);
  for (const [low, high] of whole) {
    tracker.setAsked(low, high, true);
    wants.push({ tracker, from: low, to: high, chunks: null });
  }
  return [...done, ...whole];
}

/** Chooses chunks to request of versions that the peer holds in part. Removes offers with nothing left to request. */
export function choosePartWants(
  books: VersionTracker,
  offers: PartOffer[],
  monoMs: number,
): AskedWant[] {
  const wants: AskedWant[] = [];
  const kept: PartOffer[] = [];
  for (const offer of offers) {
    const { tracker, version, count } = offer;
    const known = tracker.partial(version);
    if (tracker.held.has(version) || (known !== undefined && known.count !== count)) continue;
    if (known !== undefined && isBeingPushed(known, monoMs)) continue;
    if (tracker.isAsked(version) || wants.length >= maxPartWants) {
      kept.push(offer);
      continue;
    }
    if (tracker.wanting(version, version).length === 0) continue;
    const chunks = firstChunks(offeredChunks(tracker, known, offer));
    if (chunks.length === 0) continue;
    if (known === undefined) tracker.setAsked(version, version, true);
    else books.askChunks(tracker, version, chunks, true);
    wants.push({ tracker, from: version, to: version, chunks });
    kept.push(offer);
  }
  offers.length = 0;
  for (const offer of kept) offers.push(offer);
  return wants;
}

export function isBeingPushed(
  { pushedUntilMs = -Infinity }: PartialVersion,
  monoMs: number,
): boolean {
  return monoMs < pushedUntilMs;
}

function offeredChunks(
  tracker: ActorVersions,
  known: PartialVersion | undefined,
  offer: PartOffer,
): Interval[] {
  if (known === undefined) return [...offer.have];
  const chunks: Interval[] = [];
  for (const [from, to] of tracker.wantingChunks(known)) {
    for (const [low, high] of offer.have) {
      if (high >= from && low <= to) chunks.push([Math.max(low, from), Math.min(high, to)]);
    }
  }
  return chunks;
}

function firstChunks(ranges: readonly Interval[]): Interval[] {
  const chosen: Interval[] = [];
  let left = maxChunksPerWant;
  for (const [from, to] of ranges) {
    if (left === 0 || chosen.length === maxRangesPerEntry) break;
    const end = Math.min(to, from + left - 1);
    chosen.push([from, end]);
    left -= end - from + 1;
  }
  return chosen;
}

/** Marks these ranges as no longer requested, because the request was answered or never will be. */
export function unask(books: VersionTracker, wants: readonly AskedWant[]): void {
  for (const { tracker, from, to, chunks } of wants) {
    // A version requested before any of its chunks was known is marked whole, even if only some chunks were requested.
    tracker.setAsked(from, to, false);
    if (chunks !== null) books.askChunks(tracker, from, chunks, false);
  }
}

export function wireWants(wants: readonly AskedWant[]): Want[] {
  return wants.map(({ tracker, from, to, chunks }) =>
    chunks === null
      ? { actor: tracker.actor, from, to }
      : { actor: tracker.actor, from, to, chunks },
  );
}
