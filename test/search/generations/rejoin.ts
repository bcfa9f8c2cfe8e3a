/** A node that has missed a round copies what only it holds into a snapshot, and tells what it has purged. */
import { lackedBy } from "./exchange.ts";
import {
  birthOf,
  type Change,
  endOf,
  isAlive,
  isNamed,
  generationName,
  type Slot,
  slotName,
} from "./slots.ts";
import {
  type Census,
  cloneStore,
  heldBack,
  nextVersion,
  receive,
  restOn,
  type Store,
  type Version,
} from "./store.ts";
import { commonSlot, hasHad } from "./unnamed-generations.ts";

/** Makes the content of a stripped version again, from the cells that still stem from it. */
function remake(own: Store, version: Version): Version {
  const changes: Change[] = [];
  for (const slot of own.slots.values()) {
    if (!isAlive(slot) && own.mutant === "remake-no-tombstones") continue;
    const cells = Object.entries(slot.cells).filter(([, cell]) => cell.version === version.id);
    if (cells.length === 0) continue;
    const isInsert = isAlive(slot) && isNamed(slot) && birthOf(slot) === version.id;
    const kind = isInsert ? "insert" : isAlive(slot) ? "update" : "delete";
    changes.push({ ...slot, kind, cells: Object.fromEntries(cells) });
  }
  return { ...version, form: "content", changes, isRemade: true };
}

/** One of the two sides has the generation. If the other has had it and lacks it, it has purged it. */
function isPurgedUnnamedGeneration(
  generation: Slot,
  own: Store,
  snapshot: Store,
  listed: Set<string>,
): boolean {
  const theirs = commonSlot(snapshot, generation);
  // Another member may have the tombstone's version remade without it.
  if (theirs !== undefined && !isAlive(theirs)) return own.mutant !== "common-trusts-tombstone";
  if (theirs === undefined) {
    const had = hasHad(snapshot, own, generation);
    if (had === "in doubt") listed.add(generation.key);
    return had !== "no" || commonSlot(own, generation) === undefined;
  }
  const hasPurgedApart = [...own.stable].some((id) => !snapshot.held.has(id));
  if (!hasPurgedApart || commonSlot(own, generation) !== undefined) return false;
  const had = hasHad(own, snapshot, generation);
  if (had === "in doubt") listed.add(generation.key);
  return had === "yes";
}

function isPurgedGeneration(
  generation: Slot,
  own: Store,
  snapshot: Store,
  listed: Set<string>,
): boolean {
  if (!isNamed(generation)) return isPurgedUnnamedGeneration(generation, own, snapshot, listed);
  const settled = own.mutant === "delete-unsettled" ? own.held : own.stable;
  return (
    settled.has(birthOf(generation)) &&
    own.slots.get(slotName(generation))?.length !== generation.length
  );
}

/** The deleted generations that the merged store has, or that its versions may yet bring back. */
function purgedGenerations(
  own: Store,
  snapshot: Store,
  merged: Store,
  listed: Set<string>,
): Slot[] {
  const { mutant } = own;
  if (mutant === "no-explicit-deletes") return [];
  const sparesHeldBack = mutant === "spare-held-back-lives" || mutant === "census-of-quarantine";
  const coming = sparesHeldBack ? [] : heldBack(merged).flatMap(({ changes }) => changes);
  // Nothing drops a late change of a common row. It may lose here to a delete that others get only as a marker.
  const copied = mutant === "common-deletes-living-only" ? [] : lackedBy(snapshot, merged);
  const common = copied.flatMap(({ changes }) => changes).filter((change) => !isNamed(change));
  const generations = [...merged.slots.values(), ...coming, ...common].filter(isAlive);
  const purged = generations.filter((generation) =>
    isPurgedGeneration(generation, own, snapshot, listed),
  );
  return [
    ...new Map(purged.map((generation) => [generationName(generation), generation])).values(),
  ];
}

/** Another node may still bring these births, with generations of which no trace is left here. */
function takeCensus(own: Store, snapshot: Store): Census | null {
  const { mutant } = own;
  const births = [...own.stable].sort().filter((id) => {
    if (snapshot.held.has(id))
      return mutant === "census-of-quarantine" && snapshot.quarantine.has(id);
    const version = own.held.get(id);
    return version?.form !== "content" || (version.isRemade && mutant !== "census-omits-remade");
  });
  if (births.length === 0 || mutant === "no-census") return null;
  const generations = [...own.slots.values()].filter((slot) => isNamed(slot) && isAlive(slot));
  const survivors = generations
    .filter((generation) => births.includes(birthOf(generation)))
    .map(generationName);
  return { births, survivors: survivors.sort() };
}

/**
 * @param actor one that has written nothing yet
 * @param listed gets the keys of the rows that are in doubt
 */
export function rejoin(own: Store, snapshot: Store, actor: string, listed: Set<string>): Store {
  const merged: Store = { ...cloneStore(snapshot), actor, proposal: null };
  restOn(merged, own.restsOn);
  for (const version of lackedBy(snapshot, own))
    receive(merged, version.form === "stripped" ? remake(own, version) : version);
  const version = nextVersion(merged);
  const end = { value: 0, timestamp: 0, version: version.id };
  const changes = purgedGenerations(own, snapshot, merged, listed).map((generation) =>
    endOf(generation, end),
  );
  const census = takeCensus(own, snapshot);
  const restsOn = [...merged.held.keys()].sort();
  if (changes.length > 0 || census !== null)
    receive(merged, { ...version, changes, census, restsOn });
  return merged;
}
