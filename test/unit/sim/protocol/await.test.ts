/** Async handlers, calls between nodes, the key-value service, topologies and bytes. */
import { createHash, hkdfSync } from "node:crypto";
import { readFile } from "node:fs/promises";
import { scheduler, setTimeout as sleep } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  allowAwait,
  createRun,
  defineScenario,
  type Protocol,
  type FullProtocolNode,
  refusal,
  runScenario,
  type ScenarioFile,
  shrink,
  type ModuleDefinition,
  type Topology,
  unknownOutcome,
} from "../../../../packaging/exports/sim.ts";
import { guardFor } from "../../../../runtime/lab/run/guard.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { Topologies } from "../../../../sim/protocol/topology.ts";

const network = { latencyMs: { min: 10, max: 10 } };
const ping = { kind: "ping" };
const scenarioOf = (more: Partial<ScenarioFile> = {}) =>
  defineScenario({ nodes: 3, durationMs: 1000, network, ...more });

function run(use: ModuleDefinition, more?: Partial<ScenarioFile>) {
  return allowAwait(() => {
    const made = createRun(scenarioOf(more), { seed: 1, use });
    made.step(Infinity);
    return { ...made.result(), history: made.history };
  });
}

/** Node 0 does `work` at each start. `ends` has the time and the result of each that finishes. */
async function ask(
  work: (node: FullProtocolNode) => unknown,
  others: (node: FullProtocolNode) => Protocol = (node) => ({ answer: () => node.n }),
  more?: Partial<ScenarioFile>,
) {
  const ends: [number, unknown][] = [];
  const protocol = (node: FullProtocolNode) => ({
    ...others(node),
    async start() {
      if (node.n !== 0) return;
      const value = await work(node);
      ends.push([Math.floor(node.nowMs), value]);
    },
  });
  return { ...(await run({ protocol }, more)), ends };
}

const slow = (node: FullProtocolNode): Protocol => ({
  answer: () => node.sleep(100 * node.n).then(() => node.n),
});
const ok = (value: unknown) => ({ ok: true, value });

describe("calls", () => {
  test.each<[string, (node: FullProtocolNode) => unknown, number, unknown]>([
    [
      "Promise.all",
      (node) => Promise.all([0, 2].map((n) => node.call(n, ping))),
      220,
      [ok(0), ok(2)],
    ],
    ["Promise.race", (node) => Promise.race([2, 1].map((n) => node.call(n, ping))), 120, ok(1)],
    [
      "a timeout",
      (node) => node.call(2, ping, { timeoutMs: 50 }),
      50,
      { ok: false, code: "timeout" },
    ],
    ["a majority", (node) => node.quorum([0, 1, 2], ping, 2), 120, { ok: true, values: [0, 1] }],
    ["an empty quorum", (node) => node.quorum([], ping, 0), 0, { ok: true }],
    [
      "a lost quorum",
      (node) => node.quorum([0, 1, 2], ping, 2, { accept: (n) => n === 2 }),
      120,
      { ok: false },
    ],
  ])("%s ends as soon as it is decided", async (_, work, atMs, value) => {
    expect(await ask(work, slow)).toMatchObject({ violations: [], ends: [[atMs, value]] });
  });

  test("a crash ends the pending calls, and the next process does not get their replies", async () => {
    const faults = [
      { kind: "crash", atMs: 30, node: 0, disk: "kept" },
      { kind: "restart", atMs: 50, node: 0 },
    ] as const;
    expect((await ask((node) => node.call(1, ping), slow, { faults })).ends).toEqual([
      [170, ok(1)],
    ]);
  });

  test("a failure that is passed on tells the client whether the request may have run", async () => {
    const replies = [
      refusal("not the leader", { redirect: 2 }),
      unknownOutcome(),
      new Promise(() => {}),
      { ok: false },
    ];
    const { history } = await run({
      protocol: (node) => ({
        answer: (_from, { i }) => replies[i],
        async request(i) {
          const result = await node.call(1, { kind: "forward", i }, { timeoutMs: 50 });
          return result.ok ? result.value : result;
        },
      }),
      clients: {
        *c(client) {
          for (const i of replies.keys()) yield* client.request(0, i);
        },
      },
    });
    expect(history.map(({ answer }) => answer)).toMatchObject([
      { code: "refused", error: "not the leader", mayHaveRun: false, redirect: 2 },
      { code: "unknown", mayHaveRun: true },
      { code: "unknown", mayHaveRun: true },
      ok({ ok: false }),
    ]);
  });
});

