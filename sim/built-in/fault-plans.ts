/**
 * Draws the faults that tests and `patina sim` inject by default when they run a user's application. A plan describes one fault by
 * a few small numbers that fit any cluster, so that fast-check can shrink each number and the number of nodes independently.
 */
import type { Rng } from "../../core/base/rng.ts";
import { pick } from "../kernel/rng.ts";
import { isHostFaultKind, lasts, sicknesses } from "../scenario/host-faults.ts";
import type { CallFault, Fault, OfFile } from "../scenario/scenario.ts";

/** The kinds of fault with a fixed time that lose no acknowledged write. */
export const harmlessKinds = ["partition", "link", "pause", "crash", "clock"] as const;
export const programKinds = ["kill-program", "pause-program"] as const;
export const timedKinds = [
  ...harmlessKinds,
  "power-loss",
  "disk-loss",
  ...sicknesses,
  "idle-migration",
  ...programKinds,
] as const;

export type TimedKind = (typeof timedKinds)[number];

/** Faults start and end on a grid of this many steps, so that they often coincide, and shrinking has few values to try. */
export const steps = 30;
export const usualDurationMs = 3000;
/** Programs need several round trips for each piece of work, and the faults must still be there when they come to it. */
export const programDurationMs = 10_000;
export const usualLatenciesMs = [
  { min: 1, max: 5 },
  { min: 10, max: 40 },
  { min: 50, max: 200 },
];

/** Longer than a write waits for its peers (5 s). */
const beyondWaitMs = 7000;
/** Longer than a lock stays with a holder that is gone (twice 15 s). */
const beyondLeaseMs = 37_000;
/** Longer than `PatinaClient` repeats a request by itself. */
const beyondRetriesMs = 1000;
const jumpsMs = [5000, -5000, 3_600_000, -3_600_000];

function weighted<T>(...entries: readonly (readonly [weight: number, T])[]): T[] {
  return entries.flatMap(([weight, value]) => Array.from({ length: weight }, () => value));
}

/** The minimum durations from which a fault's is drawn. Most are 0, because a long fault makes the whole run long. */
export const leastLengthsMs = weighted([15, 0], [4, beyondWaitMs], [1, beyondLeaseMs]);

export interface TimedPlan {
  readonly kind: TimedKind;
  /** When the fault starts and how long it lasts, in `steps`. */
  readonly from: number;
  readonly length: number;
  readonly node: number;
  /** Selects details, such as the size of a partition or of a clock jump. It is less than four times the number of nodes. */
  readonly variant: number;
  /** The minimum duration of the fault: one of `leastLengthsMs`. */
  readonly leastMs: number;
}

export type Aim = Pick<CallFault, "on" | "action" | "forMs" | "op" | "holdsLock">;

/** The faults that can strike a client's call ("aims"). Each leads to an outcome that the API documents. The simplest come first. */
export const clientAims = weighted<Aim>(
  // A write's outcome is unknown, and it has committed.
  [1, { op: "execute", on: "answer", action: "drop", forMs: 0 }],
  [5, { op: "execute", on: "answer", action: "drop", forMs: beyondRetriesMs }],
  [2, { op: "execute", on: "answer", action: "crash", forMs: beyondRetriesMs }],
  // A write's outcome is unknown, and it has not committed.
  [2, { op: "execute", on: "request", action: "drop", forMs: beyondRetriesMs }],
  [1, { on: "request", action: "crash", forMs: beyondRetriesMs }],
  // Other calls fail too.
  [1, { op: "query", on: "answer", action: "drop", forMs: beyondRetriesMs }],
  [1, { on: "answer", action: "drop", forMs: beyondRetriesMs }],
  // What a client has read is stale when it acts.
  [1, { op: "query", on: "answer", action: "pause-program", forMs: beyondRetriesMs }],
  // A write stays on its node, and waits run out.
  [6, { op: "execute", on: "request", action: "isolate", forMs: beyondWaitMs }],
  // A client gives up on a call that has yet to run.
  [1, { op: "execute", on: "request", action: "delay", forMs: beyondWaitMs }],
  [1, { on: "request", action: "pause", forMs: beyondWaitMs }],
);

/** The faults of `clientAims`, plus the faults that concern only programs: their processes, live queries and locks. */
export const programAims = clientAims.concat(
  weighted<Aim>(
    [2, { op: "execute", on: "answer", action: "kill-program", forMs: 0 }],
    // A live query resumes, or begins again.
    [1, { on: "change", action: "drop", forMs: 0 }],
    [1, { on: "change", action: "crash", forMs: 0 }],
    // A lock is lost in the middle of the work.
    [
      3,
      { holdsLock: true, op: "query", on: "answer", action: "pause-program", forMs: beyondLeaseMs },
    ],
    [1, { holdsLock: true, on: "answer", action: "pause-program", forMs: beyondLeaseMs }],
    [1, { holdsLock: true, on: "request", action: "isolate", forMs: beyondLeaseMs }],
  ),
);

