import fc from "fast-check";
import { expect, test } from "vitest";
import { range } from "./lab-checks.ts";
import { identity, record, type Sent, Solo } from "./solo.ts";

const peer = (n: number) => identity(`p${n}`);
const among = (count: number, seed = "pace") =>
  new Solo({ seed }).among(...range(0, count).map(peer));
const accusation = (n: number, incarnation = 0) =>
  record(peer(n), "suspect", incarnation, { accusers: [peer(1), peer(2), peer(3)] });
const raised = (solo: Solo) => solo.membership.stats().counters.suspicionsRaised;

/** Returns a function that lets time pass, while each peer answers pings after its delay with another digest. */
function answering(solo: Solo, delayMs: (to: string) => number) {
  let due: { atMs: number; ping: Sent }[] = [];
  return (ms: number): Sent[] => {
    const sent: Sent[] = [];
    for (const endMs = solo.nowMs + ms; solo.nowMs < endMs; solo.advance(20)) {
      for (const one of solo.take()) {
        sent.push(one);
        const ping = { ...one, message: { ...one.message, root: 1 } };
        if (one.message.kind === "ping") due.push({ atMs: solo.nowMs + delayMs(one.to), ping });
      }
      for (const { atMs, ping } of due) if (atMs <= solo.nowMs) solo.ack(ping, identity(ping.to));
      due = due.filter(({ atMs }) => atMs > solo.nowMs);
    }
    return sent;
  };
}

/** The process gets the CPU only every 450 ms, and nobody answers. */
function starve(solo: Solo, ms: number): Solo {
  for (let passed = 0; passed < ms; passed += 450) solo.freeze(450).advance(0);
  return solo;
}

test("SW31: late timers raise the pace, and it is back within 35 calm periods", () => {
  const solo = starve(among(20), 10_000);
  expect(solo.membership.pace).toBeGreaterThan(2);
  solo.take();
  expect(solo.calm(35_000).membership.pace).toBe(1);
});

test("SW31: silence, a single stall and a single slow member leave the pace at 1", () => {
  expect(among(20).silence(20_000).membership.pace).toBe(1);
  expect(among(20).calm(3000).freeze(30_000).calm(2500).membership.pace).toBe(1);
  const solo = among(2);
  answering(solo, (to) => (to === "p0" ? 2000 : 0))(20_000);
  expect(solo.membership.pace).toBe(1);
});

test("SW32: with late answers and constant news, a node sends no more than an idle one", () => {
  fc.assert(
    fc.property(
      fc.string(),
      fc.integer({ min: 4, max: 60 }),
      fc.integer({ min: 2500, max: 6000 }),
      (seed, peers, delayMs) => {
        const solo = among(peers, seed);
        const pass = answering(solo, () => delayMs);
        pass(60_000);
        const sent = range(1, 61).flatMap((incarnation) => {
          solo.hear(peer(1), record(peer(0), "alive", incarnation));
          return pass(1000);
        });
        expect(sent.filter(({ message }) => message.kind === "pingReq")).toEqual([]);
        expect(sent.length).toBeLessThanOrEqual(60 + 3);
      },
    ),
    { numRuns: 20 },
  );
});

test("SW33: a probe during which a timer was late accuses nobody", () => {
  const after = (lateMs: number): number => {
    const solo = among(8);
    solo.nextProbe();
    return raised(solo.freeze(450 + lateMs).advance(600 - lateMs));
  };
  expect([after(0), after(250)]).toEqual([1, 0]);
});

test("SW33: final pings during which a timer was late are repeated", () => {
  const solo = among(8).hear(peer(1), accusation(0)).calm(3900).freeze(300).calm(100);
  expect(solo.stateOf(peer(0))).toBe("suspect");
  expect(solo.calm(1500).stateOf(peer(0))).toBe("down");
});

test("SW33: a node that stays late finds a crash later, but finds it", () => {
  const solo = starve(among(8), 10_000).hear(peer(1), accusation(0));
  expect(starve(solo, 10_000).stateOf(peer(0))).toBe("suspect");
  expect(starve(solo, 120_000).stateOf(peer(0))).toBe("down");
});

test("SW34: a member that answers late is not declared down until it falls silent", () => {
  const solo = among(4);
  let delayMs = 2000;
  const pass = answering(solo, (to) => (to === "p0" ? delayMs : 0));
  pass(15_000);
  solo.hear(peer(1), accusation(0));
  const kinds = pass(30_000)
    .filter(({ to }) => to === "p0")
    .map(({ message }) => message.kind);
  expect(new Set(kinds)).toEqual(new Set(["ping"]));
  expect(solo.stateOf(peer(0))).toBe("suspect");
  delayMs = Infinity;
  pass(14_000);
  expect(solo.stateOf(peer(0))).toBe("down");
});

test("SW35: a lone suspect in a large cluster gets a final ping and at most a probe", () => {
  const solo = among(40).hear(peer(1), accusation(0));
  const sent = answering(solo, (to) => (to === "p0" ? Infinity : 0))(6500);
  expect(solo.stateOf(peer(0))).toBe("down");
  expect([1, 2]).toContain(sent.filter(({ to }) => to === "p0").length);
});

test("SW36: among hundreds, gossip goes only to members that answered a probe lately", () => {
  const solo = among(300);
  const pass = answering(solo, () => 0);
  const targets = (sent: Sent[], kind: string) =>
    sent.filter(({ message }) => message.kind === kind).map(({ to }) => to);
  solo.hear(peer(1), record(peer(0), "alive", 1));
  const before = pass(40_000);
  solo.hear(peer(1), record(peer(0), "alive", 2));
  const after = pass(2000);
  const told = targets(after, "gossip");
  expect(new Set(told).size).toBeGreaterThanOrEqual(9);
  expect(targets([...before, ...after], "ping")).toEqual(expect.arrayContaining(told));
});

test("SW37: among 160 members, about one in ten gives a suspect its final ping", () => {
  const askers = range(0, 50).filter((seed) => {
    const solo = among(160, `asker ${seed}`).hear(peer(1), accusation(0));
    const pass = answering(solo, (to) => (to === "p0" ? Infinity : 0));
    pass(8000);
    const sent = pass(1500);
    expect(solo.stateOf(peer(0))).toBe("down");
    return sent.some(({ to }) => to === "p0");
  });
  expect(askers.length).toBeGreaterThan(1);
  expect(askers.length).toBeLessThan(13);
});
