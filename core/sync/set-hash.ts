/**
 * A 64-bit hash of a set of integers, kept up to date as ranges are added. A set is determined by its boundaries: x is one
 * if exactly one of x−1 and x is in the set. The hash is the exclusive or of one mark for each boundary. So adding a range
 * that is disjoint from the set toggles two marks, however long the range is: at its start and just past its end.
 */
import { hashText, type Lanes, mix32 } from "../base/hash.ts";

/** Toggles the mark of boundary `x` (a safe integer, not negative) of the set named by `seed`. */
function toggleMark(hash: Lanes, seed: Readonly<Lanes>, x: number): void {
  const low = x | 0;
  const high = (x / 0x1_0000_0000) | 0;
  hash.hi ^= mix32(mix32(seed.hi ^ low) + Math.imul(high, 0x9e3779b1) + seed.lo);
  hash.lo ^= mix32(mix32(seed.lo ^ Math.imul(low, 0xcc9e2d51)) ^ high ^ seed.hi);
}

/** Adds `from`..`to`, none of which may be in the set. */
export function addRange(hash: Lanes, seed: Readonly<Lanes>, from: number, to: number): void {
  toggleMark(hash, seed, from);
  toggleMark(hash, seed, to + 1);
}

/** The hash seeds of recently seen ids, in a direct-mapped cache: a pure memo, shared by the nodes of one simulation. */
const seedSlots = 1024;
const knownSeeds: (Readonly<Lanes> | null)[] = Array.from({ length: seedSlots }, () => null);
const knownIds: string[] = Array.from({ length: seedSlots }, () => "");

/** A seed derived from an id's hex digits. Must not be modified. */
export function seedOfId(id: string): Readonly<Lanes> {
  const mixed = (id.charCodeAt(31) * 31 + id.charCodeAt(30)) * 31 + id.charCodeAt(0);
  const slot = (mixed * 31 + id.charCodeAt(1)) & (seedSlots - 1);
  const known = knownSeeds[slot] as Readonly<Lanes> | null;
  if (known !== null && knownIds[slot] === id) return known;
  const seed = hashText(id);
  knownSeeds[slot] = seed;
  knownIds[slot] = id;
  return seed;
}

/** The seed for hashing the chunks of version `x`, derived from its actor's `seed`. */
export function innerSeed(seed: Readonly<Lanes>, x: number): Lanes {
  const low = x | 0;
  const high = (x / 0x1_0000_0000) | 0;
  return {
    hi: mix32(seed.hi + Math.imul(low ^ 0x3c6ef372, 0x85ebca6b) + high),
    lo: mix32(seed.lo ^ Math.imul(low + 0x1b873593, 0xc2b2ae35) ^ high),
  };
}