/** The step from which a fault waits for a matching call. Most wait from the start, since a program may do all its work at once. */
export const callStarts = weighted([20, 0], [1, 5], [1, 10], [1, 15], [1, 20]);
export const callSkips = weighted([12, 0], [2, 1], [1, 2], [1, 3]);
/** How many distinct calls a fault strikes. Striking each statement once reaches the rare statements, which programs get wrong. */
export const callTimes = weighted([1, 1], [4, 8]);

export interface CallPlan {
  readonly aim: Aim;
  /** `from` is the step at which the fault is armed, `skip` the matching calls that it lets pass, and `times` how many it strikes. */
  readonly from: number;
  readonly skip: number;
  readonly times: number;
}

export interface Plans {
  readonly timed: readonly TimedPlan[];
  readonly calls: readonly CallPlan[];
}

/** How many faults of each sort a run has at most, by default. */
export const maxPlans = { timed: 3, calls: 6 } as const;

export function drawCallPlans(rng: Rng, aims: readonly Aim[]): CallPlan[] {
  // The sum of two draws is seldom 0.
  const length = rng.below(maxPlans.calls / 2 + 1) + rng.below(maxPlans.calls / 2 + 1);
  return Array.from({ length }, () => ({
    aim: pick(rng, aims),
    from: pick(rng, callStarts),
    skip: pick(rng, callSkips),
    times: pick(rng, callTimes),
  }));
}

export function drawTimedPlans(rng: Rng, kinds: readonly TimedKind[], nodes: number): TimedPlan[] {
  return Array.from({ length: rng.below(maxPlans.timed + 1) }, () => ({
    kind: pick(rng, kinds),
    from: rng.below(steps),
    length: 1 + rng.below(steps),
    node: rng.below(nodes),
    variant: rng.below(4 * nodes),
    leastMs: pick(rng, leastLengthsMs),
  }));
}

/** The duration that has room for the longest fault. */
export function durationOf({ timed, calls }: Plans, leastMs: number): number {
  const lengthsMs = [...timed.map(leastMsOf), ...calls.map(({ aim }) => aim.forMs)];
  const longestMs = Math.max(0, ...lengthsMs.filter((ms) => ms >= beyondWaitMs));
  return Math.max(leastMs, usualDurationMs + longestMs);
}

function leastMsOf({ kind, leastMs }: TimedPlan): number {
  return kind === "clock" || !lasts(kind) ? 0 : leastMs;
}

/** @param spanMs the period within which the faults begin to wait for a matching call */
export function callFaultsOf(plans: readonly CallPlan[], spanMs: number): CallFault[] {
  return plans.map(({ aim, from, skip, times }) => ({
    kind: "call",
    atMs: Math.round((from * spanMs) / steps),
    ...aim,
    ...(skip > 0 && { skip }),
    ...(times > 1 && { distinct: true, times }),
  }));
}

/** A fault that does not fit into `durationMs` is cut short. */
export function timedFaultsOf(
  plans: readonly TimedPlan[],
  nodes: number,
  durationMs: number,
): OfFile<Fault>[] {
  const spans = plans.map((plan) => {
    const fitsMs = leastMsOf(plan) < durationMs ? leastMsOf(plan) : 0;
    const timeOf = (step: number): number =>
      Math.round((Math.min(step, steps) * (durationMs - fitsMs)) / steps);
    return { ...plan, atMs: timeOf(plan.from), untilMs: fitsMs + timeOf(plan.from + plan.length) };
  });
  /** Until when each node is paused or down. */
  const awayMs = new Map<number, number>();
  const sorted = spans.toSorted((a, b) => a.atMs - b.atMs);
  return sorted.flatMap(({ kind, atMs, untilMs, variant, ...plan }): OfFile<Fault>[] => {
    const node = plan.node % nodes;
    const round = Array.from({ length: nodes }, (_, i) => (node + i) % nodes);
    const [flavour, size] = [variant % 4, 1 + (Math.floor(variant / 4) % (nodes - 1))];
    if (isHostFaultKind(kind)) return [{ kind, atMs, node, ...(lasts(kind) && { untilMs }) }];
    if (kind === "clock") return [{ kind, atMs, untilMs, node, jumpMs: jumpsMs[flavour] }];
    if (kind === "partition") {
      const groups = [round.slice(0, size), round.slice(size)].map((g) => g.sort((a, b) => a - b));
      return nodes < 2 ? [] : [{ kind, atMs, untilMs, groups, oneway: flavour === 3 }];
    }
    if (kind === "link") {
      const slow = { latencyMs: { min: 300, max: 800 } };
      const trouble = [{ cut: true }, { loss: 0.5 }, slow, { cut: true }][flavour];
      return nodes < 2 ? [] : [{ kind, atMs, untilMs, from: node, to: round[size], ...trouble }];
    }
    if (atMs <= (awayMs.get(node) ?? -1)) return [];
    awayMs.set(node, untilMs);
    const disk = kind === "crash" ? "kept" : kind === "power-loss" ? "torn" : "lost";
    return [
      kind === "pause" ? { kind, atMs, node } : { kind: "crash", atMs, node, disk },
      { kind: kind === "pause" ? "resume" : "restart", atMs: untilMs, node },
    ];
  });
}
