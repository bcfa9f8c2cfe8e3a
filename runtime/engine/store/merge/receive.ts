/**
 * Receives versions from other actors: buffers incomplete ones and merges complete ones, many in one transaction,
 * reading and writing each row once. The outcome of each version is decided from memory before any row is read, so
 * duplicates cost no reads.
 */
import type { ActorId } from "../../../../core/base/ids.ts";
import { compareHlc } from "../../../../core/clock/hlc.ts";
import type {
  Chunk,
  ReceiveOutcome,
  VersionOutcome,
  VersionRange,
} from "../../../../core/node/store.ts";
import { namesGenerations } from "../../../../core/wire/changes.ts";
import { maxChunksPerVersion } from "../../../../core/wire/limits.ts";
import type { ActorLog } from "../log/actor-table.ts";
import type { Engine } from "../database/engine.ts";
import { livePieces, type LogOrigin } from "../log/log-origin.ts";
import { type ChunkList, chunksOnDemand } from "../log/chunk-list.ts";
import { versionKey } from "../database/isolation.ts";
import { deleteParts, readPart, writeParts } from "./parts.ts";
import {
  NotApplicableError,
  type PreparedVersion,
  type VersionCheck,
  VersionMerge,
} from "./merge-versions.ts";
import { heldBackIn, holdBack, prepareInOrder } from "./quarantine.ts";
import type { PartialVersion } from "../../../../core/node/held-versions.ts";

/** A version that this call applied or quarantined. */
interface Accepted {
  readonly log: ActorLog;
  readonly origin: LogOrigin;
  readonly chunks: ChunkList;
  readonly type: Exclude<PreparedVersion["type"], "rejected">;
}

/**
 * Like `receiveVersions`, but a version whose merge fails is quarantined.
 * @param partly called if an error of the disk ends the work after some versions were stored
 */
export function receiveIsolated(
  engine: Engine,
  wallMs: number,
  chunks: readonly Chunk[],
  overwritten: readonly VersionRange[],
  partly: () => void,
): ReceiveOutcome {
  if (engine.isolation === null) return receiveVersions(engine, wallMs, chunks, overwritten);
  const all = Array.from(new Set(chunks.map(versionKey)));
  if (overwritten.length > 0) all.push("markers");
  const outcomes: ReceiveOutcome[] = [];
  try {
    engine.isolation.run(all, (keys, failure) => {
      const some = keys === all ? chunks : chunksAmong(chunks, new Set(keys));
      const markers = keys.at(-1) === "markers" ? overwritten : [];
      outcomes.push(receiveVersions(engine, wallMs, some, markers, failure));
    });
  } catch (error) {
    if (outcomes.length > 0) partly();
    throw error;
  }
  return outcomes.reduce((all, { versions, farFuture, summary }) => ({
    versions: [...all.versions, ...versions],
    farFuture: all.farFuture + farFuture,
    summary,
  }));
}

function chunksAmong(chunks: readonly Chunk[], versionKeys: ReadonlySet<string>): Chunk[] {
  return chunks.filter((chunk) => versionKeys.has(versionKey(chunk)));
}

/** @param failure if given, the versions are quarantined for this reason, unread */
export function receiveVersions(
  engine: Engine,
  wallMs: number,
  chunks: readonly Chunk[],
  overwritten: readonly VersionRange[],
  failure: string | null = null,
): ReceiveOutcome {
  engine.nowMs = wallMs;
  // Checking a large version before its merge would decode it twice, and nearly all pass the check. But an
  // enclosing transaction would report the rows of an attempt that was rolled back.
  const check = engine.isEnclosed ? "whole" : "beginning";
  try {
    return new Receiving(engine, wallMs, failure, check).run(chunks, overwritten);
  } catch (error) {
    if (!(error instanceof NotApplicableError)) throw error;
    return new Receiving(engine, wallMs, failure, "whole").run(chunks, overwritten);
  }
}

