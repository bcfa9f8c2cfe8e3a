/**
 * Indexes a trace by which node held which version when. A version is held from its commit or apply on. A crash that loses the
 * disk resets the node's data, and a torn disk reverts it to an earlier state.
 *
 * Not every version has an `apply` event: some arrive with a copied disk, some with the schema that they waited for, and fully
 * overwritten ones arrive only as a number. These count as held from the first `state` that includes them.
 */
import { isObject } from "../../core/base/is-object.ts";
import { Kind } from "./kinds.ts";
import { isRebuild } from "./milestones.ts";
import { buildRegions, type Regions } from "./regions.ts";
import { pairFirst, pairSecond, sideObject, type Trace } from "./trace.ts";

/** The versions that a node holds during one period. A new period begins whenever the node loses data. */
export interface HeldPeriod {
  /** The range of events [from, to) that this period covers. */
  readonly from: number;
  readonly to: number;
  /** By version id: the event from which it is held, or −1 if never in this period. */
  readonly since: Int32Array<ArrayBuffer>;
}

export interface HeldIndex {
  /** By node number, in order of time; empty where the node holds nothing ever. */
  readonly periods: readonly (readonly HeldPeriod[])[];
  /** False if there are too many nodes × versions to index; the data views are then disabled. */
  readonly complete: boolean;
}

/** At most this many (node, version) pairs are indexed: 4 bytes each. */
const maxPairs = 100_000_000;

interface OpenPeriod {
  from: number;
  since: Int32Array<ArrayBuffer>;
  /** Versions in the order in which they were received, for reverting after a torn disk. */
  order: number[];
  /** State hash id → how many versions were held then. */
  heldAtHash: Map<number, number>;
  torn: boolean;
  /** By actor: how many of its versions, in order of number, are already covered by the heads of `state` events. */
  compared: Int32Array;
}

export function buildHeld(trace: Trace, regions = buildRegions(trace)): HeldIndex {
  const nodes = trace.nodes.length;
  const versions = trace.versions.count;
  if (nodes * versions > maxPairs) return { periods: trace.nodes.map(() => []), complete: false };
  const builder = new HeldBuilder(trace, regions);
  if (versions > 0) for (let i = 0; i < trace.count; i++) builder.event(i);
  return { periods: builder.finish(), complete: true };
}

class HeldBuilder {
  readonly #trace: Trace;
  readonly #open: (OpenPeriod | undefined)[] = [];
  readonly #periods: HeldPeriod[][];
  readonly #regions: Regions;
  /** By actor: its versions, by number. */
  readonly #versionsOf: number[][];
  /** By node, by actor: the head that it last reported. */
  readonly #heads: (Int32Array | undefined)[] = [];

  constructor(trace: Trace, regions: Regions) {
    this.#trace = trace;
    this.#regions = regions;
    const { count, actor, number } = trace.versions;
    this.#versionsOf = trace.actors.map(() => []);
    for (let v = 0; v < count; v++) this.#versionsOf[actor[v] as number]?.push(v);
    for (const list of this.#versionsOf)
      list.sort((a, b) => (number[a] as number) - (number[b] as number));
    this.#periods = trace.nodes.map(() => []);
  }

  event(i: number): void {
    const trace = this.#trace;
    const kind = trace.kind[i] as number;
    const n = trace.node[i] as number;
    switch (kind) {
      case Kind.commit:
      case Kind.apply:
        this.#take(n, trace.ref[i] as number, i);
        break;
      case Kind.move:
        this.#keepOnly(n, i, (version) => !this.#isRegional(version));
        break;
      case Kind.state:
        this.#state(n, i);
        break;
      case Kind.crash:
        // A node that is rebuilt keeps the rows of its region (RG04).
        if (isRebuild(trace, i)) this.#keepOnly(n, i, (version) => this.#isRegional(version));
        else this.#crash(n, i, trace.label[i] as number);
        break;
      case Kind.snapshot:
        this.#snapshot(n, i);
        break;
      default:
    }
  }

  finish(): HeldPeriod[][] {
    for (const [n, period] of this.#open.entries())
      if (period !== undefined) this.#close(n, period, this.#trace.count);
    return this.#periods;
  }

  #period(n: number, from: number): OpenPeriod {
    return (this.#open[n] ??= {
      from,
      since: new Int32Array(this.#trace.versions.count).fill(-1),
      order: [],
      heldAtHash: new Map(),
      torn: false,
      compared: new Int32Array(this.#trace.actors.length),
    });
  }

  #close(n: number, period: OpenPeriod, to: number): void {
    this.#periods[n]?.push({ from: period.from, to, since: period.since });
    this.#open[n] = undefined;
  }

  #take(n: number, version: number, event: number): void {
    const period = this.#period(n, 0);
    const since = period.since[version] as number;
    if (since === -1) period.order.push(version);
    // Older traces do not mark waiting versions: a state already included this one, but it is
    // applied only now.
    else if (this.#trace.kind[since] !== Kind.state || this.#trace.kind[event] !== Kind.apply)
      return;
    period.since[version] = event;
  }

  #isRegional(version: number): boolean {
    return (this.#regions.ofActor[this.#trace.versions.actor[version] as number] as number) >= 0;
  }

  #keepOnly(n: number, event: number, stays: (version: number) => boolean): void {
    const period = this.#period(n, 0);
    this.#close(n, period, event);
    const next = this.#period(n, event);
    next.order = period.order.filter(stays);
    for (const version of next.order) next.since[version] = period.since[version] as number;
  }

