/** Computes from a trace how far the nodes differ over time: how many distinct states exist, and how many versions each lacks. */
import { countUpTo } from "./count-up-to.ts";
import { IntList } from "./grow.ts";
import { neverLost } from "./held.ts";
import { diskNames, Kind } from "./kinds.ts";
import { isRebuild } from "./milestones.ts";
import { regionAt, type Regions } from "./regions.ts";
import { statusesAt, type Timeline } from "./timeline.ts";
import { pairFirst, sideObject, type Trace } from "./trace.ts";

/** A step function of time: entry i of each array holds from `t[i]` until `t[i + 1]`. */
export interface AgreementSteps {
  readonly t: Float64Array<ArrayBuffer>;
  /** Running nodes. */
  readonly live: Int32Array<ArrayBuffer>;
  /** Running nodes whose state is the final one. */
  readonly final: Int32Array<ArrayBuffer>;
  /** Different states among running nodes. */
  readonly distinct: Int32Array<ArrayBuffer>;
}

/** A version is due (expected on nodes) from its commit until its last copy is lost. Both lists are of events, ascending. */
interface DueVersions {
  readonly committed: Int32Array<ArrayBuffer>;
  readonly lost: Int32Array<ArrayBuffer>;
}

/** Node n holds `held[i]` versions from event `event[i]` on, for each i from `start[n]` up to but excluding `start[n + 1]`. */
export interface HeldSteps {
  readonly start: Int32Array<ArrayBuffer>;
  readonly event: Int32Array<ArrayBuffer>;
  readonly held: Int32Array<ArrayBuffer>;
  /** How many of those versions are regional. */
  readonly regional: Int32Array<ArrayBuffer>;
  /** Commit events, ascending. */
  readonly committed: Int32Array<ArrayBuffer>;
  /** The versions that every node should hold, and those of each region. */
  readonly shared: DueVersions;
  readonly ofRegion: readonly DueVersions[];
  readonly regions: Regions;
  /** The trace began mid-run, so earlier writes are known only from what other nodes hold. */
  readonly live: boolean;
}

/** Counts the running nodes and their distinct states over time. @param told by node, 1 if its data is in the trace */
export function buildAgreement(trace: Trace, timeline: Timeline, told: Uint8Array): AgreementSteps {
  const nodes = trace.nodes.length;
  const finalHash = findFinalHash(trace, timeline);
  const hashOf = new Int32Array(nodes).fill(-1);
  const live = new Uint8Array(nodes);
  const counts = new Int32Array(trace.hashes.length);
  const steps = {
    t: [] as number[],
    live: new IntList(),
    final: new IntList(),
    distinct: new IntList(),
  };
  let running = 0;
  let distinct = 0;

  const count = (hash: number, by: 1 | -1): void => {
    if (hash < 0) return;
    const before = counts[hash] as number;
    counts[hash] = before + by;
    if (before === 0) distinct++;
    if (before + by === 0) distinct--;
  };
  const setLive = (n: number, alive: 0 | 1): void => {
    if (n < 0 || live[n] === alive || told[n] !== 1) return;
    live[n] = alive;
    running += alive === 1 ? 1 : -1;
    count(hashOf[n] as number, alive === 1 ? 1 : -1);
  };
  const note = (t: number): void => {
    const last = steps.t.length - 1;
    const final = finalHash < 0 ? 0 : (counts[finalHash] as number);
    const same =
      last >= 0 &&
      steps.live.at(last) === running &&
      steps.final.at(last) === final &&
      steps.distinct.at(last) === distinct;
    if (same) return;
    if (last >= 0 && steps.t[last] === t) {
      steps.live.set(last, running);
      steps.final.set(last, final);
      steps.distinct.set(last, distinct);
      return;
    }
    steps.t.push(t);
    steps.live.push(running);
    steps.final.push(final);
    steps.distinct.push(distinct);
  };

  for (const [n, status] of statusesAt(timeline, nodes, 0).entries())
    setLive(n, status === "absent" || trace.nodes[n]?.known !== true ? 0 : 1);
  for (let i = 0; i < trace.count; i++) {
    const kind = trace.kind[i] as number;
    if (kind < Kind.state || kind > Kind.join) continue;
    const n = trace.node[i] as number;
    if (kind === Kind.state) {
      if (live[n] === 1) count(hashOf[n] as number, -1);
      hashOf[n] = trace.value[i] as number;
      if (live[n] === 1) count(hashOf[n] as number, 1);
    } else if (kind === Kind.crash || kind === Kind.leave) setLive(n, 0);
    else if (kind === Kind.restart || kind === Kind.join) setLive(n, 1);
    else continue;
    note(trace.t[i] as number);
  }
  return {
    t: Float64Array.from(steps.t),
    live: steps.live.toArray(),
    final: steps.final.toArray(),
    distinct: steps.distinct.toArray(),
  };
}

