/** A node that has missed a round copies what only it holds into a snapshot, and tells what it has purged. */
import { lackedBy } from "./exchange.ts";
import {
  birthOf,
  type Change,
  endOf,
  isAlive,
  isNamed,
  lifeName,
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
import { commonSlot, hasHad } from "./unnamed-lives.ts";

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

/** One of the two sides has the life. If the other has had it and lacks it, it has purged it. */
function isPurgedUnnamedLife(
  life: Slot,
  own: Store,
  snapshot: Store,
  listed: Set<string>,
): boolean {
  const theirs = commonSlot(snapshot, life);
  // Another member may have the tombstone's version remade without it.
  if (theirs !== undefined && !isAlive(theirs)) return own.mutant !== "common-trusts-tombstone";
  if (theirs === undefined) {
    const had = hasHad(snapshot, own, life);
    if (had === "in doubt") listed.add(life.key);
    return had !== "no" || commonSlot(own, life) === undefined;
  }
  const hasPurgedApart = [...own.stable].some((id) => !snapshot.held.has(id));
  if (!hasPurgedApart || commonSlot(own, life) !== undefined) return false;
  const had = hasHad(own, snapshot, life);
  if (had === "in doubt") listed.add(life.key);
  return had === "yes";
}

function isPurgedLife(life: Slot, own: Store, snapshot: Store, listed: Set<string>): boolean {
  if (!isNamed(life)) return isPurgedUnnamedLife(life, own, snapshot, listed);
  const settled = own.mutant === "delete-unsettled" ? own.held : own.stable;
  return settled.has(birthOf(life)) && own.slots.get(slotName(life))?.length !== life.length;
}

/** The deleted lives that the merged store has, or that its versions may yet bring back. */
function purgedLives(own: Store, snapshot: Store, merged: Store, listed: Set<string>): Slot[] {
  const { mutant } = own;
  if (mutant === "no-explicit-deletes") return [];
  const sparesHeldBack = mutant === "spare-held-back-lives" || mutant === "census-of-quarantine";
  const coming = sparesHeldBack ? [] : heldBack(merged).flatMap(({ changes }) => changes);
  // Nothing drops a late change of a common row. It may lose here to a delete that others get only as a marker.
  const copied = mutant === "common-deletes-living-only" ? [] : lackedBy(snapshot, merged);
  const common = copied.flatMap(({ changes }) => changes).filter((change) => !isNamed(change));
  const lives = [...merged.slots.values(), ...coming, ...common].filter(isAlive);
  const purged = lives.filter((life) => isPurgedLife(life, own, snapshot, listed));
  return [...new Map(purged.map((life) => [lifeName(life), life])).values()];
}

/** Another node may still bring these births, with lives of which no trace is left here. */
function takeCensus(own: Store, snapshot: Store): Census | null {
  const { mutant } = own;
  const births = [...own.stable].sort().filter((id) => {
    if (snapshot.held.has(id))
      return mutant === "census-of-quarantine" && snapshot.quarantine.has(id);
    const version = own.held.get(id);
    return version?.form !== "content" || (version.isRemade && mutant !== "census-omits-remade");
  });
  if (births.length === 0 || mutant === "no-census") return null;
  const lives = [...own.slots.values()].filter((slot) => isNamed(slot) && isAlive(slot));
  const survivors = lives.filter((life) => births.includes(birthOf(life))).map(lifeName);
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
  const end = { value: 0, stamp: 0, version: version.id };
  const changes = purgedLives(own, snapshot, merged, listed).map((life) => endOf(life, end));
  const census = takeCensus(own, snapshot);
  const restsOn = [...merged.held.keys()].sort();
  if (changes.length > 0 || census !== null)
    receive(merged, { ...version, changes, census, restsOn });
  return merged;
}
