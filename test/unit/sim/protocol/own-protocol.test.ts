/** A module's own protocol on the simulator's host. */
import { describe, expect, expectTypeOf, test } from "vitest";
import type { TraceEvent } from "../../../../core/trace/trace-event.ts";
import {
  createRun,
  defineModule,
  defineScenario,
  type Protocol,
  type ProtocolNode,
  runScenario,
  type ScenarioFile,
  type SimModule,
} from "../../../../packaging/exports/sim.ts";
import { guardFor } from "../../../../runtime/lab/run/guard.ts";
import { buildScenario, builtIns } from "../../../../sim/built-in/built-in.ts";

const network = { latencyMs: { min: 10, max: 10 } };

function run(use: SimModule, more: Partial<ScenarioFile> = {}, seed = 1) {
  const lines: TraceEvent[] = [];
  const scenario = defineScenario({ nodes: 2, durationMs: 1000, network, ...more });
  const trace = (line: string) => void lines.push(JSON.parse(line));
  const made = createRun(scenario, { seed, use, trace });
  made.step(Infinity);
  const notes = lines.flatMap((line) =>
    line.k === "note" ? [`${Math.floor(line.t / 1000)} n${line.n} ${line.text}`] : [],
  );
  return { ...made.result(), lines, notes, history: made.history, dump: made.dump() };
}

/** Node 0 does `start`; every node notes what reaches it. */
function noting(start: (node: ProtocolNode) => void): SimModule {
  return {
    protocol: (node) => ({
      start: () => (node.n === 0 ? start(node) : undefined),
      message: (from, { kind, i }) => node.log(`${kind}${i ?? ""} from ${from}`),
      timer: (name, data) => node.log(`${name} ${data}`),
      unreachable: (to) => node.log(`${to} unreachable`),
      leave: () => node.send(node.peers, { kind: "bye" }),
    }),
  };
}

describe("messages and timers", () => {
  test("a message takes the network's time, and none to the node itself", () => {
    const result = run(noting((node) => node.send([0, 1], { kind: "hi" }, { bytes: 500 })));
    expect(result.notes).toEqual(["0 n0 hi from 0", "10 n1 hi from 0"]);
    expect(result).toMatchObject({ ok: true, ownProtocol: true, messages: 1, bytes: 500 });
    expect(result.lines[0]).toMatchObject({ schema: [], module: { protocol: true } });
    expect(result.lines[1]).toMatchObject({ k: "send", msg: "hi", data: { kind: "hi" } });
  });

  test("datagrams are lost and overtaken; reliable messages come once and in order", () => {
    const rough = { latencyMs: { min: 1, max: 50 }, loss: 0.3, duplicate: 0.1 };
    const all = Array.from({ length: 30 }, (_, i) => i);
    const received = (reliable: boolean) =>
      run(
        noting((node) => all.forEach((i) => node.send(1, { kind: "m", i }, { reliable }))),
        { network: rough },
      ).notes.map((note) => Number(/m(\d+)/.exec(note)?.[1]));
    expect(received(true)).toEqual(all);
    const datagrams = received(false);
    expect(new Set(datagrams).size).toBeLessThan(all.length);
    expect(datagrams).not.toEqual(datagrams.toSorted((a, b) => a - b));
  });

  test("a partition breaks a connection, and the sender is notified", () => {
    const use = noting((node) => node.send(1, { kind: "m" }, { reliable: true }));
    const { notes } = run(use, { faults: [{ kind: "partition", atMs: 5, groups: [[0], [1]] }] });
    expect(notes).toEqual(["2010 n0 1 unreachable"]);
  });

  test("a timer that is set again or cleared does not fire", () => {
    const { notes } = run(
      noting((node) => {
        node.setTimer("a", 10, "first");
        node.setTimer("a", 30, "second");
        node.setTimer("b", 20);
        node.clearTimer("b");
      }),
    );
    expect(notes).toEqual(["30 n0 a second"]);
  });

  test("timers wait for a paused process, and end with a crashed one", () => {
    const use = noting((node) => node.setTimer("t", 100, node.nowMs));
    const between = (begin: "pause" | "crash", end: "resume" | "restart") =>
      run(use, {
        faults: [
          { kind: begin, atMs: 50, node: 0 },
          { kind: end, atMs: 300, node: 0 },
        ],
      }).notes;
    expect(between("pause", "resume")).toEqual(["300 n0 t 0"]);
    expect(between("crash", "restart")).toEqual(["400 n0 t 300"]);
  });

  test("a node that joins knows the initial nodes, and may say goodbye when it leaves", () => {
    const { notes, dump } = run(
      noting(() => {}),
      {
        faults: [
          { kind: "join", atMs: 100 },
          { kind: "leave", atMs: 200, node: 2 },
        ],
      },
    );
    expect(notes).toEqual(["210 n0 bye from 2", "210 n1 bye from 2"]);
    expect(dump.nodes.map(({ alive }) => alive)).toEqual([true, true, false]);
  });

  test("a filter sees the message itself", () => {
    const use = noting((node) => [1, 2].forEach((i) => node.send(1, { kind: "m", i })));
    const { notes } = run({
      ...use,
      filters: { odd: ({ data }) => (data.i === 1 ? "drop" : undefined) },
    });
    expect(notes).toEqual(["10 n1 m2 from 0"]);
  });

  test("the hash of the trace covers what messages say", () => {
    const hashOf = (i: number) =>
      run(
        noting((node) => node.send(1, { kind: "m", i })),
        { faults: [{ kind: "crash", atMs: 1, node: 1 }] },
      ).traceHash;
    expect(hashOf(1)).toBe(hashOf(1));
    expect(hashOf(1)).not.toBe(hashOf(2));
  });
});

