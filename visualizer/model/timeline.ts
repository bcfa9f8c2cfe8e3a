/**
 * Finds the intervals of a trace in which something is amiss: active faults, and nodes that are down, paused, gone or not yet
 * joined.
 */
import { isObject } from "../../core/base/is-object.ts";
import { diskNames, Kind } from "./kinds.ts";
import { heldDownSpans, seenCuts } from "./witnesses.ts";
import { formatDuration, formatPercent } from "./format.ts";
import { hostFaultText, sicknessOf } from "./words/fault-words.ts";
import { nodeName, sideObject, type Trace } from "./trace.ts";

/**
 * `down` and `suspect` are other nodes' view of a node that reports nothing itself, which is all that a live trace knows about it.
 */
export type NodeStatus = "crashed" | "paused" | "left" | "removed" | "absent" | "down" | "suspect";

export const statusText: Readonly<Record<NodeStatus | "up", string>> = {
  up: "running",
  crashed: "crashed",
  paused: "paused",
  left: "left",
  removed: "removed from the cluster",
  absent: "not there yet",
  down: "considered down",
  suspect: "suspected",
};

/** Node `n` is not running normally in [from, to) microseconds; `to` is Infinity if it never did again. */
export interface NodeSpan {
  readonly n: number;
  readonly status: NodeStatus;
  readonly from: number;
  readonly to: number;
  /** What the crash did to the disk: "kept", "torn" or "lost"; empty for the others. */
  readonly disk: string;
}

/** A fault in force in [from, to) microseconds; `to` is Infinity if it was never lifted. */
export interface FaultBand {
  readonly id: string;
  readonly kind: string;
  readonly from: number;
  readonly to: number;
  readonly event: number;
  /** Groups of a partition; empty otherwise. */
  readonly groups: readonly (readonly number[])[];
  readonly oneway: boolean;
  /** The nodes it is about, for faults of one or two. */
  readonly nodes: readonly number[];
  readonly text: string;
  /** A description such as "disk full" if the fault makes its node sick (running, but working badly); otherwise null. */
  readonly sickness: string | null;
}

/**
 * Whether the fault affects the network between nodes. Other faults affect one node and are shown
 * on it.
 */
export function isNetworkFault({ kind }: FaultBand): boolean {
  return kind === "partition" || kind === "link";
}

/** Whether a fault tints the lanes of its nodes. Those that stop or start a node are drawn as spans instead. */
export function isOnLanes({ nodes, kind }: FaultBand): boolean {
  return nodes.length > 0 && !["crash", "pause", "leave", "join", "restart"].includes(kind);
}

export interface Timeline {
  readonly spans: readonly NodeSpan[];
  readonly bands: readonly FaultBand[];
}

export function buildTimeline(trace: Trace): Timeline {
  const spans: NodeSpan[] = [];
  const bands: FaultBand[] = [];
  const openSpan = new Map<number, { status: NodeStatus; from: number; disk: string }>();
  const openBand = new Map<string, FaultBand>();

  const close = (n: number, to: number): void => {
    const span = openSpan.get(n);
    if (span !== undefined && to > span.from) spans.push({ n, to, ...span });
    openSpan.delete(n);
  };
  const open = (n: number, status: NodeStatus, from: number, disk = ""): void => {
    close(n, from);
    openSpan.set(n, { status, from, disk });
  };

  for (let i = 0; i < trace.count; i++) {
    const kind = trace.kind[i] as number;
    if (kind < Kind.fault || kind > Kind.join) continue;
    const t = trace.t[i] as number;
    const n = trace.node[i] as number;
    switch (kind) {
      case Kind.fault: {
        const band = readFault(trace, i);
        openBand.set(band.id, { ...band, to: Infinity });
        break;
      }
      case Kind.lift: {
        const id = faultId(sideObject(trace, trace.ref[i] as number)["id"]);
        const band = openBand.get(id);
        if (band !== undefined) bands.push({ ...band, to: t });
        openBand.delete(id);
        break;
      }
      case Kind.crash:
        open(n, "crashed", t, diskNames[trace.label[i] as number]);
        break;
      case Kind.pause:
        open(n, "paused", t);
        break;
      case Kind.leave:
        open(n, sideObject(trace, trace.ref[i] as number)["removed"] ? "removed" : "left", t);
        break;
      case Kind.join:
        spans.push({ n, status: "absent", from: 0, to: t, disk: "" });
        break;
      default:
        close(n, t);
    }
  }
  for (const n of openSpan.keys()) close(n, Infinity);
  if (trace.header.source === "live") {
    spans.push(...heldDownSpans(trace));
    for (const cut of seenCuts(trace)) {
      const band = { id: "", kind: "partition", oneway: false, nodes: [], sickness: null, ...cut };
      bands.push({ ...band, text: `${faultText(trace, band, {})}, as the nodes see it` });
    }
  }
  bands.push(...openBand.values());
  bands.sort((a, b) => a.from - b.from || a.event - b.event);
  spans.sort((a, b) => a.n - b.n || a.from - b.from);
  return { spans, bands };
}

/** The node's status at `t`; "up" when nothing is wrong with it. */
export function statusAt(timeline: Timeline, n: number, t: number): NodeStatus | "up" {
  for (const span of timeline.spans)
    if (span.n === n && span.from <= t && t < span.to) return span.status;
  return "up";
}

