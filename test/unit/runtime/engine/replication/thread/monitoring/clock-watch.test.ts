import { describe, expect, test } from "vitest";
import { actorId } from "../../../../../../../core/base/ids.ts";
import { farCounter } from "../../../../../../../core/clock/hybrid-clock.ts";
import { ClockReports } from "../../../../../../../runtime/engine/replication/thread/monitoring/clock-reports.ts";
import { ClockWatch } from "../../../../../../../runtime/engine/replication/thread/monitoring/clock-watch.ts";

const [a, b, c] = ["a", "b", "c"].map((letter) => actorId(letter.repeat(32))) as [
  ReturnType<typeof actorId>,
  ReturnType<typeof actorId>,
  ReturnType<typeof actorId>,
];
const wallMs = 1_800_000_000_000;
const hourMs = 3_600_000;
const peersOf = (...actors: (typeof a)[]) =>
  actors.map((actor) => ({ name: actor.charAt(0), actors: [actor] }));

/** Each author writes once a second for so long, by a clock that is off by so much; versions take 50 ms. */
function heard(offsMs: ReadonlyMap<ReturnType<typeof actorId>, number>, seconds: number) {
  const clocks = new ClockWatch();
  for (let s = 0; s < seconds; s++) {
    for (const [actor, offMs] of offsMs) {
      const ms = wallMs + s * 1000 + offMs - 50;
      clocks.add(s * 1000, wallMs + s * 1000, actor, { ms, counter: 0 });
    }
  }
  return clocks.findings(seconds * 1000, peersOf(...offsMs.keys()));
}

describe("clocks", () => {
  test("an offset within the drift bound is not reported", () => {
    expect(heard(new Map([[a, 9000], [b, -9000], [c, 0]]), 130)).toEqual([]); // biome-ignore format: a list
  });

  test("a peer's is ahead as soon as a stamp comes from the future", () => {
    const found = heard(new Map([[a, hourMs], [b, 0], [c, 0]]), 1); // biome-ignore format: a list
    expect(found).toEqual([{ type: "other", peer: "a", seconds: 3600 }]);
  });

  test("a peer's is behind when nothing newer comes from it for a minute", () => {
    const offs = new Map([[a, -hourMs], [b, 0], [c, 0]]); // biome-ignore format: a list
    expect(heard(offs, 59)).toEqual([]);
    expect(heard(offs, 70)).toEqual([{ type: "other", peer: "a", seconds: -3600 }]);
  });

  test("this machine's is off where most others differ alike", () => {
    const ahead = new Map([[a, -hourMs], [b, -hourMs], [c, 0]]); // biome-ignore format: a list
    expect(heard(ahead, 70)).toEqual([{ type: "own", seconds: 3600 }]);
    expect(heard(new Map([[a, hourMs]]), 1)).toEqual([{ type: "own", seconds: -3600 }]);
  });

  test("a peer counts once, and its former actors not at all", () => {
    const clocks = new ClockWatch();
    for (const actor of [a, b]) clocks.add(0, wallMs, actor, { ms: wallMs + hourMs, counter: 0 });
    clocks.add(0, wallMs, c, { ms: wallMs, counter: 0 });
    expect(clocks.findings(0, peersOf(c))).toEqual([]);
    expect(clocks.findings(0, [{ name: "a", actors: [a, b] }, ...peersOf(c)])).toEqual([
      { type: "other", peer: "a", seconds: 3600 },
    ]);
  });

  test("the only writer among several peers does not prove this machine's wrong", () => {
    const clocks = new ClockWatch();
    clocks.add(0, wallMs, a, { ms: wallMs + hourMs, counter: 0 });
    expect(clocks.findings(0, peersOf(a, b))).toEqual([
      { type: "other", peer: "a", seconds: 3600 },
    ]);
  });

  test.each([hourMs, -hourMs])(
    "an offset of %i ms ends with the first write after this clock is set",
    (offMs) => {
      const clocks = new ClockWatch();
      for (const nowMs of [0, 70_000])
        clocks.add(nowMs, wallMs, a, { ms: wallMs + offMs, counter: 0 });
      expect(clocks.findings(70_000, peersOf(a))).toHaveLength(1);
      clocks.add(71_000, wallMs, a, { ms: wallMs, counter: 0 });
      expect(clocks.findings(71_000, peersOf(a))).toEqual([]);
    },
  );

  test("a peer's that was set back is ahead only while its stamps lie in the future", () => {
    const clocks = new ClockWatch();
    clocks.add(0, wallMs, a, { ms: wallMs + 30_000, counter: 1 });
    expect(clocks.findings(0, peersOf(a))).toHaveLength(1);
    expect(clocks.findings(30_000, peersOf(a))).toEqual([]);
  });

  test("a stamp raised above another clock's says nothing about its author", () => {
    const clocks = new ClockWatch();
    clocks.add(0, wallMs, a, { ms: wallMs + hourMs, counter: farCounter });
    expect(clocks.findings(0, peersOf(a))).toEqual([]);
  });

  test("skew is logged once, and again when the clocks agree", () => {
    const log: string[] = [];
    const sent: unknown[] = [];
    const peers = peersOf(a);
    const reports = new ClockReports(
      {
        log: (level, message, fields) => log.push(`${level} ${message} ${JSON.stringify(fields)}`),
        send: (report) => sent.push(report),
      },
      () => peers,
    );
    const clocks = new ClockWatch();
    clocks.add(0, wallMs, a, { ms: wallMs + hourMs, counter: 0 });
    reports.poll(0, clocks);
    reports.poll(10_000, clocks);
    peers.push(...peersOf(b, c));
    clocks.add(10_000, wallMs, b, { ms: wallMs, counter: 0 });
    clocks.add(10_000, wallMs, c, { ms: wallMs, counter: 0 });
    reports.poll(20_000, clocks);
    reports.poll(400_000, clocks);
    expect(log.map((line) => line.replace(/:.*?(?= \{| undefined|$)/, ""))).toEqual([
      "warn this machine's clock is 3600 s behind those of its peers undefined",
      'warn a peer\'s clock is far ahead of this machine\'s {"peer":"a","seconds":3600}',
      "info the clocks of this machine and its peers agree again undefined",
    ]);
    expect(sent).toEqual([
      { type: "clock", offSeconds: -3600 },
      { type: "clock", offSeconds: -3600 },
      { type: "clock", offSeconds: null },
    ]);
  });
});
