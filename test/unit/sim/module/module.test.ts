/** A module's clients, properties, faults, filters, metrics and dissemination, from code. */
import assert from "node:assert";
import { describe, expect, test } from "vitest";
import {
  type Answer,
  type Client,
  createRun,
  defineModule,
  defineScenario,
  memoryStores,
  runScenario,
  runSweep,
  type ScenarioFile,
  type SimModule,
  shrink,
  type Steps,
} from "../../../../packaging/exports/sim.ts";
import type { TraceEvent } from "../../../../core/trace/trace-event.ts";
import { guardFor } from "../../../../runtime/lab/run/guard.ts";

const schema = [
  "CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT, price REAL CHECK (price > 0))",
];
const setup = ["INSERT INTO seat (id) VALUES (1), (2)"];
const sell = "UPDATE seat SET buyer = ? WHERE id = ? AND buyer IS NULL";
const writes = [{ kind: "random", ratePerSec: 20, keys: 5 }] as const;

function scenarioOf(more: Partial<ScenarioFile> = {}) {
  return defineScenario({ nodes: 2, durationMs: 1000, start: "warm", ...more });
}

function run(use: SimModule, more: Partial<ScenarioFile> = {}, isMemory = false) {
  const lines: string[] = [];
  const result = runScenario(scenarioOf(more), {
    seed: 1,
    use,
    trace: (line) => lines.push(line),
    ...(isMemory ? { storeFactory: memoryStores() } : {}),
  });
  const events = lines.slice(1).map((line) => JSON.parse(line) as TraceEvent);
  const of = <K extends TraceEvent["k"]>(k: K) =>
    events.filter((event): event is TraceEvent & { k: K } => event.k === k);
  return {
    ...result,
    of,
    said: result.violations.map(({ check, detail }) => `${check}: ${detail}`),
  };
}

/** The answers that one client gets. */
function answersOf(script: (client: Client) => Steps<unknown>, more: Partial<ScenarioFile> = {}) {
  const made = createRun(scenarioOf(more), {
    seed: 1,
    use: { schema, setup, clients: { script } },
  });
  made.step(Infinity);
  expect(made.result().violations).toHaveLength(more.expect?.violations ?? 0);
  made.close();
  return { answers: made.history.map(({ answer }) => answer as Answer), history: made.history };
}

