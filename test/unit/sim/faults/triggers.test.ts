import { describe, expect, test } from "vitest";
import {
  createRun,
  defineScenario,
  type FullProtocolNode,
  type ModuleDefinition,
  runScenario,
  runSweep,
  shrink,
  type SimModule,
  swarmScenario,
} from "../../../../packaging/exports/sim.ts";

const scenarioOf = (more: object) =>
  defineScenario({ nodes: 3, durationMs: 1000, network: { latencyMs: 1 }, ...more });

/** What can be seen of one request to n0, whose handler has one effect of each kind. */
function seen(more: object, module: SimModule = {}): string {
  const facts: string[] = [];
  const use: SimModule = {
    protocol(node) {
      let phase = "idle";
      return {
        start: () =>
          void (node.nowMs > 0 && facts.push(`${node.name}[${node.disk.keys().join()}]`)),
        request(_data, reply) {
          node.disk.set("a", 1);
          node.send([1, 2], { kind: "hello" });
          node.disk.sync();
          reply();
          node.disk.set("b", 1);
          phase = "done";
        },
        message: () => void facts.push(`${node.name}@${Math.floor(node.nowMs)}`),
        state: () => ({ phase }),
      };
    },
    clients: {
      *one(client) {
        yield* client.sleep(10);
        if ((yield* client.request(0, { op: "go" })).ok) facts.push("ok");
      },
    },
    ...module,
  };
  expect(runScenario(scenarioOf(more), { seed: 1, use }).violations).toEqual([]);
  return facts.join(" ");
}

const trigger = (more: object) => ({
  faults: [{ kind: "trigger", action: "crash", disk: "kept", forMs: 100, ...more }],
});

describe("triggers", () => {
  test.each([
    [{ on: "request", name: "go" }, "n0[]"],
    [{ on: "write" }, "n0[a]"],
    [{ on: "send" }, "n1@11 n0[a]"],
    [{ on: "send", skip: 1 }, "n1@11 n2@11 n0[a]"],
    [{ on: "sync", disk: "torn" }, "n1@11 n2@11 n0[a]"],
    [{ on: "reply" }, "ok n1@11 n2@11 n0[a]"],
    [{ on: "state", name: "phase=done" }, "ok n1@11 n2@11 n0[a,b]"],
    [{ on: "receive", times: 2 }, "ok n1[] n2[]"],
    [{ on: "reply", action: "blackout" }, "ok n0[a] n1[] n2[]"],
    [{ on: "reply", action: "blackout", spare: [2] }, "ok n2@11 n0[a] n1[]"],
    [{ on: "send", action: "isolate" }, "ok"],
    [{ on: "send", action: "isolate", afterMs: 5 }, "ok n1@11 n2@11"],
    [{ on: "send", action: "mute" }, "ok"],
    [{ on: "send", action: "deafen" }, "ok n1@11 n2@11"],
    [{ on: "send", action: "split" }, "ok n1@11"],
    [{ on: "send", action: "unlink" }, "ok n2@11"],
    [{ on: "receive", action: "pause" }, "ok n2@11 n1@111"],
    [{ on: "receive", action: "drop" }, "ok n2@11"],
    [{ on: "receive", action: "delay" }, "ok n2@11 n1@111"],
    [{ on: "receive", action: "duplicate" }, "ok n1@11 n2@11 n1@111"],
  ])("FB01: %j leaves %s", (given, facts) => expect(seen(trigger(given))).toBe(facts));

  test("FB01: properties do not see the state of a handler that a crash cut short", () => {
    const module: SimModule = { always: { idle: (_sim, node) => node.state.phase === "idle" } };
    expect(seen(trigger({ on: "write" }), module)).toBe("n0[a]");
  });

  test("a crash that would end a fault that stays leaves the node running", () => {
    const faults = [
      { kind: "block", atMs: 0, node: 0, stays: true },
      ...trigger({ on: "write" }).faults,
    ];
    expect(seen({ faults })).toBe("ok");
  });

  test("filters and observe begin faults", () => {
    const filters: ModuleDefinition["filters"] = {
      crash: ({ to }, sim) => void (to === 1 && sim.fault({ kind: "crash", node: to }, 5)),
    };
    expect(seen({}, { filters })).toBe("ok n2@11 n1[]");
    const observe: ModuleDefinition["observe"] = ({ k }, sim) =>
      void (k === "answer" && sim.fault({ kind: "pause", node: 2 }, 50));
    expect(seen({}, { observe })).toBe("ok n1@11 n2@60");
  });

  test.each([
    [{ kind: "trigger", on: "send", action: "drop" }, 'must be "receive"'],
    [{ kind: "trigger", on: "sync", action: "crash" }, "needs a module's protocol"],
    [{ kind: "swarm", spare: [0, 1, 2] }, "lists every node"],
    [{ kind: "random", nodes: [0] }, "spare"],
  ])("%j is refused", (fault, error) => {
    expect(() => runScenario(scenarioOf({ faults: [fault] }), { seed: 1 })).toThrow(error);
  });
});

