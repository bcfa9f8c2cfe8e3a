/**
 * The answering side of anti-entropy: lists this node's holdings (the versions that it holds) and serves versions in windows. It
 * keeps no state about a peer between requests; the answer names the versions that did not fit the window. Overflow policy: at
 * most `maxServing` requests are running in the store or waiting for it. Another is refused at once, and the peer asks elsewhere.
 */
import type { Address } from "../base/ids.ts";
import { type Interval, IntervalSet } from "../base/interval-set.ts";
import type { Effect, StoreResponse } from "../node/event.ts";
import { notify } from "../node/notify.ts";
import type { IdSource } from "../node/ids.ts";
import type { Chunk, Served, Want } from "../node/store.ts";
import {
  encodeChunks,
  hasSeals,
  encodeDone,
  maxDrops,
  maxOverwrittenRanges,
  maxRangesPerEntry,
  maxWants,
  type SyncMessage,
  HoldingsPageWriter,
} from "../wire/sync-messages.ts";
import type { ActorVersions } from "./actor-versions.ts";
import type { SyncConfig } from "./config.ts";
import type { VersionTracker } from "./version-tracker.ts";
import type { KnownMember } from "../wire/known-members.ts";

/** The most requests, of all peers together, that may wait for the store. */
export const maxServing = 64;
/** A page of holdings is sent when it is this long. */
const pageBytes = 32 * 1024;
/** The largest window served, whatever the peer asks for. */
const maxServedBytes = 4 * 1024 * 1024;

const noParts = [] as const;

type Of<T extends SyncMessage["type"]> = Extract<SyncMessage, { type: T }>;

interface ServedRequest {
  readonly peer: Address;
  readonly id: number;
}

export class Serving {
  readonly #tracker: VersionTracker;
  readonly #config: SyncConfig;
  readonly #ids: IdSource;
  readonly #open = new Map<number, ServedRequest>();
  readonly #page = new HoldingsPageWriter();