describe("clients", () => {
  test("get rows and errors as over HTTP", () => {
    const { answers } = answersOf(
      function* (client) {
        yield* client.query(1, "SELECT id, buyer FROM seat WHERE id = :id", { ":id": 2 });
        yield* client.execute(0, sell, ["ada", 1], { mustChange: true });
        yield* client.execute(0, sell, ["bob", 1], { mustChange: true });
        yield* client.execute(0, sell, ["bob", 1]);
        yield* client.transaction(
          0,
          [
            [sell, ["eve", 2]],
            [sell, ["eve", 1]],
          ],
          { mustChange: true },
        );
        yield* client.transaction(0, [
          "UPDATE seat SET price = 2",
          "SELECT * FROM seat WHERE id = 2",
        ]);
        yield* client.execute(0, "UPDATE seat SET price = 0");
        yield* client.execute(0, "DELETE FROM seats");
        yield* client.execute(0, sell, ["too few"]);
        yield* client.execute(0, "DROP TABLE seat");
        yield* client.query(0, "DELETE FROM seat");
        yield* client.query(0, "WITH a AS (SELECT 1) DELETE FROM seat RETURNING id");
        yield* client.query(0, "SELECT ? AS big, x'01' AS bytes, ? AS yes", [2n ** 60n, true]);
      },
      { expect: { violations: 1 } },
    );
    expect(answers).toMatchObject([
      { status: 200, rows: [{ id: 2, buyer: null }] },
      { status: 200, rowsAffected: 1, version: 2 },
      { status: 409, code: "nothing_changed", mayHaveRun: false },
      { status: 200, rowsAffected: 0, version: null },
      { status: 409 },
      { rows: [{ id: 2, buyer: null, price: 2 }], results: [{ rowsAffected: 2 }, {}] },
      { status: 400, code: "sql", sqlite: "SQLITE_CONSTRAINT_CHECK" },
      { status: 400, error: "no such table: seats" },
      { status: 400, sqlite: "SQLITE_RANGE" },
      { status: 400, code: "refused" },
      { status: 400, code: "not_readonly" },
      { status: 400, code: "not_readonly" },
      { rows: [{ big: 2n ** 60n, bytes: Uint8Array.of(1), yes: 1 }] },
    ]);
  });

  test("wait for a paused node, give up in time, and learn that a node is down", () => {
    const { answers, history } = answersOf(
      function* (client) {
        const pause = client.fault({ kind: "pause", node: 0 });
        yield* client.execute(0, sell, ["ada", 1], { timeoutMs: 100 });
        pause.lift();
        yield* client.query(0, "SELECT buyer FROM seat WHERE id = 1");
        client.fault({ kind: "pause", node: 1 });
        yield* client.execute(1, sell, ["bob", 2]);
        yield* client.query(1, "SELECT 1");
      },
      { faults: [{ kind: "crash", node: 1, atMs: 500 }] },
    );
    expect(answers).toMatchObject([
      { status: 0, code: "timeout", mayHaveRun: true },
      { rows: [{ buyer: "ada" }] },
      { status: 0, code: "unreachable", mayHaveRun: true },
      { status: 0, code: "unreachable", mayHaveRun: false },
    ]);
    expect(history.map(({ endMs }) => Math.floor(endMs ?? 0))).toEqual([100, 100, 500, 501]);
  });

  test("end with the faults, have streams of their own, and are in the trace", () => {
    const use = defineModule({
      schema,
      params: { pauseMs: 1 },
      clients: {
        reader: {
          count: 1,
          *run(client) {
            client.log(String(client.rng.below(1e9)));
            for (;;) {
              yield* client.query(client.index, "SELECT ? AS n", [client.index]);
              yield* client.sleep(client.params.pauseMs);
            }
          },
        },
      },
    });
    const { ok, calls, of } = run(use, { clients: { reader: 2 }, params: { pauseMs: 300 } });
    expect({ ok, calls }).toMatchObject({ ok: true, calls: { made: 8, ok: 8, medianMs: 0.1 } });
    expect(new Set(of("note").map(({ text }) => text)).size).toBe(2);
    const statements = [{ sql: "SELECT ? AS n", params: [1] }];
    expect(of("call")[1]).toMatchObject({
      n: 1,
      id: 1,
      client: "reader/1",
      op: "query",
      statements,
    });
    expect(of("answer")[1]).toMatchObject({ id: 1, status: 200, rows: [{ n: 1 }], rowCount: 1 });
  });

  test("find the rows of setup on every node, cut off from the start or after a loss of power", () => {
    const faults = [
      { kind: "partition", atMs: 0, groups: [[0], [1]] },
      { kind: "crash", atMs: 0, node: 1, disk: "torn" },
      { kind: "restart", atMs: 1, node: 1 },
    ] as const;
    const { answers } = answersOf(
      function* (client) {
        yield* client.sleep(2);
        yield* client.query(1, "SELECT count(*) AS n FROM seat");
      },
      { start: "cold", faults },
    );
    expect(answers).toMatchObject([{ rows: [{ n: 2 }] }]);
  });
});

describe("properties", () => {
  test("always sees a state that lasts for one commit, also where it was merged", () => {
    const { said, violations } = run({
      schema,
      setup,
      clients: {
        *brief(client) {
          yield* client.execute(0, sell, ["ada", 1]);
          yield* client.execute(0, "UPDATE seat SET buyer = NULL");
        },
      },
      always: {
        text: (_, node) => node.n === 0 || node.rows("seat")[0]?.["buyer"] === null || "taken",
        asserted: (_, node) => (
          assert.equal(node.query("SELECT 1 FROM seat WHERE buyer NOTNULL").length, 0, "sold"), true
        ),
        fine: () => true,
      },
      eventually: {
        free: (_, node) => node.rows("seat")[0]?.["buyer"] === null,
        never: () => false,
      },
    });
    expect(said).toEqual([
      expect.stringMatching(/^always:asserted: sold.* \(module\.test\.ts:\d+\)$/s),
      "always:text: taken",
      "eventually:never: does not hold",
    ]);
    expect(violations.map(({ node }) => node)).toEqual([0, 1, 0]);
    expect(violations[0]?.repro).toBe('runScenario(scenario, { seed: "1", use })');
  });

  test("sometimes fails a sweep in which it never happened, and no single run", () => {
    const use = defineModule({
      state: () => ({ isHeads: false }),
      faults: {
        *toss(sim) {
          sim.state.isHeads = sim.rng.chance(0.5);
          yield* sim.sleep(1);
        },
      },
      sometimes: { heads: ({ state }) => state.isHeads, edge: () => false },
    });
    const sweep = runSweep(scenarioOf(), { seed: 1, runs: 8, use, storeFactory: memoryStores() });
    expect(sweep).toMatchObject({ ok: false, failed: [], never: ["edge"] });
    expect(new Set(sweep.results.map(({ sometimes }) => sometimes?.["heads"])).size).toBe(2);
  });
});

