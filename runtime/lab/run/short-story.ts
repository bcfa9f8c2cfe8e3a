/** Summarizes a shrunk failing run on one screen: its faults, calls, states and messages, up to the violation. */
import { isObject } from "../../../core/base/is-object.ts";
import { parseTraceLine, type TraceEvent } from "../../../core/trace/trace-event.ts";
import { operationText } from "../../../sim/history/operation.ts";
import type { Call } from "../../../sim/module/api.ts";
import { isRoutine, settingOf, textOf } from "../../../sim/module/event-text.ts";
import { operationsOf } from "../../../sim/module/operations.ts";
import type { Run } from "../../../sim/run/run.ts";
import { finalName } from "../../../sim/workloads/final-client.ts";
import type { Violation } from "../../../sim/world/world.ts";

const maxWidth = 110;
/** A request with other fields than these is printed as JSON. */
const operationFields = ["op", "key", "value", "from", "to", "owner"];

/** The importance of each kind of line. If there are too many lines, those of the lowest rank are left out first. */
const ranks = {
  message: 0,
  state: 1,
  failedCall: 2,
  role: 3,
  call: 4,
  output: 5,
  fault: 6,
  conflict: 7,
};
/** This many of the programs' last lines are kept rather than calls. */
const lastOutput = 12;

interface Line {
  readonly t: number;
  readonly text: string;
  readonly rank: number;
}

/** The forms of a summary. Each lists the details that are left out, in turn, if there are too many events. */
const forms = {
  states: { maxEvents: 30, details: [ranks.message, ranks.state] },
  programs: { maxEvents: 45, details: [ranks.message, ranks.state] },
  steps: { maxEvents: 70, details: [ranks.state, ranks.message] },
};

/** @param trace the lines of the run's trace */
export function shortStory(
  run: Run,
  trace: readonly string[],
  violation?: Violation,
  form: keyof typeof forms = "states",
): string[] {
  const { maxEvents, details } = forms[run.output.length > 0 ? "programs" : form];
  const { calls = [], atMs = Infinity } = violation ?? {};
  const endMs =
    calls.length === 0 ? atMs : Math.max(...calls.map((id) => run.history[id]?.endMs ?? atMs));
  const events = trace.slice(1).map((line) => parseTraceLine(line) as TraceEvent);
  let lines = linesOf(
    run,
    events.filter(({ t }) => t / 1000 <= endMs),
    calls,
  );
  // A few of the messages or states would read as if there had been no others.
  for (const detail of details)
    if (lines.length > maxEvents) lines = lines.filter(({ rank }) => rank !== detail);
  const kept = new Set(lines.toSorted((a, b) => a.rank - b.rank).slice(-maxEvents));
  const drift = (run.scenario.clocks.timerDriftPpmMax ?? 0) / 10_000;
  return [
    settingOf(run.scenario) +
      (drift > 0 ? `, clocks and timers up to ${drift} % fast or slow` : ""),
    ...lines
      .filter((line) => kept.has(line))
      .map(({ t, text, rank }) => {
        const isOfNode = rank <= ranks.state || rank === ranks.role;
        const short = isOfNode && text.length > maxWidth ? `${text.slice(0, maxWidth - 1)}…` : text;
        return `${(t / 1000).toFixed(1).padStart(8)} ms ${rank === ranks.conflict ? "✗" : " "} ${short}`;
      }),
    ...(kept.size < lines.length ? [`(the trace has ${lines.length - kept.size} more)`] : []),
    ...(violation === undefined ? [] : [verdictOf(run, violation)]),
  ];
}

function verdictOf({ world }: Run, { check, node, detail, calls = [] }: Violation): string {
  const where = node === undefined ? "" : ` on ${world.nodes[node]?.name}`;
  return `✗ ${check}${where}: ${calls.length > 0 ? detail.split("\n")[0] : detail}`;
}

function isRoutineCall({ route = "", data, answer }: Call): boolean {
  return isRoutine(route, data, answer?.ok === true ? answer.value : undefined);
}

function fieldsText(data: unknown): string {
  if (!isObject(data)) return JSON.stringify(data);
  return Object.entries(data)
    .map(([key, value]) => `${key}=${typeof value === "string" ? value : JSON.stringify(value)}`)
    .join(" ");
}

function linesOf(
  { world, history }: Run,
  events: readonly TraceEvent[],
  conflicts: readonly number[],
): Line[] {
  const name = (n: number): string => world.nodes[n]?.name ?? `n${n}`;
  // A trigger's note says all that the lines of its faults would.
  const struckAt = new Set(
    events.flatMap((one) => (one.k === "note" && one.client === "trigger" ? one.t : [])),
  );
  const lastLines = new Set(events.filter(({ k }) => k === "log").slice(-lastOutput));
  const told = new Set<number>();
  const roles = new Map<number, string>();
  const sent = new Map<number, unknown>();
  return events.flatMap((event): Line | Line[] => {
    const line = (rank: number, text = textOf(event, name)) =>
      text === null ? [] : { t: event.t, text, rank };
    switch (event.k) {
      case "fault":
      case "lift":
        if (event.k === "fault" && struckAt.has(event.t)) told.add(event.id);
        return told.has(event.id) ? [] : line(ranks.fault);
      case "note":
        if (event.client === "trigger") return line(ranks.fault, event.text);
        // A program's notes are its requests to other programs.
        if (event.client?.includes("@") === true)
          return line(ranks.call, `${event.client} ${event.text}`);
        return line(ranks.role);
      case "log":
        return line(lastLines.has(event) ? ranks.output : ranks.call);
      case "exit":
        return line(ranks.output);
      case "send":
        if (event.data !== undefined) sent.set(event.m, event.data);
        return [];
      case "recv": {
        if (!sent.has(event.m)) return [];
        const text = fieldsText(sent.get(event.m)).replace(/^kind=/, "");
        return line(ranks.message, `${name(event.n)} receives from ${name(event.from)}: ${text}`);
      }
      case "local": {
        // Text and flags name a node's role; numbers change all the time.
        const fields = Object.entries(typeof event.state === "object" ? (event.state ?? {}) : {});
        const role = fields.filter(([, value]) => /string|boolean/.test(typeof value)).join();
        const before = roles.get(event.n) ?? role;
        roles.set(event.n, role);
        if (event.t === 0 && role === before) return [];
        const text = `${name(event.n)}: ${fieldsText(event.state)}`;
        return line(role === before ? ranks.state : ranks.role, text);
      }
      case "stream":
        return line(ranks.state);
      case "call":
      case "answer": {
        const call = history[event.id];
        if (call === undefined || (isRoutineCall(call) && !conflicts.includes(call.id)))
          return line(ranks.message);
        const usual =
          call.answer?.ok === false && !call.answer.mayHaveRun ? ranks.failedCall : ranks.call;
        // The many retries of the client that makes the final calls matter only as the cause of states and messages.
        const other = call.client === finalName ? ranks.state : usual;
        const rank = conflicts.includes(call.id) ? ranks.conflict : other;
        if (typeof call.data?.op !== "string") return line(rank);
        if (Object.keys(call.data).some((key) => !operationFields.includes(key))) return line(rank);
        if (event.k === "answer") return [];
        const text = operationsOf([call], () =>
          "owner" in call.data ? { value: call.data.owner } : {},
        )
          .map(operationText)
          .join();
        const end = call.answer?.ok === true ? `, answered at ${call.endMs?.toFixed(1)} ms` : "";
        return line(rank, `${call.client} asks ${name(call.node)}: ${text}${end}`);
      }
      default:
        return [];
    }
  });
}
