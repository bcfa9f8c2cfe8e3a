/** Summarizes a run as episodes: which nodes were partitioned, how far the data diverged, and when it converged. */
import { behind } from "./convergence.ts";
import { countUpTo } from "./count-up-to.ts";
import { formatCount, formatDuration } from "./format.ts";
import { neverLost } from "./held.ts";
import { isMeantFor } from "./regions.ts";
import { isNetworkFault, statusesAt, statusText, type Timeline } from "./timeline.ts";
import { endTime, lastAt, nodeName, type Trace } from "./trace.ts";
import type { TraceIndex } from "./trace-index.ts";

/** An uninterrupted period in which the network had a fault or some node was down. */
export interface Episode {
  readonly from: number;
  /** Infinity if it lasted to the end. */
  readonly to: number;
  /** The faults in words, the longest first. */
  readonly faults: readonly string[];
  /** The node that was furthest behind; null if none ever was. */
  readonly peak: { readonly n: number; readonly versions: number; readonly t: number } | null;
  /** By when all nodes held every version written until `to`; Infinity for never, null if unknown or no node fell behind. */
  readonly metAt: number | null;
}

type Known = Pick<TraceIndex, "timeline" | "told" | "held" | "heldSteps" | "lostAt" | "regions">;

/** The limit on nodes × versions × episodes examined to find when the data converged. The longest episodes come first. */
const maxWork = 10_000_000;

export function buildStory(trace: Trace, index: Known): Episode[] {
  const times = disturbedTimes(trace, index.timeline);
  const affordable = index.held.complete
    ? maxWork / (trace.nodes.length * trace.versions.count)
    : 0;
  const longest = new Set(times.toSorted(longestFirst).slice(0, Math.ceil(affordable)));
  return times.map((time, i) => {
    const { from, to, faults } = time;
    const metAt = longest.has(time) && to < Infinity ? meeting(trace, index, to) : null;
    const next = times[i + 1]?.from ?? Infinity;
    const peak = peakOf(
      trace,
      index,
      from,
      Math.min(metAt ?? to, Math.max(next, to), endTime(trace)),
    );
    return { from, to, faults, peak, metAt: peak === null ? null : metAt };
  });
}

function disturbedTimes(
  trace: Trace,
  { bands, spans }: Timeline,
): Pick<Episode, "from" | "to" | "faults">[] {
  const all = [
    ...bands.filter(isNetworkFault),
    ...spans
      // A permanently lost node would turn the rest of the run into one episode.
      .filter(({ status, to }) => status !== "absent" && to < Infinity)
      .map((span) => ({ ...span, text: `${nodeName(trace, span.n)} ${statusText[span.status]}` })),
  ].sort((a, b) => a.from - b.from);
  const merged: { from: number; to: number; parts: typeof all }[] = [];
  for (const part of all) {
    const last = merged.at(-1);
    if (last === undefined || part.from > last.to)
      merged.push({ from: part.from, to: part.to, parts: [part] });
    else {
      last.to = Math.max(last.to, part.to);
      last.parts.push(part);
    }
  }
  return merged.map(({ from, to, parts }) => ({
    from,
    to,
    faults: [...new Set(parts.sort(longestFirst).map(({ text }) => text))],
  }));
}

export function longestFirst(
  a: { from: number; to: number },
  b: { from: number; to: number },
): number {
  return b.to - b.from - (a.to - a.from) || a.from - b.from;
}

/** Finds the largest lag. A node's lag shrinks only at its own `HeldSteps`, so it peaks just before one of them, or at the end. */
function peakOf(
  trace: Trace,
  { heldSteps: steps, timeline, told }: Known,
  from: number,
  to: number,
): Episode["peak"] {
  const [first, last] = [lastAt(trace, from), lastAt(trace, to)];
  const statuses = statusesAt(timeline, trace.nodes.length, to);
  let peak: Episode["peak"] = null;
  for (const { n, known } of trace.nodes) {
    if (!known || told[n] !== 1 || statuses[n] === "absent") continue;
    const look = (event: number, t: number): void => {
      const versions = behind(steps, n, event);
      if (versions > (peak?.versions ?? 0)) peak = { n, versions, t };
    };
    const own = steps.event.subarray(steps.start[n], steps.start[n + 1]);
    // Before its first step nothing is known of what a real node holds.
    const start = Math.max(steps.live ? 1 : 0, countUpTo(own, first));
    for (const event of own.subarray(start, countUpTo(own, last)))
      look(event - 1, trace.t[event] as number);
    if (statuses[n] === "up") look(last, to);
  }
  return peak;
}

/** When all running nodes held every version written until `to`; Infinity if they never did. */
function meeting(
  trace: Trace,
  { held, lostAt, regions, told, timeline }: Known,
  to: number,
): number {
  const healed = lastAt(trace, to);
  const atEnd = statusesAt(timeline, trace.nodes.length, endTime(trace));
  const then = statusesAt(timeline, trace.nodes.length, to);
  const written = [...trace.versions.commit.entries()]
    .filter(([v, commit]) => commit >= 0 && commit <= healed && lostAt[v] === neverLost)
    .map(([v]) => v);
  let met = to;
  for (const { n, known } of trace.nodes) {
    if (!known || told[n] !== 1 || then[n] !== "up") continue;
    // A node that moves away never gets what it lacked of its former region.
    const due = written.filter((v) =>
      [healed, trace.count - 1].every((event) => isMeantFor(trace, regions, v, n, event)),
    );
    if (due.length === 0) continue;
    const period = held.periods[n]?.find(
      (one) => one.to > healed && due.every((v) => (one.since[v] as number) >= 0),
    );
    if (period !== undefined) {
      const event = due.reduce((latest, v) => Math.max(latest, period.since[v] as number), 0);
      met = Math.max(met, trace.t[event] as number);
    } else if (atEnd[n] === "up") return Infinity;
  }
  return met;
}

/** "was up to 1,203 versions behind". It is shown wherever the cursor is, so it must not read as the present state. */
export function peakText(versions: number): string {
  return `was up to ${formatCount(versions)} version${versions === 1 ? "" : "s"} behind`;
}

/** Null if the episode has no convergence time to report. */
export function meetingText({ to, metAt }: Episode): string | null {
  if (metAt === null) return null;
  if (metAt === Infinity) return "not caught up by the end";
  return metAt === to ? "caught up by then" : `caught up within ${formatDuration(metAt - to)}`;
}

/** Orders nodes so that the sides of the longest partition lie together, and within them those of the next. */
export function bySide(nodes: readonly number[], { bands }: Timeline): number[] {
  const cuts = bands
    .filter(({ groups }) => groups.length > 0)
    .sort(longestFirst)
    .slice(0, 8)
    .map(
      ({ groups }) =>
        new Map(groups.flatMap((group, side) => group.map((n) => [n, side] as const))),
    );
  return nodes.toSorted((a, b) => {
    for (const sides of cuts) {
      // Nodes that keep all their links come last.
      const apart = (sides.get(a) ?? nodes.length) - (sides.get(b) ?? nodes.length);
      if (apart !== 0) return apart;
    }
    return 0;
  });
}
