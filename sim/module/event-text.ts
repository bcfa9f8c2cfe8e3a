/** The setting and the events of a run in words, for the story of a failed test and for the visualizer. */
import { isObject } from "../../core/base/is-object.ts";
import type { TraceEvent } from "../../core/trace/trace-event.ts";
import type { Fault, Scenario } from "../scenario/scenario.ts";
import { clientName } from "./programs.ts";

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
    case "call":
      return `${event.client} asks ${name(event.n)}: ${callText(event)}`;
    case "answer":
      return `${event.client} gets ${answerText(event)}`;
    case "stream":
      return event.end === undefined
        ? `${event.client} is told by ${name(event.n)}: ${short(event.lines?.join(" ") ?? "")}`
        : `a stream of ${event.client} ends: ${event.end}`;
    case "log":
      return `${clientName(event.program, name(event.n))} prints: ${short(event.text)}`;
    case "exit":
      return `${clientName(event.program, name(event.n))} ${exitText(event)}`;
    case "note":
      return `${event.client ?? "note"}: ${event.text}`;
    default:
      return null;
  }
}

/** Whether it is one of the calls that a program's libraries make all the time. */
export function isRoutine(route: string, request: unknown, reply: unknown): boolean {
  const state = isObject(reply) ? reply["state"] : undefined;
  // The first request for a lock does not wait. Those that follow it matter once the lock is granted.
  if (route.endsWith("/locks/acquire"))
    return state === "waiting" && isObject(request) && request["wait"] !== 0;
  return /^connect$|\/(livez|readyz|locks\/(open|renew))$/.test(route) && state !== "lost";
}

function callText(call: Extract<TraceEvent, { k: "call" }>): string {
  const { op, via, route, data, wait } = call;
  // The rest of a lock's request is the client library's bookkeeping.
  if (route?.includes("/v1/locks/") === true && isObject(data))
    return short(`${route} ${JSON.stringify(data["name"]) ?? ""}`);
  if (op === "request") return short([route, JSON.stringify(data)].filter(Boolean).join(" "));
  const statements = call.statements.map(({ sql, params }) =>
    params === undefined ? sql : `${sql} ${JSON.stringify(params)}`,
  );
  if (via === undefined) return short(statements.join("; "));
  const remarks = [
    route?.includes("/subscriptions") === true && "live",
    wait !== undefined && `wait=${wait}`,
    call.idempotencyKey !== undefined && `key ${abridged(call.idempotencyKey)}`,
  ].filter(Boolean);
  return short(statements.join("; ")) + (remarks.length === 0 ? "" : ` (${remarks.join(", ")})`);
}

/** The beginning of a random key is enough to tell a retry from a new transaction. */
function abridged(key: string): string {
  return key.length > 24 ? `${key.slice(0, 8)}…` : key;
}

function answerText(answer: Extract<TraceEvent, { k: "answer" }>): string {
  const { status, code, error, rows, rowsAffected, committed } = answer;
  if ("value" in answer) return short(JSON.stringify(answer.value));
  const changed = `${rowsAffected} ${rowsAffected === 1 ? "row" : "rows"} changed`;
  const what = error ?? (rows === undefined ? changed : short(JSON.stringify(rows)));
  const outcome = status === 0 ? "no answer" : code === "unknown" ? "an unknown outcome" : status;
  if (committed !== undefined)
    return `${outcome}: ${what}; the write ${committed ? "has" : "has not"} committed`;
  return `${outcome}: ${what}${status === 202 ? ", but the wait ran out of time" : ""}`;
}

export function exitText({
  code,
  signal,
  error,
}: { readonly [key in "code" | "signal" | "error"]?: unknown }): string {
  if (typeof error === "string") return `crashes: ${short(error.split("\n")[0] ?? "")}`;
  return typeof signal === "string" ? `is killed by ${signal}` : `exits with ${String(code)}`;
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
    // A `call` fault writes its own note to the trace, which describes it.
    case "call":
      return null;
    case "kill-program":
      return begins
        ? `SIGKILL for ${fault.program ?? "the programs"} on ${name(fault.node)}`
        : null;
    case "pause-program":
      return `${begins ? "SIGSTOP" : "SIGCONT"} for ${fault.program ?? "the programs"} on ${name(fault.node)}`;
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