describe("async handlers", () => {
  const failing = async (node: FullProtocolNode) => {
    await node.sleep(5);
    throw new Error("too late");
  };

  test.each<[RegExp, (node: FullProtocolNode) => unknown]>([
    [/^protocol.start on n0: too late \(await.test.ts:\d+\)/, failing],
    [/on n0: too late/, (node) => void failing(node)],
    [/starts a real timer at await.test.ts:\d+/, () => scheduler.wait(1)],
    [/starts real I\/O/, () => readFile(import.meta.filename)],
    [/starts real I\/O/, () => crypto.subtle.digest("SHA-256", new Uint8Array(1))],
    [/protocol.answer on n1: is missing/, (node) => node.call(1, ping)],
    [/did you mean "timeoutMs"/, (node) => node.call(1, ping, { timeout: 1 } as object)],
  ])("end the run with %s", async (detail, work) => {
    const { violations } = await ask(work, () => ({}));
    expect(violations).toMatchObject([{ check: "module", detail: expect.stringMatching(detail) }]);
  });

  test("a real timer is found in a promise that no handler returns", async () => {
    const start = () => void scheduler.wait(1);
    const { violations } = await run({ protocol: () => ({ start }) });
    expect(violations[0]?.detail).toContain("starts a real timer");
  });

  test("global timers run in virtual time, and can be cleared", async () => {
    const fired: string[] = [];
    const protocol = (node: FullProtocolNode) => ({
      async start() {
        if (node.n !== 0) return;
        const note = (what: string) => fired.push(`${what} ${Math.round(node.nowMs)}`);
        const interval = setInterval(note, 20, "interval").unref();
        clearTimeout(Number(setTimeout(note, 5, "cleared")));
        setImmediate(note, "immediate");
        await new Promise((done) => void setTimeout(done, 50));
        clearInterval(interval);
        note(await sleep(30, "promise"));
      },
    });
    expect((await run({ protocol })).violations).toEqual([]);
    expect(fired).toEqual(["immediate 0", "interval 20", "interval 40", "promise 80"]);
  });

  test("may use synchronous cryptography", async () => {
    const work = () => hkdfSync("sha256", createHash("sha256").digest(), "", "", 8);
    expect((await ask(work)).violations).toEqual([]);
  });

  test("a Node.js without process._tickCallback refuses await, and runs other protocols", async () => {
    const drain: unknown = Reflect.get(process, "_tickCallback");
    Reflect.set(process, "_tickCallback", undefined);
    onTestFinished(() => {
      Reflect.set(process, "_tickCallback", drain);
      return allowAwait(() => {});
    });
    expect((await run({ protocol: () => ({ start() {} }) })).violations).toEqual([]);
    const { violations } = await run({ protocol: (node) => ({ start: () => node.sleep(1) }) });
    expect(violations[0]?.detail).toContain("lacks process._tickCallback");
  });

  test("an endless loop of awaits is aborted, and leaves nothing behind", async () => {
    const protocol = (node: FullProtocolNode) => ({
      async start() {
        await node.sleep(1);
        for (;;) await Promise.resolve();
      },
    });
    const options = { seed: 1, use: { protocol }, guard: guardFor(0, 1000) };
    await expect(allowAwait(() => runScenario(scenarioOf(), options))).rejects.toThrow(
      "has blocked the run",
    );
    expect((await ask((node) => node.call(1, ping))).ends).toEqual([[20, ok(1)]]);
  });
});

