/** Which versions of one actor a store holds: ranges of complete versions, and parts of others. */
import type { ActorId } from "../base/ids.ts";
import type { IntervalSet } from "../base/interval-set.ts";
import type { Parts } from "../order/port.ts";
import type { ActorHoldings, PartialHolding } from "./store.ts";

/** A version with chunks missing. */
export interface PartialVersion extends Parts {
  readonly version: number;
}

const noPartials: ReadonlyMap<number, never> = new Map<number, never>();
const none = [] as const;

export class HeldVersions<Incomplete extends PartialVersion = PartialVersion> {
  readonly actor: ActorId;
  /** Versions held in full, as content or as a marker. */
  readonly held: IntervalSet;
  /** Null until there is one. An old cluster has thousands of actors, and even an empty map is large. */
  #partials: Map<number, Incomplete> | null = null;

  constructor(actor: ActorId, held: IntervalSet) {
    this.actor = actor;
    this.held = held;
  }

  get partials(): ReadonlyMap<number, Incomplete> {
    return this.#partials ?? noPartials;
  }

  /** The highest version of which anything is held; 0 for none. */
  get head(): number {
    let head = this.held.max ?? 0;
    if (this.#partials === null) return head;
    for (const version of this.#partials.keys()) head = Math.max(head, version);
    return head;
  }

  addPartial(partial: Incomplete): void {
    (this.#partials ??= new Map()).set(partial.version, partial);
  }

  dropPartial(version: number): void {
    this.#partials?.delete(version);
  }

  holdings(): ActorHoldings {
    if (this.#partials === null && this.held.count === this.head)
      return { actor: this.actor, head: this.head, gaps: none, partial: none };
    const partial: PartialHolding[] = [];
    for (const { version, count, have } of this.partials.values()) {
      partial.push({ version, count, have: have.ranges() });
    }
    partial.sort((a, b) => a.version - b.version);
    const { head } = this;
    let known = this.held;
    if (partial.length > 0) {
      known = this.held.clone();
      for (const { version } of partial) known.add(version);
    }
    return { actor: this.actor, head, gaps: known.gapsBelow(head), partial };
  }
}

/** The answer to `Store.holdings`. */
export function holdingsOf(logs: Iterable<HeldVersions>): ActorHoldings[] {
  const held = [...logs].filter((log) => log.head > 0);
  return held.map((log) => log.holdings()).sort((a, b) => (a.actor < b.actor ? -1 : 1));
}
