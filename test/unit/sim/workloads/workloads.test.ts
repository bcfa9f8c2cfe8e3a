import { describe, expect, test } from "vitest";
import { swarmScenario } from "../../../../sim/built-in/swarm.ts";
import { defineModule, type SimModule } from "../../../../sim/module/api.ts";
import { refusal } from "../../../../sim/protocol/replies.ts";
import { createRun, runScenario } from "../../../../sim/run/run.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";
import type { ScenarioFile } from "../../../../sim/scenario/scenario.ts";
import { explicitScenario } from "../../../../sim/shrink/explicit.ts";
import { central, gossip, type Make } from "./protocols.ts";

type Chosen = SimModule["workload"];

/** WORKLOAD_SEEDS=1000 searches deeper for a false accusation. */
const seeds = Number(process.env["WORKLOAD_SEEDS"] ?? 4);
const leases = { name: "lock", leaseMs: 300 } as const;
const lagging = { name: "log", staleReads: true } as const;
const removing = { name: "set", removes: true } as const;
const sets = (bug?: string) => gossip(false, bug);
const sums = (bug?: string) => gossip(true, bug);

function inSwarm(workload: Chosen, protocol: Make, seed: number) {
  return runScenario(swarmScenario(seed), { seed, use: defineModule({ workload, protocol }) });
}

function run(workload: Chosen, protocol: Make, more: Partial<ScenarioFile> = {}) {
  const scenario = defineScenario({ nodes: 3, durationMs: 2000, ...more });
  return runScenario(scenario, { seed: 1, use: defineModule({ workload, protocol }) });
}

describe("workloads", () => {
  test.each<[Chosen, Make]>([
    ["unique-ids", central()],
    ["kv", central()],
    ["log", central()],
    [lagging, central("caches reads")],
    ["lock", central()],
    [{ ...leases, keys: 2 }, central()],
    [{ ...leases, exclusive: false }, central("expires early")],
    ["broadcast", sets()],
    [removing, sets()],
    [{ name: "counter", decrements: true }, sums()],
  ])(
    "%j accepts a correct protocol under faults",
    { timeout: seeds * 15_000 },
    (workload, protocol) => {
      for (let seed = 1; seed <= seeds; seed++) {
        const { violations, calls } = inSwarm(workload, protocol, seed);
        expect(violations).toEqual([]);
        expect(calls?.ok).toBeGreaterThan(0);
      }
    },
  );

  test.each<[Chosen, string, string, (bug: string) => Make]>([
    ["unique-ids", "stores nothing", "the same id", central],
    ["unique-ids", "hangs after a restart", "no generate succeeded", central],
    ["kv", "caches reads", "read", central],
    ["kv", "compares nothing", "cas", central],
    ["kv", "stores nothing", "null", central],
    ["log", "caches reads", "staleReads", central],
    ["log", "stores nothing", "holds both", central],
    ["log", "applies duplicates", "twice", central],
    ["log", "refuses what it did", "was refused", central],
    ["log", "acknowledges at once", "lacks", central],
    [lagging, "acknowledges at once", "comes before it", central],
    [lagging, "acknowledges at once", "in the end", central],
    ["lock", "stores nothing", "held it", central],
    ["lock", "releases for anyone", "held it", central],
    [leases, "releases for anyone", "held it", central],
    [leases, "expires early", "within its lease", central],
    [leases, "never expires", "no acquire succeeded", central],
    [leases, "reuses a token", "fencing token", central],
    ["broadcast", "sends once", "lacks", sets],
    ["broadcast", "applies duplicates", "twice", sets],
    ["set", "stores nothing", "acknowledged", sets],
    [removing, "keeps removals local", "was removed", sets],
    ["counter", "sends once", "additions make", sums],
    ["counter", "applies duplicates", "allow only", sums],
  ])("%j finds a protocol that %s: %s", (workload, bug, text, make) => {
    let found;
    for (let seed = 1; seed <= 60 && found === undefined; seed++)
      found = inSwarm(workload, make(bug), seed).violations.find(({ detail }) =>
        detail.includes(text),
      );
    expect(found?.check).toMatch(/^finally:/);
    expect(found?.calls?.length).toBeLessThan(8);
  });

  test("a lock that is taken after its release is not reported as stuck", () => {
    const network = { latencyMs: { median: 100, p99: 3000 } };
    expect(run("lock", central(), { network, durationMs: 20_000 }).violations).toEqual([]);
  });

  test("a write may be lost with the only disk that had it", () => {
    const faults = [
      { kind: "partition", atMs: 0, groups: [[0], [1, 2]] },
      { kind: "crash", atMs: 1500, node: 0, disk: "lost" },
    ] as const;
    expect(run("counter", sums(), { faults }).ok).toBe(true);
  });

  test("a reply of the wrong shape is an error that shows the right one", () => {
    const { violations } = run("log", () => ({ request: (_, reply) => reply({ error: "no" }) }));
    expect(violations).toHaveLength(1);
    expect(violations[0]?.detail).toMatch(/^workload log: the reply to .* must be .*refusal\(/);
  });

  test("wrong names and options are refused", () => {
    expect(() => run("locks" as never, central())).toThrow(/"lock"/);
    expect(() => run({ name: "kv", leaseMs: 5 }, central())).toThrow(/leaseMs/);
    expect(() => run({ name: "kv", clients: 0 }, central())).toThrow(/workload.clients/);
  });

  test("the report counts messages, and takes no redirect for a failure", () => {
    const { workload } = run("unique-ids", (node) => ({
      message() {},
      request(_, reply) {
        if (node.n === 0) node.send(node.peers, { kind: "note" });
        reply(node.n === 0 ? node.rng.unit() : refusal("not here", { redirect: 0 }));
      },
    }));
    expect(workload).toMatchObject({ availability: 1, messagesPerOp: 2 });
    expect(workload?.redirected).toBeGreaterThan(0);
  });

  test.each<Chosen>(["kv", "log", "lock", leases])(
    "%j repeats listed calls, and accepts any part of them",
    (workload) => {
      const options = { seed: 1, use: defineModule({ workload, protocol: central() }) };
      const first = createRun(defineScenario({ nodes: 3, durationMs: 3000 }), options);
      first.step(Infinity);
      const listed = defineScenario(explicitScenario(first));
      expect(runScenario(listed, options).workload).toEqual(first.result().workload);
      for (const step of [2, 3, 7]) {
        const calls = listed.calls?.filter((_, i) => i % step === 0);
        expect(runScenario({ ...listed, calls }, options).ok).toBe(true);
      }
    },
  );
});

test("a lock that only the final client gets has tested nothing", () => {
  const { untested } = run("lock", (node) => ({
    request: (_data, reply) => reply(node.nowMs > 2005),
  }));
  expect(untested).toEqual({ "failed-calls": "no client held the lock within durationMs" });
});

test("a lock that stays taken is reported with its last grant and release", () => {
  let grants = 0;
  const { violations } = run("lock", () => ({
    request: ({ op }, reply) => reply(op === "release" || grants++ === 0),
  }));
  expect(violations[0]?.detail).toMatch(/stayed taken.*acquire.*release.*acquire/s);
});
