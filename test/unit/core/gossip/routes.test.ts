/** The computed routes: by themselves, between replicas, and across a simulated world. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Phase, phases, type Plan, writesOf } from "../../../../bench/world/plan.ts";
import { simulate } from "../../../../bench/world/simulated.ts";
import { type Address, address } from "../../../../core/base/ids.ts";
import { lanGossip } from "../../../../core/gossip/config.ts";
import { Overlay } from "../../../../core/gossip/overlay.ts";
import { RecentMessages } from "../../../../core/gossip/recent.ts";
import { RegionOrder } from "../../../../core/gossip/region-order.ts";
import { fanouts, Routes } from "../../../../core/gossip/routes.ts";
import { maxSpareBytes } from "../../../../core/gossip/spare-copies.ts";
import { type Profile, profileConfig } from "../../../../core/node/config.ts";
import { expressHops } from "../../../../core/wire/gossip-messages.ts";
import { Cluster, identityOf } from "../node/cluster.ts";
import { messages } from "./messages.ts";

test("GO08, GO20: in any layout a message reaches each member once and enters each region once, at a bounded cost", () => {
  const layouts = fc.record({
    nodes: fc.integer({ min: 1, max: 300 }),
    regions: fc.constantFrom(1, 2, 8, 60, 300),
    actor: fc.nat(),
    kind: fc.constantFrom("small", "batched", "bulk"),
  });
  fc.assert(
    fc.property(layouts, ({ nodes, regions, actor, kind }) => {
      const all = Array.from({ length: nodes }, (_, n) => address(`n${n}`)).sort();
      const regionOf = (member: Address): string => `r${Number(member.slice(1)) % regions}`;
      const peers = { aliveAddresses: () => all, regionOf };
      const unreached = new Set(all);
      let entered = 0;
      const receive = (self: Address, from: Address | null): void => {
        expect(unreached.delete(self)).toBe(true);
        const routes = new Routes(
          self,
          peers,
          new Overlay(self, lanGossip, peers, new RecentMessages(lanGossip)),
        );
        const enters = from === null || regionOf(from) !== regionOf(self);
        if (enters) entered++;
        const far = enters ? routes.regions(from, kind === "bulk") : [];
        const near = routes.members(enters ? null : from, kind);
        expect(far.length).toBeLessThanOrEqual(2 * fanouts[kind === "bulk" ? kind : "regions"]);
        expect(near.length).toBeLessThanOrEqual(2 * fanouts[kind === "bulk" ? kind : "members"]);
        for (const to of [...far.map(([gateway]) => gateway), ...near]) receive(to, self);
      };
      receive(all[actor % nodes] as Address, null);
      expect([unreached.size, entered]).toEqual([0, Math.min(nodes, regions)]);
    }),
    { numRuns: 40 },
  );
});

test("GO20: the silent members of a region take the last places of its tree", () => {
  const all = Array.from({ length: 20 }, (_, n) => address(`n${n}`)).sort();
  fc.assert(
    fc.property(fc.subarray(all), fc.shuffledSubarray(all), (members, silent) => {
      const order = new RegionOrder(members, silent);
      const answering = members.filter((one) => !silent.includes(one));
      const expected = [...answering, ...members.filter((one) => silent.includes(one))];
      expect(order.answering).toBe(answering.length);
      expect(members.map((_, place) => order.memberAt(place))).toEqual(expected);
      expect(all.map((one) => order.placeOf(one))).toEqual(all.map((one) => expected.indexOf(one)));
    }),
  );
});

test("GO20: a node that has moved sends to its former region, and not to itself", () => {
  const [self, other] = [address("a"), address("b")];
  const alive = [other];
  let own = "x";
  const peers = {
    aliveAddresses: () => alive,
    regionOf: (one: Address) => (one === self ? own : "x"),
  };
  const routes = new Routes(
    self,
    peers,
    new Overlay(self, lanGossip, peers, new RecentMessages(lanGossip)),
  );
  expect(routes.members(null, "small")).toEqual([other]);
  own = "y";
  expect([routes.members(null, "small"), routes.regions(null, false)]).toEqual([
    [],
    [[other, other]],
  ]);
});

describe("three regions of three members", () => {
  function planet(profile: Profile = "wan"): Cluster {
    const cluster = new Cluster({
      nodes: 9,
      config: () => profileConfig(profile),
      regionOf: (n) => `r${n % 3}`,
    });
    cluster.run(1000);
    cluster.loses = ({ effect }) => effect.plane === "sync";
    return cluster;
  }

  /** Commits at node 0, and returns its pushes to other regions. */
  function farPushes(cluster: Cluster, characters = 1): string[] {
    const since = cluster.sent.length;
    cluster.put(0, `k${since}`, "x".repeat(characters));
    cluster.run(40);
    return messages(cluster.sent.slice(since), "push")
      .filter(({ from, to }) => from === 0 && to % 3 !== 0)
      .map(
        ({ to, reliable, message }) =>
          `${to}${message.hops === expressHops ? " spare" : ""}${reliable ? "" : " datagram"}`,
      );
  }

  test.each([
    [1, ["1", "2", "4 spare datagram", "5 spare datagram"]],
    [3000, ["1", "2", "4 spare", "5 spare"]],
    [maxSpareBytes, ["1", "2"]],
    [40_000, ["7", "8"]],
  ])("GO11, GO21: a row of %i characters goes to %j", (characters, expected) => {
    expect(farPushes(planet(), characters)).toEqual(expected);
  });

  test("GO21: with the profile lan, spare copies begin when round trips show a distant region", () => {
    const cluster = planet("lan");
    const tell = (about: number, rttMs: number): void =>
      cluster.handle(0, { type: "rtt", peer: identityOf(about).address, rttMs });
    tell(1, 150);
    tell(4, 1);
    tell(3, 150);
    expect(farPushes(cluster)).toHaveLength(2);
    tell(2, 150);
    expect(farPushes(cluster)).toHaveLength(4);
  });

  test("GO19, GO21: the deputy serves the region of a dead gateway at once, and then takes its place", () => {
    const cluster = planet();
    cluster.node(1).down = true;
    farPushes(cluster);
    expect(cluster.agrees).toBe(true);
    cluster.run(200);
    expect(farPushes(cluster)).toEqual(["4", "2", "7 spare datagram", "5 spare datagram"]);
  });
});