describe("faults and filters", () => {
  test("a script's faults are traced, counted, and lifted by it or at the end", () => {
    const begun: boolean[] = [];
    const { ok, faults, of } = run(
      {
        faults: {
          *mine(sim) {
            const cut = sim.fault({ kind: "partition", groups: [[0], [1]], untilMs: 1e6 });
            yield* sim.sleep(200);
            cut.lift();
            cut.lift();
            for (let i = 0; i < 2; i++) begun.push(sim.fault({ kind: "crash", node: 1 }).begun);
          },
        },
      },
      { workload: writes },
    );
    expect({ ok, faults, begun }).toEqual({
      ok: true,
      faults: { partition: 1, crash: 1 },
      begun: [true, false],
    });
    expect(of("lift").map(({ t }) => t / 1000)).toEqual([200, 1000]);
  });

  test("a filter drops, holds or delays one message, and later ones overtake it", () => {
    const fates = ["drop", "hold", "hold", { delayMs: 300 }] as const;
    const seen: number[] = [];
    const { ok, filtered, of } = run(
      {
        filters: {
          first: ({ kind, id }) => (kind === "push" ? fates[seen.push(id) - 1] : undefined),
        },
        faults: {
          *release(sim) {
            yield* sim.sleep(900);
            sim.release(({ id }) => id === seen[1]);
          },
        },
      },
      { workload: writes },
    );
    expect({ ok, filtered }).toEqual({ ok: true, filtered: { dropped: 1, held: 2, delayed: 1 } });
    expect(of("drop")).toMatchObject([{ m: seen[0], why: "filter" }]);
    const arrival = (i: number) => (of("recv").find(({ m }) => m === seen[i])?.t ?? NaN) / 1000;
    const sent = (of("send").find(({ m }) => m === seen[3])?.t ?? NaN) / 1000;
    expect([0, 1, 2].map(arrival).map(Math.floor)).toEqual([NaN, 900, 1000]);
    expect(arrival(3) - sent).toBeGreaterThan(300);
    expect(arrival(3) - sent).toBeLessThan(306);
    expect(arrival(4)).toBeLessThan(900);
  });

  test("whatever filters do, sync's messages stay in order and no check breaks", () => {
    const { ok, of } = run(
      {
        filters: {
          any: (_, { rng }) =>
            rng.pick([undefined, undefined, "drop", "hold", { delayMs: rng.below(400) }]),
        },
        faults: {
          *release(sim) {
            for (;;) {
              yield* sim.sleep(300);
              sim.release(() => sim.rng.chance(0.5));
            }
          },
        },
      },
      { nodes: 3, durationMs: 8000, workload: writes },
    );
    const links = Map.groupBy(
      of("recv").filter(({ plane, msg }) => plane === "sync" && msg !== "syncDigest"),
      ({ n, from }) => `${from}>${n}`,
    );
    expect([ok, links.size]).toEqual([true, 6]);
    for (const all of links.values()) expect(all).toEqual(all.toSorted((a, b) => a.m - b.m));
  });
});

