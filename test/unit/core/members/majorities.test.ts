/** The histories in `docs/internals/decisions/majorities.md`, in which one list of electors would not do for all. */
import { expect, test } from "vitest";
import { Cluster as Allocators, list } from "../sequence/cluster.ts";
import { ChangingFleet } from "../migration-lock/changing-fleet.ts";
import { Fleet, forgetAfterMs } from "./fleet.ts";

/** Of hosts 0, 1 and 2, the first is lost. Only host 1 has heard that it was about to commit. Then 3 and 4 join. */
function migrationsAfterLoss(isCommitting: boolean): ChangingFleet {
  const fleet = new ChangingFleet(3);
  const [lost, , unaware] = fleet.hosts;
  fleet.syncChance = 0;
  if (isCommitting) {
    fleet.change(unaware!, { side: 1 });
    expect(fleet.migrates(lost!)).toBe(true);
  }
  fleet.change(lost!, { state: "down" });
  fleet.change(unaware!, { side: 0 });
  fleet.join();
  fleet.join();
  fleet.run(300_000);
  return fleet;
}

test("SQ08, TU15: a commit of unknown outcome holds up the renewal of the electors, but not of the witnesses", () => {
  const outcomes = [false, true].map((isCommitting) => {
    const fleet = migrationsAfterLoss(isCommitting);
    const { electors } = fleet.hosts[4]!.migrationLock.rolls.inForce;
    fleet.change(fleet.hosts[1]!, { state: "down" });
    return [electors, fleet.migrates(fleet.hosts[4]!)];
  });
  expect(outcomes).toEqual([
    [[1, 2, 3, 4], true],
    [[0, 1, 2], false],
  ]);
  const allocators = new Allocators("012");
  allocators.run("1234", { down: list("0") });
  expect(allocators.claims("234", { down: list("01") })).toBe(true);
});

test("CT03, TU14: one side of a partition may have the majority for purges, and the other that for migrations", () => {
  const replicas = new Fleet({ nodes: 5, absent: [3, 4] });
  const purges = (leader: number): string | null | undefined => {
    replicas.handle(leader, { type: "collect" });
    replicas.run(500);
    return replicas.notices(leader, "collected").at(-1)?.why;
  };
  expect(purges(0)).toBeNull();
  for (const n of [3, 4]) {
    // A new host begins with a snapshot, and so knows of the purge.
    replicas.node(n).store.keepCollection(replicas.node(0).store.collection);
    replicas.stop(n)(0);
  }
  replicas.run(10_000);
  replicas.cut([0, 1], [2, 3, 4]);
  replicas.run(2 * forgetAfterMs);
  expect([purges(0), purges(2)]).toEqual([null, "most members are gone"]);

  const fleet = new ChangingFleet(3);
  fleet.join();
  fleet.join();
  fleet.run(10_000);
  for (const host of fleet.hosts.slice(0, 2)) fleet.change(host, { side: 1 });
  expect([fleet.migrates(fleet.hosts[0]!), fleet.migrates(fleet.hosts[2]!)]).toEqual([false, true]);
});
