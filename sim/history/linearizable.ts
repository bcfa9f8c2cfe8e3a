/** Linearizability, as Herlihy and Wing (1990) define it. */
import { explain } from "./explain.ts";
import { CallError, type Interval, type Model } from "./model.ts";
import { type ModelName, models, opOf } from "./models.ts";
import { brief, groupBy, type Operation, type Verdict } from "./operation.ts";
import { maxBytes, Meter } from "./orders.ts";
import { type Found, search } from "./search.ts";

/** The options of `checkLinearizable`. */
export interface LinearizableOptions {
  /** The most steps of the search, after which the verdict is `unknown`; 50 million by default. */
  readonly budget?: number;
  /** Replaces the model's initial state. */
  readonly initial?: unknown;
  /** If false, a violation names only the call at which the search got stuck, which takes less time. */
  readonly explain?: boolean;
}

/**
 * Decides whether the calls can be put in one order that fits the model, and in which each call follows those that
 * ended before it began.
 * @throws if a call is malformed, or the model throws
 * @example
 * ```ts
 * import { checkLinearizable } from "patina/sim";
 *
 * const { verdict } = checkLinearizable("register", [
 *   { id: 0, client: "a", op: "write", value: 1, start: 0, end: 5, outcome: "ok" },
 *   { id: 1, client: "b", op: "read", result: null, start: 6, end: 9, outcome: "ok" },
 * ]);
 * console.log(verdict); // => violation
 * ```
 */
export function checkLinearizable<State>(
  model: ModelName | Model<State>,
  operations: readonly Operation[],
  options: LinearizableOptions = {},
): Verdict {
  const { budget = 50_000_000, initial } = options;
  if (!(budget > 0)) throw new RangeError(`budget must be a positive number, not ${budget}`);
  const own = readModel(model, initial);
  const name = typeof model === "string" ? model : null;
  const solve = (some: readonly Interval[], meter: Meter): Found => {
    const calls = some.filter((call) => call.outcome === "ok" || own.readOnly?.(call) !== true);
    const problem = { model: own, calls };
    return search((name === null ? null : models[name].simplify?.(problem)) ?? problem, meter);
  };
  const effective = operations.filter(({ outcome }) => outcome !== "fail");
  const all = effective.map((call) => intervalOf(call, name));
  if (!all.some(({ outcome }) => outcome === "ok")) {
    const why = operations.length === 0 ? "the history has no calls" : "no call succeeded";
    return { verdict: "unknown", text: `nothing to check: ${why}` };
  }
  const report = (calls: readonly Interval[], stuck: Interval, steps: number): Verdict => {
    if (options.explain === false) {
      const text = `not linearizable: no order gets past call ${stuck.id}`;
      return { verdict: "violation", kind: `impossible ${stuck.op}`, text, calls: [stuck.id] };
    }
    const given = new Map(all.map((call, i) => [call, effective[i]]));
    const each = 4 * steps + 100 * calls.length + 50_000;
    let left = Math.min(budget, 20 * each);
    const isWrong = (some: readonly Interval[]): boolean => {
      const meter = new Meter(Math.min(left, each));
      const found = left > 0 ? solve(some, meter) : "unknown";
      left -= meter.steps + some.length;
      return typeof found === "object";
    };
    const failed = operations.filter(({ outcome }) => outcome === "fail");
    return explain(calls, stuck.end, isWrong, (call) => given.get(call) as Operation, failed);
  };
  let parts = own.byKey === true ? [...groupBy(all, ({ key }) => key).values()] : [all];
  let left = budget;
  // Keys take turns with growing allowances, so that a hard key does not hide a violation in an easy one.
  for (let perCall = 100; parts.length > 0; perCall *= 10) {
    const undecided: Interval[][] = [];
    let mayGoOn = false;
    for (const calls of parts) {
      const meter = new Meter(parts.length === 1 ? left : Math.min(left, perCall * calls.length));
      const found = solve(calls, meter);
      if (typeof found === "object") return report(calls, found.stuck, meter.steps);
      left -= meter.steps;
      if (found === "unknown") undecided.push(calls);
      mayGoOn ||= meter.steps > meter.maxSteps;
    }
    parts = undecided;
    if (left <= 0 || !mayGoOn) break;
  }
  if (parts.length === 0) return { verdict: "ok" };
  const key = own.byKey === true ? parts[0]?.[0]?.key : undefined;
  const limit = left <= 0 ? `budget of ${budget} steps` : `limit of ${maxBytes / 1e6} MB`;
  const hint = `${left <= 0 ? "raise the budget, or " : ""}make fewer calls at once`;
  const where = key === undefined ? "" : ` on key ${brief(key)}`;
  return {
    verdict: "unknown",
    text: `undecided: the search reached its ${limit}${where}; ${hint}`,
  };
}

/** @throws TypeError unless `given` is a model or the name of one */
export function readModel(given: unknown, initial?: unknown): Model {
  const model = (typeof given === "string" ? models[given as ModelName] : given) as Model | null;
  if (typeof model?.step !== "function" || !("initial" in model)) {
    const names = Object.keys(models).join(", ");
    throw new TypeError(`a model must be { initial, step(state, call) } or one of ${names}`);
  }
  if (initial === undefined) return model;
  if (Array.isArray(model.initial) && !Array.isArray(initial))
    throw new TypeError(`the initial state must be a list, not ${brief(initial)}`);
  return { ...model, step: model.step.bind(model), initial };
}

function intervalOf(call: Operation, name: ModelName | null): Interval {
  const { start, end, outcome } = call;
  const op = name === null ? call.op : opOf(name, call);
  if (!Number.isFinite(start)) throw new CallError(call, "start must be a number");
  if (outcome === "unknown") return { ...call, op, end: Infinity, result: undefined };
  if (outcome !== "ok") throw new CallError(call, "outcome must be ok, fail or unknown");
  if (end === null || !Number.isFinite(end) || end < start)
    throw new CallError(call, "end must be a number, and not before start");
  return { ...call, op, end };
}