/** The hash of the `end` event; without one, the commonest last state of the running nodes. */
function findFinalHash(trace: Trace, timeline: Timeline): number {
  if (trace.ended) {
    const end = sideObject(trace, trace.ref[trace.count - 1] as number);
    const id = trace.hashes.indexOf(String(end["hash"]));
    if (id >= 0) return id;
  }
  const nodes = trace.nodes.length;
  const last = new Int32Array(nodes).fill(-1);
  for (let i = 0; i < trace.count; i++)
    if (trace.kind[i] === Kind.state) last[trace.node[i] as number] = trace.value[i] as number;
  const tally = new Map<number, number>();
  const end = trace.count === 0 ? 0 : (trace.t[trace.count - 1] as number);
  for (const [n, status] of statusesAt(timeline, nodes, end).entries()) {
    const hash = last[n] as number;
    if (status === "up" && hash >= 0) tally.set(hash, (tally.get(hash) ?? 0) + 1);
  }
  let best = -1;
  for (const [hash, times] of tally) if (best < 0 || times > (tally.get(best) ?? 0)) best = hash;
  return best;
}

const changesHeld: readonly number[] = [Kind.commit, Kind.apply, Kind.state, Kind.move];

/** Whether the event is a crash that loses the disk. A rebuild is traced as one, but the node is never without its data. */
function losesDisk(trace: Trace, i: number): boolean {
  const isLost = trace.kind[i] === Kind.crash && diskNames[trace.label[i] as number] === "lost";
  return isLost && !isRebuild(trace, i);
}

/** Counts each node's versions over time. @param lost by version, the event at which its last copy was lost (`lostAt`) */
export function buildHeldSteps(trace: Trace, lost: Int32Array, regions: Regions): HeldSteps {
  const nodes = trace.nodes.length;
  const start = new Int32Array(nodes + 1);
  const counted = (i: number): boolean =>
    changesHeld.includes(trace.kind[i] as number) || losesDisk(trace, i);
  for (let i = 0; i < trace.count; i++)
    if (counted(i)) {
      const next = (trace.node[i] as number) + 1;
      start[next] = (start[next] as number) + 1;
    }
  for (let n = 0; n < nodes; n++) start[n + 1] = (start[n + 1] as number) + (start[n] as number);

  const total = start[nodes] as number;
  const event = new Int32Array(total);
  const count = new Int32Array(total);
  const now = new Int32Array(nodes);
  const next = start.slice();
  const committed = new IntList();
  const regional = new Int32Array(total);
  const tally = new RegionalTally(trace, regions);
  for (let i = 0; i < trace.count; i++) {
    const kind = trace.kind[i] as number;
    if (!counted(i)) continue;
    const n = trace.node[i] as number;
    if (kind === Kind.state) now[n] = pairFirst(trace.aux[i] as number);
    else if (kind === Kind.crash) now[n] = 0;
    else now[n] = (now[n] as number) + (kind === Kind.move ? -tally.of(n) : 1);
    tally.take(i);
    const at = next[n] as number;
    next[n] = at + 1;
    event[at] = i;
    count[at] = now[n] as number;
    regional[at] = tally.of(n);
    if (kind === Kind.commit) committed.push(i);
  }
  const commits = committed.toArray();
  const dueIn = (region: number): DueVersions => {
    const own = commits.filter((i) => regions.ofActor[trace.peer[i] as number] === region);
    const losses = own.map((i) => Math.max(i, lost[trace.ref[i] as number] as number));
    return { committed: own, lost: losses.filter((i) => i !== neverLost).sort() };
  };
  return {
    start,
    event,
    held: count,
    regional,
    committed: commits,
    shared: dueIn(-1),
    ofRegion: regions.names.map((_, region) => dueIn(region)),
    regions,
    live: trace.header.source === "live",
  };
}