  /** Applies a node's reported state: drops the versions lost with a torn disk, and adds those that came without an `apply`. */
  #state(n: number, event: number): void {
    const period = this.#period(n, 0);
    const hash = this.#trace.value[event] as number;
    const heads = this.#headsAt(n, event);
    const isWhole = pairSecond(this.#trace.aux[event] as number) === 0;
    if (period.torn) {
      period.torn = false;
      const { actor, number } = this.#trace.versions;
      const held = pairFirst(this.#trace.aux[event] as number);
      // With gaps the heads do not say which versions were lost, so assume the latest ones.
      const back = isWhole ? Infinity : (period.heldAtHash.get(hash) ?? held);
      period.order = period.order.filter((version, place) => {
        const head = heads[actor[version] as number] as number;
        const stays = place < back && (number[version] as number) <= head;
        if (!stays) period.since[version] = -1;
        return stays;
      });
    }
    if (isWhole && this.#trace.label[event] === 0) this.#takeUpTo(n, heads, event);
    if (!period.heldAtHash.has(hash)) period.heldAtHash.set(hash, period.order.length);
  }

  #headsAt(n: number, state: number): Int32Array {
    const { heads: changes, ref, actors } = this.#trace;
    const heads = (this.#heads[n] ??= new Int32Array(actors.length));
    const ordinal = ref[state] as number;
    const end = changes.offsets[ordinal + 1] as number;
    for (let i = changes.offsets[ordinal] as number; i < end; i++)
      heads[changes.actor[i] as number] = changes.version[i] as number;
    return heads;
  }

  #takeUpTo(n: number, heads: Int32Array, event: number): void {
    const { compared } = this.#period(n, 0);
    const { number } = this.#trace.versions;
    for (let actor = 0; actor < heads.length; actor++) {
      const versions = this.#versionsOf[actor] as number[];
      let at = compared[actor] as number;
      for (; at < versions.length; at++) {
        const version = versions[at] as number;
        if ((number[version] as number) > (heads[actor] as number)) break;
        this.#take(n, version, event);
      }
      compared[actor] = at;
    }
  }

  /** `disk` indexes `diskNames`: 0 kept, 1 torn, 2 lost. */
  #crash(n: number, event: number, disk: number): void {
    const period = this.#open[n];
    if (period === undefined || disk === 0) return;
    this.#close(n, period, event);
    const next = this.#period(n, event);
    if (disk === 2) return;
    next.since.set(period.since);
    next.order = [...period.order];
    next.heldAtHash = new Map(period.heldAtHash);
    next.torn = true;
  }

  #snapshot(n: number, event: number): void {
    // A real node does not report what the snapshot holds; its next state does.
    if (this.#trace.header.source === "live") this.#crash(n, event, 1);
    const { heads } = sideObject(this.#trace, this.#trace.ref[event] as number);
    if (!isObject(heads)) return;
    const { actors, versions } = this.#trace;
    for (let v = 0; v < versions.count; v++) {
      const head = heads[actors[versions.actor[v] as number]?.id ?? ""];
      const committed = versions.commit[v] as number;
      if (typeof head === "number" && (versions.number[v] as number) <= head && committed < event)
        this.#take(n, v, event);
    }
  }
}

/** By version id, the event from which node `n` holds it, as of `event`; null if it holds nothing. */
export function heldSince(held: HeldIndex, n: number, event: number): Int32Array | null {
  for (const period of held.periods[n] ?? [])
    if (period.from <= event && event < period.to) return period.since;
  return null;
}

export function holds(since: Int32Array | null, version: number, event: number): boolean {
  if (since === null) return false;
  const from = since[version] as number;
  return from >= 0 && from <= event;
}

/** The value in `lostAt` for a version that some node holds at the end. */
export const neverLost = 0x7fff_ffff;

/**
 * By version: the event at which its last copy was permanently lost, with a disk or with a node
 * that left.
 */
export function lostAt(trace: Trace, held: HeldIndex): Int32Array<ArrayBuffer> {
  const leftAt = new Int32Array(trace.nodes.length).fill(neverLost);
  for (let i = 0; i < trace.count; i++) {
    if (trace.kind[i] === Kind.leave) leftAt[trace.node[i] as number] = i;
    else if (trace.kind[i] === Kind.restart) leftAt[trace.node[i] as number] = neverLost;
  }
  const lost = new Int32Array(trace.versions.count).fill(held.complete ? 0 : neverLost);
  for (const [n, periods] of held.periods.entries())
    for (const { since, to } of periods) {
      const until = Math.min(to === trace.count ? neverLost : to, leftAt[n] as number);
      for (let v = 0; v < lost.length; v++)
        if ((since[v] as number) >= 0 && until > (lost[v] as number)) lost[v] = until;
    }
  return lost;
}