class Receiving {
  readonly #engine: Engine;
  readonly #merging: VersionMerge;
  readonly #wallMs: number;
  readonly #failure: string | null;
  readonly #check: VersionCheck;
  readonly #outcomes: (VersionOutcome | null)[] = [];
  readonly #accepted: Accepted[] = [];
  /** Partial versions that this call started or extended, with their new chunks, which are not written yet. */
  #touched: Map<PartialVersion, { readonly log: ActorLog; readonly fresh: Chunk[] }> | null = null;
  #farFuture = 0;
  #marked = false;

  constructor(engine: Engine, wallMs: number, failure: string | null, check: VersionCheck) {
    this.#failure = failure;
    this.#check = check;
    this.#engine = engine;
    this.#merging = new VersionMerge(engine);
    this.#wallMs = wallMs;
  }

  /** Stores the chunks in one transaction. `overwritten` lists versions that peers sent without content, as it is superseded. */
  run(chunks: readonly Chunk[], overwritten: readonly VersionRange[]): ReceiveOutcome {
    if (overwritten.length === 0 && this.#allKnown(chunks)) return this.#outcome();
    this.#engine.begin("merge");
    try {
      for (let i = 0; i < chunks.length; i++) this.#accept(chunks[i] as Chunk);
      this.#merging.flush();
      for (const range of overwritten) this.#mark(range);
      this.#finish();
    } catch (error) {
      this.#engine.rollback();
      throw error;
    }
    return this.#outcome();
  }

  /** Whether all chunks belong to versions already held. If so, the outcome is complete. */
  #allKnown(chunks: readonly Chunk[]): boolean {
    for (const { actor, version } of chunks) {
      if (this.#engine.actors.find(actor)?.held.has(version) !== true) {
        this.#outcomes.length = 0;
        return false;
      }
      this.#reportKnown(actor, version);
    }
    return true;
  }

  #outcome(): ReceiveOutcome {
    const versions = this.#outcomes as VersionOutcome[];
    return { versions, farFuture: this.#farFuture, summary: this.#engine.summary() };
  }