describe("dissemination and settings", () => {
  test("own messages and timers deliver every version, without the tree", () => {
    const use = defineModule({
      state: () => ({ via: new Set<string>() }),
      dissemination(node) {
        let news: string[] = [];
        const tell = (): void => {
          if (news.length > 0) for (const peer of node.peers) node.send(peer, "have", news);
          news = [];
          node.after(10, tell);
        };
        tell();
        return {
          spread: ({ id, from }) => void (from === null && news.push(id)),
          message(from, kind, ids: string[]) {
            if (kind === "have")
              node.send(
                from,
                "want",
                ids.filter((id) => !node.has(id)),
              );
            else for (const id of ids) node.push(from, id);
          },
        };
      },
      observe: (event, { state }) => void (event.k === "apply" && state.via.add(event.via)),
      metrics: {
        bySync: ({ state }) => Number(state.via.has("sync")),
        ways: ({ state }) => state.via.size,
        none: () => 0 / 0,
      },
    });
    const { ok, metrics, of } = run(use, { nodes: 3, workload: writes });
    expect({ ok, metrics }).toEqual({ ok: true, metrics: { bySync: 0, ways: 1, none: null } });
    const kinds = of("send").flatMap(({ plane, msg }) => (plane === "gossip" ? [msg] : []));
    expect([...new Set(kinds)]).toEqual(["have", "want", "push"]);
  });

  test("a scenario's settings win over the module's, and busy settings are no violation", () => {
    const pings = (settings?: ScenarioFile["settings"]): number => {
      const swim = { periodMs: 100, probeTimeoutMs: 20, nackTimeoutMs: 5, silentAfterMs: 0 };
      const { ok, of } = run({ settings: { swim } }, settings === undefined ? {} : { settings });
      expect(ok).toBe(true);
      return of("send").filter(({ msg, t }) => msg === "ping" && t < 10e6).length;
    };
    expect(pings()).toBeCloseTo(200, -1);
    expect(pings({ swim: { periodMs: 2000 } })).toBeCloseTo(10, -1);
  });
});

test("a run with a module is repeatable with any step size", () => {
  const use: SimModule = {
    schema,
    setup,
    clients: {
      *buyer(client) {
        for (;;) {
          yield* client.execute(
            client.rng.pick(client.nodes),
            "UPDATE seat SET buyer = random() WHERE id = 1",
            [],
            { timeoutMs: 50 },
          );
          yield* client.sleep(40);
        }
      },
    },
  };
  const scenario = scenarioOf({ faults: [{ kind: "random", everyMs: 200 }] });
  const stepped = createRun(scenario, { seed: "7", use });
  while (!stepped.step(stepped.nowUs + 333_333));
  expect(stepped.result()).toEqual(runScenario(scenario, { seed: 7, use }));
  stepped.close();
});

test("shrinking turns off what is not needed, and the result runs only with the module", () => {
  const use: SimModule = {
    state: () => ({ ticks: 0 }),
    clients: {
      ticker: {
        count: 5,
        *run(client) {
          yield* client.sleep(300);
          client.state.ticks++;
        },
      },
      *idle(client) {
        yield* client.sleep(1);
      },
    },
    faults: {
      *cut(sim) {
        yield* sim.sleep(5);
        sim.fault({ kind: "pause", node: 0 });
      },
    },
    filters: { all: () => "drop" },
    always: { few: ({ state }) => state.ticks < 2 },
  };
  const options = { seed: 1, use, storeFactory: memoryStores() };
  const small = shrink(scenarioOf({ nodes: 3, durationMs: 9000, workload: writes }), options);
  expect(small).toMatchObject({
    check: "always:few",
    size: { nodes: 1, faults: 0, writes: 0, clients: 2 },
    scenario: { off: ["faults.cut", "filters.all"], clients: { ticker: 2, idle: 0 }, seed: "1" },
  });
  const scenario = defineScenario(small?.scenario as ScenarioFile);
  expect(scenario.durationMs).toBeLessThan(1200);
  expect(runScenario(scenario, options).ok).toBe(false);
  expect(() => runScenario(scenario, { seed: 1 })).toThrow("requires a module, but none was given");
});

