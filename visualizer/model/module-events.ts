/** Indexes and describes the events that a user's module adds to a trace: its clients' calls, its notes and its protocol's states. */
import { isObject } from "../../core/base/is-object.ts";
import { exitText } from "../../sim/module/event-text.ts";
import { finalName } from "../../sim/workloads/final-client.ts";
import { formatValue } from "./format.ts";
import { Kind } from "./kinds.ts";
import type { JsonObject } from "./ingest/line-fields.ts";
import { nodeName, sideObject, type Trace } from "./trace.ts";

/** Node `n` had this state from `event` until `to` microseconds; Infinity if it kept it. */
export interface LocalSpan {
  readonly event: number;
  readonly text: string;
  /** Index in `phases`. */
  readonly phase: number;
  to: number;
}

export interface ModuleEvents {
  /** From the id of a call to its event. */
  readonly calls: ReadonlyMap<number, number>;
  /** From a call to its answer and back, as events. A call without an answer is not here. */
  readonly otherEnd: ReadonlyMap<number, number>;
  readonly notes: readonly number[];
  /** Whether a program has printed a line or has ended. */
  readonly hasOutput: boolean;
  readonly locals: readonly LocalSpan[];
  /** The labels by which states are coloured. A state's label is its first text field, such as a role, or else its whole text. */
  readonly phases: readonly string[];
}

export function buildModuleEvents(trace: Trace): ModuleEvents {
  const otherEnd = new Map<number, number>();
  const calls = new Map<number, number>();
  const notes: number[] = [];
  const locals: LocalSpan[] = [];
  const phases = new Map<string, number>();
  const open: (LocalSpan | undefined)[] = [];
  let hasOutput = false;
  for (let i = 0; i < trace.count; i++) {
    const kind = trace.kind[i] as number;
    if (kind < Kind.crash) continue;
    const n = trace.node[i] as number;
    if (kind === Kind.note) notes.push(i);
    else if (kind === Kind.log || kind === Kind.exit) hasOutput = true;
    else if (kind === Kind.call) calls.set(trace.aux[i] as number, i);
    else if (kind === Kind.answer) {
      const call = calls.get(trace.aux[i] as number);
      if (call !== undefined) otherEnd.set(call, i).set(i, call);
    } else if (kind === Kind.local || kind === Kind.crash || kind === Kind.leave) {
      const before = open[n];
      if (before !== undefined) before.to = trace.t[i] as number;
      open[n] = undefined;
      if (kind !== Kind.local) continue;
      const { state } = lineOf(trace, i);
      const text = stateText(state);
      const name =
        Object.values(isObject(state) ? state : {}).find((x) => typeof x === "string") ?? text;
      if (!phases.has(name)) phases.set(name, phases.size);
      locals.push((open[n] = { event: i, text, phase: phases.get(name) as number, to: Infinity }));
    }
  }
  return { calls, otherEnd, notes, hasOutput, locals, phases: [...phases.keys()] };
}

/** The state of node `n` just after `event`; null if it has none then. */
export function localAt(
  trace: Trace,
  { locals }: ModuleEvents,
  n: number,
  event: number,
): LocalSpan | null {
  const span = locals.findLast((one) => one.event <= event && trace.node[one.event] === n);
  return span !== undefined && span.to > (trace.t[event] as number) ? span : null;
}

/** Whether an `answer` or a `fail` reports an error, or that the node did not answer. */
export function isFailure({ kind, value }: Trace, i: number): boolean {
  return (
    kind[i] === Kind.fail ||
    (kind[i] === Kind.answer && Math.floor((value[i] as number) / 100) !== 2)
  );
}

/** The sentence for one of these events; null for any other. */
export function moduleTitle(trace: Trace, i: number): string | null {
  const kind = trace.kind[i] as number;
  if (kind < Kind.call || (kind > Kind.local && kind < Kind.log)) return null;
  const line = lineOf(trace, i);
  const name = nodeName(trace, trace.node[i] as number);
  const { client, error } = line;
  const caller = client === finalName ? "the final client" : String(client);
  switch (kind) {
    case Kind.call:
      return short(`${caller} calls ${name}: ${statementsOf(line)[0] ?? requestText(line)}`);
    case Kind.answer: {
      // A user's own protocol has no HTTP statuses.
      const text =
        trace.header.module === "protocol"
          ? answerText(line) || "ok"
          : `${trace.value[i]} ${answerText(line)}`;
      return trace.value[i] === 0
        ? `${name} does not answer ${caller}`
        : short(`${name} answers ${caller}: ${text}`.trim());
    }
    case Kind.fail:
      return short(`a transaction fails on ${name}: ${String(error)}`);
    case Kind.note: {
      const who = typeof client === "string" ? client : trace.node[i] === -1 ? "note" : name;
      return short(`${who}: ${String(line["text"])}`);
    }
    case Kind.log:
      return short(`${String(line["program"])}@${name} prints: ${String(line["text"])}`);
    case Kind.exit:
      return short(`${String(line["program"])}@${name} ${exitText(line)}`);
    case Kind.stream:
      return line["end"] === undefined
        ? `${name} sends ${caller} more of a stream`
        : short(`a stream of ${caller} ends: ${stateText(line["end"])}`);
    default:
      return short(`${name}: ${stateText(line["state"])}`);
  }
}

/** Whether a note is a line of a whole node's own log. */
export function isNodeLog(trace: Trace, note: number): boolean {
  return (
    lineOf(trace, note)["client"] === `the log of ${nodeName(trace, trace.node[note] as number)}`
  );
}

/** A call without SQL: a program's route, or else the data. */
export function requestText({ route, data }: JsonObject): string {
  return typeof route === "string" ? route : stateText(data);
}

/** The text beside the flag of a note, a printed line or the end of a program. */
export function flagText(trace: Trace, i: number): string {
  const line = lineOf(trace, i);
  if (trace.kind[i] !== Kind.exit) return String(line["text"]);
  return `${String(line["program"])} ${exitText(line)}`;
}

/** The statements of a call, each with its parameters. */
export function statementsOf({ statements }: JsonObject): string[] {
  return (Array.isArray(statements) ? statements.filter(isObject) : []).map(({ sql, params }) => {
    const values = valuesText(params);
    return values === "" ? String(sql) : `${String(sql)} -- ${values}`;
  });
}

/** Parameters or a row, by position or by name. */
export function valuesText(values: unknown): string {
  if (Array.isArray(values)) return values.map(formatValue).join(", ");
  return Object.entries(isObject(values) ? values : {})
    .map(([name, value]) => `${name} = ${formatValue(value)}`)
    .join(", ");
}

function answerText({ error, rowCount, rowsAffected, value }: JsonObject): string {
  const rows = (count: number): string => `${count} row${count === 1 ? "" : "s"}`;
  if (typeof error === "string") return error;
  if (typeof rowsAffected === "number") return `(${rows(rowsAffected)} changed)`;
  return typeof rowCount === "number" ? `(${rows(rowCount)})` : stateText(value);
}

/** `{"role":"leader","term":3}` as "role leader, term 3". */
export function stateText(state: unknown): string {
  const plain = (value: unknown): string =>
    typeof value === "string" ? value : (JSON.stringify(value) ?? "");
  if (!isObject(state)) return plain(state);
  return Object.entries(state)
    .map(([name, value]) => `${name} ${plain(value)}`)
    .join(", ");
}

function short(text: string): string {
  return text.length <= 100 ? text : `${text.slice(0, 99)}…`;
}

function lineOf(trace: Trace, i: number): JsonObject {
  return sideObject(trace, trace.ref[i] as number);
}
