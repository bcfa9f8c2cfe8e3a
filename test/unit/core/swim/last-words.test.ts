/** What suspects can do for themselves before they are held for dead. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { lanProfile } from "../../../../core/swim/config.ts";
import { SwimLab } from "../../../../sim/labs/swim/lab.ts";
import { calmWithin, isDown, range } from "./lab-checks.ts";
import { identity, record, Solo } from "./solo.ts";

const [a, b, c, d] = ["a", "b", "c", "d"].map((name) => identity(name)) as [
  ReturnType<typeof identity>,
  ReturnType<typeof identity>,
  ReturnType<typeof identity>,
  ReturnType<typeof identity>,
];

describe("a suspect whose time is up", () => {
  test("SW30: is pinged until its last moment, and lives when it answers", () => {
    const solo = new Solo().among(a, b, c, d);
    solo.hear(b, record(a, "suspect", 0, { accusers: [b, c, d] }));
    solo.calm(4000 - lanProfile.lastWordMs - 50);
    const asked: string[] = [];
    while (solo.stateOf(a) === "suspect" && solo.nowMs < 3990) {
      solo.advance(10);
      asked.push(...solo.take("ping").map(({ to }) => to));
    }
    expect(asked.filter((to) => to === "a").length).toBeGreaterThanOrEqual(5);
    solo.hear(a, record(a, "alive", 1));
    solo.calm(3000);
    expect(solo.stateOf(a)).toBe("alive");
  });

  test("SW30: dies with all others that have been suspects for a while", () => {
    const solo = new Solo().among(a, b, c, d);
    solo.hear(d, record(a, "suspect", 0, { accusers: [b, c, d] }));
    solo.calm(1500);
    solo.hear(d, record(b, "suspect", 0, { accusers: [d] }));
    solo.calm(1000);
    solo.hear(d, record(c, "suspect", 0, { accusers: [d] }));
    while (solo.stateOf(a) === "suspect") solo.calm(50);
    expect([a, b, c].map((one) => solo.stateOf(one))).toEqual(["down", "down", "suspect"]);
  });

  test("SW30: gets another period when one that was suspected with it is heard", () => {
    const deathOf = (isHeard: boolean): number => {
      const solo = new Solo().among(a, b, c, d);
      const accusers = [c, d, identity("e")];
      solo.hear(d, record(a, "suspect", 0, { accusers }), record(b, "suspect", 0, { accusers }));
      solo.calm(4000 - lanProfile.lastWordMs / 2);
      if (isHeard) solo.hear(b, record(b, "alive", 1));
      while (solo.stateOf(a) === "suspect") solo.calm(10);
      return solo.nowMs;
    };
    expect(deathOf(true) - deathOf(false)).toBeGreaterThan(lanProfile.periodMs / 2);
  });

  test("SW30: a suspect that is heard but never refutes postpones the decision on others at most three times", () => {
    const solo = new Solo().among(a, b, c, d);
    const accusers = [c, d, identity("e")];
    solo.hear(d, record(a, "suspect", 0, { accusers }), record(b, "suspect", 0, { accusers }));
    while (solo.stateOf(a) === "suspect" && solo.nowMs < 60_000) {
      solo.advance(10);
      for (const ping of solo.take("ping")) if (ping.to !== "a") solo.ack(ping, identity(ping.to));
    }
    expect(solo.nowMs).toBeLessThan(4000 + 3 * 1300);
    expect(solo.stateOf(b)).toBe("suspect");
  });
});

/** How long after a cut of `sec` seconds running members are still declared down; 0: none is. */
function lastDeathMs(seed: string, nodes: number, sec: number): number {
  const lab = new SwimLab({ seed, nodes });
  lab.start();
  lab.runUntil(5000);
  const half = nodes >> 1;
  const cut = lab.partition([range(0, half), range(half, nodes)]);
  lab.runUntil(5000 + sec * 1000);
  const healedMs = lab.nowMs;
  let last = 0;
  lab.onNotice = (_node, notice, nowMs) => {
    if (isDown(notice)) last = nowMs - healedMs;
  };
  lab.heal(cut);
  calmWithin(lab, 20);
  return last;
}

test("SW30: whenever a cut heals, nobody is declared down once an answer could have come", () => {
  fc.assert(
    fc.property(
      fc.string(),
      fc.integer({ min: 6, max: 40 }),
      fc.double({ min: 4, max: 16, noNaN: true }),
      (seed, nodes, sec) => {
        expect(lastDeathMs(seed, nodes, sec)).toBeLessThan(40);
      },
    ),
    { numRuns: 40 },
  );
});
