/** A memory store's record of one actor's versions: their contents, markers and partial versions. */
import { assert } from "../../core/base/assert.ts";
import { IntervalSet } from "../../core/base/interval-set.ts";
import type { ActorId } from "../../core/base/ids.ts";
import type { Hlc } from "../../core/clock/hlc.ts";
import { Origin } from "../../core/crdt/origin.ts";
import type { ActorHoldings, Chunk, PartialHolding, VersionRange } from "../../core/node/store.ts";
import { type Footprint, footprintOf } from "../../core/order/held-back.ts";

/** A complete version with its content. Also the `Origin` of the state that it wrote. */
export class StoredVersion extends Origin {
  readonly log: VersionLog;
  readonly chunks: readonly Chunk[];
  /** Why the version is quarantined; null if it is applied. */
  quarantined: string | null = null;
  #footprint: Footprint | null = null;

  /** `dead`: the list that the version adds itself to when its last live piece is overwritten. */
  constructor(
    log: VersionLog,
    hlc: Hlc,
    version: number,
    chunks: readonly Chunk[],
    dead: StoredVersion[],
  ) {
    super(log.actor, hlc, version, dead as Origin[]);
    this.log = log;
    this.chunks = chunks;
  }

  get footprint(): Footprint {
    return (this.#footprint ??= footprintOf(this.chunks));
  }
}

/** A version of which chunks are missing. */
export interface PartialVersion {
  readonly log: VersionLog;
  readonly first: Chunk;
  readonly chunks: Map<number, Chunk>;
  readonly have: IntervalSet;
  /** Whether the version is already listed in the result of the current `receive`. */
  listed: boolean;
}

export class VersionLog {
  readonly actor: ActorId;
  /** The versions held in full, with content or as markers. */
  readonly held = new IntervalSet();
  /** The held versions whose content is gone. */
  readonly overwritten = new IntervalSet();
  /** Versions that became held since the last checkpoint, which a power loss would take. */
  readonly unsafe = new IntervalSet();
  readonly versions = new Map<number, StoredVersion>();
  readonly partials = new Map<number, PartialVersion>();

  constructor(actor: ActorId) {
    this.actor = actor;
  }

  /** The highest version of which anything is held; 0 for none. */
  get head(): number {
    let head = this.held.max ?? 0;
    for (const version of this.partials.keys()) head = Math.max(head, version);
    return head;
  }

  keep(stored: StoredVersion): void {
    const { version } = stored;
    const added = this.held.add(version);
    assert(added === 1, "a version is kept once");
    this.versions.set(version, stored);
    if (this.partials.size > 0) this.partials.delete(version);
  }

  /** Records the versions from `from` to `to` that are not yet held as markers: held, but without content. */
  mark(from: number, to: number): void {
    for (const [low, high] of this.held.gaps(from, to)) {
      this.overwritten.add(low, high);
      this.held.add(low, high);
    }
    for (const version of this.partials.keys()) {
      if (version >= from && version <= to) this.partials.delete(version);
    }
  }

  /** Drops the content of a version that is fully overwritten, unless that was done before. */
  shrink(stored: StoredVersion): void {
    assert(stored.log === this && stored.live === 0, "only overwritten versions are dropped");
    if (this.versions.delete(stored.version)) this.overwritten.add(stored.version);
  }

  /**
   * What a copy of this log is made of.
   * @param lost versions to leave out.
   * @param hidden a version to mark as overwritten although it is not.
   */
  contents(
    lost: IntervalSet,
    hidden: StoredVersion | null,
  ): { readonly chunks: readonly Chunk[]; readonly overwritten: readonly VersionRange[] } {
    const markers = this.overwritten.clone();
    markers.removeAll(lost);
    const chunks: Chunk[] = [];
    for (const [version, stored] of this.versions) {
      if (stored === hidden) markers.add(version);
      else if (!lost.has(version)) chunks.push(...stored.chunks);
    }
    const { actor } = this;
    return { chunks, overwritten: markers.ranges().map(([from, to]) => ({ actor, from, to })) };
  }

  holdings(): ActorHoldings {
    const partial: PartialHolding[] = [];
    for (const [version, { first, have }] of this.partials) {
      partial.push({ version, count: first.count, have: have.ranges() });
    }
    partial.sort((a, b) => a.version - b.version);
    const { head } = this;
    if (partial.length === 0) {
      return { actor: this.actor, head, gaps: this.held.gapsBelow(head), partial };
    }
    const known = this.held.clone();
    for (const { version } of partial) known.add(version);
    return { actor: this.actor, head, gaps: known.gapsBelow(head), partial };
  }
}

/** Any version that still has live state; null if there is none. */
export function someLiving(logs: Iterable<VersionLog>): StoredVersion | null {
  for (const { versions } of logs) {
    for (const stored of versions.values()) if (stored.live > 0) return stored;
  }
  return null;
}