describe("mistakes", () => {
  const client = (script: (client: Client) => unknown) => ({ clients: { c: script } });
  const step = (make: (client: Client) => unknown) =>
    client(function* (c) {
      yield* make(c) as Steps;
    });

  test.each<[unknown, Partial<ScenarioFile>, string]>([
    [{ allways: {} }, {}, 'allways: unknown key; did you mean "always"?'],
    [{ always: () => true }, {}, "always: must be an object of names"],
    [{ always: { a: true } }, {}, "always.a: must be a function"],
    [{ always: { a: async () => await Promise.resolve(true) } }, {}, "always.a: must not be async"],
    [client(async () => await Promise.resolve()), {}, "clients.c: must be a generator"],
    [() => ({}), {}, "a module must be an object"],
    [{ settings: { swim: { period: 1 } } }, {}, 'did you mean "periodMs"?'],
    [{ settings: { swim: { periodMs: 200 } } }, {}, "must be more than probeTimeoutMs (500)"],
    [{ settings: { sync: { digestIntervalMs: 0 } } }, {}, "0 is out of range"],
    [
      { schema: ["CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER MAXX)"] },
      {},
      "did you mean MAX?",
    ],
    [
      { params: { seats: 1 } },
      { params: { seat: 2 } },
      'params.seat: unknown key; did you mean "seats"?',
    ],
    [
      { params: { on: true } },
      { params: { on: "False" } },
      'params.on: must be true or false like its default true, not "False"',
    ],
    [{ params: { n: 1 } }, { params: { n: "3ms" } }, "params.n: must be a number"],
    [
      { params: { a: { ms: [1] } } },
      { params: { a: { ms: [2, "3"] } } },
      "params.a.ms.1: must be a number",
    ],
    [{ params: { limits: [1, Infinity] } }, {}, "params.limits.1: must be a number, text"],
    [{}, { clients: { buyer: 2 } }, "clients.buyer: the module has no clients"],
    [{ filters: { slow: () => {} } }, { off: ["filter.slow"] }, 'did you mean "filters.slow"?'],
  ])("%j is refused before the run", (use, more, said) => {
    expect(() => run(use as SimModule, more, true)).toThrow(said);
  });

  test.each<[string, unknown]>([
    [
      "clients.c: oops (module.test.ts:",
      step(() => {
        throw new Error("oops");
      }),
    ],
    ["clients.c: must be a generator", client(() => {})],
    [
      "clients.c: sleep() does nothing by itself",
      client(function* (c) {
        c.sleep(1);
        yield* c.sleep(2);
      }),
    ],
    [
      "clients.c: sleep() does nothing by itself",
      client(function* (c) {
        yield c.sleep(1);
      }),
    ],
    [
      "clients.c: yields 50; to wait",
      client(function* () {
        yield 50;
      }),
    ],
    [
      "clients.c: loops without letting time pass",
      client(function* (c) {
        for (;;) yield* c.sleep(0);
      }),
    ],
    [
      "sleep() does nothing by itself: write yield* before it (module.test.ts:",
      client(function* (c) {
        yield* c.sleep(1);
        for (;;) c.sleep(1);
      }),
    ],
    [
      "fault.untilMs: 100 is in the past, as it is now 300 ms",
      client(function* (c) {
        yield* c.sleep(300);
        c.fault({ kind: "partition", groups: [[0], [1]], untilMs: 100 });
      }),
    ],
    ["sleep: must be a number of milliseconds, not NaN", step((c) => c.sleep(NaN))],
    ["no such node: 2", step((c) => c.query(2, "SELECT 1"))],
    ["the first argument is a node", step((c) => c.query("SELECT 1" as never, ""))],
    ["use --store sqlite", step((c) => c.query(0, "SELECT 1"))],
    ['did you mean "partition"?', step((c) => c.fault({ kind: "partion" as never }))],
    ["always.a: must return true, false or a string", { always: { a: () => {} } }],
    ["sometimes.a: must return true or false, not 1", { sometimes: { a: () => 1 } }],
    [
      'eventually.a: rows: "kvs" is not known',
      { eventually: { a: (_, node) => node.rows("kvs").length > 0 } } satisfies SimModule,
    ],
    ["metrics.a: must return a number or null", { metrics: { a: () => "1" } }],
    ["filters.a: its result: true is not known", { filters: { a: () => true } }],
    [
      "state: no state",
      {
        state: () => {
          throw new Error("no state");
        },
      },
    ],
    ["dissemination: must return an object", { dissemination: () => ({}) }],
    [
      "a node cannot send to itself",
      {
        dissemination: (node) => ({ spread: (update) => node.push(node.n, update) }),
      } satisfies SimModule,
    ],
  ])("%s: it ends the run, and is not blamed on the protocol", (said, use) => {
    const result = run(use as SimModule, { workload: writes, expect: { violations: 1 } }, true);
    expect(result.ok).toBe(false);
    expect(result.violations).toMatchObject([
      { check: "module", detail: expect.stringContaining(said) },
    ]);
  });

  test.each<[string, unknown]>([
    ["setup: no such table: seats", { setup: ["DELETE FROM seats"] }],
    [
      "always.a: query: no such column: x",
      {
        always: { a: (_, node) => node.query("SELECT x FROM kv").length === 0 },
      } satisfies SimModule,
    ],
    [
      'no parameter "mustChange"; options come after',
      step((c) => c.execute(0, "DELETE FROM kv", { mustChange: true })),
    ],
    ['no parameter ":b"', step((c) => c.query(0, "SELECT :a, ':b' -- :b", { a: 1, ":b": 2 }))],
    [
      "options apply to the entire transaction",
      step((c) => c.transaction(0, [["SELECT 1", [], { wait: 1 }] as never])),
    ],
    [
      'c: a statement is wrong: no such column: w, in "SELECT w FROM kv"',
      step((c) => c.query(0, "SELECT w FROM kv")),
    ],
    ["c: a statement is wrong: UPDTE", step((c) => c.execute(0, "UPDTE kv SET v = 1"))],
    [
      "query() does nothing by itself: write yield* before it (module.test.ts:",
      client(function* (c) {
        const answer = c.query(0, "SELECT 1") as unknown as { rows: unknown[] };
        yield* c.sleep(answer.rows.length);
      }),
    ],
    ["parameter 1 is undefined", step((c) => c.execute(0, "SELECT ?", [undefined as never]))],
    [
      'did you mean "mustChange"?',
      step((c) => c.execute(0, "SELECT 1", [], { must_change: true } as never)),
    ],
  ])("%s: so does a mistake around SQL", (said, use) => {
    expect(run(use as SimModule, { nodes: 1 }).said).toEqual([expect.stringContaining(said)]);
  });

  test("a statement may fail for its data, or because the schema changes", () => {
    const ofData = step((c) => c.query(0, "SELECT json(@a), $b", { a: "{", $b: 1 }));
    expect(run(ofData as SimModule)).toMatchObject({
      violations: [],
      errors: [{ error: "malformed JSON" }],
    });
    const early = step((c) => c.query(0, "SELECT * FROM seat"));
    const table = "CREATE TABLE t (id INTEGER PRIMARY KEY)";
    const faults = [{ kind: "schema", atMs: 500, node: 0, schema: [table, ...schema] }] as const;
    expect(run(early as SimModule, { nodes: 1, schema: [table], faults })).toMatchObject({
      violations: [],
      errors: [{ error: "no such table: seat" }],
    });
  });

  test("a parameter may be null, and one whose default is null may be anything", () => {
    expect(run({ params: { a: null, b: 1 } }, { params: { a: "all", b: null } }).ok).toBe(true);
  });

  test("a fault may name nodes by their views", () => {
    const use = defineModule({
      faults: {
        *both(sim) {
          sim.fault({ kind: "partition", groups: sim.nodes.map((node) => [node]) });
          yield* sim.sleep(10);
          sim.fault({ kind: "crash", node: sim.rng.pick(sim.nodes) });
        },
      },
    });
    expect(run(use)).toMatchObject({ ok: true, faults: { partition: 1, crash: 1 } });
  });

  test("a sweep names the filters that never acted", () => {
    const slow = (wanted: string) => (message: { kind: string }) =>
      message.kind === wanted ? { delayMs: 1 } : undefined;
    const use = { filters: { right: slow("push"), typo: slow("psuh"), off: slow("") } };
    const scenario = scenarioOf({ workload: writes, off: ["filters.off"] });
    expect(runSweep(scenario, { seed: 1, runs: 2, use }).idleFilters).toEqual(["typo"]);
  });

  test("a function that never returns is ended and named", () => {
    const use = {
      metrics: {
        spin: (): number => {
          for (;;);
        },
      },
    };
    let isLast = false;
    // Only the piece of work with the metric is under a limit that a slow machine could reach.
    const made = createRun(scenarioOf(), {
      seed: 1,
      use,
      guard: (work, running) => (isLast ? guardFor(0, 300)(work, running) : work()),
    });
    made.step(11_000_000);
    isLast = true;
    expect(() => made.step(Infinity)).toThrow(/^(metrics\.spin|the module): has blocked the run/);
  });

  test("slow handlers do not share one time limit", () => {
    const slow = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    const protocol: SimModule["protocol"] = (node) => ({
      start: () => node.n === 0 && node.send(1, { kind: "hello", left: 300 }),
      message: (from, { left }) =>
        void (slow(), left > 0 && node.send(from, { kind: "hello", left: left - 1 })),
    });
    let batches = 0;
    const guard: ReturnType<typeof guardFor> = (work, running) => (
      batches++, guardFor(0)(work, running)
    );
    const scenario = defineScenario({ nodes: 2, durationMs: 5000 });
    createRun(scenario, { seed: 1, use: { protocol }, guard }).step(Infinity);
    expect(batches).toBeGreaterThan(7);
  });
});
