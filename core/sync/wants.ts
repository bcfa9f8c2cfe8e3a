/**
 * Chooses what to request from a peer next: offered versions that are neither held nor on their way, each actor's
 * oldest first. A request takes at most one slice, so that several peers share the work.
 */
import type { Interval } from "../base/interval-set.ts";
import type { Want } from "../node/store.ts";
import { maxRangesPerEntry, maxWants } from "../wire/sync-messages.ts";
import type { ActorLedger, PartialVersion } from "./actor-ledger.ts";
import type { Ledger } from "./ledger.ts";
import type { Ranges } from "./marker-pool.ts";

/** A range of wanted versions that is marked as requested in the ledger. */
export interface AskedWant {
  readonly ledger: ActorLedger;
  readonly from: number;
  readonly to: number;
  /** Chunk ranges of one version, or null for whole versions. */
  readonly chunks: readonly Interval[] | null;
}

/** A version that the peer holds in part. */
export interface PartOffer {
  readonly ledger: ActorLedger;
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
  books: Ledger,
  offered: Ranges,
  limit: number,
  monoMs: number,
): AskedWant[] {
  const wants: AskedWant[] = [];
  const perActor = Math.max(minPerActor, Math.ceil(limit / Math.max(1, offered.size)));
  let left = limit;
  for (const [ledger, set] of offered) {
    if (left <= 0 || wants.length >= maxWants - 1) break;
    let quota = Math.min(perActor, left);
    const done: Interval[] = [];
    for (let i = 0; i < set.size && quota > 0 && wants.length < maxWants - 1; i++) {
      const [low, high] = set.rangeAt(i);
      for (const range of ledger.held.within(low, high)) done.push(range);
      for (const [from, last] of ledger.wanting(low, high)) {
        if (quota <= 0 || wants.length >= maxWants - 1) break;
        const to = Math.min(last, from + quota - 1);
        done.push(...takeRange(books, ledger, from, to, wants, monoMs));
        quota -= to - from + 1;
        left -= to - from + 1;
      }
    }
    for (const [from, to] of done) set.remove(from, to);
    if (set.isEmpty) offered.delete(ledger);
  }
  return wants;
}

/** Requests `from`..`to`; of versions held in part, only the missing chunks. Returns the ranges now on their way. */
function takeRange(
  books: Ledger,
  ledger: ActorLedger,
  from: number,
  to: number,
  wants: AskedWant[],
  monoMs: number,
): Interval[] {
  const parts = [...ledger.partialsWithin(from, to)].sort((a, b) => a.version - b.version);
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
    const chunks = firstChunks(ledger.wantingChunks(part));
    if (chunks.length === 0) continue;
    books.askChunks(ledger, part.version, chunks, true);
    wants.push({ ledger, from: part.version, to: part.version, chunks });
    if (ledger.wantingChunks(part).length === 0) done.push([part.version, part.version]);
  }
  if (next <= to) whole.push([next, to]);
  for (const [low, high] of whole) {
    ledger.setAsked(low, high, true);
    wants.push({ ledger, from: low, to: high, chunks: null });
  }
  return [...done, ...whole];
}

/** Chooses chunks to request of versions that the peer holds in part. Removes offers with nothing left to request. */
export function choosePartWants(books: Ledger, offers: PartOffer[], monoMs: number): AskedWant[] {
  const wants: AskedWant[] = [];
  const kept: PartOffer[] = [];
  for (const offer of offers) {
    const { ledger, version, count } = offer;
    const known = ledger.partial(version);
    if (ledger.held.has(version) || (known !== undefined && known.count !== count)) continue;
    if (known !== undefined && isBeingPushed(known, monoMs)) continue;
    if (ledger.isAsked(version) || wants.length >= maxPartWants) {
      kept.push(offer);
      continue;
    }
    if (ledger.wanting(version, version).length === 0) continue;
    const chunks = firstChunks(offeredChunks(ledger, known, offer));
    if (chunks.length === 0) continue;
    if (known === undefined) ledger.setAsked(version, version, true);
    else books.askChunks(ledger, version, chunks, true);
    wants.push({ ledger, from: version, to: version, chunks });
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
  ledger: ActorLedger,
  known: PartialVersion | undefined,
  offer: PartOffer,
): Interval[] {
  if (known === undefined) return [...offer.have];
  const chunks: Interval[] = [];
  for (const [from, to] of ledger.wantingChunks(known)) {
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

/** Clears the marks of wants that were answered or never will be. */
export function unask(books: Ledger, wants: readonly AskedWant[]): void {
  for (const { ledger, from, to, chunks } of wants) {
    // A version requested before any of its chunks was known is marked whole, even if only some chunks were requested.
    ledger.setAsked(from, to, false);
    if (chunks !== null) books.askChunks(ledger, from, chunks, false);
  }
}

export function wireWants(wants: readonly AskedWant[]): Want[] {
  return wants.map(({ ledger, from, to, chunks }) =>
    chunks === null ? { actor: ledger.actor, from, to } : { actor: ledger.actor, from, to, chunks },
  );
}
