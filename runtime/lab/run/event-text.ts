/** The setting and the events of a run in words. */
import type { TraceEvent } from "../../../core/trace/trace-event.ts";
import type { Fault, Scenario } from "../../../sim/scenario/scenario.ts";

const maxCharacters = 200;

export function settingOf({ nodes, network: { latencyMs, loss, duplicate } }: Scenario): string {
  return [
    `${nodes.length} ${nodes.length === 1 ? "node" : "nodes"}`,
    "min" in latencyMs && `${latencyMs.min} to ${latencyMs.max} ms apart`,
    "p99" in latencyMs && `${latencyMs.median} ms apart, now and then ${latencyMs.p99}`,
    loss > 0 && `${Math.round(loss * 100)} % loss`,
    duplicate > 0 && `${Math.round(duplicate * 100)} % duplicates`,
  ]
    .filter(Boolean)
    .join(", ");
}

export function textOf(event: TraceEvent, name: (n: number) => string): string | null {
  switch (event.k) {
    case "fault":
    case "lift":
      return faultText(event.fault as Fault, event.k === "fault", name);
    case "call": {
      const statements = event.statements.map(({ sql, params }) =>
        params === undefined ? sql : `${sql} ${JSON.stringify(params)}`,
      );
      const what = event.op === "request" ? JSON.stringify(event.data) : statements.join("; ");
      return `${event.client} asks ${name(event.n)}: ${short(what)}`;
    }
    case "answer": {
      const { client, status, error, rows, rowsAffected } = event;
      if ("value" in event) return `${client} gets ${short(JSON.stringify(event.value))}`;
      const changed = `${rowsAffected} ${rowsAffected === 1 ? "row" : "rows"} changed`;
      const what = error ?? (rows === undefined ? changed : short(JSON.stringify(rows)));
      return `${client} gets ${status === 0 ? "no answer" : event.code === "unknown" ? "an unknown outcome" : status}: ${what}`;
    }
    case "note":
      return `${event.client ?? "note"}: ${event.text}`;
    default:
      return null;
  }
}

function faultText(fault: Fault, begins: boolean, name: (n: number) => string): string | null {
  switch (fault.kind) {
    case "partition": {
      const sides = fault.groups.map((group) => group.map(name).join(" ")).join(" | ");
      return begins
        ? `the network is cut${fault.oneway ? " one way" : ""}: ${sides}`
        : `the cut ${sides} heals`;
    }
    case "link": {
      const trouble = fault.cut ? "is cut" : fault.loss > 0 ? "loses packets" : "is slow";
      return `the link from ${name(fault.from)} to ${name(fault.to)} ${begins ? trouble : "recovers"}`;
    }
    case "crash": {
      const disk = { kept: "", torn: " and loses its last writes", lost: " and loses its disk" };
      return `${name(fault.node)} ${begins ? `crashes${disk[fault.disk]}` : "restarts"}`;
    }
    case "pause":
      return `${name(fault.node)} ${begins ? "is paused" : "resumes"}`;
    case "clock":
      return `the clock of ${name(fault.node)} ${begins ? `jumps by ${fault.jumpMs / 1000} s` : "is corrected"}`;
    case "kill":
    case "release":
    case "operator":
      return begins ? `${fault.kind} (${fault.variant}) on ${name(fault.node)}` : null;
    default:
      return `${fault.kind}${"node" in fault ? ` on ${name(fault.node)}` : ""} ${begins ? "begins" : "ends"}`;
  }
}

function short(text: string): string {
  const line = text.replace(/\s+/g, " ");
  return line.length > maxCharacters ? `${line.slice(0, maxCharacters - 1)}…` : line;
}
