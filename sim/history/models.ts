/** The built-in models (sequential specifications) against which the linearizability checker can judge a history. */
import { CallError, type Model, type Problem } from "./model.ts";
import { brief, isEqual, type Operation, textOf } from "./operation.ts";
import { elementsOf, isEmpty, simplifyQueue, simplifyRegister, simplifySet } from "./simplify.ts";

/** The name of a built-in model. */
export type ModelName = "register" | "kv" | "set" | "queue" | "lock";

export interface BuiltInModel extends Model {
  /** Each operation that `step` knows, followed by its other names. */
  readonly ops: readonly (readonly string[])[];
  /** An easier problem with the same verdict. */
  readonly simplify?: (problem: Problem) => Problem;
}

const register: BuiltInModel = {
  ops: [["read", "get"], ["write", "put", "set"], ["cas"], ["delete"]],
  initial: null,
  byKey: true,
  anonymous: true,
  readOnly: ({ op, result }) => op === "read" || (op === "cas" && result === false),
  simplify: simplifyRegister,
  step(state, { op, value = null, result }) {
    if (op === "read") return { state, result: state };
    if (op !== "cas") return { state: op === "write" ? value : null };
    if (!isEqual(state, value[0])) return { state, result: false };
    return result === false ? [] : { state: value[1] };
  },
};

const kv: BuiltInModel = {
  ...register,
  ops: [...register.ops, ["append"]],
  step(state, call) {
    const { op, value, result } = call;
    if (op === "read" && state === null && isEmpty(result)) return { state };
    if (op !== "append") return register.step(state, call);
    const before = state ?? (typeof value === "string" ? "" : []);
    if (Array.isArray(before)) return { state: [...before, value] };
    return typeof before === "string" ? { state: `${before}${value}` } : [];
  },
};

const set: BuiltInModel = {
  ops: [["add", "insert"], ["remove", "delete"], ["contains"], ["read", "get"]],
  initial: [],
  byKey: true,
  anonymous: true,
  readOnly: ({ op }) => op === "read" || op === "contains",
  simplify: simplifySet,
  step(state: unknown[], { op, value, result }) {
    const sorted = (list: unknown[]) => list.map(textOf).sort();
    if (op === "read") return isEqual(sorted(state), sorted(elementsOf(result))) ? { state } : [];
    const others = state.filter((element) => !isEqual(element, value));
    if (op === "contains") return { state, result: others.length < state.length };
    return { state: op === "add" ? [...others, value] : others };
  },
};

const queue: BuiltInModel = {
  ops: [["enqueue", "enq"], ["dequeue", "deq"], ["drain"]],
  initial: [],
  byKey: true,
  anonymous: true,
  simplify: simplifyQueue,
  step(state: unknown[], { op, value }) {
    if (op === "enqueue") return { state: [...state, value] };
    if (op === "drain") return { state: [], result: state };
    return { state: state.slice(1), result: state[0] ?? null };
  },
};

/** The state is the owner: null if the lock is free, and true if the call that took it named none. */
const lock: BuiltInModel = {
  ops: [
    ["acquire", "lock"],
    ["release", "unlock"],
  ],
  initial: null,
  byKey: true,
  anonymous: true,
  readOnly: ({ result }) => result === false,
  step(state, { op, value, result }) {
    const mayRelease = state === true || (state !== null && isEqual(state, value ?? state));
    if (op === "acquire" ? state !== null : !mayRelease) return { state, result: false };
    return result === false ? [] : { state: op === "acquire" ? (value ?? true) : null };
  },
};

export const models: Readonly<Record<ModelName, BuiltInModel>> = { register, kv, set, queue, lock };

/**
 * The name by which a built-in model knows a call's operation.
 * @throws CallError if the model has no such operation, or the call has the wrong form
 */
export function opOf(name: ModelName, call: Operation): string {
  const { ops } = models[name];
  const given = typeof call.op === "string" ? call.op.toLowerCase() : "";
  const op = ops.find((names) => names.includes(given))?.[0];
  const { value, result = null } = call;
  if (op === undefined) {
    const known = ops.map(([first]) => first).join(", ");
    throw new CallError(
      call,
      `the model ${name} has no operation ${brief(call.op)}; it has ${known}`,
    );
  }
  if (op === "cas" && !(Array.isArray(value) && value.length === 2))
    throw new CallError(call, `the value of a cas must be [from, to], not ${brief(value)}`);
  if (value === undefined && needValue.has(op)) throw new CallError(call, `${op} needs a value`);
  const isList = result === null || Array.isArray(result) || result instanceof Set;
  if (!isList && call.outcome === "ok" && (op === "drain" || (name === "set" && op === "read")))
    throw new CallError(call, `the result of a ${op} must be a list, not ${brief(result)}`);
  if (call.outcome === "ok" && (op === "cas" || name === "lock") && !isYesOrNo(op, call))
    throw new CallError(call, `the result of ${op} must be true or false, not ${brief(result)}`);
  return op;
}

/** Jepsen's events echo their argument, and a lock may answer with a fencing token. */
function isYesOrNo(op: string, { value, result = null }: Operation): boolean {
  if (result === null || typeof result === "boolean" || isEqual(result, value)) return true;
  if (op === "cas") return result === 1 || /^"(ok|true)"$/i.test(textOf(result));
  return !/^"?(0|-\d+|no|busy|denied|taken|timeout|)"?$|false|fail|error/i.test(textOf(result));
}

const needValue = new Set(["write", "append", "add", "remove", "contains", "enqueue"]);
