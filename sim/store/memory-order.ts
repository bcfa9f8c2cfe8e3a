/** Connects a memory store to the gate (`core/order`), which stages versions until their predecessors are applied. */
import { assert } from "../../core/base/assert.ts";
import type { ActorId } from "../../core/base/ids.ts";
import type { IntervalSet } from "../../core/base/interval-set.ts";
import type { TableRules } from "../../core/crdt/table-rules.ts";
import type { Value } from "../../core/crdt/value.ts";
import type { Chunk, VersionRange } from "../../core/node/store.ts";
import { HeldBack } from "../../core/order/held-back.ts";
import type { OrderPort, Parts, Segment } from "../../core/order/port.ts";
import type { Generation } from "../../core/wire/changes.ts";
import type { MemoryState } from "./memory-state.ts";
import type { VersionLog } from "./version-log.ts";

interface Staged {
  readonly sinceMs: number;
  readonly chunks: Chunk[];
}

export class MemoryOrder implements OrderPort {
  readonly sizes = { batchBytes: Infinity, segmentBytes: 0 };
  heldBack = new HeldBack();
  /** By actor and version. */
  readonly staged = new Map<ActorId, Map<number, Staged>>();
  readonly #state: MemoryState;
  readonly #logs: ReadonlyMap<ActorId, VersionLog>;

  constructor(state: MemoryState, logs: ReadonlyMap<ActorId, VersionLog>) {
    this.#state = state;
    this.#logs = logs;
  }

  guard<T>(work: () => T): T {
    return work();
  }

  /** Only a store that converts late writes needs this, and a memory store converts none. */
  noteArrivals(): void {}

  rulesOf(table: string): TableRules | undefined {
    return this.#state.rules.byId.get(table);
  }

  isDropped(table: string): boolean {
    return this.#state.rules.gone.has(table);
  }

  lengthsOf(
    { id }: TableRules,
    keys: readonly (readonly Value[])[],
    generations: readonly Generation[],
  ): number[] {
    return keys.map((key, i) => this.#state.lengthOf(id, key, generations[i]?.inserter));
  }

  isSettled(generation: Generation): boolean {
    return this.#state.purged.isSettled(generation);
  }

  heldOf(actor: ActorId): IntervalSet | undefined {
    return this.#logs.get(actor)?.held;
  }

  partsOf(actor: ActorId, version: number): Parts | undefined {
    return this.#logs.get(actor)?.partials.get(version);
  }

  holdsBack(table: string): boolean {
    return this.heldBack.has(table);
  }

  /** Needs no transaction, because nobody reads a memory store during a call. */
  atomically(work: () => void): void {
    work();
  }

  *segments(): Generator<VersionRange> {
    for (const actor of [...this.staged.keys()].sort())
      for (const version of this.staged.get(actor)?.keys() ?? [])
        yield { actor, from: version, to: version };
  }

  stagedSince(actor: ActorId): number {
    const [first] = [...(this.staged.get(actor) ?? [])].sort(([a], [b]) => a - b);
    return first?.[1].sinceMs ?? 0;
  }

  addSegments(wallMs: number, segments: Iterable<Segment>): void {
    for (const chunk of [...segments].flat()) {
      const { actor, version, index } = chunk;
      const versions = this.staged.get(actor) ?? new Map<number, Staged>();
      this.staged.set(actor, versions);
      if (index === 0) versions.set(version, { sinceMs: Math.floor(wallMs), chunks: [] });
      versions.get(version)?.chunks.push(chunk);
      this.#logs.get(actor)?.dropPartial(version);
    }
  }

  readSegment(actor: ActorId, version: number, index: number): Segment {
    const chunk = this.staged.get(actor)?.get(version)?.chunks[index];
    assert(chunk !== undefined, "a staged version has all its chunks");
    return [chunk];
  }

  removeSegments(upTo: ReadonlyMap<ActorId, number>): void {
    for (const [actor, last] of upTo) {
      const versions = this.staged.get(actor);
      for (const version of versions?.keys() ?? []) if (version <= last) versions?.delete(version);
      if (versions?.size === 0) this.staged.delete(actor);
    }
  }

  /** Does nothing: no operator reads a memory store's list of abandoned versions, and the checks see the request itself. */
  listAbandoned(): void {}
}