describe("sixteen simulated nodes in eight regions", () => {
  const cities = ["iad", "ams", "sjc", "sin", "gru", "nrt", "fra", "syd"];
  const plan: Plan = {
    regions: [...cities, ...cities],
    bytesPerSec: 12_500_000,
    perSecond: 10,
    seconds: 4,
    warmUpSeconds: 10,
  };
  /** From São Paulo to Tokyo. */
  const longestMs = 139;

  test.each(["calm", "3kB", "loss", "crash"])(
    "GO21: %s: no write takes 25 ms longer than the longest direct path",
    (name) => {
      expect(Math.max(...simulate(plan, phases[name] as Phase, "a").ms)).toBeLessThan(
        longestMs + 25,
      );
    },
  );

  /** The last node makes the large write, and its own small ones wait behind that (OR01). */
  const ofOthers = (of: Plan, ms: readonly number[]) =>
    writesOf(of, {}).flatMap(({ node }, i) =>
      node === of.regions.length - 1 ? [] : (ms[i] ?? NaN),
    );

  test("GO11, GO22: a write of 4 MB reaches each node about once, and delays no other node's small one", () => {
    const { ms, largeMs, bytes } = simulate(plan, phases["4MB"] as Phase, "a");
    expect(Math.max(...ofOthers(plan, ms))).toBeLessThan(longestMs + 25);
    expect(Math.max(...ms)).toBeLessThan(5000);
    expect(largeMs).toBeLessThan(5000);
    expect(bytes / 15).toBeLessThan(5_500_000);
  });

  test("GO22: on a slow link, other nodes' small writes overtake a large one", () => {
    const slow = { ...plan, regions: ["iad", "iad", "iad", "iad"], bytesPerSec: 500_000 };
    const { ms, largeMs } = simulate(slow, { largeRows: 1000 }, "a");
    expect(largeMs).toBeGreaterThan(3000);
    expect(Math.max(...ofOthers(slow, ms))).toBeLessThan(100);
  });
});