describe("the key-value service", () => {
  const ids = (isAtomic: boolean): ModuleDefinition => ({
    protocol: ({ kv }) => ({
      async request() {
        for (;;) {
          const last = await kv.read<number>("last");
          const next = (last ?? 0) + 1;
          if (!isAtomic) await kv.write("last", next);
          if (!isAtomic || (await kv.cas("last", last, next))) return next;
        }
      },
    }),
    clients: {
      c: {
        count: 4,
        *run(client) {
          for (;;) yield* client.request(client.rng.pick(client.nodes), null);
        },
      },
    },
    always: {
      unique({ history }) {
        const given = history.flatMap(({ answer }) => (answer?.ok ? [answer.value] : []));
        return new Set(given).size === given.length;
      },
    },
  });
  const faults = [
    { kind: "random", everyMs: 200, kinds: ["partition", "crash", "pause"] },
  ] as const;

  test("compare-and-set gives unique ids under faults, and concurrent runs are equal", async () => {
    const [first, second] = await Promise.all([
      run(ids(true), { faults }),
      run(ids(true), { faults }),
    ]);
    expect(first.violations).toEqual([]);
    expect(first.calls?.ok).toBeGreaterThan(10);
    expect(second.traceHash).toBe(first.traceHash);
  });

  test("a read and a write do not, which shrinks to two clients", async () => {
    const small = await allowAwait(() =>
      shrink(scenarioOf({ faults }), { seed: 1, use: ids(false) }),
    );
    expect(small).toMatchObject({ check: "always:unique", size: { faults: 0, clients: 2 } });
  });

  test("compares objects whatever the order of their keys", async () => {
    const { ends } = await ask(({ kv }) =>
      kv.write("k", { a: 1, b: 2 }).then(() => kv.cas("k", { b: 2, a: 1 }, 0)),
    );
    expect(ends).toEqual([[40, true]]);
  });
});

describe("topologies", () => {
  test.each<[Topology, string]>([
    ["line", "1 02 13 24 3"],
    ["ring", "14 02 13 24 03"],
    ["grid", "13 024 1 04 13"],
    ["tree", "12 034 0 1 1"],
    ["full", "1234 0234 0134 0124 0123"],
  ])("%s of five nodes is %s", async (name, expected) => {
    const seen: string[] = [];
    await run(
      { protocol: (node) => ({ start: () => seen.push(node.neighbors(name).join("")) }) },
      { nodes: 5 },
    );
    expect(seen.join(" ")).toBe(expected);
  });

  test.each([2, 3, 4])("a random graph of degree %i is connected and symmetric", (degree) => {
    const graph = new Topologies(51, createRng("1"));
    const reached = new Set([0]);
    for (const n of reached) {
      const neighbors = graph.neighbors(n, "random", degree);
      expect(neighbors.length).toBeLessThanOrEqual(degree);
      for (const other of neighbors) {
        expect(graph.neighbors(other, "random", degree)).toContain(n);
        reached.add(other);
      }
    }
    expect(reached.size).toBe(51);
  });

  test("a joiner sees its bootstrap node", async () => {
    const seen: (readonly number[])[] = [];
    const faults = [{ kind: "join", atMs: 100, bootstrap: 2 }] as const;
    await run({ protocol: (node) => ({ start: () => seen.push(node.bootstrap) }) }, { faults });
    expect(seen[3]).toEqual([2]);
  });
});

describe("bytes", () => {
  test("pass through a request, the disk, a call and a reply", async () => {
    const data = {
      all: Uint8Array.from({ length: 256 }, (_, i) => i),
      none: [new Uint8Array()],
      text: { $bytes: "00" },
    };
    const { history } = await run({
      protocol: (node) => ({
        answer: (_from, message) => message.data,
        request(given) {
          node.disk.set("k", given);
          return node.call(1, { kind: "echo", data: node.disk.get("k") });
        },
      }),
      clients: {
        *c(client) {
          yield* client.request(0, data);
        },
      },
    });
    expect(history[0]?.answer).toEqual(expect.objectContaining({ value: ok(data) }));
  });

  test("count as their number on the wire", async () => {
    const { bytes } = await ask(
      (node) => node.send(1, { kind: "m", b: Buffer.alloc(1000) }),
      () => ({ message() {} }),
    );
    expect(bytes).toBe(1000 + '{"kind":"m","b":}'.length);
  });
});
