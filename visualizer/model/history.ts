/** Converts the clients' calls in a trace into the operations that history checkers judge. */
import { isObject } from "../../core/base/is-object.ts";
import type { Operation } from "../../sim/history/operation.ts";
import type { JsonObject } from "./ingest/line-fields.ts";
import { type ModuleEvents, requestText, statementsOf } from "./module-events.ts";
import { nodeName, sideObject, type Trace } from "./trace.ts";

/** The call that begins at `event`, with times in milliseconds. */
export function operationAt(trace: Trace, { otherEnd }: ModuleEvents, event: number): Operation {
  const call = sideObject(trace, trace.ref[event] as number);
  const end = otherEnd.get(event);
  return {
    id: trace.aux[event] as number,
    client: String(call["client"]),
    node: nodeName(trace, trace.node[event] as number),
    ...requestOf(call),
    start: (trace.t[event] as number) / 1000,
    end: end === undefined ? null : (trace.t[end] as number) / 1000,
    ...(end === undefined
      ? { outcome: "unknown" }
      : outcomeOf(sideObject(trace, trace.ref[end] as number))),
  };
}

function requestOf(call: JsonObject): Pick<Operation, "op" | "key" | "value"> {
  const { data } = call;
  const { op, key, ...others } = isObject(data) ? data : ({} as JsonObject);
  if (typeof op !== "string") return { op: statementsOf(call).join("; ") || requestText(call) };
  const values =
    "from" in others && op === "cas" ? [others["from"], others["to"]] : Object.values(others);
  return { op, key, value: values.length > 1 ? values : values[0] };
}

function outcomeOf(answer: JsonObject): Pick<Operation, "outcome" | "result"> {
  const { status, code, error, value, rows, rowsAffected } = answer;
  if (status === 200) return { outcome: "ok", result: rows ?? rowsAffected ?? value };
  // A node that was down already cannot have run the call; one that went down meanwhile may have.
  const isLost = status === 0 && !String(error).endsWith(" is down");
  return { outcome: isLost || status === 202 || code === "unknown" ? "unknown" : "fail" };
}
