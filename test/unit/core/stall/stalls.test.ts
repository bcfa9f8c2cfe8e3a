import fc from "fast-check";
import { expect, test } from "vitest";
import { deputyDelayMs } from "../../../../core/stall/deputy.ts";
import { decodeBulletinMessage } from "../../../../core/wire/bulletin-messages.ts";
import { decodeHost } from "../../../../core/wire/host-messages.ts";
import { WireError } from "../../../../core/wire/wire-error.ts";
import { createRng, pick } from "../../../../sim/kernel/rng.ts";
import { StallingFleet } from "./stalling-fleet.ts";

test("ST02: 800 nodes learn of a stall within a second, for a few messages each, and fall quiet after it", () => {
  const fleet = new StallingFleet(800, 40);
  fleet.stall(417, "failing");
  fleet.run(600);
  expect(new Set(fleet.causesOf(417))).toEqual(new Set(["failing"]));
  expect(fleet.messages).toBeLessThan(800 * 5);
  fleet.stall(417, null);
  fleet.run(16_000);
  expect(new Set(fleet.causesOf(417))).toEqual(new Set([undefined]));
  fleet.messages = 0;
  fleet.run(10_000);
  expect(fleet.messages).toBe(0);
});

test("ST02: when all nodes stall at once, their bulletins share messages", () => {
  const fleet = new StallingFleet(200, 10);
  for (const n of fleet.nodes.keys()) fleet.stall(n, "merging");
  fleet.run(1000);
  const causes = fleet.nodes.flatMap((_, n) => fleet.causesOf(n));
  expect(new Set(causes)).toEqual(new Set(["merging"]));
  expect(fleet.messages).toBeLessThan((200 * 200) / 2);
});

test("ST02, ST03, ST04: despite losses and nodes that hear nothing, all end with each node's last word", () => {
  for (let seed = 0; seed < Number(process.env["STALL_SEEDS"] ?? 10); seed++) {
    const rng = createRng(`script ${seed}`);
    const fleet = new StallingFleet(24, 1 + (seed % 5), String(seed));
    const deaf = 6;
    for (const node of fleet.nodes.slice(0, deaf)) node.isDeaf = true;
    fleet.loss = 0.2;
    const causes = new Map<number, string | undefined>();
    const unstored = new Map<number, string | undefined>();
    for (let step = 0; step < 60; step++, fleet.run(10 * rng.below(80))) {
      const n = deaf + rng.below(6);
      const cause = pick(rng, ["busy", "failing", null] as const);
      const version = pick(rng, [null, 0]);
      fleet.stall(n, cause);
      fleet.note(n, "check", String(step), version);
      causes.set(n, cause ?? undefined);
      unstored.set(n, version === null || cause === "failing" ? String(step) : undefined);
    }
    fleet.run(60_000);
    for (const [n, cause] of causes) {
      expect(new Set(fleet.causesOf(n).slice(deaf)), `seed ${seed}`).toEqual(new Set([cause]));
      const healthy = fleet.valuesOf(n, "check").filter((_, i) => i >= deaf && !causes.get(i));
      expect(new Set(healthy), `seed ${seed}`).toEqual(new Set([unstored.get(n)]));
    }
  }
});

test("ST02: a node refutes a bulletin that it has not written, and a restart voids its own", () => {
  const fleet = new StallingFleet(4);
  const [victim, liar] = fleet.nodes;
  const stall = { cause: "hung", detail: "", sinceMs: 0 } as const;
  const bulletins = [{ origin: victim!.address, epoch: 1, serial: 99, stall, notes: [] }];
  fleet.act(2, (machine, out) =>
    machine.message(0, liar!.address, { kind: "bulletins", bulletins }, out),
  );
  fleet.run(30_000);
  expect(new Set(fleet.causesOf(0))).toEqual(new Set([undefined]));
  fleet.stall(0, "busy");
  fleet.run(500);
  victim!.identity.epoch++;
  const notice = { type: "member", about: victim!.address, state: "alive" } as never;
  fleet.act(2, (machine, out) => machine.notice(fleet.nowMs, notice, out));
  expect(fleet.causesOf(0).slice(1)).toEqual(["busy", undefined, "busy"]);
});

test("ST03: a change that is stored at once costs a healthy cluster no message", () => {
  const fleet = new StallingFleet(5);
  fleet.note(0, "check", "critical", null);
  fleet.run(100);
  fleet.note(0, "check", "critical", 7);
  fleet.run(5000);
  expect(fleet.messages).toBe(0);
});