test.each(["syncMs", "lateSyncMs"])(
  "FB02: with %s, what follows a sync waits for it, and is lost in a crash",
  (key) => {
    expect(seen({ [key]: 200 })).toBe("n1@11 n2@11 ok");
    expect(seen({ [key]: 200, faults: [{ kind: "crash", atMs: 12, node: 0 }] })).toBe(
      "n1@11 n2@11 n0[a]",
    );
    expect(seen({ [key]: 200, faults: [{ kind: "pause", atMs: 12, node: 0 }] })).toBe(
      "n1@11 n2@11 ok",
    );
  },
);

test("FB03: timers drift within the bound, and are never early by their node's clock", () => {
  const times: number[] = [];
  const protocol = (node: FullProtocolNode) => ({
    start() {
      node.setTimer("t", 600);
      node.send(node.peers, { kind: "hello" });
    },
    message() {},
    timer() {
      expect(node.monotonicMs).toBeGreaterThan(599.999);
      times.push(Math.round(node.nowMs));
    },
  });
  const scenario = scenarioOf({
    clocks: { timerDriftPpmMax: 200_000 },
    ...trigger({ on: "receive", action: "mute", lags: true }),
  });
  const { results } = runSweep(scenario, { seed: 1, runs: 10, use: { protocol } });
  expect(results.flatMap(({ violations }) => violations)).toEqual([]);
  expect([Math.min(...times), Math.max(...times)]).toEqual([500, 750]);
});

test("Patina converges under the swarm nemesis with drifting timers", () => {
  const scenario = scenarioOf({
    durationMs: 5000,
    clocks: { timerDriftPpmMax: 100_000 },
    workload: [{ kind: "random", ratePerSec: 10 }],
    faults: [{ kind: "swarm" }],
  });
  expect(runSweep(scenario, { seed: 1, runs: 10 })).toMatchObject({ ok: true, failed: [] });
});

/** Each node acknowledges a value, and then syncs it. */
const hasty: SimModule = {
  protocol: (node) => ({
    request(value, reply) {
      node.disk.set(`v${value}`, true);
      node.send(node.peers, { kind: "hello" });
      reply();
      node.disk.sync();
    },
    message() {},
    state: () => node.disk.keys(),
  }),
  clients: {
    *writer(client) {
      for (let value = 0; ; value++) {
        yield* client.sleep(200);
        yield* client.request(client.rng.pick(client.nodes), value);
      }
    },
  },
  eventually: {
    kept: ({ history }, { n, state }) =>
      history.length > 0 &&
      history.every(
        ({ node, data, answer }) => node !== n || !answer?.ok || state.includes(`v${data}`),
      ),
  },
};

test.each(["swarm", "random"])(
  "FB04: the nemesis %s leaves spared nodes alone, and crashes the only other",
  (kind) => {
    const struck = new Set<unknown>();
    const observe: SimModule["observe"] = (event) => {
      if (event.k === "crash" || event.k === "pause") struck.add(event.n);
      if (event.k === "drop") struck.add(event.to);
    };
    const kinds = kind === "random" ? { kinds: ["crash", "pause", "partition", "link"] } : {};
    runSweep(scenarioOf({ durationMs: 5000, faults: [{ kind, ...kinds, spare: [0, 2] }] }), {
      seed: 1,
      runs: 10,
      use: { ...hasty, observe },
    });
    expect([...struck]).toEqual([1]);
  },
);

test("FB05: the triggers that the swarm nemesis drew repeat its run", () => {
  for (let seed = 0; seed < 20; seed++) {
    const [drawn, listed]: [string[], string[]] = [[], []];
    const into = (lines: string[]) => ({
      seed,
      use: hasty,
      trace: (line: string) => void (line.includes('"fault') || lines.push(line)),
    });
    const run = createRun(swarmScenario(seed), into(drawn));
    run.step(Infinity);
    runScenario(
      { ...run.scenario, faults: run.faults.ran.map(({ fault }) => fault) },
      into(listed),
    );
    expect(listed).toEqual(drawn);
  }
});

test("FB06: a reply before the sync is found on one node, and does not shrink to a run without writes", () => {
  const scenario = swarmScenario(1, 1);
  const { seed = "" } = runSweep(scenario, { seed: 1, runs: 20, use: hasty }).failed[0] ?? {};
  expect(shrink(scenario, { seed, use: hasty })?.size).toMatchObject({ faults: 1, clients: 1 });
});
