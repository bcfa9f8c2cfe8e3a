import { describe, expect, test } from "vitest";
import { resultJson } from "../../../../runtime/cli/sim/result-json.ts";
import { runText, sweepText } from "../../../../runtime/cli/sim/sim-text.ts";
import { SweepTally } from "../../../../runtime/cli/sim/sweep-report.ts";
import { runScenario, runSweep } from "../../../../runtime/lab/run/run.ts";
import { runStudy } from "../../../../runtime/lab/study/run-study.ts";
import type { Client, SimModule } from "../../../../sim/module/api.ts";
import type { Any } from "../../../../sim/protocol/api.ts";
import { refusal } from "../../../../sim/protocol/replies.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";
import type { ScenarioFile, UntestedReason } from "../../../../sim/scenario/scenario.ts";

const base = { nodes: 1, durationMs: 1000 };
const plain = (_style: unknown, text: string): string => text;
const idle = { protocol: () => ({}) };

function run(use: SimModule | undefined, more: Partial<ScenarioFile> = {}) {
  return runScenario(defineScenario({ ...base, ...more }), { seed: 1, use });
}

/** A client makes 49 calls, of which the node serves some. */
function serving(isServed: (i: number, luck: number) => boolean): SimModule {
  return {
    protocol({ rng }) {
      const luck = rng.unit();
      return { request: ({ i }, reply) => reply(isServed(i, luck) ? [3, 1, 2] : refusal("busy")) };
    },
    clients: {
      *caller(client) {
        for (let i = 0; i < 49; i++)
          yield* client.request(0, { op: i % 2 === 0 ? "get" : "put", i });
      },
    },
    always: { trivial: () => true },
  };
}

const working = serving(() => true);

function* late(client: Client) {
  for (let i = 0; i < 3; i++) yield* client.request(0, {});
  yield* client.sleep(5000);
  throw new Error("the check");
}

/** The report of a sweep whose runs were each a shard. */
function merged(use: SimModule, runs: number) {
  const head = { scenario: "s", seed: "1", store: "memory", nodes: "1" };
  const all = new SweepTally();
  for (const result of runSweep(defineScenario(base), { seed: 1, runs, use }).results) {
    const one = new SweepTally();
    one.add(result);
    all.addShard(JSON.parse(resultJson(one.report(head, 0, { index: 1, of: runs, runs }))));
  }
  return all.report(head, 0, null);
}

describe("a run that tested nothing", () => {
  const crash = { kind: "crash", atMs: 1, node: 0, stays: true } as const;

  test.each<[string, UntestedReason, SimModule | undefined, Partial<ScenarioFile>]>([
    ["49 of 49 calls failed", "failed-calls", serving(() => false), {}],
    ['45 of 49 calls failed, most often with "busy"', "failed-calls", serving((i) => i < 4), {}],
    ['24 of 24 calls of "put"', "failed-calls", serving((i) => i % 2 === 0), {}],
    ["none began", "no-faults", undefined, { faults: [{ kind: "random", kinds: ["partition"] }] }],
    ["none began", "no-faults", { ...working, faults: { late } }, {}],
    ["no node", "no-nodes", { ...idle, eventually: { never: () => false } }, { faults: [crash] }],
    ["no property", "no-properties", idle, {}],
    [
      "cut off at sleep() (untested.test.ts",
      "unfinished-clients",
      { ...working, always: {}, clients: { late } },
      {},
    ],
  ])("fails with %s, unless %s is allowed", (text, reason, use, more) => {
    const result = run(use, more);
    expect(result).toMatchObject({
      ok: false,
      untested: { [reason]: expect.stringContaining(text) },
    });
    expect(runText(result, [], plain).join("\n")).toContain(`expect.allow=["${reason}"]`);
    expect(run(use, { ...more, expect: { allow: [reason] } }).ok).toBe(true);
  });

  test("redirects do not hide why the calls failed", () => {
    const behindRedirects = (broken: string): SimModule => ({
      workload: "kv",
      protocol: ({ n, disk }) => ({
        request({ op, key, value }, reply) {
          if (n !== 4) return reply(refusal("not the leader", { redirect: 4 }));
          if (op === "cas" || op === broken) return reply(refusal("broken"));
          if (op === "write") disk.set(key, value);
          reply(disk.get(key) ?? null);
        },
      }),
    });
    const withoutCas = run(behindRedirects("cas"), { nodes: 5, durationMs: 20_000 });
    expect(withoutCas.untested?.["failed-calls"]).toMatch(/with "broken".*cas: false/);
    const { violations } = run(behindRedirects("read"), { nodes: 5 });
    expect(violations.map(({ detail }) => detail).join()).toMatch(/no read succeeded.*: broken/);
  });

  test("beside properties, a client that is cut off is a warning, unless it loops", () => {
    function* loop(client: Client) {
      for (;;) yield* client.sleep(600);
    }
    const { ok, warnings } = run({ ...working, clients: { late, loop } });
    expect([ok, warnings]).toEqual([true, [expect.stringContaining("clients.late was cut off")]]);
  });

  test.each([
    [0.2, true],
    [0.9, false],
  ])("if it has the chance %d, sweeps and studies pass: %s", (chance, ok) => {
    const options = { seed: 1, runs: 20, use: serving((_, luck) => luck > chance) };
    expect(runSweep(defineScenario(base), options)).toMatchObject({ ok, failed: [] });
    expect(runStudy(base, { ...options, vary: { nodes: [1] } }).ok).toBe(ok);
    const report = merged(options.use, 20);
    expect(report.ok).toBe(ok);
    expect(sweepText(report, plain).join("\n")).toMatch(/untested +in \d+ runs/);
  });
});

