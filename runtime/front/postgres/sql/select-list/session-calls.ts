/**
 * Calls that change the session: set_config(), pg_notify() and the advisory lock functions. They are made before SQLite
 * runs the statement, so they may stand only where PostgreSQL is certain to evaluate them exactly once
 * (`one-row.ts`).
 */
import { memoizeWeakly } from "../../../../../core/base/memoize.ts";
import { unlimited } from "../../../common/allowance.ts";
import type { Context } from "../context.ts";
import { advisoryFunctions } from "../locking.ts";
import type { AdvisoryCall, Query } from "../statement.ts";
import type { Execution, Expr, Getter } from "../typed.ts";

export const changesSession = (name: string): boolean =>
  name === "set_config" || name === "pg_notify" || advisoryFunctions.test(name);

/**
 * Makes a call that reads or changes the session run in order with the statement's other such calls. That is the order of their
 * translation, in which FROM comes before the select list, unlike in SQLite's text.
 */
export function inTurn(context: Context, call: Expr): Expr {
  const get = call.known as Getter;
  const index = context.sessionCalls.push({ get }) - 1;
  const once = memoizeWeakly((execution: Execution) => {
    const result = execution.values[context.parameters.length + index];
    return result === undefined ? get(execution) : result;
  });
  context.checks.push(once);
  return context.bound(call.type, once);
}

/** If a statement uses advisory locks, the session makes all these calls in order, as an earlier one may set `lock_timeout`. */
export function sessionCallsOf({
  sessionCalls: calls,
  reads,
}: Context): Pick<Query, "advisory" | "onlyAdvisory"> {
  if (calls.every((call) => "get" in call)) return {};
  return {
    onlyAdvisory: reads.size === 0,
    *advisory(values, session) {
      const execution = { values, session, allowance: unlimited };
      for (const call of calls) {
        if ("get" in call) yield { result: call.get(execution) };
        else {
          const key = call.key.map((get) => get(execution));
          yield { name: call.name, key: key as AdvisoryCall["key"] };
        }
      }
    },
  };
}