  constructor(tracker: VersionTracker, config: SyncConfig, ids: IdSource) {
    this.#tracker = tracker;
    this.#config = config;
    this.#ids = ids;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Lists the holdings of the actors whose hash buckets differ, and the unapplied versions of `stranded` ones (`stalls.ts`). */
  ask(
    from: Address,
    message: Of<"ask">,
    out: Effect[],
    stranded: readonly ActorVersions[] = [],
    members: readonly KnownMember[] = [],
  ): void {
    const bits = 31 - Math.clz32(message.buckets.length / 2);
    const own = this.#tracker.bucketHashes(bits);
    let page = 0;
    for (const actor of this.#tracker.actors()) {
      const at = this.#tracker.bucketOf(actor, bits) * 2;
      const isEqual = own[at] === message.buckets[at] && own[at + 1] === message.buckets[at + 1];
      if (!isEqual) this.#tellActor(actor);
      if (actor.staged !== null && stranded.includes(actor)) {
        const ranges = actor.staged.ranges().slice(0, maxRangesPerEntry);
        this.#page.add({ actor: actor.actor, held: [], partial: [], stranded: ranges });
      }
      if (this.#page.bytes < pageBytes) continue;
      sendTell(from, this.#page.finish(message.token, page++, false, this.#tracker.hash), out);
    }
    sendTell(from, this.#page.finish(message.token, page, true, this.#tracker.hash, members), out);
  }

  request(from: Address, message: Of<"request">, out: Effect[]): void {
    if (this.#open.size >= maxServing) {
      this.refuse(from, message, out);
      notify({ type: "overflow", queue: "serving", count: 1 }, out);
      return;
    }
    const wants = this.#heldOf(message.wants);
    if (wants.length === 0) {
      sendDone(from, encodeDone(message.id, false, [], []), out);
      return;
    }
    const id = this.#ids.next();
    this.#open.set(id, { peer: from, id: message.id });
    const maxBytes = Math.min(message.maxBytes, maxServedBytes);
    out.push({ type: "store", id, request: { type: "serve", wants, maxBytes } });
  }

  /** Refuses a request. The peer then asks elsewhere, or later. */
  refuse(from: Address, message: Of<"request">, out: Effect[]): void {
    sendDone(from, encodeDone(message.id, true, [], []), out);
  }

  /**
   * Handles the store's answer to request `id`. Returns false if it is not a serve request.
   * @param drops hashes of the dropped regional tables and columns, on which the store's markers may depend (RG12)
   */
  stored(
    id: number,
    response: StoreResponse,
    out: Effect[],
    drops: readonly number[] = [],
  ): boolean {
    const request = this.#open.get(id);
    if (request === undefined) return false;
    this.#open.delete(id);
    if (response.type === "serve") this.#answer(request, response, drops, out);
    else sendDone(request.peer, encodeDone(request.id, true, [], []), out);
    return true;
  }

  /** Clips the requested ranges to each known actor's highest version, so that the store never sees absurd ranges. */
  #heldOf(wants: readonly Want[]): Want[] {
    const held: Want[] = [];
    for (const want of wants) {
      const tracker = this.#tracker.get(want.actor);
      const head = Math.max(tracker?.head ?? 0, tracker?.staged?.max ?? 0);
      if (want.from > head) continue;
      held.push(want.to <= head ? want : { ...want, to: head });
    }
    return held;
  }

  #tellActor(actor: ActorVersions): void {
    const held = actor.held.ranges();
    if (actor.partialCount === 0 && held.length === 1)
      return this.#page.add({ actor: actor.actor, held, partial: noParts });
    const parts = actor.partials().filter(({ have }) => !have.isEmpty);
    // An actor with many ranges is split over several entries.
    for (let i = 0; i < held.length || i === 0; i += maxRangesPerEntry) {
      const partial = i > 0 ? [] : parts.slice(0, maxRangesPerEntry).map(toPart);
      if (held.length === 0 && partial.length === 0) return;
      this.#page.add({
        actor: actor.actor,
        held: held.slice(i, i + maxRangesPerEntry),
        partial,
      });
    }
  }

  #answer(
    { peer, id }: ServedRequest,
    served: Served,
    drops: readonly number[],
    out: Effect[],
  ): void {
    let frame: Chunk[] = [];
    let bytes = 0;
    for (const chunk of served.chunks) {
      if (frame.length > 0 && bytes + chunk.payload.length > this.#config.frameBytes) {
        sendChunks(peer, id, frame, out);
        frame = [];
        bytes = 0;
      }
      frame.push(chunk);
      bytes += chunk.payload.length;
    }
    if (frame.length > 0) sendChunks(peer, id, frame, out);
    const overwritten = served.overwritten.slice(0, maxOverwrittenRanges);
    const rest = served.rest.slice(0, maxWants);
    const named = overwritten.length === 0 ? [] : drops.slice(0, maxDrops);
    sendDone(peer, encodeDone(id, false, overwritten, rest, named), out);
  }
}

function toPart(part: { version: number; count: number; have: IntervalSet }): {
  version: number;
  count: number;
  have: readonly Interval[];
} {
  const { version, count, have } = part;
  return { version, count, have: have.ranges().slice(0, maxRangesPerEntry) };
}

function sendTell(to: Address, bytes: Uint8Array, out: Effect[]): void {
  out.push({ type: "send", to, plane: "sync", reliable: true, kind: "syncSummary", bytes });
}

function sendChunks(to: Address, id: number, chunks: readonly Chunk[], out: Effect[]): void {
  const kind = hasSeals(chunks) ? "sealedChunks" : "syncChunks";
  const bytes = encodeChunks(id, chunks);
  out.push({ type: "send", to, plane: "sync", reliable: true, kind, bytes });
}

function sendDone(to: Address, bytes: Uint8Array, out: Effect[]): void {
  out.push({ type: "send", to, plane: "sync", reliable: true, kind: "syncDone", bytes });
}
