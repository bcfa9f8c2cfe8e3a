import { expect, test } from "vitest";
import type { Op } from "../../../../core/node/store.ts";
import { Retention } from "../../../../core/revoke/retention.ts";
import { type Host, World } from "./world.ts";

const seeds = 12 * Number(process.env["PATINA_TEST_DEPTH"] ?? 1);
const put = (k: string, table = "kv", v = "v"): Op => ["upsert", table, { k, v }];

function wipe(host: Host, table = "kv"): void {
  host.write(...host.keys(table).map((k): Op => ["delete", table, { k }]), put("stolen", table));
}

function four(seed: string) {
  const world = new World(seed, ["", "", "", ""]);
  const [a, b, c, thief] = world.hosts as [Host, Host, Host, Host];
  thief.write(put("early"));
  world.run(1000);
  const heal = () => {
    world.apart = [];
    world.run(90_000);
  };
  return { world, a, b, c, thief, heal };
}

test.each(Array.from({ length: seeds }, (_, seed) => seed))(
  "RV05: after a revocation during a partition all members have the same rows, and their own writes (seed %i)",
  (seed) => {
    // `shrinks`: more was written than a node retains. `purges`: the partition outlasts the wait for absent members.
    const mode = (["plain", "shrinks", "purges"] as const)[seed % 3];
    const regions = ["x", "x", "x", "y", "y", "x", "y"].slice(0, 4 + (seed % 4));
    const world = new World(`partition/${seed}`, regions, mode === "purges" ? 5000 : undefined);
    const { rng } = world;
    const [thief, ...members] = world.hosts as [Host, Host, Host, ...Host[]];
    const [asked, cutOff, ...rest] = members;
    const written: [Host, string, string][] = [];
    const work = (steps: number, writers: readonly Host[]) => {
      for (let i = 0; i < steps; i++, world.run(rng.below(600))) {
        const host = writers[rng.below(writers.length)] as Host;
        const [table, key] = [rng.below(3) === 0 ? "near" : "kv", `k${written.length}`];
        host.write(put(key, table));
        host.write(put("shared", table, key));
        written.push([host, table, key]);
        if (mode === "shrinks") host.store.checkpoint();
        if (host !== thief && rng.below(25) === 0) host.boot();
      }
    };
    work(10, world.hosts);
    world.run(20_000);
    const safe = written.length;
    const side = [thief, cutOff, ...rest.filter(() => rng.below(3) === 0)];
    world.apart = side;
    work(rng.below(20), members);
    asked.revoke(thief);
    for (let round = 0; round < 3; round++) {
      work(15, members);
      // A member may change sides with writes that the thief has not overwritten yet.
      if (mode !== "purges" && side.length > 2 && rng.below(2) === 0) side.pop();
      // The thief may also take a new actor.
      if (rng.below(3) === 0) thief.takeFreshActor();
      wipe(thief, rng.below(3) === 0 ? "near" : "kv");
      if (mode !== "purges") continue;
      asked.write(put("gone"));
      asked.write(["delete", "kv", { k: "gone" }]);
      for (const one of members) if (!side.includes(one)) one.handle({ type: "collect" });
    }
    work(10, members);
    if (rng.below(3) === 0) cutOff.revoke(thief);
    world.apart = [];
    work(30, members);
    world.run(120_000);

    const kept = mode === "shrinks" ? written.slice(0, safe) : written;
    for (const host of members) {
      const neighbour = members.find(({ region }) => region === host.region) as Host;
      expect(host.store.summary().hash).toBe(asked.store.summary().hash);
      expect(host.store.summary().regional).toEqual(neighbour.store.summary().regional);
      const keys = [...host.keys(), ...host.keys("near")];
      const due = kept.filter(([by, table]) => table === "kv" || by.region === host.region);
      expect(due.map(([, , key]) => key).filter((key) => !keys.includes(key))).toEqual([]);
      expect(keys).not.toContain("stolen");
      expect(host.revocations.taint.count).toBe(0);
      expect(host.rebuilds).toBeLessThan(3);
    }
    if (mode !== "purges") expect(asked.rebuilds).toBe(0);
  },
);