  #accept(chunk: Chunk): void {
    const { actor, version, index, count } = chunk;
    const log = this.#engine.actors.findOrAdd(actor);
    if (log.held.has(version)) {
      this.#reportKnown(actor, version);
      return;
    }
    if (index >= count || count < 1 || count > maxChunksPerVersion) {
      this.#reject(chunk, "chunk index out of range");
      return;
    }
    if (count === 1 && !log.partials.has(version)) {
      this.#complete(log, [chunk]);
      return;
    }
    const partial = this.#buffer(log, chunk);
    if (partial === null || partial.have.count < count) return;
    const whole = this.#assemble(log, partial);
    this.#discardPartial(log, partial);
    this.#complete(log, whole);
  }

  /** Reports "known" once per version, however many of its chunks arrive. */
  #reportKnown(actor: ActorId, version: number): void {
    // A version accepted in this call has no outcome yet.
    const last = this.#outcomes.at(-1) ?? this.#accepted.at(-1)?.origin;
    if (last?.actor === actor && last.version === version) return;
    this.#outcomes.push({ type: "known", actor, version });
  }

  #reject({ actor, version }: Chunk, why: string): void {
    this.#outcomes.push({ type: "rejected", actor, version, why });
  }

  /**
   * Buffers a chunk. Returns null if it contradicts those already buffered: it is unknown which are correct, so all are
   * dropped.
   */
  #buffer(log: ActorLog, chunk: Chunk): PartialVersion | null {
    const { version, index, count, hlc } = chunk;
    const held = log.partials.get(version);
    if (held !== undefined && (held.count !== count || compareHlc(held.hlc, hlc) !== 0)) {
      this.#dropPart(log, held);
      this.#reject(chunk, "chunks of one version contradict each other");
      return null;
    }
    const isNew = held?.have.has(index) !== true;
    const partial = log.addPart(version, count, hlc, index);
    this.#touched ??= new Map();
    const touched = this.#touched.get(partial) ?? { log, fresh: [] };
    this.#touched.set(partial, touched);
    if (isNew) touched.fresh.push(chunk);
    return partial;
  }

  /** The chunks of a version that has become complete. Stored parts stay in their table until it is logged. */
  #assemble(log: ActorLog, partial: PartialVersion): ChunkList {
    const fresh = new Map(this.#touched?.get(partial)?.fresh.map((chunk) => [chunk.index, chunk]));
    return chunksOnDemand(
      partial.count,
      (index) => fresh.get(index) ?? readPart(this.#engine, log, partial, index),
    );
  }

  #discardPartial(log: ActorLog, partial: PartialVersion): void {
    log.dropPartial(partial.version);
    this.#touched?.delete(partial);
  }

  #dropPart(log: ActorLog, partial: PartialVersion): void {
    this.#discardPartial(log, partial);
    deleteParts(this.#engine, log, partial.version, partial.count);
  }

  #complete(log: ActorLog, chunks: ChunkList): void {
    const engine = this.#engine;
    const first = chunks.at(0) as Chunk;
    const { actor, version, hlc } = first;
    const prepared: PreparedVersion =
      this.#failure === null
        ? prepareInOrder(engine, this.#merging, chunks, this.#check)
        : { type: "quarantined", why: this.#failure };
    if (prepared.type === "rejected") {
      deleteParts(engine, log, version, chunks.length);
      this.#reject(first, prepared.why);
      return;
    }
    if (namesGenerations(first.payload)) engine.beginNames();
    const origin = engine.origins.add(engine.nextId(), actor, hlc, version);
    log.hold(version, version);
    if (engine.observe(this.#wallMs, hlc, engine.isOwn(log))) this.#farFuture++;
    this.#accepted.push({ log, origin, chunks, type: prepared.type });
    if (prepared.type === "quarantined") {
      holdBack(engine, heldBackIn(engine), origin, prepared.why, chunks);
      this.#outcomes.push({ type: "quarantined", actor, version, why: prepared.why });
      engine.statements
        .get("INSERT INTO patina_quarantine VALUES (?, ?)")
        .run(origin.id, prepared.why);
      return;
    }
    const at = this.#outcomes.push(null) - 1;
    // Merged right away: the changes of many versions would outlive V8's young generation and be copied by the
    // collector.
    this.#merging.add(origin, prepared, chunks, (won, lost) => {
      this.#outcomes[at] = { type: "applied", actor, version, won, lost };
    });
  }

  /** Records the missing versions of the range as held, without content. */
  #mark({ actor, from, to }: VersionRange): void {
    if (from < 1 || to < from) return;
    const log = this.#engine.actors.findOrAdd(actor);
    if (!log.held.hasAll(from, to)) {
      log.hold(from, to);
      this.#marked = true;
    }
    for (const partial of Array.from(log.partials.values())) {
      if (partial.version >= from && partial.version <= to) this.#dropPart(log, partial);
    }
  }

  /** Deletes each part once the next is read, so that the log reuses its pages and the file needs no room for both. */
  #moving({ log, origin, chunks }: Accepted): ChunkList {
    return chunksOnDemand(chunks.length, (index) => {
      deleteParts(this.#engine, log, origin.version, index);
      return chunks.at(index) as Chunk;
    });
  }

  #finish(): void {
    const engine = this.#engine;
    const { effects, live: changes } = engine.settle();
    const live = livePieces(changes);
    const last = this.#accepted.at(-1);
    for (const accepted of this.#accepted) {
      const { origin, log, chunks, type } = accepted;
      const pieces = type === "quarantined" ? null : (live.get(origin.id) ?? 0);
      const moved = chunks.length === 1 ? chunks : this.#moving(accepted);
      engine.log.append(origin, log, moved, pieces, accepted === last ? effects : null);
      if (chunks.length > 1) deleteParts(engine, log, origin.version, chunks.length);
    }
    for (const [partial, { log, fresh }] of this.#touched ?? []) {
      writeParts(engine, log, fresh);
      const { actor } = log;
      const { version, have, count: of } = partial;
      this.#outcomes.push({ type: "buffered", actor, version, have: have.count, of });
    }
    engine.commit(this.#marked);
  }
}