describe("the disk", () => {
  const use: SimModule = {
    protocol: (node) => ({
      start() {
        if (node.nowMs > 0) return;
        node.disk.set("a", 1);
        node.disk.set("z", 1);
        node.disk.sync();
        node.disk.set("b", 1);
        node.disk.delete("z");
      },
      state: () => node.disk.keys().join(""),
    }),
  };
  const after = (...disks: ("kept" | "torn" | "lost")[]) => {
    const faults = disks.flatMap((disk, i) => [
      { kind: "crash", atMs: 100 * i + 10, node: 0, disk } as const,
      { kind: "restart", atMs: 100 * i + 20, node: 0 } as const,
    ]);
    const seeds = Array.from({ length: 30 }, (_, seed) => seed);
    return new Set(seeds.map((seed) => run(use, { faults }, seed).dump.nodes[0]?.state));
  };

  test("is kept or lost as the crash says", () => {
    expect(after("kept")).toEqual(new Set(["ab"]));
    expect(after("lost")).toEqual(new Set([""]));
  });

  test("keeps what was synced and some of the rest when the power fails, also after an earlier crash", () => {
    expect(after("torn")).toEqual(new Set(["az", "abz", "ab", "a"]));
    expect(after("kept", "torn")).toEqual(new Set(["az", "abz", "ab", "a"]));
  });

  test("the nemesis does to it only what `disks` allows", () => {
    const faults = [{ kind: "random", everyMs: 20, kinds: ["crash"], disks: ["torn"] }] as const;
    const crashes = run(use, { faults }).lines.filter((line) => line.k === "crash");
    expect(new Set(crashes.map(({ disk }) => disk))).toEqual(new Set(["torn"]));
  });
});

/** A register on every node. A write is answered when node 1 has confirmed it. */
const register = defineModule({
  protocol(node) {
    let value = 0;
    let waiting: ((value: string) => void) | undefined;
    return {
      request(data: number | "read", reply: (value: unknown) => void) {
        if (data === "read") return reply(value);
        [value, waiting] = [data, reply];
        node.send(1, { kind: "set", value });
      },
      message(from: number, message: { kind: string; value: number }) {
        if (message.kind === "ok") return waiting?.("done");
        ({ value } = message);
        node.send(from, { kind: "ok" });
      },
      state: () => ({ value }),
    };
  },
  clients: {
    *writer(client) {
      yield* client.sleep(100);
      const answer = yield* client.request(0, 7, { timeoutMs: 50 });
      yield* client.sleep(200);
      if (answer.ok) yield* client.request(1, "read");
    },
  },
  eventually: {
    equal(sim, { state }) {
      expectTypeOf(state).toEqualTypeOf<{ value: number }>();
      return sim.live.every((other) => other.state.value === state.value);
    },
  },
});