test("RV01: a host can neither revoke another nor move its own cut", () => {
  const { world, a, b, c, thief, heal } = four("forged");
  world.apart = [c, thief];
  a.revoke(thief);
  const revocations = a.revocations.list().flatMap((real) => {
    const forged = { ...real, generation: 9, proof: Uint8Array.of(0) };
    return [forged, { ...forged, name: b.name }];
  });
  thief.tell(c.name, { kind: "ask", digest: "", about: "", revocations });
  heal();
  for (const host of [a, b, c])
    expect(host.revocations.list()).toMatchObject([{ name: thief.name, generation: 1 }]);
});

test("RV02: no reachable member is rebuilt, although the host writes all the while", () => {
  const { world, a, b, c, thief, heal } = four("busy");
  for (let i = 0; i < 300; i++) world.after(10 * i, () => thief.write(put(`k${i}`)));
  a.revoke(thief);
  heal();
  expect(a.keys().length).toBeGreaterThan(10);
  expect(a.keys().length).toBeLessThan(100);
  for (const host of [a, b, c]) expect([host.rebuilds, host.keys()]).toEqual([0, a.keys()]);
});

test("RV03: void versions and their markers are refused even from a member that claims to be clean", () => {
  const { world, a, b, c, thief, heal } = four("relay");
  c.lies = true;
  for (let i = 0; i < 400; i++) world.after(20 * i, () => thief.write(put("busy", "kv", `${i}`)));
  a.revoke(thief);
  world.run(10_000);
  c.write(put("busy"));
  c.store.checkpoint();
  heal();
  wipe(thief);
  heal();
  a.boot();
  expect(a.revocations.taint.count).toBe(0);
  expect([a.keys(), b.keys(), c.keys()]).toEqual([["busy", "early"], a.keys(), ["stolen"]]);
});

test("RV04: a side that has purged the host's deletes does not make the others start from its data", () => {
  const world = new World("purged", ["", "", "", ""], 5000);
  const [a, b, c, thief] = world.hosts as [Host, Host, Host, Host];
  a.write(put("early"));
  world.run(1000);
  world.apart = [a];
  a.revoke(thief);
  wipe(thief);
  b.write(put("own"));
  world.run(60_000);
  b.handle({ type: "collect" });
  world.run(10_000);
  expect(c.replica.era).toBeGreaterThan(0);
  world.apart = [];
  world.run(120_000);
  for (const host of [a, b, c]) expect(host.keys()).toEqual(["early", "own"]);
});

test("RV05: a marker that rests on a void version is not carried over", () => {
  const { world, a, b, c, thief, heal } = four("marker");
  world.apart = [a];
  c.write(put("own"));
  world.run(1000);
  a.revoke(thief);
  world.apart = [c, thief];
  b.isOff = true;
  wipe(thief);
  world.run(1000);
  c.store.checkpoint();
  heal();
  b.isOff = false;
  heal();
  for (const host of [a, b, c]) expect(host.keys()).toEqual(["early", "own"]);
});

test("RV06: if no clean member is left, a cut of the next generation keeps the later writes", () => {
  const { world, a, b, c, thief, heal } = four("stuck");
  world.apart = [c, thief];
  a.revoke(thief);
  c.revoke(b);
  thief.write(put("late"));
  b.write(put("void"));
  world.run(1000);
  heal();
  expect([a, c].map(({ revocations }) => revocations.taint.count)).toEqual([1, 1]);
  c.revoke(thief);
  heal();
  for (const host of [a, c]) expect(host.keys()).toEqual(["early", "late"]);
});

test("RV07: overwritten versions are retained from before a partition until after it, within bounds", () => {
  const retention = new Retention();
  const at = (seconds: number, isCutOff: boolean, versions = seconds, bytes = 0) => {
    retention.note({ atMs: 1000 * seconds, versions, bytes }, isCutOff);
    return retention.after;
  };
  expect([at(10, false), at(39, false), at(40, false), at(41, false)]).toEqual([0, 0, 10, 10]);
  expect([at(50, true), at(900, true), at(901, false), at(931, false)]).toEqual([10, 10, 10, 901]);
  expect([at(940, true, 300_000), at(950, true, 300_001, 2 ** 29)]).toEqual([300_000, 300_001]);
});

test("RV08: the host is forgotten once no other member is away, and purges go on", () => {
  const { world, a, c, thief, heal } = four("forget");
  world.apart = [c, thief];
  a.revoke(thief);
  world.run(60_000);
  expect(a.replica.retired.has(thief.name)).toBe(false);
  heal();
  a.write(["delete", "kv", { k: "early" }]);
  a.handle({ type: "collect" });
  world.run(10_000);
  expect(c.replica.era).toBeGreaterThan(0);
});
