/**
 * A marker says that a version was overwritten and its content is gone, which no signature can prove. With a false
 * marker a peer could keep another actor's version from nodes that lack it. So a marker is accepted only when a second
 * peer confirms it, or when it was claimed a while ago and no peer has served the content since, although they are
 * asked for it constantly.
 */
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import type { ActorId, Address } from "../../../core/base/ids.ts";
import { IntervalSet } from "../../../core/base/interval-set.ts";
import type { VersionRange } from "../../../core/node/store.ts";

/** How many peers must make the same claim. */
const witnesses = 2;
/** One peer's claim is accepted after this long. */
const soleWitnessMs = 30_000;
/** The limit on ranges remembered. Overflow policy: all claims are discarded and must be made again. */
const maxRanges = 262_144;

/** Claims that start within this time are merged into one. */
const claimMs = 1000;

interface Claim {
  readonly sinceMs: number;
  readonly ranges: IntervalSet;
}

/** What one peer says of one actor's versions. */
interface Claims {
  /** Claims old enough to be believed without a second witness. */
  readonly old: IntervalSet;
  /** The claims that are not old enough yet, oldest first. */
  readonly recent: Claim[];
}

export class MarkerWitnesses {
  readonly #claims = new Map<ActorId, Map<Address, Claims>>();
  readonly #overflowed: (() => void) | undefined;
  #size = 0;

  /** @param overflowed called when all claims are discarded */
  constructor(overflowed?: () => void) {
    this.#overflowed = overflowed;
  }

  /**
   * Records a peer's markers and returns the parts that can be believed.
   * @param others how many other members there are to ask
   */
  hear(
    nowMs: number,
    peer: Address,
    said: readonly VersionRange[],
    others: number,
  ): VersionRange[] {
    if (others < witnesses) return [...said];
    if (this.#size > maxRanges) {
      this.#claims.clear();
      this.#size = 0;
      this.#overflowed?.();
    }
    return said.flatMap((range) => this.#recordRange(nowMs, peer, range));
  }

  #recordRange(nowMs: number, peer: Address, range: VersionRange): VersionRange[] {
    const { actor, from, to } = range;
    const byPeer = getOrAdd(this.#claims, actor, () => new Map());
    const own = getOrAdd(byPeer, peer, () => ({ old: new IntervalSet(), recent: [] }));
    age(nowMs, own);
    const believed = IntervalSet.of(own.old.within(from, to));
    for (const [who, { old, recent }] of byPeer) {
      if (who === peer) continue;
      for (const set of [old, ...recent.map(({ ranges }) => ranges)]) {
        for (const [low, high] of set.within(from, to)) believed.add(low, high);
      }
    }
    this.#size += claim(nowMs, own, from, to);
    return believed.ranges().map(([low, high]) => ({ actor, from: low, to: high }));
  }
}

function age(nowMs: number, { old, recent }: Claims): void {
  while (recent[0] !== undefined && nowMs - recent[0].sinceMs >= soleWitnessMs) {
    old.addAll(recent[0].ranges);
    recent.shift();
  }
}

/** Records the part of the range that is new. @returns about how many ranges were added */
function claim(nowMs: number, { old, recent }: Claims, from: number, to: number): number {
  const fresh = IntervalSet.of([[from, to]]);
  for (const set of [old, ...recent.map(({ ranges }) => ranges)]) {
    for (const [low, high] of set.within(from, to)) fresh.remove(low, high);
  }
  if (fresh.isEmpty) return 0;
  const last = recent.at(-1);
  if (last !== undefined && nowMs - last.sinceMs < claimMs) last.ranges.addAll(fresh);
  else recent.push({ sinceMs: nowMs, ranges: fresh });
  return fresh.size;
}