/** Status of every node at `t`, by number. */
export function statusesAt(timeline: Timeline, nodes: number, t: number): (NodeStatus | "up")[] {
  const statuses: (NodeStatus | "up")[] = Array.from({ length: nodes }, () => "up");
  for (const span of timeline.spans)
    if (span.from <= t && t < span.to && span.n < nodes) statuses[span.n] = span.status;
  return statuses;
}

export function bandsAt(timeline: Timeline, t: number): FaultBand[] {
  return timeline.bands.filter((band) => band.from <= t && t < band.to);
}

/** "disk full, writer hung"; empty if the node is healthy at `t`, or does not run. */
export function sicknessAt(timeline: Timeline, n: number, t: number): string {
  const bands = timeline.bands.filter(
    ({ sickness, nodes, from, to }) => sickness !== null && nodes[0] === n && from <= t && t < to,
  );
  if (bands.length === 0 || statusAt(timeline, n, t) !== "up") return "";
  return bands.map(({ sickness }) => sickness).join(", ");
}

/** "running", "crashed", or "running, but sick: disk full". */
export function conditionText(timeline: Timeline, n: number, t: number): string {
  const sickness = sicknessAt(timeline, n, t);
  return sickness === "" ? statusText[statusAt(timeline, n, t)] : `running, but sick: ${sickness}`;
}

/** "n3 is sick: disk full", for each node that is sick at `t`. */
export function sickLines(trace: Trace, timeline: Timeline, t: number): string[] {
  const nodes = bandsAt(timeline, t).flatMap((band) => (band.sickness === null ? [] : band.nodes));
  return [...new Set(nodes)].flatMap((n) => {
    const sickness = sicknessAt(timeline, n, t);
    return sickness === "" ? [] : [`${nodeName(trace, n)} is sick: ${sickness}`];
  });
}

function readFault(trace: Trace, event: number): FaultBand {
  const object = sideObject(trace, trace.ref[event] as number);
  const fault = isObject(object["fault"]) ? object["fault"] : {};
  const kind = typeof fault["kind"] === "string" ? fault["kind"] : "fault";
  const groups = readGroups(fault["groups"]);
  const nodes = ["node", "from", "to"]
    .map((key) => fault[key])
    .filter((n) => typeof n === "number");
  const from = trace.t[event] as number;
  const oneway = fault["oneway"] === true;
  const band = { id: faultId(object["id"]), kind, from, to: from, event, groups, oneway, nodes };
  const text = orderText(trace, fault) ?? plainText(trace, fault) ?? faultText(trace, band, fault);
  return { ...band, text, sickness: sicknessOf(fault) };
}

/** Describes a fault of a host in plain words; null for the faults whose names say enough. */
export function plainText(trace: Trace, fault: Readonly<Record<string, unknown>>): string | null {
  const { node } = fault;
  return typeof node === "number" ? hostFaultText(fault, nodeName(trace, node)) : null;
}

function faultId(id: unknown): string {
  return typeof id === "string" || typeof id === "number" ? String(id) : "";
}

function readGroups(groups: unknown): number[][] {
  if (!Array.isArray(groups)) return [];
  return groups
    .filter((group) => Array.isArray(group))
    .map((group) => group.filter((n) => typeof n === "number") as number[]);
}

/**
 * Scenarios express operator commands as faults. @returns a description of the command; null for a
 * real fault
 */
export function orderText(
  trace: Trace,
  { kind, node, region }: Readonly<Record<string, unknown>>,
): string | null {
  if (typeof node !== "number") return null;
  const name = nodeName(trace, node);
  if (kind === "move") return `${name} is told to move to region ${String(region)}`;
  if (kind === "alter") return `an operator has changed the schema on ${name}`;
  return kind === "canary" ? `an operator has set a canary on ${name}` : null;
}

/** A fault in a few words: "partition: n0 n1 | n2 n3 n4". */
function faultText(
  trace: Trace,
  { kind, groups, oneway, nodes }: Pick<FaultBand, "kind" | "groups" | "oneway" | "nodes">,
  fault: Readonly<Record<string, unknown>>,
): string {
  const names = (list: readonly number[]): string => {
    const shown = list.slice(0, 8).map((n) => nodeName(trace, n));
    return shown.join(" ") + (list.length > shown.length ? ` +${list.length - shown.length}` : "");
  };
  if (groups.length > 0)
    return `${kind}: ${groups.map((group) => names(group)).join(oneway ? " → " : " | ")}`;
  if (kind === "link") {
    const what = ["cut", "loss", "latencyMs"]
      .filter(
        (key) =>
          fault[key] !== undefined &&
          fault[key] !== false &&
          fault[key] !== null &&
          fault[key] !== 0,
      )
      .map((key) => linkTrouble(key, fault[key]));
    return `link ${nodes.map((n) => nodeName(trace, n)).join(" → ")}: ${what.join(", ")}`;
  }
  const details = ["disk", "jumpMs", "factor"]
    .filter((key) => fault[key] !== undefined)
    .map((key) => `${key} ${String(fault[key])}`);
  return [kind, names(nodes), ...details].filter((part) => part !== "").join(" ");
}

function linkTrouble(key: string, value: unknown): string {
  if (key === "cut") return "cut";
  if (key === "loss") return `loss ${formatPercent(Number(value))} %`;
  return typeof value === "number"
    ? `latency ${formatDuration(value * 1000)}`
    : `latency ${JSON.stringify(value)} ms`;
}
