/** Purge rounds that cover regions, among simulated nodes. */
import { expect, test } from "vitest";
import type { Address } from "../../../core/base/ids.ts";
import type { Effect } from "../../../core/node/event.ts";
import { markOf } from "../../../core/node/region.ts";
import { encodeRegional } from "../../../core/wire/regional.ts";
import { encodeAsk } from "../../../core/wire/sync-messages.ts";
import { createRun } from "../../../sim/run/run.ts";
import { parseScenario } from "../../../sim/scenario/parse.ts";

const schema = [
  "CREATE TABLE near /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY, v TEXT, hits INTEGER COUNTER NOT NULL DEFAULT 0)",
];
const collect = { everyMs: 500, forgetAfterMs: 5000 };

/** n0 to n3 are in iad, and a majority by themselves. */
function started(inAms: number, more: object) {
  const regions = [...Array(4).fill("iad"), ...Array(inAms).fill("ams")];
  const nodes = regions.map((region, n) => ({ name: `n${n}`, region }));
  const parsed = parseScenario({ nodes, durationMs: 40_000, schema, collect, ...more }, "rounds");
  if (!parsed.ok) throw new Error(parsed.error);
  const run = createRun(parsed.scenario, { seed: "1" });
  const storeOf = (n: number) => run.world.nodes[n]?.store;
  return {
    run,
    until: (ms: number) => run.step(ms * 1000),
    eraOf: (n: number) => storeOf(n)?.collection.region?.era ?? 0,
    keysOf: (n: number) => Array.from(storeOf(n)?.rows("near") ?? [], ([k]) => k),
    end: () => {
      run.step(Infinity);
      expect(run.result().violations).toEqual([]);
    },
  };
}

const ops = (atMs: number, node: number, ...list: unknown[]) => ({
  kind: "ops",
  atMs,
  node,
  ops: list,
});
const insert = (k: string) => ["insert", "near", { k, hits: 1 }];
const remove = (k: string) => ["delete", "near", { k }];
const away = (node: number, atMs: number, backMs: number) => [
  { kind: "leave", atMs, node },
  { kind: "restart", atMs: backMs, node },
];

test("RG08, RG10: a member that missed its region's round brings no deleted row back", () => {
  const { until, keysOf, eraOf, end } = started(3, {
    workload: [ops(1000, 4, insert("gone"), insert("stays")), ops(3000, 4, remove("gone"))],
    faults: away(6, 2000, 15_000),
  });
  until(2900);
  const before = eraOf(4);
  until(14_900);
  expect(eraOf(4)).toBeGreaterThan(before);
  until(30_000);
  expect([4, 5, 6].map(keysOf)).toEqual([["stays"], ["stays"], ["stays"]]);
  end();
});

test("RG08: a region that is away holds up no other, and keeps its rows", () => {
  const { until, keysOf, eraOf, end } = started(2, {
    workload: [
      ops(1000, 4, insert("gone"), insert("stays")),
      ops(1100, 4, remove("gone")),
      ops(1000, 0, insert("iad")),
    ],
    faults: [...away(4, 4000, 15_000), ...away(5, 4000, 15_000)],
  });
  until(3900);
  const before = eraOf(4);
  expect(before).toBeGreaterThan(0);
  until(14_900);
  expect(eraOf(0)).toBeGreaterThan(before);
  until(30_000);
  expect([4, 5].map(keysOf)).toEqual([["stays"], ["stays"]]);
  expect(eraOf(4)).toBe(eraOf(0));
  end();
});

test("RG08: a member agrees only once it holds the versions of its region", () => {
  // The two members of ams reach all other nodes, but not each other.
  const cut = { kind: "link", atMs: 2000, untilMs: 10_000, cut: true };
  const { until, keysOf, eraOf, end } = started(2, {
    workload: [
      ops(1000, 4, insert("gone")),
      ops(2500, 4, remove("gone")),
      ops(2500, 5, ["update", "near", { k: "gone" }, { v: "late" }]),
    ],
    faults: [
      { ...cut, from: 4, to: 5 },
      { ...cut, from: 5, to: 4 },
    ],
  });
  until(2499);
  const before = eraOf(4);
  until(9900);
  expect([keysOf(4), keysOf(5)]).toEqual([[], ["gone"]]);
  expect([eraOf(4), eraOf(5)]).toEqual([before, before]);
  until(39_000);
  expect([keysOf(4), keysOf(5)]).toEqual([[], []]);
  expect(eraOf(4)).toBeGreaterThan(before);
  end();
});

