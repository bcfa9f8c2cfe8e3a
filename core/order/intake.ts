/** Handles one delivery of versions for `gate.ts`: merges each actor's versions as far as they are in order, and stages the rest. */
import type { ActorId } from "../base/ids.ts";
import type { Chunk, VersionRange } from "../node/store.ts";
import { VersionSet } from "../sync/version-set.ts";
import { namesGenerations } from "../wire/changes.ts";
import { WireError } from "../wire/wire-error.ts";
import type { Arrivals } from "./arrivals.ts";
import { isBracket } from "./brackets.ts";
import { footprintOf } from "./held-back.ts";
import type { MergeBatch } from "./merge-batch.ts";
import { inMergeOrder } from "./merge-order.ts";
import { Inspection, isUnmet, type Need } from "./needs.ts";
import type { OrderPort } from "./port.ts";
import type { Stage } from "./stage.ts";
import { Lookahead } from "./lookahead.ts";

/** What an actor's next version was last found to need. */
export type Needs = Map<ActorId, { readonly version: number; readonly need: Need }>;

/** A larger version has enough rows for a lookup of its own, and would take much memory if it were kept decoded. */
const smallBytes = 512;

export class Intake {
  readonly #port: OrderPort;
  readonly #stage: Stage;
  readonly #needs: Needs;
  readonly #arrivals: Arrivals;
  readonly #batch: MergeBatch;
  readonly #ahead: Lookahead | null;

  constructor(port: OrderPort, stage: Stage, needs: Needs, arrivals: Arrivals, batch: MergeBatch) {
    this.#port = port;
    this.#stage = stage;
    this.#needs = needs;
    this.#arrivals = arrivals;
    this.#batch = batch;
    const small = arrivals.size > 1 ? smallChunks(port, arrivals) : [];
    this.#ahead = small.length > 1 ? new Lookahead(port, small) : null;
  }

  /** Merges all versions of these actors that need nothing more (OR01 to OR03). */
  advance(actors: readonly ActorId[]): void {
    const admitted = new Map<ActorId, number>();
    // One actor's version may be what another's needs.
    for (let left = actors; left.length > 0; ) {
      let hasMoved = false;
      for (const actor of left) while (this.#admitNext(actor, admitted)) hasMoved = true;
      left = hasMoved ? left.filter((actor) => this.#needs.has(actor)) : [];
    }
    this.#batch.flush();
  }

  /** Stages the arrivals that were not merged. */
  stageRest(wallMs: number): void {
    const rest: Chunk[][] = [];
    for (const versions of this.#arrivals.complete.values()) {
      if (versions.size === 0) continue;
      for (const [, fresh] of [...versions].sort(([a], [b]) => a - b)) rest.push(fresh);
    }
    this.#arrivals.complete.clear();
    if (rest.length === 0) return;
    this.#stage.add(wallMs, this.#allChunksOf(rest));
    for (const [first] of rest) {
      const { actor, version, count } = first as Chunk;
      this.#batch.versions.push({ type: "buffered", actor, version, have: count, of: count });
    }
  }

  /** Merges, in one transaction, the staged and overwritten versions that complete a peer's state, whatever they need (OR04). */
  applyVouched(vouched: readonly VersionRange[], overwritten: readonly VersionRange[]): void {
    const byActor = Map.groupBy(VersionSet.of(vouched).ranges(), ({ actor }) => actor);
    const chunks = inMergeOrder(
      byActor.values().map((ranges) => this.#stagedIn(ranges)),
      (chunk) => (namesGenerations(chunk.payload) ? footprintOf([chunk]).inserts : []),
    );
    const { value: first } = chunks.next();
    if (first === undefined) {
      this.#batch.flush(overwritten);
      return;
    }
    this.#port.atomically(() => {
      this.#batch.add(first);
      for (const chunk of chunks) this.#batch.add(chunk);
      this.#batch.flush(overwritten);
    });
  }

  *#stagedIn(ranges: readonly VersionRange[]): Generator<Chunk, undefined> {
    for (const { actor, from, to } of ranges) yield* this.#stage.chunks(actor, from, to);
  }

