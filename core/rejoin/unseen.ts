/** Finds what a store that has missed a purge has and the snapshot that replaces it lacks, for `rejoin.ts` and `write-unseen.ts`. */
import type { ActorId } from "../base/ids.ts";
import { VersionSet } from "../sync/version-set.ts";
import { allStable } from "../node/purge-state.ts";
import { type FreshVersion, FreshVersions } from "./fresh-versions.ts";
import type { LeftOut } from "../node/left-out.ts";
import { isOfRegion, markOf } from "../node/region.ts";
import { isCensus, type UnnamedContent } from "../wire/census.ts";
import { compareUnnamed } from "./compare-unnamed.ts";
import type { RowChange } from "../wire/changes.ts";
import { knownTo } from "../sync/receipts.ts";
import { UnnamedGenerations } from "./unnamed-generations.ts";
import type { Chunk, Store } from "../node/store.ts";
import { type Sides, UnseenRows } from "./unseen-rows.ts";
import { readUnseen, servedBy, type UnseenVersion } from "./unseen-versions.ts";

export interface CarriedOver {
  /** New versions, as if they had been committed now. */
  readonly versions: readonly FreshVersion[];
  /** How many versions were taken over unchanged. */
  readonly copied?: number;
  readonly leftOut: readonly LeftOut[];
}

export type Seal = (chunk: Chunk) => Chunk;

/** What signs the chunks of an actor. Null if versions are signed, and the actor is another node's. */
export type SealOf = (actor: ActorId) => Seal | null;

export interface UnseenOptions {
  /** The versions to consider. Default: all, of which none may be regional. */
  readonly versions?: VersionSet;
  /** The snapshot's fresh actor for these versions. */
  readonly actor?: ActorId;
  readonly sealOf?: SealOf | undefined;
  /** The actors of void (revoked) versions that `from` has applied. */
  readonly revoked?: ReadonlySet<ActorId>;
}

export interface Unseen extends Sides {
  readonly from: Store;
  readonly into: Store;
  readonly wallMs: number;
  readonly isRegional: boolean;
  /** The versions that the snapshot neither holds nor has a receipt for (a record that an earlier rebuild has dealt with them). */
  readonly missing: VersionSet;
  /** The missing versions that rows still refer to, in timestamp order. */
  readonly versions: readonly UnseenVersion[];
  /** The deletes of the snapshot's generations without a name that the store has purged, and of those that it may have purged. */
  readonly purgedUnnamed: readonly RowChange[];
  readonly maybePurged: readonly RowChange[];
  /** Null if CT16 decides: the snapshot has had all of the store's generations without a name, and none of its own is in doubt. */
  readonly unnamedCensus: UnnamedContent | null;
  readonly rows: UnseenRows;
  readonly fresh: FreshVersions;
  readonly sealOf: SealOf;
}

/** Compares the two stores. @param from the stale store @param into the snapshot of another node's store that replaces it */
export function findUnseen(
  from: Store,
  into: Store,
  wallMs: number,
  options: UnseenOptions = {},
): Unseen {
  const {
    versions: held = VersionSet.heldIn(from.holdings()),
    actor = into.actor,
    sealOf = () => (chunk) => chunk,
    revoked = new Set<ActorId>(),
  } = options;
  const known = knownTo(into, from.holdings());
  const missing = held.without(known);
  const versions = readUnseen(from, into, missing.ranges());
  const hasPurgedApart = missing.common(VersionSet.of(allStable(from.collection))).count > 0;
  const isRegional = actor !== into.actor;
  const mark = markOf(into.region);
  const theirs = VersionSet.heldIn(into.holdings()).filter(
    ({ actor }) => isOfRegion(actor, mark) === isRegional,
  );
  const unnamed = {
    ours: new UnnamedGenerations(from, held, into, known),
    theirs: new UnnamedGenerations(into, theirs, from, knownTo(from, into.holdings())),
  };
  const mayLackDeletes = hasPurgedApart || (into.baseline.length > 0 && hasCensus(from, missing));
  const lacked = mayLackDeletes ? unnamed.theirs.lackedBy(from, isRegional) : null;
  const maybePurged = lacked?.["in doubt"] ?? [];
  const isDecided = VersionSet.of(from.baseline).common(missing).count + maybePurged.length === 0;
  const unnamedCensus = isDecided
    ? null
    : compareUnnamed(
        { store: from, held, generations: unnamed.ours },
        { store: into, held: theirs, generations: unnamed.theirs },
        isRegional,
        maybePurged,
      );
  const sides = { held, hasPurgedApart, unnamed, revoked };
  return {
    ...sides,
    from,
    into,
    wallMs,
    isRegional,
    purgedUnnamed: lacked?.yes ?? [],
    maybePurged,
    unnamedCensus,
    missing,
    versions,
    rows: new UnseenRows(from, into, versions, sides),
    fresh: new FreshVersions(into, actor, wallMs, sealOf(actor) as Seal),
    sealOf,
  };
}

/** A store that has been rebuilt since it purged apart has another era, but still has the census that it then wrote. */
function hasCensus(store: Store, versions: VersionSet): boolean {
  return servedBy(store, versions.ranges()).some(({ chunks }) =>
    chunks.some(({ payload }) => isCensus(payload)),
  );
}
