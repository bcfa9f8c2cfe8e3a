/** Records the calls that simulated clients and programs make to nodes, in the run's history and in its trace. */
import type { TraceEvent } from "../../core/trace/trace-event.ts";
import { type CallMoment, shapeOf } from "../faults/call-faults.ts";
import type { CallCounts } from "../measure/result.ts";
import { timesOf } from "../measure/times.ts";
import { exactJson, shortened, traced } from "../scenario/json-values.ts";
import type { SimWorld } from "../world/world.ts";
import type { Answer, Call, StatementResult, Success } from "./api.ts";
import { frozenCopy, GrowingList } from "./read-only.ts";
import { tagged } from "./statements.ts";

export type Request = Omit<Call, "id" | "node" | "startMs" | "endMs" | "answer" | "committed">;

const tracedRows = 20;

export class CallLog {
  /** The calls of the module's clients and programs. */
  readonly history = new GrowingList<Call>("sim.history");
  /** Called when a program of the module has an answer from this node. */
  answered: (node: number) => void = () => {};
  /** Whether a program of the module has connected to another. */
  hasReachedProgram = false;
  readonly #world: SimWorld;
  #unlisted = 0;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  /** @param isOfModule if not, the call is only traced, with a negative id, so that no property takes it for its own */
  begin(node: number, request: Request, isOfModule = true): Call {
    const { kernel, trace } = this.#world;
    const id = isOfModule ? this.history.items.length : -++this.#unlisted;
    const startMs = kernel.nowUs / 1000;
    const call = { id, node, ...frozenCopy(request), startMs, endMs: null, answer: null };
    if (isOfModule) this.history.add(call);
    trace.write(callLine(kernel.nowUs, call));
    return call;
  }

  /** @param committed whether a write has committed, if that is known */
  end(call: Call, answer: Answer, committed?: boolean): void {
    const { kernel, trace } = this.#world;
    const isTold = committed !== undefined && !answer.ok && answer.mayHaveRun;
    // The client may change the answer that it gets.
    const end = { endMs: kernel.nowUs / 1000, answer: frozenCopy(answer) };
    Object.freeze(Object.assign(call, end, isTold && call.op === "execute" && { committed }));
    trace.write(answerLine(kernel.nowUs, call, answer));
  }

  /** Traces later lines of the call's stream, or why that has ended. */
  streamed({ node: n, id, client }: Call, news: readonly string[] | string): void {
    const { kernel, trace } = this.#world;
    const what =
      typeof news === "string"
        ? { end: news }
        : { lines: news.slice(0, tracedRows).map(shortened) };
    trace.write({ t: kernel.nowUs, k: "stream", n, id, client, ...what });
  }

  counts(): CallCounts {
    const history = this.history.items;
    const times = history
      .filter(({ answer }) => answer?.ok === true)
      .map(({ startMs, endMs }) => Math.round(((endMs as number) - startMs) * 1000));
    const { medianMs, p99Ms } = timesOf(times);
    const [made, ok] = [history.length, times.length];
    const unanswered = history.filter(({ answer }) => answer === null).length;
    return { made, ok, failed: made - ok - unanswered, unanswered, medianMs, p99Ms };
  }
}

/** Describes a call in the form in which `call` faults match it. */
export function momentOf(call: Call, on: CallMoment["on"]): CallMoment {
  const { id, node, client, op, route, data, statements } = call;
  const sql = statements.map((statement) => statement.sql).join("; ");
  const name = route ?? (typeof data?.op === "string" ? (data.op as string) : "");
  const shape = shapeOf(sql === "" ? (name.split("?")[0] as string) : `${name} ${sql}`);
  return { on, id, node, client, op, text: `${name} ${sql}`, shape };
}

export function success(
  results: StatementResult[],
  actor: string,
  version: number | null,
): Success {
  const last = results.at(-1) as StatementResult;
  return { ok: true, status: 200, ...last, results, actor, version };
}

function callLine(t: number, call: Call): TraceEvent {
  const { node, id, client, op, via, host, route, idempotencyKey, data, statements, options } =
    call;
  const { mustChange, wait, minVersion: { actor = "", version = null } = {} } = options;
  return {
    t,
    k: "call",
    n: node,
    id,
    client,
    op,
    ...(via === undefined ? {} : { via, host, route, idempotencyKey }),
    statements: statements.map(({ sql, params }) =>
      params === undefined ? { sql } : { sql, params: tagged(params) },
    ),
    ...(data !== undefined ? { data: traced(exactJson(data, "request")) } : {}),
    ...(mustChange === true ? { mustChange } : {}),
    ...(wait === undefined ? {} : { wait }),
    ...(version === null ? {} : { minVersion: { actor, version } }),
  };
}

function answerLine(t: number, call: Call, answer: Answer): TraceEvent {
  const { node, id, client, op, via, committed } = call;
  const line = { t, k: "answer", n: node, id, client, status: answer.status } as const;
  if (!answer.ok) {
    const { code, error, redirect, mayHaveRun } = answer;
    // For a request to a module's protocol, the error code already tells whether the outcome is unknown.
    const isUnknown = mayHaveRun && (op !== "request" || via !== undefined);
    const outcome = isUnknown && { mayHaveRun, committed };
    return { ...line, code, error, ...(redirect !== undefined && { redirect }), ...outcome };
  }
  if (op === "request") return { ...line, value: traced(exactJson(answer.value, "reply")) };
  const { rows, rowsAffected, actor, version } = answer;
  return {
    ...line,
    ...(op === "query" || rows.length > 0
      ? { rows: rows.slice(0, tracedRows).map(tagged), rowCount: rows.length }
      : {}),
    ...(op === "query" ? {} : { rowsAffected }),
    ...(version === null ? {} : { actor, version }),
  };
}
