/** Turns the calls of a run into the operations that checkers take. */
import type { Operation } from "../history/operation.ts";
import { ScenarioError } from "../scenario/json-reader.ts";
import type { Call } from "./api.ts";

/**
 * The calls of a run as operations for a checker, with times in milliseconds.
 *
 * A call's `tag`, or else the data of its request, says what it is: `{ op, key, value }`, or `{ op, key, from, to }`.
 * Its result is the reply; for a query, the first column of the first row, or null; for a SQL write, whether it
 * changed a row. A write whose `wait` ran out of time has an unknown outcome.
 * @param describe returns the members to set otherwise, or null to leave the call out
 */
export function operationsOf(
  history: readonly Call[],
  describe: (call: Call) => Partial<Operation> | null = () => ({}),
): Operation[] {
  return history.flatMap((call) => {
    const own = describe(call);
    if (own === null) return [];
    const { id, client, node, startMs: start, endMs: end } = call;
    const { op, key, value, from, to } = { ...call.data, ...(call.options.tag as object) };
    const asked = { op, key, value: value ?? (to === undefined ? value : [from, to]) };
    const operation = { id, client, node, ...asked, start, end, ...outcomeOf(call), ...own };
    if (typeof operation.op === "string") return [operation];
    throw new ScenarioError("", `call ${id} has no op: give it a tag such as { op: "read", key }`);
  });
}

function outcomeOf({ op, answer }: Call): Pick<Operation, "outcome" | "result"> {
  if (answer === null || answer.status === 202) return { outcome: "unknown" };
  if (!answer.ok) return { outcome: answer.mayHaveRun ? "unknown" : "fail" };
  if (op === "request") return { outcome: "ok", result: answer.value };
  if (op === "execute") return { outcome: "ok", result: answer.rowsAffected > 0 };
  return { outcome: "ok", result: Object.values(answer.rows[0] ?? {})[0] ?? null };
}
