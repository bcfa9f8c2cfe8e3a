/** A node's versions and slots, for the shared tables or for those of its region, and how it applies a version. */
import type { Mutant } from "./mutants.ts";
import {
  birthOf,
  type Change,
  endOf,
  hasReached,
  isAlive,
  isNamed,
  generationName,
  mergeSlot,
  type Slot,
  slotName,
  type Slots,
  type VersionId,
  versionId,
} from "./slots.ts";

/** Of the generations born in these versions, only the survivors are alive. */
export interface Census {
  readonly births: readonly VersionId[];
  readonly survivors: readonly string[];
}

export interface Version {
  readonly id: VersionId;
  readonly actor: string;
  readonly number: number;
  /** How many versions its actor held. Sorting by it puts causes before effects. */
  readonly depth: number;
  /** No cell stems from a marker. A stripped version is stable, and has lost its changes although cells stem from it. */
  readonly form: "content" | "marker" | "stripped";
  readonly changes: readonly Change[];
  readonly census: Census | null;
  /** Whether a rejoin made the content again. It then lacks all that was overwritten or purged. */
  readonly isRemade: boolean;
  /** Whether an earlier release wrote it. Its inserts and its updates of all columns look alike. */
  readonly isOld: boolean;
  /** Whether it names a column that some nodes do not have yet. */
  readonly needsSchema: boolean;
  /** For the checker only: what a rejoin writes shows a whole state only together with these versions. */
  readonly restsOn: readonly VersionId[];
}

export interface Store {
  readonly mutant: Mutant | null;
  actor: string;
  /** Whether the node still runs an earlier release. */
  isOld: boolean;
  /** Whoever has applied these versions has had every unnamed generation that this store has had (CR39). */
  baseline: ReadonlySet<VersionId>;
  lacksSchema: boolean;
  slots: Slots;
  held: Map<VersionId, Version>;
  /** Held, but not applied. */
  quarantine: Set<VersionId>;
  /** The censuses in force, by their versions. */
  censuses: Map<VersionId, Census>;
  /** The last round, and what it made stable. */
  era: number;
  stable: ReadonlySet<VersionId>;
  /** What this store held when it began a round that has not ended. */
  proposal: readonly VersionId[] | null;
  /** For the checker only: the `restsOn` of all that it has received. */
  restsOn: ReadonlySet<VersionId>;
}

export function emptyStore(actor: string, mutant: Mutant | null): Store {
  return {
    mutant,
    actor,
    isOld: false,
    baseline: new Set(),
    lacksSchema: false,
    slots: new Map(),
    held: new Map(),
    quarantine: new Set(),
    censuses: new Map(),
    era: 0,
    stable: new Set(),
    proposal: null,
    restsOn: new Set(),
  };
}

export function cloneStore(store: Store): Store {
  return {
    ...store,
    slots: new Map(store.slots),
    held: new Map(store.held),
    quarantine: new Set(store.quarantine),
    censuses: new Map(store.censuses),
  };
}

/** The number of the first version of this actor that the store lacks. */
export function nextNumber(store: Store, actor: string): number {
  let number = 1;
  while (store.held.has(versionId(actor, number))) number++;
  return number;
}

/** The store's next version, still without changes. */
export function nextVersion(store: Store): Version {
  const { actor } = store;
  const number = nextNumber(store, actor);
  return {
    id: versionId(actor, number),
    actor,
    number,
    depth: store.held.size,
    form: "content",
    changes: [],
    census: null,
    isRemade: false,
    isOld: store.isOld,
    needsSchema: false,
    restsOn: [],
  };
}

export function inOrder(versions: Iterable<Version>): Version[] {
  return [...versions].sort((a, b) => a.depth - b.depth || (a.id < b.id ? -1 : 1));
}

export function heldBack(store: Store): Version[] {
  return inOrder([...store.held.values()].filter(({ id }) => store.quarantine.has(id)));
}

export function isStableTombstone(store: Store, slot: Slot): boolean {
  const end = slot.cells["end"];
  return end !== undefined && store.stable.has(end.version);
}

function condemns(census: Census, generation: Slot): boolean {
  if (!isNamed(generation) || !isAlive(generation)) return false;
  return (
    census.births.includes(birthOf(generation)) &&
    !census.survivors.includes(generationName(generation))
  );
}

/** Whether the store knows, without a tombstone, that the generation of this change has ended. */
export function isObsolete(store: Store, change: Change): boolean {
  const { mutant } = store;
  const isCondemned = [...store.censuses.values()].some((census) => condemns(census, change));
  if (isCondemned && mutant !== "census-drops-nothing") return true;
  if (!isNamed(change) || change.kind !== "update" || hasReached(store.slots, change)) return false;
  if (mutant === "merge-settled-updates") return false;
  if (mutant === "drop-unsettled-updates") return store.held.has(birthOf(change));
  return store.stable.has(birthOf(change));
}

function applyChange(store: Store, id: VersionId, change: Change): void {
  if (isObsolete(store, change)) return;
  // CT02: in the common slot, a stable tombstone counts as dropped already.
  const held = store.slots.get(slotName(change));
  if (!isNamed(change) && held !== undefined && isStableTombstone(store, held)) {
    store.slots.delete(slotName(change));
  }
  const begins = !isNamed(change) && !hasReached(store.slots, change);
  if (begins && !store.slots.has(slotName(change)) && store.mutant !== "baseline-never-grows")
    store.baseline = new Set([...store.baseline, id]);
  mergeSlot(store.slots, change);
}

function applyCensus(store: Store, version: VersionId, census: Census): void {
  store.censuses.set(version, census);
  if (store.mutant === "census-ends-nothing") return;
  for (const [name, generation] of store.slots) {
    if (!condemns(census, generation)) continue;
    if (store.mutant === "census-leaves-no-tombstone") store.slots.delete(name);
    else mergeSlot(store.slots, endOf(generation, { value: 0, timestamp: 0, version }));
  }
}

function apply(store: Store, { id, changes, census }: Version): void {
  for (const change of changes) applyChange(store, id, change);
  if (census !== null) applyCensus(store, id, census);
}

/** BK29 and OR05. */
function mustHoldBack(store: Store, { actor, form, changes, needsSchema }: Version): boolean {
  if (!store.lacksSchema || form !== "content") return false;
  if (needsSchema) return true;
  if (store.quarantine.size === 0) return false;
  if (heldBack(store).some((earlier) => earlier.actor === actor)) return true;
  return changes.some((change) => change.kind === "update" && !hasReached(store.slots, change));
}

export function receive(store: Store, version: Version): void {
  if (mustHoldBack(store, version)) store.quarantine.add(version.id);
  else apply(store, version);
  store.held.set(version.id, version);
  restOn(store, version.restsOn);
}

export function restOn(store: Store, versions: Iterable<VersionId>): void {
  const more = [...versions].filter((id) => !store.restsOn.has(id));
  if (more.length > 0) store.restsOn = new Set([...store.restsOn, ...more]);
}

/** The store gets the missing column, and applies what it has held back. */
export function release(store: Store): void {
  store.lacksSchema = false;
  for (const version of heldBack(store)) apply(store, version);
  store.quarantine.clear();
}
