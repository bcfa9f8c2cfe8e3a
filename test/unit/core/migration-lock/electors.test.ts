import { expect, test } from "vitest";
import { pick } from "../../../../sim/kernel/rng.ts";
import { ChangingFleet } from "./changing-fleet.ts";

const seeds = Number(process.env["MIGRATION_LOCK_SEEDS"] ?? 8);

test.each(["down", "stopped", "ended"] as const)(
  "TU15: a fleet still migrates after most hosts that it has had are %s",
  (state) => {
    const fleet = new ChangingFleet(3);
    for (let i = 0; i < 20; i++) {
      fleet.change(fleet.running[0]!, { state });
      expect(fleet.migrates(fleet.join())).toBe(true);
      fleet.run(20_000);
    }
    expect(fleet.repeated).toBe(0);
  },
);

test("TU14: new hosts do not give a minority the majority", () => {
  const fleet = new ChangingFleet(3);
  const [cutOff, other] = fleet.hosts;
  fleet.change(cutOff!, { side: 1 });
  const newcomers = Array.from({ length: 5 }, () => fleet.join(1));
  fleet.run(120_000);
  expect([cutOff!, newcomers[0]!, other!].map((one) => fleet.migrates(one))).toEqual([
    false,
    false,
    true,
  ]);
});

test("TU14: former electors that return together have no majority", () => {
  const fleet = new ChangingFleet(3);
  const former = [...fleet.hosts];
  for (const host of former) {
    fleet.change(host, { state: "down", side: 1 });
    fleet.join();
    fleet.run(10_000);
  }
  for (const host of fleet.hosts) fleet.restart(host);
  expect(former.map((one) => fleet.migrates(one))).toEqual([false, false, false]);
  expect(fleet.migrates(fleet.hosts[5]!)).toBe(true);
});

test("TU15: a fleet may shrink to three electors, by a minority at a time", () => {
  const fleet = new ChangingFleet(9);
  const outcomes = [4, 2, 1, 1].map((lost) => {
    for (const host of fleet.running.slice(0, lost)) fleet.change(host, { state: "down" });
    fleet.run(70_000);
    return fleet.migrates(fleet.hosts[8]!);
  });
  expect(outcomes).toEqual([true, true, true, false]);
});

test("TU14: after most electors are lost at once, the others migrate when those are forgotten", () => {
  const fleet = new ChangingFleet(5);
  const lost = fleet.hosts.slice(0, 4);
  for (const host of lost) fleet.change(host, { state: "down" });
  const newcomer = fleet.join();
  expect(fleet.migrates(newcomer)).toBe(false);
  for (const host of lost) fleet.change(host, { state: "ended" });
  expect(fleet.migrates(newcomer)).toBe(true);
});

test("TU15: a settled fleet sends nothing and sets no timer, and a restart renews nothing", () => {
  const fleet = new ChangingFleet(5);
  const host = fleet.hosts[0]!;
  const { rolls } = host.migrationLock;
  fleet.change(host, { state: "stopped" });
  fleet.run(30_000);
  fleet.restart(host);
  fleet.run(10_000);
  const { sentBytes } = fleet;
  fleet.run(120_000);
  expect(fleet.sentBytes).toBe(sentBytes);
  for (const { migrationLock } of fleet.hosts)
    expect([migrationLock.rolls, migrationLock.dueMs]).toEqual([rolls, Infinity]);
});

/** Leaves host 2 without a migration of host 0. Host 1 holds it, or has only heard that it was about to commit. */
function migrateApart(fleet: ChangingFleet, isDelivered: boolean): void {
  const [first, , third] = fleet.hosts;
  fleet.change(third!, { side: 1 });
  fleet.syncChance = isDelivered ? 1 : 0;
  expect(fleet.migrates(first!)).toBe(true);
  if (isDelivered) fleet.run(5000);
  else fleet.change(first!, { state: "down" });
  fleet.syncChance = 0;
  fleet.change(third!, { side: 0 });
}

test.each([
  ["no migration", null],
  ["a migration that has not spread", true],
  ["a commit of unknown outcome", false],
])(
  "TU15: after %s, no partition at any moment of a renewal lets a migration run twice",
  (_, isDelivered) => {
    for (let cutMs = 200; cutMs <= 2000; cutMs += 100) {
      for (let sides = 1; sides < 16; sides++) {
        const fleet = new ChangingFleet(3, `${cutMs}`);
        if (isDelivered !== null) migrateApart(fleet, isDelivered);
        fleet.join();
        fleet.join();
        fleet.run(cutMs);
        for (const host of fleet.hosts) fleet.change(host, { side: (sides >> host.elector) & 1 });
        fleet.syncChance = 1;
        for (const [host] of Map.groupBy(fleet.running, ({ side }) => side).values())
          fleet.migrates(host!);
        expect(fleet.repeated, `sides ${sides.toString(2)} at ${cutMs} ms`).toBe(0);
      }
    }
  },
);

/** Moves hosts between two sides at any point of a renewal or a commit. */
function disturb(fleet: ChangingFleet): void {
  const { rng } = fleet;
  const host = pick(rng, fleet.running);
  const step = pick(rng, ["move", "move", "move", "migrate", "migrate", "join", "restart"]);
  if (step === "move") fleet.change(host, { side: 1 - host.side });
  else if (step === "migrate") fleet.beginMigration(host);
  else if (step === "join" && fleet.hosts.length < 9) {
    // The member that it joins through is not cut off from it in its first moments.
    const newcomer = fleet.join(host.side);
    newcomer.saved = host.migrationLock.rolls;
    fleet.restart(newcomer);
  }
  // The guarantee does not cover the restart of a member that awaits the outcome of a commit.
  else if (!host.migrationLock.isActive) fleet.restart(host);
  fleet.run(rng.below(pick(rng, [300, 1500, 4000])));
}

test(
  "TU14, TU15: each migration has seen all earlier ones, however hosts join and change sides",
  () => {
    let renewals = 0;
    for (let seed = 0; seed < seeds; seed++) {
      const fleet = new ChangingFleet(3 + (seed % 3), `electors/${seed}`);
      fleet.syncChance = pick(fleet.rng, [0.01, 0.05, 0.3]);
      for (let i = 0; i < 120; i++) disturb(fleet);
      fleet.syncChance = 0.5;
      for (const host of fleet.hosts) fleet.change(host, { side: 0 });
      fleet.run(200_000);
      expect([fleet.migrates(fleet.hosts[0]!), fleet.repeated], `seed ${seed}`).toEqual([true, 0]);
      const { inForce, pending } = fleet.hosts[0]!.migrationLock.rolls;
      expect([inForce.electors.length, pending], `seed ${seed}`).toEqual([fleet.hosts.length, []]);
      renewals += inForce.term;
    }
    expect(renewals).toBeGreaterThan(5 * seeds);
  },
  seeds * 5000,
);
