/** Faults that strike a client's call in flight, on light nodes. */
import { expect, test } from "vitest";
import {
  type CallFault,
  createRun,
  defineModule,
  defineScenario,
  type ScenarioFile,
  shrink,
} from "../../../../packaging/exports/sim.ts";

const credit = "UPDATE wallet SET cents = cents + 1";
const wallet = {
  schema: [
    "CREATE TABLE wallet (id INTEGER PRIMARY KEY, cents INTEGER COUNTER NOT NULL DEFAULT 0)",
  ],
  setup: ["INSERT INTO wallet (id) VALUES (1)"],
};

function scenarioOf(faults: ScenarioFile["faults"]) {
  return defineScenario({ nodes: 2, durationMs: 9000, start: "warm", faults });
}

/** A client sends the statements to node 0, 100 ms apart. */
function run(fault: Partial<CallFault>, statements = [credit], options = {}) {
  const use = defineModule({
    ...wallet,
    clients: {
      *payer(client) {
        for (const sql of statements) {
          yield* client.execute(0, sql, [], options);
          yield* client.sleep(100);
        }
      },
    },
    metrics: { cents: ({ nodes }) => nodes[0]?.rows("wallet")[0]?.["cents"] as number },
  });
  const notes: string[] = [];
  const trace = (line: string): void => {
    if (line.includes('"k":"note"')) notes.push(JSON.parse(line).text);
  };
  const running = createRun(scenarioOf([{ kind: "call", ...fault }]), { seed: 1, use, trace });
  running.step(Infinity);
  const { metrics, faults, violations, untested } = running.result();
  expect(violations).toEqual([]);
  const statuses = running.history.map(({ answer }) => answer?.status);
  return { calls: running.history, statuses, cents: metrics?.["cents"], faults, notes, untested };
}

test.each([
  ["request", "drop", 0],
  ["answer", "drop", 1],
  ["request", "crash", 0],
  ["answer", "crash", 1],
] as const)(
  "at the %s, a %s leaves the outcome unknown, with %d committed",
  (on, action, cents) => {
    const result = run({ on, action });
    expect(result).toMatchObject({ cents, faults: { call: 1 } });
    expect(result.calls).toMatchObject([
      { answer: { status: 0, mayHaveRun: true }, committed: cents === 1 },
    ]);
  },
);

test("a drop takes the client's retries too, while it lasts", () => {
  const { statuses, cents, notes } = run({ on: "answer", action: "drop", forMs: 150 }, [
    credit,
    credit,
    credit,
  ]);
  expect([statuses, cents]).toEqual([[0, 0, 200], 3]);
  expect(notes).toEqual([
    "n0 is about to answer payer, and the answer is lost, as are those like it for 150 ms",
  ]);
});

test("a delayed request commits after its client has given up", () => {
  const { calls, cents } = run({ on: "request", action: "delay" }, [credit], { timeoutMs: 500 });
  expect(calls).toMatchObject([{ endMs: 500, answer: { code: "timeout" } }]);
  expect([calls[0]?.committed, cents]).toEqual([undefined, 1]);
});

test("a node that is cut off as a write begins lets its wait run out", () => {
  const fault = { on: "request", action: "isolate", forMs: 7000 } as const;
  expect(run(fault, [credit], { wait: "decided" }).statuses).toEqual([202]);
});

test.each([
  ["request", "pause"],
  ["answer", "pause-program"],
] as const)("at the %s, a %s makes the call slow", (on, action) => {
  const [call] = run({ on, action, forMs: 700 }).calls;
  expect(call?.answer?.ok).toBe(true);
  expect(call?.endMs).toBeCloseTo(700, -1);
});

test("the keys choose the calls", () => {
  const adds = (n: number): string => `UPDATE wallet SET cents = cents + ${n}`;
  const statements = [adds(1), adds(2), "DELETE FROM wallet WHERE id = 7", adds(3)];
  const struck = (more: Partial<CallFault>) =>
    run({ on: "request", action: "drop", forMs: 0, ...more }, statements).statuses.flatMap(
      (status, i) => (status === 0 ? i : []),
    );
  expect(struck({ skip: 1, times: 2 })).toEqual([1, 2]);
  expect(struck({ distinct: true, times: 9 })).toEqual([0, 2]);
  expect(struck({ match: "DELETE", client: "payer" })).toEqual([2]);
  expect(struck({ atMs: 250 })).toEqual([3]);
  for (const none of [{ nodes: [1] }, { op: "query" }, { client: "other" }] as const)
    expect(struck(none)).toEqual([]);
});

test("a run in which the named call never comes has tested nothing", () => {
  const fault = { on: "request", action: "drop", op: "query" } as const;
  expect(run({ ...fault, match: "walet" }).untested).toHaveProperty("no-faults");
  expect(run(fault).untested).toBeUndefined();
});

test("shrinking keeps the fault that matters", () => {
  const use = defineModule({
    ...wallet,
    clients: {
      *payer(client) {
        while (!(yield* client.execute(0, credit)).ok) yield* client.sleep(200);
      },
    },
    always: { once: (_sim, node) => (node.rows("wallet")[0]?.["cents"] as number) <= 1 },
  });
  const scenario = scenarioOf([
    { kind: "call", on: "request", action: "delay", forMs: 50, nodes: [0, 1] },
    { kind: "call", on: "answer", action: "drop", forMs: 0, nodes: [0, 1] },
  ]);
  expect(shrink(scenario, { seed: 1, use })?.scenario).toMatchObject({
    nodes: [{}],
    faults: [{ on: "answer", nodes: [0] }],
  });
});