test("RG09: a newcomer does not forget for a region whose members are away", () => {
  const { until, keysOf, eraOf, end } = started(1, {
    workload: [ops(1000, 4, insert("old")), ops(12_000, 3, insert("new"))],
    faults: [...away(4, 3000, 20_000), { kind: "move", atMs: 5000, node: 3, region: "ams" }],
  });
  until(19_900);
  expect([keysOf(3), eraOf(3)]).toEqual([["new"], 0]);
  until(35_000);
  expect([keysOf(3), keysOf(4)]).toEqual([
    ["new", "old"],
    ["new", "old"],
  ]);
  end();
});

test("RG09: a minority of a region does not forget the region's deleted rows", () => {
  const { until, eraOf, end } = started(3, {
    workload: [ops(1000, 4, insert("a")), ops(1000, 0, insert("b"))],
    faults: [...away(5, 3000, 20_000), ...away(6, 3000, 20_000)],
  });
  until(4000);
  const before = eraOf(4);
  until(19_900);
  expect([eraOf(4), eraOf(0) > before]).toEqual([before, true]);
  end();
});

test("RG09: once a region's members are long gone, newcomers forget for it", () => {
  const { until, eraOf, end } = started(1, {
    collect: { everyMs: 500, forgetAfterMs: 2000 },
    workload: [ops(1000, 4, insert("old")), ops(9000, 3, insert("new"))],
    faults: [
      { kind: "leave", atMs: 3000, node: 4 },
      { kind: "move", atMs: 5000, node: 3, region: "ams" },
    ],
  });
  until(16_000);
  expect(eraOf(3)).toBe(0);
  until(22_000);
  expect(eraOf(3)).toBeGreaterThan(0);
  end();
});

test("RG11: a region with many tombstones asks the leader for a round, which comes at most every ten seconds", () => {
  const { run, until, eraOf } = started(2, {
    collect: { everyMs: 100_000, forgetAfterMs: 5000 },
    workload: [ops(1000, 4, insert("a"))],
  });
  const eraAfterWishAt = (ms: number): number => {
    until(ms);
    run.world.nodes[5]?.signal({ type: "collect", regional: true });
    until(ms + 1000);
    return eraOf(4);
  };
  const first = eraAfterWishAt(3000);
  expect(first).toBeGreaterThan(0);
  expect(eraAfterWishAt(6000)).toBe(first);
  expect(eraAfterWishAt(14_000)).toBeGreaterThan(first);
});

test("RG10: a member whose regional rows are of another era is notified, and its message is ignored", () => {
  const { run, until, eraOf } = started(2, {
    collect: { everyMs: 3000, forgetAfterMs: 5000 },
    workload: [ops(1000, 4, insert("a"))],
  });
  until(5000);
  const [node, peer] = [run.world.nodes[4], run.world.nodes[5]];
  const answersTo = (era: number): string[] => {
    const message = encodeAsk(1, { hi: 1, lo: 1 }, new Int32Array(2));
    const bytes = encodeRegional(markOf("ams"), { era, round: 0, message });
    const out: Effect[] = [];
    const event = {
      type: "message",
      from: peer?.address as Address,
      plane: "sync",
      bytes,
    } as const;
    node?.replica?.handle({ monoMs: 5000, wallMs: 5000 }, event, out);
    return out.flatMap((effect) => (effect.type === "send" ? effect.kind : []));
  };
  expect(answersTo(0)).toEqual(["standing"]);
  expect(answersTo(eraOf(4))).toContain("syncSummary");
});
