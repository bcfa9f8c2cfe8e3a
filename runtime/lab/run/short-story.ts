/** Tells a shrunk run on one screen: its faults, its calls and the changes of role, up to the violation. */
import { parseTraceLine, type TraceEvent } from "../../../core/trace/trace-event.ts";
import { operationText } from "../../../sim/history/operation.ts";
import type { Call } from "../../../sim/module/api.ts";
import { operationsOf } from "../../../sim/module/operations.ts";
import type { Run } from "../../../sim/run/run.ts";
import { finalName } from "../../../sim/workloads/final-client.ts";
import type { Violation } from "../../../sim/world/world.ts";
import { settingOf, textOf } from "./story.ts";

const maxEvents = 30;
const maxWidth = 110;

/** What is left out first comes first. */
const ranks = { failedCall: 0, state: 1, call: 2, fault: 3, conflict: 4 };

interface Line {
  readonly t: number;
  readonly text: string;
  readonly rank: number;
}

/** @param trace the lines of the run's trace */
export function shortStory(run: Run, trace: readonly string[], violation: Violation): string[] {
  const { check, detail, calls = [], atMs } = violation;
  const endMs =
    calls.length === 0 ? atMs : Math.max(...calls.map((id) => run.history[id]?.endMs ?? atMs));
  const events = trace.slice(1).map((line) => parseTraceLine(line) as TraceEvent);
  const lines = linesOf(
    run,
    events.filter(({ t }) => t / 1000 <= endMs),
    calls,
  );
  const kept = new Set(lines.toSorted((a, b) => a.rank - b.rank).slice(-maxEvents));
  const drift = (run.scenario.clocks.timerDriftPpmMax ?? 0) / 10_000;
  return [
    settingOf(run.scenario) +
      (drift > 0 ? `, clocks and timers up to ${drift} % fast or slow` : ""),
    ...lines
      .filter((line) => kept.has(line))
      .map(({ t, text, rank }) => {
        const short = text.length > maxWidth ? `${text.slice(0, maxWidth - 1)}…` : text;
        return `${(t / 1000).toFixed(1).padStart(8)} ms ${rank === ranks.conflict ? "✗" : " "} ${short}`;
      }),
    ...(kept.size < lines.length ? [`(the trace has ${lines.length - kept.size} more)`] : []),
    `✗ ${check}: ${calls.length > 0 ? detail.split("\n")[0] : detail}`,
  ];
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
  const told = new Set<number>();
  const roles = new Map<number, string>();
  return events.flatMap((event): Line | Line[] => {
    const line = (rank: number, text = textOf(event, name)) =>
      text === null ? [] : { t: event.t, text, rank };
    switch (event.k) {
      case "fault":
      case "lift":
        if (event.k === "fault" && struckAt.has(event.t)) told.add(event.id);
        return told.has(event.id) ? [] : line(ranks.fault);
      case "note":
        return event.client === "trigger" ? line(ranks.fault, event.text) : line(ranks.state);
      case "local": {
        // Text and flags name a node's role; numbers change all the time.
        const fields = Object.entries(typeof event.state === "object" ? (event.state ?? {}) : {});
        const role = fields.filter(([, value]) => /string|boolean/.test(typeof value)).join();
        const before = roles.get(event.n) ?? role;
        roles.set(event.n, role);
        const state = fields.map(
          ([key, value]) => `${key}=${typeof value === "string" ? value : JSON.stringify(value)}`,
        );
        return role === before ? [] : line(ranks.state, `${name(event.n)}: ${state.join(" ")}`);
      }
      case "call":
      case "answer": {
        const call = history[event.id] as Call;
        const usual =
          call.answer?.ok === false && !call.answer.mayHaveRun ? ranks.failedCall : ranks.call;
        const rank = conflicts.includes(call.id) ? ranks.conflict : usual;
        if (call.client === finalName && rank !== ranks.conflict) return [];
        if (typeof call.data?.op !== "string") return line(rank);
        if (event.k === "answer") return [];
        const text = operationsOf([call], () =>
          "owner" in call.data ? { value: call.data.owner } : {},
        )
          .map(operationText)
          .join();
        const end = call.answer?.ok === true ? `, at ${call.endMs?.toFixed(1)} ms` : "";
        return line(rank, `${call.client} asks ${name(call.node)}: ${text}${end}`);
      }
      default:
        return [];
    }
  });
}
