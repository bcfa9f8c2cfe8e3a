/** Reads from a trace how its simulated run ended. The simulator has judged that, and the page only repeats it. */
import { isObject } from "../../core/base/is-object.ts";
import type { TraceResult } from "../../core/trace/trace-event.ts";
import { type Outcome, verdictOf } from "../../sim/measure/verdict.ts";
import { Kind } from "./kinds.ts";
import { statusesAt } from "./timeline.ts";
import { endTime, nodeName, sideObject, type Trace } from "./trace.ts";
import type { TraceIndex } from "./trace-index.ts";

/** Traces of earlier releases have no figures. */
export type RunEnd = Omit<TraceResult, "writes" | "convergedAfterMs"> & Partial<TraceResult>;

/** Null for real nodes, and where the trace has no end. */
export function outcomeOf(trace: Trace, index: TraceIndex): RunEnd | null {
  if (!trace.ended || trace.header.source === "live") return null;
  const { result, converged, hash } = sideObject(trace, trace.ref[trace.count - 1] as number);
  if (isObject(result) && typeof result["verdict"] === "string") return result as unknown as RunEnd;
  const violations = index.marks
    .filter(({ kind }) => kind === "violation")
    .map(({ event }) => ({
      check: String(sideObject(trace, trace.ref[event] as number)["check"]),
    }));
  const compared =
    trace.header.module === "protocol" ? { ownProtocol: true as const } : lastStates(trace, index);
  const outcome: Outcome = {
    converged: converged === true,
    convergedAfterMs: null,
    stateHash: typeof hash === "string" ? hash : "",
    violations,
    ...compared,
  };
  return {
    ...compared,
    verdict: verdictOf(outcome),
    ok: outcome.converged && violations.length === 0,
  };
}

/** An earlier release did not record the sides of a lasting partition, so the nodes are grouped by their last states. */
function lastStates(trace: Trace, { timeline }: TraceIndex): Pick<Outcome, "apart" | "stopped"> {
  const hashOf = new Map<number, number>();
  for (let i = 0; i < trace.count; i++)
    if (trace.kind[i] === Kind.state) hashOf.set(trace.node[i] as number, trace.value[i] as number);
  const statuses = statusesAt(timeline, trace.nodes.length, endTime(trace));
  const stopped = statuses.flatMap((status, n) => {
    if (status === "up" || status === "paused") return [];
    hashOf.delete(n);
    return [
      { name: nodeName(trace, n), why: status === "left" ? ("left" as const) : ("down" as const) },
    ];
  });
  const nodes = [...hashOf.keys()].sort((a, b) => a - b);
  const apart = [...Map.groupBy(nodes, (n) => hashOf.get(n)).values()].map((side) =>
    side.map((n) => nodeName(trace, n)),
  );
  return { ...(apart.length > 1 && { apart }), ...(stopped.length > 0 && { stopped }) };
}