test("ST03: quick writes of one row cost a healthy cluster no message, however they are spaced", () => {
  for (let gapMs = 10; gapMs <= 600; gapMs += 10) {
    const fleet = new StallingFleet(2);
    for (let version = 1; version <= 30; version++) {
      fleet.note(0, "check", `${version}`, null);
      fleet.run(20);
      fleet.note(0, "check", `${version}`, version);
      fleet.run(gapMs);
    }
    expect(fleet.messages, `${gapMs} ms apart`).toBe(0);
  }
});

test("ST03: a stored change replaces the former note of its row at once", () => {
  const fleet = new StallingFleet(2);
  fleet.note(0, "instance", "deleted", null);
  fleet.run(1000);
  fleet.note(0, "instance", "deleted", 7);
  fleet.run(100);
  expect(fleet.valuesOf(0, "instance")[0]).toBe("deleted");
  for (const { store } of fleet.nodes) store.held = 8;
  fleet.note(0, "instance", "registered again", 8);
  fleet.run(60);
  expect(fleet.valuesOf(0, "instance")[0]).toBeUndefined();
  fleet.run(100);
  expect(fleet.valuesOf(0, "instance")[1]).toBeUndefined();
});

test("ST04: the note of a slow write ends as soon as its row is stored", () => {
  const fleet = new StallingFleet(2);
  fleet.note(0, "check", "critical", null);
  fleet.run(1000);
  expect(fleet.valuesOf(0, "check")).toEqual(["critical", "critical"]);
  for (const { store } of fleet.nodes) store.held = 7;
  fleet.note(0, "check", "critical", 7);
  fleet.run(90);
  expect(fleet.valuesOf(0, "check")[0]).toBeUndefined();
});

test("ST03: for a minute after a stall, a change is announced although it is stored", () => {
  const fleet = new StallingFleet(2);
  for (const cause of ["busy", null] as const) {
    fleet.stall(0, cause);
    fleet.run(5000);
  }
  fleet.note(0, "early", "critical", 7);
  fleet.run(60_000);
  fleet.note(0, "late", "critical", 8);
  fleet.run(1000);
  expect(["early", "late"].map((key) => fleet.valuesOf(0, key)[1])).toEqual([
    "critical",
    undefined,
  ]);
});

test("ST03, ST04: a stalled node is told of earlier changes, and keeps them until it holds their version", () => {
  const fleet = new StallingFleet(3);
  for (const { store } of fleet.nodes.slice(0, 2)) store.held = 8;
  fleet.note(0, "check", "critical", 7);
  fleet.run(2000);
  fleet.stall(2, "busy");
  fleet.run(60_000);
  fleet.note(0, "other", "passing", 8);
  fleet.run(1000);
  expect(fleet.valuesOf(0, "check")).toEqual([undefined, undefined, "critical"]);
  fleet.stall(2, null);
  fleet.nodes[2]!.store.held = 7;
  fleet.run(2000);
  expect(fleet.valuesOf(0, "check")[2]).toBe("critical");
  fleet.run(2000);
  expect(fleet.valuesOf(0, "check")[2]).toBeUndefined();
  expect(fleet.valuesOf(0, "other")[2]).toBe("passing");
});

test("ST03: a bulletin that has no room for all notes takes those of the lowest rank", () => {
  const fleet = new StallingFleet(2);
  fleet.note(0, "failure", "critical", null);
  for (let i = 0; i < 100; i++) fleet.note(0, `instance ${i}`, "x".repeat(10_000), null, 2);
  fleet.run(1000);
  expect(fleet.valuesOf(0, "failure")).toEqual(["critical", "critical"]);
  expect(fleet.nodes[1]!.shown.get(fleet.nodes[0]!.address)!.size).toBe(53);
});

test("ST05: the next able member writes at once, and each step doubles the deputies", () => {
  const able = "abdefgh".split("");
  const steps = "defghabz".split("").map((self) => deputyDelayMs(self, "c", able) / 700);
  expect(steps).toEqual([0, 1, 2, 2, 3, 3, 3, Infinity]);
});

test("ST02: any bytes are decoded or refused, and the channel's other decoder ignores them", () => {
  const bytes = fc.uint8Array({ max: 5, maxLength: 40, size: "max" });
  fc.assert(
    fc.property(fc.constantFrom(50, 51), bytes, (kind, rest) => {
      const message = Uint8Array.of(1, kind, ...rest);
      expect(decodeHost(message)).toBeNull();
      try {
        decodeBulletinMessage(message, 0);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
      }
    }),
  );
});
