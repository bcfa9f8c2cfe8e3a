/** Batching under load: what waits, for how long, and what never does. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { maxBatchBytes } from "../../../../core/gossip/batching.ts";
import { isUntimed } from "../../../../core/wire/gossip-messages.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import { Cluster } from "../node/cluster.ts";
import { messages } from "./messages.ts";

const batchMs = 20;
const delayMs = 1;

/** Records when each node stores each version. Sync never helps. */
function watched(nodes: number, gossip = {}, ofFirst = {}) {
  const cluster = new Cluster({
    nodes,
    delayMs,
    config: (config, n) => ({
      ...config,
      gossip: { ...config.gossip, batchMs, ...gossip, ...(n === 0 && ofFirst) },
    }),
  });
  cluster.run(1000);
  cluster.loses = ({ effect }) => effect.plane === "sync";
  const seen = { transactions: 0, atLast: 0, delays: [] as number[] };
  const committedMs = new Map<string, number>();
  cluster.watch = ({ n }, effect) => {
    if (effect.type !== "store" || effect.request.type !== "receive") return;
    seen.transactions++;
    if (n === nodes - 1) seen.atLast++;
    for (const { actor, version } of effect.request.chunks) {
      seen.delays.push(cluster.nowMs - (committedMs.get(`${actor}/${version}`) as number));
    }
  };
  const write = (n: number, value = "x"): void => {
    const { actor, ledger: tracker } = cluster.node(n).replica;
    committedMs.set(`${actor}/${(tracker.get(actor)?.head ?? 0) + 1}`, cluster.nowMs);
    cluster.put(n, `k${committedMs.size}`, value);
  };
  /** Each of the first `writers` nodes in turn. */
  const load = (perSec: number, ms: number, writers = 1): void => {
    for (let i = 0; i < (perSec * ms) / 1000; i++) {
      cluster.run(1000 / perSec);
      write(i % writers);
    }
  };
  const reset = (): void => void Object.assign(seen, { transactions: 0, atLast: 0, delays: [] });
  return { cluster, seen, write, load, reset };
}

describe("a quiet cluster", () => {
  test.each([
    [3, 20],
    [12, 20],
  ])("GO23: %i nodes at %i versions a second hold nothing back", (nodes, perSec) => {
    const { cluster, load, seen } = watched(nodes);
    const { cluster: never, load: same, seen: expected } = watched(nodes, { batchMs: 0 });
    load(perSec, 2000);
    same(perSec, 2000);
    cluster.run(100);
    never.run(100);
    expect(seen.delays).toHaveLength(2 * perSec * (nodes - 1));
    expect(seen).toEqual(expected);
  });

  test("GO23: a write that follows a pause leaves at once, however high the rate was", () => {
    const { cluster, load, write, seen, reset } = watched(3);
    load(1000, 1000);
    cluster.run(3 * batchMs);
    reset();
    write(1);
    cluster.run(2 * delayMs);
    expect(seen.delays).toHaveLength(2);
  });
});