describe("clients and properties", () => {
  test("a request may be answered later; settling is timed from the write, not from a read", () => {
    const { history, lines, ok, convergedAfterMs } = run(register);
    expect(history).toMatchObject([
      { op: "request", data: 7, answer: { ok: true, value: "done" } },
      { data: "read", answer: { value: 7 } },
    ]);
    expect(ok).toBe(true);
    expect(convergedAfterMs).toBeCloseTo(10, 0);
    const states = lines.flatMap((line) =>
      line.k === "local" && line.n === 1 ? [line.state] : [],
    );
    expect(states).toEqual([{ value: 0 }, { value: 7 }]);
    expect(lines.find(({ k }) => k === "answer")).toMatchObject({ status: 200, value: "done" });
  });

  test.each([
    [50, { code: "unreachable", mayHaveRun: false }],
    [105, { code: "unreachable", mayHaveRun: true }],
  ])("a request fails if its node crashes at %i ms", (atMs, answer) => {
    const { history } = run(register, { faults: [{ kind: "crash", atMs, node: 0 }] });
    expect(history[0]?.answer).toMatchObject(answer);
  });

  test("a protocol that never settles fails when its time is up", () => {
    const result = run(register, {
      faults: [{ kind: "partition", atMs: 0, groups: [[0], [1]] }],
      expect: { convergeWithinMs: 2000 },
    });
    expect(result.history[0]?.answer).toMatchObject({ code: "timeout", mayHaveRun: true });
    expect(result).toMatchObject({ ok: false, converged: false, virtualMs: 3000 });
    expect(result.violations.map(({ check }) => check)).toEqual(["eventually:equal"]);
  });

  test.each([2000, 2300, 2600, 2900])(
    "a property that comes and goes has not settled, wherever the deadline falls (%i ms)",
    (convergeWithinMs) => {
      const protocol = (node: ProtocolNode): Protocol => {
        let ticks = 0;
        const start = () => node.setTimer("tick", ticks++ % 2 === 0 ? 1 : 500);
        return { start, timer: start, state: () => ticks % 2 === 0 };
      };
      const use: SimModule = { protocol, eventually: { on: (_sim, node) => node.state } };
      const { violations } = run(use, { expect: { convergeWithinMs } });
      expect(violations.map(({ check }) => check)).toEqual(["eventually:on"]);
    },
  );

  test("a request that is passed on restarts the time to convergence, unless it is read-only", () => {
    const measured = (readOnly: boolean) =>
      run({
        protocol(node) {
          let heard = false;
          return {
            request: () => node.send(1, { kind: "m" }),
            message: () => void (heard = true),
            state: () => heard,
          };
        },
        clients: {
          *late(client) {
            yield* client.sleep(500);
            yield* client.request(0, null, { readOnly });
          },
        },
        eventually: { heard: (sim) => sim.nodes[1]?.state },
      }).convergedAfterMs;
    expect(measured(false)).toBeCloseTo(10, 0);
    expect(measured(true)).toBeCloseTo(510, 0);
  });

  test("a node that is gone for good is not waited for", () => {
    const result = run(register, { faults: [{ kind: "crash", atMs: 50, node: 1, stays: true }] });
    expect(result).toMatchObject({ violations: [], converged: true });
    expect(result.dump.nodes).toMatchObject([{ state: { value: 7 } }, { alive: false }]);
  });

  test("`eventually` may throw until the end", () => {
    const use: SimModule = {
      ...register,
      eventually: { answered: (sim) => (sim.history[0] as { data: number }).data === 7 },
    };
    expect(run(use)).toMatchObject({ ok: true, violations: [] });
  });

  test("without `eventually` there is no time to convergence", () => {
    expect(run(noting(() => {}))).toMatchObject({ ok: true, convergedAfterMs: null });
  });

  test("`always` is evaluated after each handler", () => {
    const use: SimModule = { ...register, always: { small: (_sim, node) => node.state.value < 7 } };
    expect(run(use).violations).toMatchObject([{ check: "always:small", node: 0, atMs: 100 }]);
  });
});

