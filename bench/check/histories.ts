/** Random histories of the built-in models. */
import seedrandom from "seedrandom";
import type { ModelName } from "../../sim/history/models.ts";
import type { Operation } from "../../sim/history/operation.ts";

export interface Shape {
  readonly model: ModelName;
  readonly calls: number;
  readonly clients: number;
  readonly keys?: number;
  /** How many different values are written; by default all differ. */
  readonly values?: number;
  /** The share of calls whose outcome is unknown. Some take effect late, and some never. */
  readonly unknown?: number;
  /** How often, in the second half, the object returns to an earlier state. With 0 the history is linearizable. */
  readonly rollbacks?: number;
  /** Whether a `cas` that does not match counts as failed, as in Jepsen, instead of returning false. */
  readonly casFails?: boolean;
}

const ops: Record<ModelName, string[]> = {
  register: ["read", "read", "write", "cas"],
  kv: ["read", "read", "read", "append", "append", "append", "write", "cas", "delete"],
  set: ["add", "add", "add", "remove", "contains", "read"],
  queue: [...Array.from({ length: 8 }, () => ["enqueue", "dequeue"]).flat(), "drain"],
  lock: ["acquire", "release"],
};

/** The state and the result after a call, written apart from the models under test. */
export function apply(
  model: ModelName,
  state: unknown,
  { op, value }: Operation,
): [unknown, unknown] {
  const list = (state ?? []) as string[];
  const without = () => list.filter((element) => element !== value);
  const cases: Record<string, () => [unknown, unknown]> = {
    read: () => [state, model === "set" ? list : state],
    write: () => [value, null],
    delete: () => [null, null],
    append: () => [`${(state as string | null) ?? ""}${value}`, null],
    cas: () => (state === value[0] ? [value[1], true] : [state, false]),
    add: () => [[...without(), value as string].sort(), null],
    remove: () => [without(), null],
    contains: () => [state, list.includes(value)],
    enqueue: () => [[...list, value], null],
    dequeue: () => [list.slice(1), list[0] ?? null],
    drain: () => [[], list],
    acquire: () => (state === null ? [value, true] : [state, false]),
    release: () => (state === value ? [null, true] : [state, false]),
  };
  return (cases[op] as () => [unknown, unknown])();
}

export function randomHistory(seed: number, shape: Shape): Operation[] {
  const { model, calls, clients, keys = 1, values, unknown = 0, rollbacks = 0 } = shape;
  const random = seedrandom.alea(String(seed));
  const below = (n: number): number => Math.floor(random() * n);
  const freeAt = Array.from({ length: clients }, () => 0);
  const planned = Array.from({ length: calls }, (_, id) => {
    const n = freeAt.indexOf(Math.min(...freeAt));
    const start = (freeAt[n] as number) + 1 + below(5);
    const end = start + below(20);
    freeAt[n] = end;
    const op = ops[model][below(ops[model].length)] as string;
    const draw = (back: number) => `${values === undefined ? id - back : below(values)};`;
    const [fresh, recent, client] = [draw(0), draw(1 + below(4)), `c${n}`];
    const value = {
      write: fresh,
      append: fresh,
      add: fresh,
      enqueue: fresh,
      cas: [recent, fresh],
      remove: recent,
      contains: recent,
      acquire: client,
      release: client,
    }[op];
    const outcome = random() < unknown ? "unknown" : "ok";
    const delay = outcome === "ok" ? 0 : ([0, below(200), 1e9][below(3)] as number);
    const call: Operation = { id, client, op, key: below(keys), value, start, end, outcome };
    return { call, at: start + random() * (end - start) + delay };
  });
  const faults = new Set(Array.from({ length: rollbacks }, () => calls - 1 - below(calls / 2)));
  const states = Array.from({ length: keys }, (): unknown[] => [null]);
  return planned
    .sort((a, b) => a.at - b.at)
    .map(({ call }): Operation => {
      const past = states[call.key] as unknown[];
      const before = past.at(faults.has(call.id) ? -2 - below(4 * clients) : -1) ?? null;
      const [state, result] = apply(model, before, call);
      past.push(state);
      if (call.outcome !== "ok") return call;
      const hasFailed = shape.casFails === true && call.op === "cas" && result === false;
      return hasFailed ? { ...call, outcome: "fail" } : { ...call, result };
    })
    .sort((a, b) => a.id - b.id);
}