/** Counts the versions of regional tables that each node holds. */
class RegionalTally {
  readonly #trace: Trace;
  readonly #regions: Regions;
  readonly #counts: Int32Array;
  /** By node: the heads of regional actors that it last reported. */
  readonly #heads: Map<number, number>[] = [];

  constructor(trace: Trace, regions: Regions) {
    this.#trace = trace;
    this.#regions = regions;
    this.#counts = new Int32Array(trace.nodes.length);
  }

  of(n: number): number {
    return this.#counts[n] as number;
  }

  /** @param i a commit, an apply, a state, a move or the loss of a disk */
  take(i: number): void {
    const { kind, node, peer, ref, heads: changes } = this.#trace;
    const { ofActor } = this.#regions;
    const n = node[i] as number;
    if (kind[i] === Kind.move || kind[i] === Kind.crash) this.#counts[n] = 0;
    else if (kind[i] === Kind.state) {
      const heads = (this.#heads[n] ??= new Map());
      const end = changes.offsets[(ref[i] as number) + 1] as number;
      for (let at = changes.offsets[ref[i] as number] as number; at < end; at++) {
        const actor = changes.actor[at] as number;
        if (ofActor[actor] !== -1) heads.set(actor, changes.version[at] as number);
      }
      this.#counts[n] = [...heads.values()].reduce((sum, head) => sum + head, 0);
    } else if (ofActor[peer[i] as number] !== -1) this.#counts[n] = this.of(n) + 1;
  }
}

/** Versions that node `n` held just after `event`. */
export function heldCount(steps: HeldSteps, n: number, event: number): number {
  return countAt(steps, steps.held, n, event);
}

function countAt(steps: HeldSteps, counts: Int32Array, n: number, event: number): number {
  const from = steps.start[n] ?? 0;
  const place = countUpTo(steps.event, event, from, steps.start[n + 1] ?? from);
  return place === 0 ? 0 : (counts[from + place - 1] as number);
}

/**
 * Versions written by then that node `n` did not hold just after `event`; those of other regions do
 * not count. In a live trace: how many more versions another node held.
 */
export function behind(steps: HeldSteps, n: number, event: number): number {
  const region = regionAt(steps.regions, n, event);
  if (steps.live) {
    if (steps.start[n] === steps.start[n + 1]) return 0;
    let [shared, own] = [0, 0];
    for (let other = 0; other + 1 < steps.start.length; other++) {
      const regional = countAt(steps, steps.regional, other, event);
      shared = Math.max(shared, heldCount(steps, other, event) - regional);
      if (regionAt(steps.regions, other, event) === region) own = Math.max(own, regional);
    }
    return shared + own - heldCount(steps, n, event);
  }
  const own = steps.ofRegion[region];
  const due = countDue(steps.shared, event) + (own === undefined ? 0 : countDue(own, event));
  return Math.max(0, due - heldCount(steps, n, event));
}

function countDue({ committed, lost }: DueVersions, event: number): number {
  return countUpTo(committed, event) - countUpTo(lost, event);
}

/** The step in force at `t`, −1 before the first. */
export function stepAt(steps: AgreementSteps, t: number): number {
  return countUpTo(steps.t, t) - 1;
}
