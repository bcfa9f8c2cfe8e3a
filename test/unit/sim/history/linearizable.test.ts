import { describe, expect, test } from "vitest";
import { checkLinearizable } from "../../../../sim/history/linearizable.ts";
import type { Model } from "../../../../sim/history/model.ts";
import { type ModelName, models } from "../../../../sim/history/models.ts";
import type { Operation } from "../../../../sim/history/operation.ts";
import { apply, randomHistory } from "../../../../bench/check/histories.ts";

const names = Object.keys(models) as ModelName[];
const depth = Number(process.env["PATINA_TEST_DEPTH"] ?? 1);

/** Calls that follow each other, each by another client. */
function serial(...calls: Partial<Operation>[]): Operation[] {
  return calls.map((call, id) => ({
    id,
    client: `c${id}`,
    op: "read",
    start: 2 * id,
    end: 2 * id + 1,
    outcome: "ok",
    ...call,
  }));
}

/** Tries every order. Only the calls that `binds` must take effect and return their results. */
function hasOrder(
  model: ModelName,
  calls: Operation[],
  binds: (call: Operation) => boolean,
  state: unknown = null,
): boolean {
  if (!calls.some(binds)) return true;
  return calls.some((call) => {
    const over = calls.filter(
      ({ outcome, end }) => outcome === "ok" && (end as number) < call.start,
    );
    if (call.outcome === "fail" || over.some(binds)) return false;
    const [next, result] = apply(model, state, call);
    if (binds(call) && JSON.stringify(result) !== JSON.stringify(call.result)) return false;
    return hasOrder(
      model,
      calls.filter((other) => other !== call && !over.includes(other)),
      binds,
      next,
    );
  });
}

describe.each(names)("the model %s", (model) => {
  test("agrees with brute force, and the calls that it names conflict whatever the others did", () => {
    const plain: Model = {
      initial: models[model].initial,
      step: (state, call) => models[model].step(state, call),
    };
    let wrong = 0;
    for (let seed = 0; seed < 600 * depth; seed++) {
      const values = seed % 2 === 0 ? { values: 2 } : {};
      const history = randomHistory(seed, {
        model,
        calls: 9,
        clients: 1 + (seed % 3),
        unknown: (seed % 5) / 10,
        rollbacks: 3,
        casFails: seed % 7 < 3,
        ...values,
      });
      const isOk = ({ outcome }: Operation) => outcome === "ok";
      if (!history.some(isOk)) continue;
      const expected = hasOrder(model, history, isOk) ? "ok" : "violation";
      for (const found of [checkLinearizable(model, history), checkLinearizable(plain, history)]) {
        expect(found.verdict, `seed ${seed}`).toBe(expected);
        if (found.verdict !== "violation") continue;
        wrong++;
        const isNamed = (call: Operation) => isOk(call) && found.calls.includes(call.id);
        expect(hasOrder(model, history, isNamed), `seed ${seed}`).toBe(false);
      }
    }
    expect(wrong).toBeGreaterThan(100);
  });

  test("decides 600 calls of which a tenth have unknown outcomes", () => {
    const shape = { model, calls: 600, clients: 4, unknown: 0.1 };
    const options = { budget: 5_000_000, explain: false };
    expect(checkLinearizable(model, randomHistory(1, shape), options).verdict).toBe("ok");
    const wrong = randomHistory(1, { ...shape, rollbacks: 200 });
    expect(checkLinearizable(model, wrong, options).verdict).toBe("violation");
  });
});

test("a stale read is explained by three calls, in words", () => {
  const writes = [1, 2, 1, 3].map((value) => ({ op: "put", value }));
  expect(checkLinearizable("register", serial(...writes, { result: 1 }, { result: 3 }))).toEqual({
    verdict: "violation",
    kind: "impossible read",
    calls: [2, 3, 4],
    text: `not linearizable: call 4 (read → 1) is impossible after call 3 (put 3), which ended before it began, whatever the other calls did; 1 was written by call 2
  call 2 by c2, from 4 to 5: put 1
  call 3 by c3, from 6 to 7: put 3
  call 4 by c4, from 8 to 9: read → 1`,
  });
});

