/** A memory store's record of one actor's versions: their contents, those held without content (markers), and partial ones. */
import { assert } from "../../core/base/assert.ts";
import { IntervalSet } from "../../core/base/interval-set.ts";
import type { ActorId } from "../../core/base/ids.ts";
import type { Hlc } from "../../core/clock/hlc.ts";
import { Origin } from "../../core/crdt/origin.ts";
import type { Chunk, VersionRange } from "../../core/node/store.ts";
import { type Footprint, footprintOf } from "../../core/order/held-back.ts";
import { HeldVersions, type PartialVersion } from "../../core/node/held-versions.ts";
import type { VersionSource } from "../../core/node/serve-versions.ts";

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

export interface BufferedVersion extends PartialVersion {
  readonly log: VersionLog;
  readonly chunks: Map<number, Chunk>;
  /** Whether the version is already listed in the result of the current `receive`. */
  listed: boolean;
}

export class VersionLog extends HeldVersions<BufferedVersion> {
  /** The held versions whose content is gone. */
  readonly overwritten = new IntervalSet();
  /**
   * Stable versions (those that all members have) that are served as markers although state refers to them. Their chunks stay in
   * `versions` only because the simulator builds a disk image by merging them again.
   */
  readonly stripped = new IntervalSet();
  /** Versions that became held since the last checkpoint, which a power loss would take. */
  readonly unsafe = new IntervalSet();
  readonly versions = new Map<number, StoredVersion>();

  constructor(actor: ActorId) {
    super(actor, new IntervalSet());
  }

  keep(stored: StoredVersion): void {
    const { version } = stored;
    const added = this.held.add(version);
    assert(added === 1, "a version is kept once");
    this.versions.set(version, stored);
    this.dropPartial(version);
  }

  /** Records the versions from `from` to `to` that are not yet held as markers: held, but without content. */
  mark(from: number, to: number): void {
    for (const [low, high] of this.held.gaps(from, to)) {
      this.overwritten.add(low, high);
      this.held.add(low, high);
    }
    for (const version of this.partials.keys()) {
      if (version >= from && version <= to) this.dropPartial(version);
    }
  }

  /** Drops the content of a version that is fully overwritten, unless that was done before. */
  shrink(stored: StoredVersion): void {
    assert(stored.log === this && stored.live === 0, "only overwritten versions are dropped");
    if (this.versions.delete(stored.version)) this.overwritten.add(stored.version);
  }

  /** Adds the applied versions that pass the test to `stripped`. */
  strip(isStripped: (stored: StoredVersion) => boolean): void {
    for (const [version, stored] of this.versions) {
      if (stored.quarantined !== null || this.stripped.has(version) || !isStripped(stored))
        continue;
      this.stripped.add(version);
      this.overwritten.add(version);
    }
  }

  /** The highest complete version from `from` to `to` whose content may be read. */
  highest(from: number, to: number): StoredVersion | undefined {
    if (this.versions.has(to) && !this.stripped.has(to)) return this.versions.get(to);
    for (const [low, high] of this.held.within(from, to).reverse()) {
      const kept = this.overwritten.gaps(low, high).at(-1);
      if (kept !== undefined) return this.versions.get(kept[1]);
    }
    return undefined;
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
      else if (!lost.has(version)) {
        chunks.push(...stored.chunks);
        markers.remove(version);
      }
    }
    const { actor } = this;
    return { chunks, overwritten: markers.ranges().map(([from, to]) => ({ actor, from, to })) };
  }
}

/** Adapts a store's logs to the interface through which peers' requests for versions are served. */
export function sourceOf(logs: ReadonlyMap<ActorId, VersionLog>): VersionSource<VersionLog> {
  return {
    find: (actor) => logs.get(actor),
    highest: (log, from, to) => {
      const stored = log.highest(from, to);
      if (stored === undefined) return null;
      const { version, chunks } = stored;
      return { version, count: chunks.length, chunk: (index) => chunks[index] as Chunk };
    },
    part: (log, { version }, index) => log.partials.get(version)?.chunks.get(index) as Chunk,
  };
}

/** Any version that still has live state; null if there is none. */
export function someLiving(logs: Iterable<VersionLog>): StoredVersion | null {
  for (const { versions } of logs) {
    for (const stored of versions.values()) if (stored.live > 0) return stored;
  }
  return null;
}
