/** Whom a node asks for a lock, and what it names in its answers, in cases that the simulated fleet does not have. */
import { expect, test } from "vitest";
import { actorId, address } from "../../../../core/base/ids.ts";
import { Locks, type LockView } from "../../../../core/locks/locks.ts";
import type { LockEffect } from "../../../../core/locks/port.ts";
import { maxRemembered, Takeovers } from "../../../../core/locks/takeovers.ts";
import type { OwnHeads } from "../../../../core/migration-lock/port.ts";
import type { Reach } from "../../../../core/migration-lock/reach.ts";
import type { LockAsk } from "../../../../core/wire/lock-messages.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import type { MemberStatus } from "../../../../core/members/member-view.ts";

const peer = address("10.0.0.2:8787");
const head = (digit: string, version: number) => ({ actor: actorId(digit.repeat(32)), version });
const at = (monoMs: number) => ({ monoMs, wallMs: monoMs });
const wish = (id: number) => ({ id, owner: id, locks: [`x${id}`], waits: true });
const ask: LockAsk = {
  kind: "ask",
  request: 1,
  question: 1,
  rank: 1,
  stance: "tries",
  locks: ["xother"],
  digest: 0,
  since: null,
};

/** A node that has started at time 0, and lists the peer in this state, if at all. */
function nodeWith(state: MemberStatus["state"] | null, own?: () => OwnHeads): Locks {
  const view: LockView = {
    self: address("10.0.0.1:8787"),
    elector: 1,
    isReady: true,
    isOutdated: false,
    members: () => (state === null ? [] : [{ address: peer, name: "peer", state }]),
    holds: () => true,
    stallOf: () => null,
    heads: () => [],
    ownHeads: own ?? (() => ({ shared: head("1", 0), regional: null })),
    absentDigest: () => 1,
    isInRegion: () => true,
  };
  return new Locks(view, { hasMajority: () => true } as unknown as Reach, createRng("locks"), 0);
}

const kindsOf = (effects: readonly LockEffect[]) =>
  effects.map((one) => (one.type === "send" ? one.message.kind : one.type));

test.each([null, "down", "stopped"] as const)(
  "LK02: a node that has asked is asked in turn, although it is listed as %s",
  (state) => {
    const locks = nodeWith(state);
    locks.message(at(10_000), peer, ask);
    expect(kindsOf(locks.acquire(at(10_001), wish(1)))).toEqual(["ask"]);
    expect(kindsOf(locks.tick(at(30_000)))).toEqual(["decided"]);
  },
);

test("LK02: a node that has just started asks the members that it has not met yet", () => {
  const locks = nodeWith("down");
  expect(kindsOf(locks.acquire(at(100), wish(1)))).toEqual(["ask"]);
  expect(kindsOf(locks.tick(at(5000)))).toEqual(["decided"]);
});

test("LK03: an agreement names the last release, and nothing of a region that the node has left", () => {
  let own = { shared: head("1", 3), regional: head("2", 4) };
  const locks = nodeWith("up", () => own);
  const named = () => locks.message(at(0), peer, ask)[0];
  own = { shared: head("1", 9), regional: head("2", 9) };
  expect(named()).toMatchObject({ message: { heads: [head("1", 3), head("2", 4)] } });
  own = { ...own, regional: head("3", 0) };
  expect(named()).toMatchObject({ message: { heads: [head("1", 3)] } });
});

test("LK07: a query that skips thousands of locked rows learns of them in a few refusals, in either order", () => {
  const rows = Array.from({ length: 3000 }, (_, key) => `xjobs\0${key}`);
  const locks = nodeWith(null);
  rows.forEach((row, id) => locks.acquire(at(0), { ...wish(id), locks: [row] }));
  for (const order of [rows, rows.toReversed()]) {
    let refusals = 0;
    for (let unknown = new Set(order); unknown.size > 0; refusals++) {
      const [answer] = locks.message(at(1), peer, { ...ask, locks: [...unknown].slice(0, 1) });
      if (answer?.type !== "send" || answer.message.kind !== "answer") throw new Error("no answer");
      unknown = unknown.difference(new Set(answer.message.taken));
    }
    expect(refusals).toBe(3);
  }
});

/** The peer's agreement to the question among these effects. */
function agreementTo([effect]: readonly LockEffect[]) {
  if (effect?.type !== "send" || effect.message.kind !== "ask") throw new Error("no question");
  const { request, question } = effect.message;
  return { kind: "answer", request, question, taken: [], heads: [], takeovers: 0 } as const;
}

test("LK10: an agreement from before a pause grants nothing, and a holder asks only after a pause", () => {
  const locks = nodeWith("up");
  const stale = agreementTo(locks.acquire(at(0), wish(1)));
  const again = locks.message(at(6000), peer, stale);
  expect(kindsOf(again)).toEqual(["ask"]);
  expect(kindsOf(locks.message(at(6001), peer, agreementTo(again)))).toEqual(["decided"]);
  expect([locks.resume(at(7000)), locks.standingOf(1)]).toEqual([[], "held"]);

  const afterSleep = locks.resume({ monoMs: 7001, wallMs: 60_000 });
  expect([locks.standingOf(1), locks.standingOf(2)]).toEqual(["unconfirmed", "held"]);
  locks.message({ monoMs: 7002, wallMs: 60_001 }, peer, agreementTo(afterSleep));
  expect(locks.standingOf(1)).toBe("held");
});

test("LK10: forgotten grants count against the members that they left out, and rows push out no other lock", () => {
  const [takeovers, other] = [new Takeovers(100), address("10.0.0.3:8787")];
  takeovers.add(["xkey"], [peer]);
  for (let key = 0; key <= maxRemembered; key++) takeovers.add([`xjobs\0${key}`], [peer]);
  expect(takeovers.rivalSince(peer, ["xjobs\u00000"], 0)).toBeDefined();
  expect(takeovers.rivalSince(other, ["xjobs\u00000", "xkey"], 0)).toBeUndefined();
  expect(takeovers.rivalSince(peer, ["xleader"], 0)).toBeUndefined();
  expect(takeovers.rivalSince(peer, ["skey"], takeovers.latest)).toBeUndefined();
  // Numbers of a former process.
  for (const since of [50, 1e9]) expect(takeovers.rivalSince(peer, ["skey"], since)).toBe("xkey");
});
