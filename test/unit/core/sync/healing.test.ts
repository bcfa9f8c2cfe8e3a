/** Catching up after a partition, in simulated fleets. */
import { describe, expect, test } from "vitest";
import { Healing, maxForwardedBytes } from "../../../../core/sync/healing.ts";
import { payloadFormats } from "../../../../core/wire/changes.ts";
import { Fleet, reachedMs } from "../../../../experiments/framework/fleet.ts";
import { Outages } from "../../../../experiments/framework/outages.ts";
import { range } from "../../../../sim/built-in/parts.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

const cities = ["iad", "ams", "sjc", "sin", "gru", "nrt", "fra", "syd"];
const inSydney = (n: number) => n % cities.length === 7;

/** Cuts some nodes off, lets both sides write, and heals the cut. */
function healed({ nodes = 16, cutMs = 8000, isApart = inSydney, seed = "1" }) {
  const fleet = new Fleet(
    {
      nodes: range(0, nodes).map((n) => ({ region: cities[n % cities.length] })),
      network: { latencyMs: { geo: "world" }, connections: "quic" },
      durationMs: 3_600_000,
      start: "warm",
    },
    seed,
  );
  const outages = new Outages(fleet);
  outages.observe(5000);
  outages.cut(range(0, nodes).filter(isApart), cutMs - 4000);
  for (const n of range(0, 40)) {
    fleet.write(n % 2 === 0 ? 7 : n % 7);
    outages.observe(50);
  }
  outages.observe(2000);
  const [healedMs, before] = [fleet.nowMs, fleet.mark()];
  outages.heal(6000);
  const arrivalsMs = fleet.writes.map(
    (write) => write.committedUs / 1000 + (reachedMs(write, nodes - 1) ?? Infinity) - healedMs,
  );
  return {
    equalMs: Math.max(...arrivalsMs),
    pushes: fleet.mark().pushes - before.pushes,
    fromApart: fleet.writes.filter(({ node }) => isApart(node)),
  };
}

describe.each([
  ["silent", 8000],
  ["down", 90_000],
])("when the other side is %s", (_, cutMs) => {
  test("SY32, SY33: most nodes get its writes by broadcast, soon after the cut ends", () => {
    const runs = ["1", "2", "3"].map((seed) => healed({ cutMs, seed }));
    expect(Math.min(...runs.map(({ equalMs }) => equalMs))).toBeLessThan(1000);
    expect(Math.max(...runs.map(({ equalMs }) => equalMs))).toBeLessThan(2000);
    const writes = runs.flatMap(({ fromApart }) => fromApart);
    const pushedTo = writes.reduce((sum, { byGossip }) => sum + byGossip, 0) / writes.length;
    expect(pushedTo).toBeGreaterThan(8);
  });
});

test("SY32: in a large fleet a node gets few copies of each write", () => {
  const nodes = 160;
  const { equalMs, pushes, fromApart } = healed({ nodes });
  expect(equalMs).toBeLessThan(3000);
  expect(pushes / fromApart.length / nodes).toBeLessThan(3);
});

test("SY33: a host that was cut off alone does not broadcast what it has missed", () => {
  const { equalMs, pushes, fromApart } = healed({ isApart: (n) => n === 7, cutMs: 30_000 });
  expect(equalMs).toBeLessThan(3000);
  // Each write that it has missed would add a push for every region.
  expect(pushes / fromApart.length).toBeLessThan(2 * 16);
});

describe("what is forwarded", () => {
  const now = { monoMs: 0, wallMs: 0 };
  const chunk = (format: number, bytes = 100, count = 1) =>
    ({ count, payload: new Uint8Array(bytes).fill(format) }) as never;
  const afterReturn = () => {
    const members = { aliveCount: 3, aliveAt: () => "near" as never };
    const sides = {
      silentCount: () => 0,
      wasApart: (_: unknown, peer: string) => peer !== "same side",
      isNear: (peer: string) => peer === "near",
    };
    const healing = new Healing(8, members, sides, createRng("healing"));
    healing.returned(now);
    return (one: never, peer = "far", monoMs = 0) =>
      healing.forwards({ ...now, monoMs }, peer as never, one);
  };

  test("SY33: only whole versions of one chunk, from another region on the other side, for a short time", () => {
    const forwards = afterReturn();
    expect(forwards(chunk(payloadFormats.named))).toBe(true);
    expect(forwards(chunk(payloadFormats.abridged))).toBe(false);
    expect(forwards(chunk(payloadFormats.named, 100, 2))).toBe(false);
    expect(forwards(chunk(payloadFormats.named), "same side")).toBe(false);
    expect(forwards(chunk(payloadFormats.named), "near")).toBe(false);
    expect(forwards(chunk(payloadFormats.named), "far", 3000)).toBe(false);
  });

  test("SY33: no more than the limit", () => {
    const forwards = afterReturn();
    const quarter = chunk(payloadFormats.named, maxForwardedBytes / 4);
    expect(range(0, 5).map(() => forwards(quarter))).toEqual([true, true, true, false, false]);
  });
});
