/** The calls of programs, as they are read from their connections, and the faults that strike them in flight. */
import { expect, test } from "vitest";
import type { TraceEvent } from "../../../core/trace/trace-event.ts";
import type { Call, SimModule } from "../../../sim/module/api.ts";
import type { ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { runWhole } from "../../support/whole-run.ts";

const caller = new URL("../../support/whole/caller.ts", import.meta.url);

async function run(part: string, faults: ScenarioFile["faults"], more: Partial<ScenarioFile> = {}) {
  const seen = { calls: [] as readonly Call[], printed: [] as unknown[], cents: 0 };
  const use: SimModule = {
    schema: [
      "CREATE TABLE wallet (id INTEGER PRIMARY KEY, cents INTEGER COUNTER NOT NULL DEFAULT 0)",
    ],
    setup: ["INSERT INTO wallet (id) VALUES (1)"],
    programs: { caller: { run: caller, hosts: [0], args: [part], restart: "never" } },
    metrics: {
      calls: ({ history, output, nodes }) => {
        seen.calls = history.filter(({ route }) => route !== "GET /livez");
        seen.printed = output.map(({ json, text }) => json ?? text);
        seen.cents = nodes[0]?.rows("wallet")[0]?.["cents"] as number;
        return history.length;
      },
    },
  };
  const lines: string[] = [];
  const file = { nodes: 1, durationMs: 3000, faults, ...more };
  const result = await runWhole(file, { use, trace: (line) => void lines.push(line) });
  expect(result.violations).toEqual([]);
  const events = lines.slice(1).map((line) => JSON.parse(line) as TraceEvent);
  return { ...seen, events, result };
}

const lost = (committed: boolean) => ({ answer: { status: 0, mayHaveRun: true }, committed });

test("calls over HTTP are recorded with their statements and answers, and without tokens", async () => {
  const workload = [
    { kind: "sql", atMs: 900, node: 0, statements: ["DELETE FROM nowhere"] },
  ] as const;
  const { calls, events } = await run("http", [], { workload });
  const sql = "UPDATE wallet SET cents = cents + ? RETURNING cents";
  expect(calls.filter(({ route }) => !route?.includes("/renew"))).toMatchObject([
    { client: "caller@n0", op: "query", via: "http", host: 0, answer: { rows: [{ cents: 0 }] } },
    {
      op: "execute",
      route: "POST /v1/transactions",
      idempotencyKey: "first",
      statements: [{ sql, params: [5] }],
      options: { mustChange: true },
      answer: { status: 200, rows: [{ cents: 5 }], rowsAffected: 1 },
    },
    { op: "execute", answer: { status: 400, code: "sql", mayHaveRun: false } },
    { op: "query", statements: [{ params: { ":id": 1 } }], answer: { rows: [{ cents: 5 }] } },
    { op: "request", via: "consul", route: "PUT /v1/kv/a?flags=1", answer: { value: true } },
    { op: "request", route: "POST /v1/locks/open" },
    { data: { name: "payout" }, answer: { value: { state: "held", token: expect.any(Number) } } },
    { route: "POST /v1/locks/release" },
  ]);
  // The commit has the key's value, as it has all data.
  expect(JSON.stringify(events.filter(({ k }) => k !== "commit"))).not.toContain("sesame");
  expect(events.filter(({ k }) => k === "stream")).toMatchObject([
    { id: calls[0]?.id, lines: [expect.stringContaining('"update",1,[5]')] },
    { id: calls[0]?.id, end: "the program has closed the connection" },
  ]);
  expect(
    events.filter((event) => ("id" in event && event.id < 0) || event.k === "fail"),
  ).toMatchObject([
    { k: "call", client: "workload" },
    { k: "answer", status: 400 },
    { k: "fail", error: expect.stringContaining("nowhere") },
  ]);
});

test("the client's retry after a lost answer does not run twice, and a live query resumes", async () => {
  const faults = [
    { kind: "call", on: "answer", action: "drop", forMs: 0, match: "RETURNING" },
    { kind: "call", on: "change", action: "drop", forMs: 0 },
  ] as const;
  const { calls, cents, printed, result } = await run("http", faults);
  expect(calls.filter(({ idempotencyKey }) => idempotencyKey === "first")).toMatchObject([
    lost(true),
    { answer: { status: 200 } },
  ]);
  expect(calls.filter(({ route }) => route?.includes("/subscriptions"))).toMatchObject([
    { answer: { ok: true } },
    { answer: { ok: true } },
  ]);
  expect([cents, printed]).toEqual([5, [{ live: 0 }, { live: 5 }]]);
  expect((await run("http", faults)).result.traceHash).toBe(result.traceHash);
});

test("a PostgreSQL session is recorded, and only what commits has an unknown outcome", async () => {
  const drop = { kind: "call", action: "drop", forMs: 0 } as const;
  const { calls, cents, printed, events } = await run("postgres", [
    { ...drop, on: "answer", match: "UPDATE" },
    { ...drop, on: "request", match: "COMMIT" },
    { ...drop, on: "answer", match: "COMMIT", action: "crash", forMs: 100 },
  ]);
  const writes = calls.filter(({ op }) => op === "execute");
  expect(writes).toMatchObject([
    { via: "postgres", statements: [{ params: ["7"] }], answer: { status: 0, mayHaveRun: false } },
    { answer: { rowsAffected: 1, rows: [{ cents: 7 }] } },
    lost(false),
    { answer: { rowsAffected: 1 } },
    lost(true),
    { answer: { rowsAffected: 1 } },
    { statements: [{ sql: "COMMIT" }], answer: { status: 200 } },
  ]);
  expect(calls.at(-1)).toMatchObject({ op: "query", answer: { status: 400, code: "42P01" } });
  expect([cents, printed]).toEqual([14, ["done"]]);
  expect(JSON.stringify(events)).not.toContain("sesame");
});

test("a program is paused and killed at its calls, and a request is delayed", async () => {
  const { calls, cents, events } = await run("http", [
    { kind: "call", on: "answer", action: "pause-program", op: "query", forMs: 500 },
    { kind: "call", on: "request", action: "delay", op: "execute", forMs: 700 },
    { kind: "call", on: "answer", action: "kill-program", op: "execute" },
  ]);
  const [live, write] = calls as [Call, Call];
  expect(write.startMs - (live.endMs as number)).toBeCloseTo(500, -2);
  expect((write.endMs as number) - write.startMs).toBeCloseTo(700, -2);
  expect([write, cents]).toMatchObject([lost(true), 5]);
  expect(events.filter(({ k }) => k === "exit")).toMatchObject([{ signal: "SIGKILL" }]);
});
