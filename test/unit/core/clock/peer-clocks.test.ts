/** When a node takes its wall clock for wrong, and when it lets that clock delete things. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { type Address, address } from "../../../../core/base/ids.ts";
import { ExpiryGuard, settleMs } from "../../../../core/clock/expiry-guard.ts";
import { PeerClocks } from "../../../../core/clock/peer-clocks.ts";
import { isRecent } from "../../../../core/clock/stored-time.ts";
import { decodeClockMessage, encodeClockMessage } from "../../../../core/wire/clock-messages.ts";
import { decodeHost } from "../../../../core/wire/host-messages.ts";
import { deep } from "../../../depth.ts";

const noon = 1_700_000_000_000;
const hourMs = 3_600_000;

interface Peer {
  /** The error of its clock; null if it never answers. */
  readonly offMs: number | null;
  readonly thereMs?: number;
  readonly backMs?: number;
}

/** A node whose peers the test plays. */
function among(peers: readonly Peer[], ownOffMs: number) {
  const addresses = peers.map((_, i) => address(`n${i}`));
  const world = { monoMs: 0, ownOffMs, reachesMajority: true, questions: 0 };
  let answers: { atMs: number; from: Address; id: number; wallMs: number }[] = [];
  const now = () => ({ monoMs: world.monoMs, wallMs: noon + world.monoMs + world.ownOffMs });
  const clocks = new PeerClocks({
    peers: () => addresses,
    reachesMajority: () => world.reachesMajority,
    send(from, { id }) {
      world.questions++;
      const { offMs, thereMs = 0, backMs = 0 } = peers[addresses.indexOf(from)] as Peer;
      const readMs = world.monoMs + thereMs;
      if (offMs !== null)
        answers.push({ atMs: readMs + backMs, from, id, wallMs: noon + readMs + offMs });
    },
  });
  const pass = (ms: number) => {
    for (const untilMs = world.monoMs + ms; world.monoMs < untilMs; world.monoMs += 100) {
      if (world.monoMs % 1000 === 0) clocks.tick(now());
      const due = answers.filter(({ atMs }) => atMs <= world.monoMs);
      answers = answers.filter(({ atMs }) => atMs > world.monoMs);
      for (const { from, id, wallMs } of due)
        clocks.heard(now(), from, { kind: "time", id, wallMs });
    }
    return clocks.offset;
  };
  return { world, pass, clocks };
}

function offBy(...errors: (number | null)[]): Peer[] {
  return errors.map((offMs) => ({ offMs }));
}

test.each([
  ["is alone", [], null],
  ["has one peer", [0], false],
  ["has two peers that agree", [0, 5000], true],
  ["has two peers that disagree", [0, -hourMs], null],
  ["has a peer that does not answer", [0, null], null],
  ["is in one of two equal camps", [0, 0, hourMs], false],
  ["is in the smaller camp", [0, 0, 0, hourMs], true],
  ["is one of hundreds", Array<number>(300).fill(0), true],
] as const)("HL11: a node that is an hour ahead and %s", (_, errors, isOutvoted) => {
  const offset = among(offBy(...errors), hourMs).pass(5000);
  expect(offset?.isOutvoted ?? null).toBe(isOutvoted);
});

test.each([
  ["no peer", [], 0],
  ["slow peers", Array.from({ length: 9 }, () => ({ offMs: 0, backMs: 500 })), 1000],
  ["silent peers", offBy(null, null), 2000],
])("HL14: with %s, a node that starts under a wrong clock decides in time", (_, peers, ms) => {
  const { world, pass, clocks } = among(peers, hourMs);
  do pass(100);
  while (clocks.isDeciding && world.monoMs < 10_000);
  expect(world.monoMs - 100).toBe(ms);
  expect(clocks.offset !== null).toBe(peers.length === 9);
});

test("HL11: a node without a majority is not outvoted", () => {
  const { world, pass } = among(offBy(0, 0), -hourMs);
  world.reachesMajority = false;
  expect(pass(3000)).toEqual({ ms: -hourMs, isOutvoted: false });
});

test("HL11: a jump is noticed within seconds, in both directions, and a right clock costs three questions a minute", () => {
  const { world, pass } = among(offBy(...Array<number>(100).fill(0)), 0);
  expect([pass(180_000), world.questions]).toEqual([null, 9]);
  world.ownOffMs = hourMs;
  expect(pass(2000)?.isOutvoted).toBe(true);
  world.ownOffMs = 0;
  expect(pass(100)).toBeNull();
});

test("HL11: whatever the delays and its earlier jumps, a right clock is never outvoted while half of the clocks are right", () => {
  const delayMs = fc.oneof(fc.nat(300), fc.nat(30_000));
  const peer = (offMs: fc.Arbitrary<number | null>) =>
    fc.record({ offMs, thereMs: delayMs, backMs: delayMs });
  const right = peer(fc.option(fc.integer({ min: -10_000, max: 10_000 })));
  const wrong = peer(fc.constantFrom(hourMs, -hourMs, 12_000));
  const pairs = fc.array(fc.tuple(right, wrong), { maxLength: 20 });
  fc.assert(
    fc.property(pairs, wrong, fc.nat(50), (others, last, steps) => {
      const { world, pass } = among([...others.flat(), last].slice(0, 29), hourMs);
      pass(100 * steps);
      world.ownOffMs = 0;
      pass(1000);
      for (let i = 0; i < 70; i++) expect(pass(1000)?.isOutvoted).not.toBe(true);
    }),
    { numRuns: deep(35) },
  );
});

test("HL11: the messages survive the wire, and the channel's other reader ignores them", () => {
  for (const message of [
    { kind: "askTime", id: 7 },
    { kind: "time", id: 7, wallMs: noon },
  ] as const) {
    const bytes = encodeClockMessage(message);
    expect([decodeClockMessage(bytes), decodeHost(bytes)]).toEqual([message, null]);
  }
});

test("HL12: nothing expires within an hour of the start, of a jump, or of a clock that is off", () => {
  const guard = new ExpiryGuard();
  const at = (hours: number, offMs = 0, isOff = false): boolean =>
    guard.mayExpire(hours * settleMs, noon + hours * settleMs + offMs, isOff);
  expect([at(5), at(5.9), at(6)]).toEqual([false, false, true]);
  expect([at(7, 1e10), at(7.5, 1e10), at(8), at(9)]).toEqual([false, false, false, true]);
  expect([at(10, 0, true), at(20, 0, true), at(20.5), at(21)]).toEqual([false, false, false, true]);
});

test("HL13: a time in the future is not recent", () => {
  const times = [noon - hourMs, noon - 1, noon + 10_000, noon + 10_001];
  expect(times.map((atMs) => isRecent(atMs, noon, hourMs))).toEqual([false, true, true, false]);
});
