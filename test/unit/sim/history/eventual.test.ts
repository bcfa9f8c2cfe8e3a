import { expect, test } from "vitest";
import {
  checkConvergence,
  checkLinearizable,
  checkMonotonicReads,
  checkReadYourWrites,
  defineModule,
  defineScenario,
  type Operation,
  operationsOf,
  runScenario,
  type SimModule,
} from "../../../../packaging/exports/sim.ts";

/** Calls that follow each other, written as "client op value". */
function history(text: string): Operation[] {
  return text.split("; ").map((call, id) => {
    const [client = "", op = "", json = "", outcome = "ok"] = call.split(" ");
    const data = { [op === "read" ? "result" : "value"]: JSON.parse(json) };
    return { id, client, op, ...data, start: id, end: id + 1, outcome: outcome as "ok" };
  });
}

const checkers = {
  own: checkReadYourWrites,
  monotonic: checkMonotonicReads,
  converged: checkConvergence,
};

test.each<[keyof typeof checkers, string, string | number[]]>([
  ["own", "a write 1; b read null; a read 1", "ok"],
  ["own", "b write 2; a write 1; a read 2", "ok"],
  ["own", "a write 1; a write 2 unknown; a read 1", "ok"],
  ["own", "a write 1; a read null", [0, 1]],
  ["own", "a write 1; a write 2; a write 3; a read 1", [0, 2, 3]],
  ["own", "a write 1; b write 2; a read 2; b read 1", [0, 1, 2, 3]],
  ["own", "a add 1; a add 2; a read [2]", [0, 2]],
  ["own", "a write 1; b read 1", "unknown"],
  ["own", "a write 1; a write 1; a read 1", "unknown"],
  ["monotonic", "a write 1; b write 2; c read null; c read 2; c read 1", "ok"],
  ["monotonic", "a write 1; b write 2; c read 1; c read 2; c read 1", [0, 1, 2, 3, 4]],
  ["monotonic", "a write 1; a write 2; c read 2; c read 1", [0, 1, 2, 3]],
  ["monotonic", "a add 1; c read [1]; c read []", [1, 2]],
  ["converged", "a write 1; b read null; a read 1; b read 1", "ok"],
  ["converged", "a add 1; b add 2; a read [1,2]; b read [2,1]", "ok"],
  ["converged", "a write 1; b write 2; a read 1; b read 2", [2, 3]],
  ["converged", "b read null; a write 1; a read 1", "unknown"],
])("%s: %s gives %j", (name, text, expected) => {
  const found = checkers[name](history(text));
  expect(found.verdict === "violation" ? found.calls : found.verdict).toEqual(expected);
});

/** A client writes a row at n0, and reads it there and at n1. */
function violations(properties: NonNullable<SimModule["finally"]>, waits = false) {
  const use = defineModule({
    schema: ["CREATE TABLE cell (id INTEGER PRIMARY KEY, v INTEGER)"],
    clients: {
      *user(client) {
        const tag = { op: "write", value: 7 };
        const write = yield* client.execute(0, "INSERT INTO cell VALUES (1, 7)", [], { tag });
        const options = {
          tag: { op: "read" },
          ...(waits && write.ok ? { minVersion: write } : {}),
        };
        for (const n of [0, 1]) yield* client.query(n, "SELECT v FROM cell", [], options);
      },
    },
    finally: properties,
  });
  const scenario = defineScenario({
    nodes: 2,
    durationMs: 1000,
    start: "warm",
    network: { latencyMs: 20 },
  });
  return runScenario(scenario, { seed: 1, use }).violations;
}

test("Patina's reads at another node pass the checkers only with minVersion", () => {
  const all = { ...checkers, linear: (calls: Operation[]) => checkLinearizable("register", calls) };
  const properties: SimModule["finally"] = Object.fromEntries(
    Object.entries(all).map(([name, check]) => [name, (sim) => check(operationsOf(sim.history))]),
  );
  expect(violations(properties, true)).toEqual([]);
  expect(violations(properties)).toMatchObject([
    { check: "finally:own", calls: [0, 2] },
    { check: "finally:monotonic", calls: [1, 2] },
    { check: "finally:converged", calls: [1, 2] },
    { check: "finally:linear", kind: "impossible read" },
  ]);
});

test("a finally runs once, and fails on an unknown verdict or a call that does not exist", () => {
  let runs = 0;
  const found = violations({
    counted: () => ++runs > 0,
    empty: () => checkLinearizable("kv", []),
    odd: () => ({ text: "wrong", calls: [99] }),
  });
  expect(runs).toBe(1);
  expect(found).toMatchObject([
    { check: "finally:empty", kind: "unknown" },
    { check: "module", detail: expect.stringContaining("ids of sim.history") },
  ]);
});
