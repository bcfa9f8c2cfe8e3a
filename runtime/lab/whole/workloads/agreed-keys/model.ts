/**
 * The sequential model of agreed keys, sessions and transactions, for the linearizability checker. It shares no code with the
 * voters' state machine, and has no modify indexes: whoever records a history turns each index into the key's state that it names.
 */
import type { Model, Transition } from "../../../../../sim/history/model.ts";

export interface Step {
  readonly verb: string;
  readonly key: string;
  readonly value: string;
  readonly session: string;
  /** The version that the step expects; "" for a missing key. */
  readonly version: string;
  /** Whether the answer said that a lock delay was running. The model has no clock, so it trusts this if a delay is possible. */
  readonly isDelayed: boolean;
}

export interface Key {
  readonly value: string;
  readonly holder: string;
  readonly locks: number;
}

export type Input =
  | { readonly op: "txn"; readonly steps: readonly Step[] }
  | {
      readonly op: "create";
      readonly id: string;
      readonly deletes: boolean;
      readonly delays: boolean;
    }
  | { readonly op: "renew" | "destroy"; readonly id: string }
  | {
      readonly op: "found";
      readonly group: number;
      readonly keys: Record<string, Key>;
      readonly delayed: string[];
    };

interface Server {
  readonly group: number;
  readonly keys: Map<string, Key>;
  readonly sessions: Map<string, { deletes: boolean; delays: boolean }>;
  /** The keys whose lock delay may still be running. */
  readonly delayed: Set<string>;
}

const blank: Key = { value: "", holder: "", locks: 0 };

export const versionOf = (group: number, { value, holder }: Key): string =>
  `${group} ${value} ${holder}`;
export const keyText = (name: string, { value, holder, locks }: Key): string =>
  `${name}=${value},${holder},${locks};`;

/** @returns the entries of the answer, or "!" and a reason */
function runStep({ group, keys, sessions, delayed }: Server, step: Step): string {
  const { verb, key, value, session } = step;
  const old = keys.get(key);
  const isExpected = step.version === (old === undefined ? "" : versionOf(group, old));
  const tree = [...keys.keys()].filter((name) => name.startsWith(key)).sort();
  const withoutValue = () => keyText(key, { ...(keys.get(key) as Key), value: "" });
  const put = (change: Partial<Key> = {}): string => {
    keys.set(key, { ...(old ?? blank), value, ...change });
    return withoutValue();
  };
  const remove = (names: string[]): string => {
    for (const name of names) keys.delete(name);
    return "";
  };
  if (old === undefined && ["get", "check-index", "check-session"].includes(verb))
    return "!missing";
  switch (verb) {
    case "set":
      return put();
    case "cas":
      return isExpected ? put() : "!stale";
    case "lock":
      if (delayed.has(key) && step.isDelayed) return "!delayed";
      if (!sessions.has(session)) return "!noSession";
      delayed.delete(key);
      if (old?.holder === session) return put();
      return old?.holder ? "!held" : put({ holder: session, locks: (old?.locks ?? 0) + 1 });
    case "unlock":
      return old?.holder === session ? put({ holder: "" }) : "!notHolder";
    case "delete":
      return remove([key]);
    case "delete-cas":
      return old === undefined || isExpected ? remove([key]) : "!stale";
    case "delete-tree":
      return remove(tree);
    case "get":
    case "get-or-empty":
      return keyText(key, old ?? blank);
    case "get-tree":
      return tree.map((name) => keyText(name, keys.get(name) as Key)).join("");
    case "check-index":
      return isExpected ? withoutValue() : "!stale";
    case "check-session":
      return old?.holder === session ? withoutValue() : "!notHolder";
    case "check-not-exists":
      return old === undefined ? "" : "!exists";
    default:
      throw new Error(`no such verb: ${verb}`);
  }
}

function endSession({ keys, sessions, delayed }: Server, id: string): void {
  for (const [name, key] of keys) {
    if (key.holder !== id) continue;
    if (sessions.get(id)?.delays) delayed.add(name);
    if (sessions.get(id)?.deletes) keys.delete(name);
    else keys.set(name, { ...key, holder: "" });
  }
  sessions.delete(id);
}

function run(before: Server, input: Input): Transition<Server> {
  if (input.op === "found") {
    const [keys, delayed] = [new Map(Object.entries(input.keys)), new Set(input.delayed)];
    return { state: { group: input.group, keys, sessions: new Map(), delayed } };
  }
  const state = {
    group: before.group,
    keys: new Map(before.keys),
    sessions: new Map(before.sessions),
    delayed: new Set(before.delayed),
  };
  if (input.op === "txn") {
    const answers = input.steps.map((step) => runStep(state, step));
    const failed = answers
      .map((text, at) => (text.startsWith("!") ? `${at}${text};` : ""))
      .join("");
    return failed === "" ? { state, result: answers.join("") } : { state: before, result: failed };
  }
  if (input.op === "create")
    state.sessions.set(input.id, { deletes: input.deletes, delays: input.delays });
  const result = state.sessions.has(input.id) ? input.id : "";
  if (input.op === "destroy") endSession(state, input.id);
  return { state, result };
}

export const model: Model<Server> = {
  initial: { group: 0, keys: new Map(), sessions: new Map(), delayed: new Set() },
  anonymous: true,
  step(before, { value, result }) {
    const after = run(before, value);
    return result === undefined ? { state: after.state } : after;
  },
};

/** Consul's answer to a write says only whether it applied. */
export const consulModel: Model<Server> = {
  ...model,
  readOnly: ({ op }) => op === "read",
  step(before, call) {
    const after = model.step(before, call) as { state: Server; result?: string };
    if (typeof call.result !== "boolean") return after;
    return { ...after, result: !after.result?.includes("!") };
  },
};