  /**
   * Admits the actor's next version, or all versions between two brackets (empty versions that enclose an atomic group).
   * @param admitted each actor's last version that went into the batch
   * @returns false if they must wait
   */
  #admitNext(actor: ActorId, admitted: Map<ActorId, number>): boolean {
    const from = nextVersion(this.#port, actor, admitted.get(actor));
    const known = this.#needs.get(actor);
    const before = known?.version === from ? known.need : null;
    if (before !== null && isUnmet(this.#port, this.#batch, before)) return false;
    if (known !== undefined) this.#needs.delete(actor);
    const first = this.#firstChunk(actor, from);
    if (first === undefined) return false;
    const to = isBracket(first) ? this.#closingBracket(actor, from, before) : from;
    if (to === null) return false;
    const inspection = this.#inspect(actor, from, to);
    if (inspection === null) return false;
    const { need } = inspection;
    if (need !== null) {
      this.#needs.set(actor, { version: from, need });
      return false;
    }
    if (from === to) {
      this.#merge(actor, from);
      this.#batch.note(inspection);
    } else {
      this.#port.atomically(() => {
        for (let version = from; version <= to; version++) this.#merge(actor, version);
        this.#batch.flush();
      });
    }
    admitted.set(actor, to);
    return true;
  }

  /** The number of the version that closes the group. Null if it has not arrived, or a version before it has not. */
  #closingBracket(actor: ActorId, opening: number, before: Need | null): number | null {
    for (let version = before?.type === "bracket" ? before.from : opening + 1; ; version++) {
      const chunk = this.#firstChunk(actor, version);
      if (chunk === undefined) {
        this.#needs.set(actor, { version: opening, need: { type: "bracket", from: version } });
        return null;
      }
      if (isBracket(chunk)) return version;
    }
  }

  /** Null if a version cannot be decoded. It is then given to the store, which rejects it. */
  #inspect(actor: ActorId, from: number, to: number): Inspection | null {
    const inspection = new Inspection(this.#port, this.#batch);
    for (let version = from; version <= to; version++) {
      const fresh = this.#arrivals.complete.get(actor)?.get(version);
      const chunks =
        fresh === undefined
          ? this.#stage.chunks(actor, version, version)
          : this.#arrivals.chunksOf(fresh);
      try {
        for (const chunk of chunks) inspection.read(chunk, this.#ahead);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        this.#merge(actor, version);
        return null;
      }
    }
    return inspection;
  }

  /** Any chunk of the version; undefined unless it is complete. */
  #firstChunk(actor: ActorId, version: number): Chunk | undefined {
    const fresh = this.#arrivals.complete.get(actor)?.get(version);
    if (fresh !== undefined) return fresh[0];
    return this.#stage.has(actor, version) ? this.#stage.chunk(actor, version, 0) : undefined;
  }

  #merge(actor: ActorId, version: number): void {
    const arrived = this.#arrivals.complete.get(actor);
    const chunks = arrived?.get(version) ?? this.#stage.chunks(actor, version, version);
    for (const chunk of chunks) this.#batch.add(chunk);
    arrived?.delete(version);
  }

  *#allChunksOf(versions: readonly Chunk[][]): Generator<Chunk> {
    for (const fresh of versions) yield* this.#arrivals.chunksOf(fresh);
  }
}

/** The small versions of those actors whose next version has arrived. */
function smallChunks(port: OrderPort, arrivals: Arrivals): Chunk[] {
  const small: Chunk[] = [];
  for (const [actor, versions] of arrivals.complete) {
    if (!versions.has(nextVersion(port, actor))) continue;
    for (const [chunk] of versions.values())
      if (chunk?.count === 1 && chunk.payload.length <= smallBytes) small.push(chunk);
  }
  return small;
}

/** The actor's first version after `after` that is not held. A database of an earlier release may hold later ones. */
export function nextVersion(port: OrderPort, actor: ActorId, after = 0): number {
  const held = port.heldOf(actor);
  const head = held?.max ?? 0;
  if (held === undefined || after >= head) return after + 1;
  return held.count === head ? head + 1 : (held.gaps(after + 1, head)[0]?.[0] ?? head + 1);
}
