/** Rounds, and the three ways in which a store forgets afterwards, each at a time of its own. */
import { pull } from "./exchange.ts";
import { birthOf, isAlive, isNamed, type Slot, type VersionId } from "./slots.ts";
import { type Census, isStableTombstone, type Store } from "./store.ts";

/**
 * The leader and the members of its era agree on a stable set (CT01). That is all they hold, or the leader's earlier
 * proposal: then later versions are not stable, and may have turned stable ones into markers.
 */
export function holdRound([leader, ...others]: readonly Store[], era: number): void {
  if (leader === undefined) return;
  const members = [leader, ...others.filter((store) => store.era === leader.era)];
  if (leader.proposal === null) for (const member of members) pull(leader, member);
  const stable = new Set([...leader.stable, ...(leader.proposal ?? leader.held.keys())]);
  for (const member of members) {
    if ([...stable].some((id) => !member.held.has(id))) pull(member, leader);
    member.proposal = null;
  }
  const isRefused = members.some((member) => member.quarantine.size > 0);
  if (isRefused && leader.mutant !== "round-despite-quarantine") return;
  for (const member of members) {
    member.era = era;
    member.stable = stable;
  }
}

function mayDrop(store: Store, tombstone: Slot): boolean {
  const { mutant, stable } = store;
  if (!isStableTombstone(store, tombstone) && mutant !== "sweep-unstable-delete") return false;
  // A delete can overtake its insert, which must still find the tombstone.
  return (
    !isNamed(tombstone) || stable.has(birthOf(tombstone)) || mutant === "sweep-unsettled-birth"
  );
}

function hasExpired({ mutant, stable }: Store, version: VersionId, { births }: Census): boolean {
  if (!stable.has(version)) return false;
  return births.every((id) => stable.has(id)) || mutant === "census-expires-before-births";
}

/** Drops tombstones, of all keys or of one, and censuses. */
export function sweep(store: Store, key?: string): void {
  for (const [name, slot] of store.slots) {
    const isDue = key === undefined || slot.key === key;
    if (isDue && !isAlive(slot) && mayDrop(store, slot)) store.slots.delete(name);
  }
  for (const [version, census] of store.censuses) {
    if (hasExpired(store, version, census)) store.censuses.delete(version);
  }
}

/** Turns the versions from which nothing stems into markers (BK27). */
export function shrink(store: Store): void {
  const cells = [...store.slots.values()].flatMap((slot) => Object.values(slot.cells));
  const needed = new Set([...cells.map((cell) => cell.version), ...store.quarantine]);
  if (store.mutant !== "baseline-becomes-marker")
    for (const id of store.baseline) if (!store.stable.has(id)) needed.add(id);
  for (const [id, version] of store.held) {
    const isCensus = store.censuses.has(id) && store.mutant !== "census-becomes-marker";
    if (version.form === "marker" || needed.has(id) || isCensus) continue;
    store.held.set(id, { ...version, form: "marker", changes: [], census: null });
  }
}

/** Drops the contents of stable versions, which no member will ask for. */
export function strip(store: Store): void {
  for (const [id, version] of store.held) {
    if (version.form !== "content" || !store.stable.has(id)) continue;
    if (store.censuses.has(id) || store.quarantine.has(id)) continue;
    store.held.set(id, { ...version, form: "stripped", changes: [], census: null });
  }
}