test("each call of unknown outcome takes effect at most once", () => {
  const lost = Array.from({ length: 60 }, (_, i) => ({
    op: "write",
    value: i % 2,
    outcome: "unknown" as const,
  }));
  const reads = (length: number) => Array.from({ length }, (_, i) => ({ result: i % 2 }));
  expect(checkLinearizable("register", serial(...lost, ...reads(60))).verdict).toBe("ok");
  expect(checkLinearizable("register", serial(...lost, ...reads(61)))).toMatchObject({
    text: expect.stringMatching(/past call 120 .* only the last 6 of 61/),
  });
});

test("calls that touch are concurrent, unless one client made both", () => {
  const by = (client: string) =>
    serial({ op: "write", value: 1 }, { client, start: 1, result: null });
  expect(checkLinearizable("register", by("c1")).verdict).toBe("ok");
  expect(checkLinearizable("register", by("c0")).verdict).toBe("violation");
});

test("past the budget the verdict is unknown, but a hard key hides no violation in another", () => {
  const writes = Array.from({ length: 40 }, (_, value) => ({
    op: "write",
    key: "a",
    value,
    start: 0,
    end: 1,
  }));
  const hard = [...writes, { key: "a", result: 1 }, { key: "a", result: 2 }];
  expect(checkLinearizable("register", serial(...hard), { budget: 50_000 })).toEqual({
    verdict: "unknown",
    text: expect.stringContaining('budget of 50000 steps on key "a"'),
  });
  const both = serial(...hard, { key: "b", result: 1 });
  expect(checkLinearizable("register", both, { budget: 50_000 })).toMatchObject({ calls: [42] });
});

test("a history without a successful call does not pass", () => {
  for (const history of [[], serial({ outcome: "fail" }, { outcome: "unknown" })])
    expect(checkLinearizable("register", history).verdict).toBe("unknown");
});

test("a model may have several transitions: a session expires at any time, and stays expired", () => {
  const session: Model<boolean> = {
    initial: true,
    step: (isAlive) => [isAlive, false].map((state) => ({ state, result: state })),
  };
  const verdict = (...seen: boolean[]) =>
    checkLinearizable(session, serial(...seen.map((result) => ({ result }))));
  expect(verdict(true, true, false, false).verdict).toBe("ok");
  expect(verdict(true, false, true, false)).toMatchObject({ calls: [1, 2] });
});

test.each<[Model, RegExp]>([
  [{ initial: new Set(), step: (state) => ({ state: state.add(1) }) }, /call 0.*read-only/],
  [{ initial: { a: [] }, step: (state) => ({ state, result: state.a.push(1) }) }, /not extensible/],
  [{ initial: 0, step: () => ({ state: 0, output: 0 }) }, /must return \{ state, result \}/],
  [{ initial: 0, step: () => [true, 1] as never }, /must return \{ state, result \}/],
])("a model that modifies its state or returns none is refused (%#)", (model, message) => {
  expect(() => checkLinearizable(model, serial({}))).toThrow(message);
});

test("a read of a value that only a failed write of its key gave names that write", () => {
  const write = { client: "a", op: "write", value: 5, start: 0, end: 1, outcome: "fail" } as const;
  const verdict = checkLinearizable("kv", [
    { ...write, id: 0, key: "x" },
    { ...write, id: 1, key: "y" },
    { id: 2, client: "b", op: "read", key: "x", result: 5, start: 2, end: 3, outcome: "ok" },
  ]);
  expect(verdict).toMatchObject({
    calls: [0, 2],
    text: expect.stringContaining("call 0, which failed"),
  });
});