describe("a figure says what it leaves out", () => {
  test("percentiles name the calls that they cover", () => {
    const use = serving((i) => i < 30);
    expect(runText(run(use), [], plain).join("\n")).toContain("(of the 30 ok only)");
    expect(runStudy(base, { seed: 1, runs: 1, use, vary: {} }).measures).toContain("calls.failed");
  });

  test("an infinite metric counts, and runs without a value are counted", () => {
    const metrics: SimModule["metrics"] = {
      never: ({ rng }) => (rng.chance(0.8) ? Infinity : 1),
      some: ({ rng }) => (rng.chance(0.5) ? NaN : 1),
      none: () => null,
    };
    const use = { ...idle, metrics };
    expect(merged(use, 20).metrics).toMatchObject({
      never: { median: Infinity, least: 1 },
      some: { leftOut: expect.any(Number) },
      none: null,
    });
    const study = runStudy(base, { seed: 1, runs: 20, use, vary: { nodes: [1, 2] } });
    expect(study.cells[0]?.measures["metrics.never"]).toMatchObject({ n: 20, value: Infinity });
    expect(study.plot()).not.toContain("NaN");
  });
});

describe("a module cannot rewrite the record", () => {
  test("a client may change its answer and its tag", () => {
    let seen: unknown;
    function* sorter(client: Client) {
      const tag = { round: 1 };
      const answer = yield* client.request(0, {}, { tag });
      if (answer.ok) answer.value.reverse();
      tag.round++;
      seen = client.history[0];
    }
    expect(run({ ...working, clients: { sorter } }).ok).toBe(true);
    expect(seen).toMatchObject({ options: { tag: { round: 1 } }, answer: { value: [3, 1, 2] } });
  });

  test.each<(sim: Any) => unknown>([
    (sim) => sim.history[0].answer.value.reverse(),
    (sim) => sim.history[0].data.i++,
    (sim) => sim.history[0].endMs++,
    (sim) => sim.history.pop(),
    (sim) => sim.history.length--,
    (sim) => sim.nodes.reverse(),
    (sim) => sim.params.list.pop(),
    (sim) => sim.scenario.expect.violations++,
  ])("%s is an error", (change) => {
    const use = {
      ...working,
      params: { list: [1] },
      finally: { changes: (sim: Any) => change(sim) !== null },
    };
    expect(run(use).violations).toMatchObject([{ check: "module" }]);
  });
});
