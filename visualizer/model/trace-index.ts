/** The indexes over a trace that the views use. They are built once, in the worker that reads the trace. */
import {
  type AgreementSteps,
  buildAgreement,
  buildHeldSteps,
  type HeldSteps,
} from "./convergence.ts";
import { buildHeld, type HeldIndex, lostAt } from "./held.ts";
import { IntList } from "./grow.ts";
import { Kind } from "./kinds.ts";
import { raiseLengths } from "./generations.ts";
import { knownFromStart } from "./members.ts";
import { buildMarks, type Mark } from "./marks.ts";
import { findMilestones, isRebuild, type Milestone } from "./milestones.ts";
import { buildModuleEvents, type ModuleEvents } from "./module-events.ts";
import { buildRegions, type Regions } from "./regions.ts";
import { endsFailureReports } from "./silences.ts";
import { buildStory, type Episode } from "./story.ts";
import { tellers } from "./tellers.ts";
import { buildTimeline, type Timeline } from "./timeline.ts";
import { endTime, type Trace } from "./trace.ts";
import { buildTraffic, type Traffic } from "./traffic.ts";
import { buildWaits, type Waits } from "./waits.ts";

/** The number of events in one block of `earliestSend`. */
export const blockEvents = 1024;

export interface TraceIndex {
  /** Events by node: those of node n are `event[start[n]]` to `event[start[n + 1]]`, ascending. */
  readonly byNode: {
    readonly start: Int32Array<ArrayBuffer>;
    readonly event: Int32Array<ArrayBuffer>;
  };
  /** `member` and `restart` events, ascending. */
  readonly memberEvents: Int32Array<ArrayBuffer>;
  /** Events that begin or end failure reports (that a member is silent), ascending. */
  readonly silenceEvents: Int32Array<ArrayBuffer>;
  /** By node: 1 if the run starts with all nodes knowing each other, and this node is among them (`knownFromStart`). */
  readonly known: Uint8Array<ArrayBuffer>;
  /** By block of events: the earliest send among the messages that end in it, Infinity for none. */
  readonly earliestSend: Float64Array<ArrayBuffer>;
  /** Events drawn on a node's lane, ascending: commits, applies, buffered parts, members, failure reports and calls. */
  readonly markEvents: Int32Array<ArrayBuffer>;
  /** Node starts and stops, and violations, ascending. They are few, and are always drawn. */
  readonly startAndStopEvents: Int32Array<ArrayBuffer>;
  /** The sends whose message was neither received nor dropped. */
  readonly unfinished: Int32Array<ArrayBuffer>;
  readonly timeline: Timeline;
  /** By node: 1 if its data is in the trace. */
  readonly told: Uint8Array<ArrayBuffer>;
  readonly held: HeldIndex;
  readonly waits: Waits;
  /** By version: the event at which it was permanently lost, or `neverLost`. */
  readonly lostAt: Int32Array<ArrayBuffer>;
  readonly regions: Regions;
  /** Rare events such as schema changes and purges, ascending. */
  readonly milestones: readonly Milestone[];
  readonly heldSteps: HeldSteps;
  readonly agreement: AgreementSteps;
  readonly marks: readonly Mark[];
  readonly story: readonly Episode[];
  readonly module: ModuleEvents;
  /** The traffic of the entire run, for the minimap. */
  readonly traffic: Traffic;
}

const minimapBins = 1024;

export function buildIndex(trace: Trace): TraceIndex {
  const timeline = buildTimeline(trace);
  const regions = buildRegions(trace);
  const held = buildHeld(trace, regions);
  const lost = lostAt(trace, held);
  const milestones = findMilestones(trace);
  raiseLengths(trace, held);
  const told = tellers(trace);
  const agreement = buildAgreement(trace, timeline, told);
  const heldSteps = buildHeldSteps(trace, lost, regions);
  return {
    byNode: buildByNode(trace),
    ...buildMessages(trace),
    timeline,
    known: knownFromStart(trace),
    told,
    held,
    waits: buildWaits(trace, held),
    lostAt: lost,
    regions,
    milestones,
    heldSteps,
    story: buildStory(trace, { timeline, told, held, heldSteps, lostAt: lost, regions }),
    module: buildModuleEvents(trace),
    agreement,
    marks: buildMarks(trace, timeline, agreement, heldSteps, milestones),
    traffic: buildTraffic(trace, 0, Math.max(1, endTime(trace)), minimapBins),
  };
}

function buildByNode(trace: Trace): TraceIndex["byNode"] {
  const nodes = trace.nodes.length;
  const start = new Int32Array(nodes + 1);
  let total = 0;
  for (let i = 0; i < trace.count; i++) {
    const n = trace.node[i] as number;
    if (n < 0) continue;
    start[n + 1] = (start[n + 1] as number) + 1;
    total++;
  }
  for (let n = 0; n < nodes; n++) start[n + 1] = (start[n + 1] as number) + (start[n] as number);
  const next = start.slice();
  const event = new Int32Array(total);
  for (let i = 0; i < trace.count; i++) {
    const n = trace.node[i] as number;
    if (n < 0) continue;
    const at = next[n] as number;
    next[n] = at + 1;
    event[at] = i;
  }
  return { start, event };
}

function buildMessages(
  trace: Trace,
): Pick<
  TraceIndex,
  | "memberEvents"
  | "silenceEvents"
  | "markEvents"
  | "startAndStopEvents"
  | "earliestSend"
  | "unfinished"
> {
  const memberEvents = new IntList();
  const silenceEvents = new IntList();
  const markEvents = new IntList();
  const startAndStopEvents = new IntList();
  const unfinished = new IntList();
  const earliestSend = new Float64Array(Math.ceil(trace.count / blockEvents)).fill(Infinity);
  for (let i = 0; i < trace.count; i++) {
    const kind = trace.kind[i] as number;
    const isStartOrStop = kind >= Kind.crash && kind <= Kind.join && !isRebuild(trace, i);
    if (isStartOrStop || kind === Kind.violation) startAndStopEvents.push(i);
    if (kind === Kind.silent || kind === Kind.cleared || endsFailureReports(kind))
      silenceEvents.push(i);
    if (isMark(kind)) markEvents.push(i);
    switch (kind) {
      case Kind.member:
      case Kind.restart:
        memberEvents.push(i);
        break;
      case Kind.send:
        if (trace.ref[i] === -1) unfinished.push(i);
        break;
      case Kind.recv:
      case Kind.drop: {
        const send = trace.ref[i] as number;
        const sent = trace.t[send < 0 ? i : send] as number;
        const block = Math.floor(i / blockEvents);
        if (sent < (earliestSend[block] as number)) earliestSend[block] = sent;
        break;
      }
      default:
    }
  }
  return {
    memberEvents: memberEvents.toArray(),
    silenceEvents: silenceEvents.toArray(),
    markEvents: markEvents.toArray(),
    startAndStopEvents: startAndStopEvents.toArray(),
    earliestSend,
    unfinished: unfinished.toArray(),
  };
}

function isMark(kind: number): boolean {
  return (
    kind === Kind.commit ||
    kind === Kind.apply ||
    kind === Kind.buffer ||
    kind === Kind.member ||
    kind === Kind.silent ||
    kind === Kind.cleared ||
    kind === Kind.log ||
    kind === Kind.exit ||
    (kind >= Kind.call && kind <= Kind.fail)
  );
}

/** A node's own events, ascending. */
export function eventsOf(index: TraceIndex, n: number): Int32Array<ArrayBuffer> {
  return index.byNode.event.subarray(index.byNode.start[n] ?? 0, index.byNode.start[n + 1] ?? 0);
}