describe("under load", () => {
  test("GO24: one actor's versions are stored in batches, and wait only at the actor", () => {
    const { cluster, load, seen, reset } = watched(8);
    load(500, 2000);
    reset();
    load(500, 1000);
    cluster.run(100);
    expect(cluster.agrees).toBe(true);
    expect(cluster.node(0).replica.stats().broadcast.batched).toBeGreaterThan(1000);
    // The harness delivers a batch one message at a time, so its first version is stored alone.
    expect(seen.transactions / 7).toBeLessThanOrEqual(2.1 * (1000 / batchMs));
    expect(Math.max(...seen.delays)).toBeLessThanOrEqual(batchMs + 7 * delayMs);
  });

  test("GO24: versions of many actors, each of whom seldom writes, are batched on their way", () => {
    const [batched, single] = [batchMs, 0].map((ms) => {
      const { cluster, load, seen, reset } = watched(24, { batchMs: ms });
      load(400, 1000, 24);
      reset();
      load(400, 500, 24);
      cluster.run(1000);
      expect(cluster.agrees).toBe(true);
      return seen.transactions;
    }) as [number, number];
    expect(batched).toBeLessThan(single / 3);
  });

  test.each([50, 100, 200, 400])(
    "GO24: three nodes keep the budget at %i versions a second",
    (perSec) => {
      const { cluster, load } = watched(3);
      load(perSec, 2000);
      const since = cluster.sent.length;
      load(perSec, 1000);
      const batches = new Set(cluster.sentOf("push", since).map(({ atMs }) => atMs)).size;
      expect(Math.abs(batches - 1000 / batchMs)).toBeLessThanOrEqual(1);
    },
  );

  test("GO28: a version waits about one interval on its whole path through a deep tree", () => {
    const { cluster, load, seen, reset } = watched(36);
    load(125, 1500, 36);
    reset();
    load(125, 1000, 36);
    cluster.run(1000);
    const meanMs = seen.delays.reduce((sum, ms) => sum + ms) / seen.delays.length;
    expect(meanMs).toBeLessThan(batchMs);
  });

  test("GO28: a node keeps its budget below a parent that batches far less", () => {
    const { load, seen, reset } = watched(2, {}, { batchMs: 4 });
    load(500, 2000, 2);
    reset();
    load(500, 1000, 2);
    // It follows the parent twice in an interval; its own time would allow one batch.
    expect(seen.atLast).toBeGreaterThan(1.8 * (1000 / batchMs));
    expect(seen.atLast).toBeLessThanOrEqual(2.1 * (1000 / batchMs));
  });

  test("GO26: versions that wait in batches of the longest interval are not grafted", () => {
    const { cluster, load } = watched(16, { batchMs: 100, ihaveDelayMs: 10 });
    load(4, 8000, 16);
    const since = cluster.sent.length;
    load(100, 2000, 16);
    expect(cluster.sentOf("graft", since).length).toBe(0);
  });

  test("GO24: a saturated machine batches its own commits at any rate", () => {
    const { cluster } = watched(2);
    const { store } = cluster.node(0);
    for (let i = 0; i < 12; i++) {
      const outcome = store.commit(cluster.nowMs, [["insert", "kv", { k: `k${i}` }]]);
      if (outcome.type === "failed") throw new Error(outcome.error);
      cluster.handle(0, { ...outcome, type: "committed", busy: 1 });
      cluster.run(19);
    }
    cluster.run(100);
    const times = cluster.sentOf("push").map(({ atMs }) => atMs - 1000);
    expect([times.length, ...new Set(times)]).toEqual([12, 0, 60, 120, 180, 240]);
  });

  test("GO24: on a saturated machine, a lone commit does not wait because another node has just written", () => {
    const { cluster, write } = watched(2);
    write(1);
    cluster.run(10);
    const outcome = cluster.node(0).store.commit(cluster.nowMs, [["insert", "kv", { k: "lone" }]]);
    if (outcome.type === "failed") throw new Error(outcome.error);
    cluster.handle(0, { ...outcome, type: "committed", busy: 1 });
    expect(cluster.sentOf("push").map(({ from }) => from)).toEqual([1, 0]);
  });

  test("GO24: a full batch leaves at once", () => {
    const { cluster, load, write } = watched(2);
    load(1000, 1005);
    const since = cluster.sent.length;
    for (let bytes = 0; bytes < maxBatchBytes; bytes += 16_000) write(0, "x".repeat(16_000));
    expect(cluster.sentOf("push", since).length).toBeGreaterThanOrEqual(4);
  });

  test.each([
    [1, false],
    [4, true],
  ])("GO27: with %i actors, pushes are flagged to wait: %s", (writers, flagged) => {
    const { cluster, load } = watched(4);
    load(400, 1000, writers);
    const since = cluster.sent.length;
    load(400, 200, writers);
    const flags = messages(cluster.sent.slice(since), "push").map(({ bytes }) => isUntimed(bytes));
    expect(new Set(flags)).toEqual(new Set([flagged]));
  });

  test("GO27: an unflagged push waits at no other node, however high the rate", () => {
    const { cluster, load, seen } = watched(2, {}, { batchMs: 0 });
    load(250, 1000);
    cluster.run(100);
    expect(new Set(seen.delays)).toEqual(new Set([delayMs]));
  });

  test("GO26: sync does not fetch versions that wait in batches", () => {
    const { cluster, load } = watched(8, { batchMs: 100 });
    cluster.heal();
    load(2000, 2500, 8);
    expect(cluster.sentOf("syncSummary").length).toBeGreaterThan(0);
    expect(cluster.sentOf("syncRequest")).toEqual([]);
  });

  test.each(["hurry", "leave"] as const)("GO25: %s releases the batch", (type) => {
    const { cluster, load, write } = watched(2);
    load(1000, 1000);
    write(0);
    expect(cluster.sentOf("push").length).toBeLessThan(1001);
    cluster.handle(0, { type });
    expect(cluster.sentOf("push")).toHaveLength(1001);
  });

  test("GO24: whatever the bursts, each version reaches every store once, and waits at most two intervals a node", () => {
    const plan = fc.record({
      nodes: fc.integer({ min: 2, max: 7 }),
      seed: fc.nat(),
      meanGapMs: fc.constantFrom(0.2, 1, 3),
    });
    fc.assert(
      fc.property(plan, ({ nodes, seed, meanGapMs }) => {
        const { cluster, write, load, seen, reset } = watched(nodes);
        load(20, 500);
        cluster.run(1000);
        reset();
        const rng = createRng(`bursts/${seed}`);
        for (let i = 0; i < 400; i++) {
          write(rng.below(nodes));
          cluster.run(rng.below(100) === 0 ? rng.below(60) : 2 * meanGapMs * rng.unit());
          if (rng.below(100) === 0) cluster.handle(rng.below(nodes), { type: "hurry" });
        }
        cluster.run(nodes * (2 * batchMs + delayMs));
        expect(seen.delays).toHaveLength(400 * (nodes - 1));
        expect(Math.max(...seen.delays)).toBeLessThanOrEqual(nodes * (2 * batchMs + delayMs));
      }),
      { numRuns: 10 },
    );
  });
});