describe("mistakes", () => {
  const starting = (start: (node: ProtocolNode) => unknown): SimModule => ({
    protocol: (node) => ({ start: () => void start(node) }),
  });
  const returning = (handlers: unknown): SimModule => ({ protocol: () => handlers as Protocol });
  const calling = (run: NonNullable<SimModule["faults"]>[string]): SimModule => ({
    ...returning({}),
    clients: { run },
  });

  test.each<[SimModule, RegExp]>([
    [starting(() => JSON.parse("{")), /^protocol.start on n0: .*\(own-protocol.test.ts:\d+\)$/],
    [starting((node) => node.send(1, "ping")), /a message is an object such as/],
    [starting((node) => node.send(2, { kind: "m" })), /no such node: 2/],
    [
      starting((node) => node.send(1, { kind: "m", seen: new Set() })),
      /"seen" is an instance of Set/,
    ],
    [
      starting((node) => node.send(1, { kind: "m" }, { relaible: true } as never)),
      /did you mean "reliable"/,
    ],
    [
      starting((node) => node.send(1 - node.n, { kind: "m" })),
      /protocol.message on n1: is missing/,
    ],
    [starting((node) => node.disk.set("term", NaN)), /disk.set: the value is NaN/],
    [starting((node) => node.setTimer(100 as never, 100)), /the timer's name, not 100/],
    [starting((node) => node.setTimer("t", NaN)), /a number of milliseconds/],
    [starting((node) => node.setTimer("t", 1)), /is missing, and the timer "t" is due/],
    [{ ...returning({}), always: { a: (_, node) => node.state } }, /has no handler state/],
    [returning(undefined), /must return handlers/],
    [returning({ mesage() {} }), /did you mean "message"/],
    [returning({ async start() {} }), /write await allowAwait/],
    [calling((client) => client.request(0, 1)), /protocol.request on n0: is missing/],
    [calling((client) => client.query(0, "SELECT 1")), /use client.request/],
    [{ clients: { c: (client) => client.request(0, 1) } }, /is for a module's protocol/],
    [
      { ...returning({}), always: { a: (_, node) => node.rows("kv").length > 0 } },
      /use node.state/,
    ],
  ])("%# ends the run and says why", (use, detail) => {
    expect(run(use)).toMatchObject({
      ok: false,
      violations: [{ check: "module", detail: expect.stringMatching(detail) }],
    });
  });

  test("a handler that never returns is named, and what it has sent does not reach the next run", () => {
    const use = starting((node) => {
      node.send(1, { kind: "m" });
      for (;;);
    });
    const scenario = defineScenario({ nodes: 2, durationMs: 10 });
    const guard = guardFor(0, 1000);
    expect(() => runScenario(scenario, { seed: 1, use, guard })).toThrow(/^protocol.start on n0/);
    expect(run(returning({}))).toMatchObject({ ok: true, messages: 0 });
  });

  test("handlers passed instead of their factory function are refused", () => {
    expect(() => run({ protocol: { start() {} } as never })).toThrow("protocol: (node) => (");
  });

  test("a node cannot act for another", () => {
    let first: ProtocolNode | undefined;
    const { violations } = run(starting((node) => (first ??= node).clearTimer("t")));
    expect(violations[0]?.detail).toMatch(/on n1: clearTimer: only a handler that runs on n0/);
  });

  test.each<[Partial<SimModule>, Partial<ScenarioFile>, string]>([
    [{ schema: [] }, {}, "schema"],
    [{}, { settings: { swim: { periodMs: 2000 } } }, "settings"],
    [{}, { faults: [{ kind: "bitrot", atMs: 1, node: 0 }] }, "faults[0]"],
    [{}, { faults: [{ kind: "join", atMs: 1, copyOf: 0 }] }, "faults[0]"],
    [{}, { faults: [{ kind: "random", kinds: ["hostile"] }] }, "faults[0].kinds"],
  ])("what concerns Patina's protocol is refused: %j %j", (module, scenario, path) => {
    const attempt = () => run({ ...returning({}), ...module }, scenario);
    expect(attempt).toThrow(`${path}: `);
    expect(attempt).toThrow("applies only to Patina's protocol");
  });
});

test("an instance of a class survives the built-in nemesis", () => {
  class Pinger implements Protocol {
    readonly node: ProtocolNode;
    constructor(node: ProtocolNode) {
      this.node = node;
    }
    start(): void {
      this.timer();
    }
    timer(): void {
      this.node.send(this.node.peers, { kind: "ping" }, { reliable: this.node.rng.chance(0.5) });
      this.node.setTimer("ping", 500);
    }
    message(): void {}
  }
  const nemesis = builtIns.find(({ name }) => name === "random-nemesis") as (typeof builtIns)[0];
  const use: SimModule = { protocol: (node) => new Pinger(node) };
  const kinds = new Set<string>();
  for (let seed = 0; seed < 15; seed++) {
    const result = runScenario(buildScenario(nemesis, 6), { seed, use });
    expect(result).toMatchObject({
      violations: [],
      store: "memory",
      writes: { acked: 0, failed: 0 },
    });
    for (const kind of Object.keys(result.faults)) kinds.add(kind);
  }
  expect([...kinds].sort().join()).toBe("block,clock,crash,join,leave,link,partition,pause,slow");
});
