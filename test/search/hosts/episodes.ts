/** The ways in which hosts come and go. Each episode leaves three running hosts, which are the voters. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Draw } from "../../../sim/random-schema/draw.ts";
import type { Fleet } from "./fleet.ts";

export const init = { order: "init", prefixes: ["locks/"] };

/** Each starts new hosts. */
export const arrivals = {
  async empty(fleet: Fleet, draw: Draw) {
    const old = [...fleet.hosts];
    const added = fleet.allocate(draw.between(1, 2));
    await Promise.all(
      added.map((i) => fleet.start(i, draw.one([old, fleet.hosts, [draw.one(old)]]))),
    );
  },

  async restored(fleet: Fleet, draw: Draw) {
    const [i] = fleet.allocate(1) as [number];
    await fleet.command(i, "restore", draw.one(fleet.backups));
    await fleet.start(i);
  },

  /** A cluster of its own is given the fleet's seeds. Once it is refused, the operator does what the message says. */
  async stranger(fleet: Fleet, draw: Draw) {
    const i = fleet.used++;
    await fleet.start(i, [i]);
    const writes = [
      "REPLACE INTO item VALUES (1, 0), (2, 0), (3, 0)",
      "DELETE FROM item",
      "INSERT INTO orders (v) VALUES (0)",
    ];
    for (const sql of writes.slice(0, draw.between(1, 3)))
      await fleet.request("/v1/transactions", [sql], i);
    if (draw.chance(50)) await fleet.request("/v1/agreement", { ...init, voters: [`n${i}`] }, i);
    await fleet.cluster.stop(i);
    fleet.hosts.push(i);
    await fleet.start(i);
    await fleet.until(async () => {
      const { unready } = await fleet.cluster.node(i).status();
      return unready?.includes("another cluster") ? null : `the stranger n${i} is not refused`;
    });
    await fleet.cluster.stop(i);
    fleet.wipe(i);
    await fleet.start(i);
  },
};

/** Each removes these hosts. */
export const departures = {
  async stopped(fleet: Fleet, old: readonly number[]) {
    // Two of three voters must not go together.
    if (old.length > 1) await fleet.appoint();
    await Promise.all(old.map((i) => fleet.remove(i, "SIGTERM")));
  },

  async left(fleet: Fleet, old: readonly number[]) {
    for (const i of old) await fleet.remove(i, "leave");
  },

  async crashed(fleet: Fleet, old: readonly number[]) {
    for (const i of old) {
      await fleet.remove(i, "SIGKILL");
      await fleet.request("/v1/members/forget", { name: `n${i}` });
      await fleet.appoint();
    }
  },
};

/** The fleet goes back to a backup. What clients wrote after it must not return. */
export async function reseed(fleet: Fleet): Promise<void> {
  const { clients, cluster } = fleet;
  const [first, ...others] = fleet.hosts as [number, ...number[]];
  const backup = await fleet.backUp(first);
  await clients.during(() => sleep(1000).then(() => cluster.stopAll("SIGTERM")));
  clients.history.begin(clients.history.rows);
  const id = /--join (\d+)/.exec(await fleet.command(first, "reseed", backup))?.[1] as string;
  for (const i of others) await fleet.command(i, "reseed", "--join", id);
  Object.assign(fleet, { reseedId: id, backups: [] });
  await clients.during(async () => {
    await fleet.start(first);
    await Promise.all(others.map((i) => fleet.start(i)));
    await fleet.ready();
    await fleet.appoint({ order: "recover", old_voters_are_gone: true, delay_ms: 0 });
  });
}
