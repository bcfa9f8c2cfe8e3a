import { describe, expect, test } from "vitest";
import { isTooOld } from "../../../../core/purge/older-members.ts";
import { address } from "../../../../core/base/ids.ts";
import type { AbsentMember } from "../../../../core/node/event.ts";
import type { ReplicaConfig } from "../../../../core/node/config.ts";
import type { PurgeState } from "../../../../core/node/purge-state.ts";
import { audienceOf } from "../../../../core/wait/audience.ts";
import { type PurgeMessage, encodePurge } from "../../../../core/wire/purge-messages.ts";
import { Cluster, type ClusterOptions, identityOf, startMs } from "../node/cluster.ts";

const forgetAfterMs = 60_000;
const forgets = (config: ReplicaConfig): ReplicaConfig => ({
  ...config,
  collect: { forgetAfterMs, witnesses: 1 },
});
/** As where versions are signed. */
const doubts = (config: ReplicaConfig): ReplicaConfig => ({
  ...config,
  collect: { forgetAfterMs, witnesses: 2 },
});

/** Members that are down leave the list after so long. */
const remembersFor =
  (downRetentionMs: number) =>
  (config: ReplicaConfig): ReplicaConfig => ({
    ...forgets(config),
    swim: { ...config.swim, downRetentionMs },
  });

/** A cluster that has inserted and deleted a row. */
function withTombstone(options: ClusterOptions): Cluster {
  const cluster = new Cluster({ config: forgets, ...options });
  cluster.put(0, "a");
  cluster.run(500);
  cluster.commit(0, ["delete", "kv", { k: "a" }]);
  cluster.run(3000);
  return cluster;
}

const purges = (cluster: Cluster): PurgeState[] =>
  cluster.nodes.map(({ store }) => store.collection);

const eras = (cluster: Cluster): number[] => purges(cluster).map(({ era }) => era);

const whys = (cluster: Cluster, n = 0): (string | null)[] =>
  cluster.notices(n, "collected").map(({ why }) => why);

const kinds = ["standing", "collectOrder", "collectAnswer"];

const told = (cluster: Cluster): number =>
  cluster.sent.filter(({ effect }) => kinds.includes(effect.kind)).length;

describe("a purge round", () => {
  test("CT01, CT08: all members agree on the versions that all hold, and report nothing earlier", () => {
    const cluster = withTombstone({ nodes: 4 });
    expect(told(cluster)).toBe(0);
    for (let n = 0; n < 4; n++) cluster.handle(n, { type: "collect" });
    cluster.run(200);
    expect(whys(cluster)).toEqual([null]);
    const [first, ...others] = purges(cluster);
    expect(first).toMatchObject({ free: true, agreed: null });
    expect(first?.stable).toEqual([{ actor: cluster.node(0).identity.actor, from: 1, to: 2 }]);
    for (const other of others) expect(other).toEqual(first);
    // Others go on to exchange data, and the next round has a later name.
    cluster.put(2, "a");
    cluster.run(500);
    expect(cluster.agrees).toBe(true);
    cluster.handle(0, { type: "collect" });
    cluster.run(200);
    expect(Math.min(...eras(cluster))).toBeGreaterThan(first?.era ?? 0);
  });

  test("CT04: a restored node takes no data from a peer before that has heard which round it knows", () => {
    const cluster = new Cluster({ nodes: 2 });
    cluster.node(1).replica.markRestored();
    cluster.loses = ({ effect }) => effect.kind === "standing";
    cluster.put(0, "a");
    cluster.run(3000);
    expect(cluster.agrees).toBe(false);
    cluster.heal();
    cluster.run(10_000);
    expect(cluster.agrees).toBe(true);
  });

  test("CT03: a node that has met no member since its start begins no round, and names the member it waits for", () => {
    const cluster = new Cluster({ config: forgets, nodes: 2 });
    cluster.loses = () => true;
    cluster.restart(1);
    cluster.run(2 * forgetAfterMs);
    cluster.handle(1, { type: "collect" });
    const seed = cluster.node(0).identity.address;
    expect(whys(cluster, 1)).toEqual([expect.stringContaining(`waiting for ${seed}`)]);
  });

  test("CT01: a member agrees once it holds every version that any member held", () => {
    const cluster = withTombstone({ nodes: 3 });
    // One version does not get to the third node for a while.
    cluster.loses = ({ to, effect }) =>
      to === 2 && !kinds.includes(effect.kind) && effect.plane !== "swim";
    cluster.put(1, "b");
    cluster.run(50);
    cluster.handle(0, { type: "collect" });
    cluster.run(300);
    expect(eras(cluster)).toEqual([0, 0, 0]);
    expect(purges(cluster).map(({ agreed }) => agreed === null)).toEqual([false, false, true]);
    cluster.heal();
    cluster.run(4000);
    expect(whys(cluster)).toEqual([null]);
    const { actor } = cluster.node(1).identity;
    expect(purges(cluster)[0]?.stable.some((range) => range.actor === actor)).toBe(false);
  });

  test.each(["collectOrder", "collectAnswer"])(
    "CT01: nothing is purged if a %s is lost, and the next round continues from there",
    (kind) => {
      for (let lost = 0; lost < 12; lost++) {
        const cluster = withTombstone({ nodes: 3 });
        let count = 0;
        cluster.loses = ({ effect }) => effect.kind === kind && count++ === lost;
        cluster.handle(0, { type: "collect" });
        cluster.run(25_000);
        const free = purges(cluster).filter((collection) => collection.free);
        // Only the last word may be missing.
        if (free.length > 0) expect(new Set(eras(cluster)).size).toBe(1);
        cluster.heal();
        for (let i = 0; i < 3; i++) {
          cluster.handle(0, { type: "collect" });
          cluster.run(1000);
        }
        expect(purges(cluster).map((collection) => collection.free)).toEqual([true, true, true]);
        expect(new Set(eras(cluster)).size).toBe(1);
      }
    },
  );

  test.each([0, 2])(
    "CT04: node %i restarts during a round, and its data is accepted again at once",
    (n) => {
      const cluster = withTombstone({ nodes: 3 });
      cluster.loses = ({ effect }) => effect.kind === "collectAnswer";
      cluster.handle(0, { type: "collect" });
      cluster.run(100);
      cluster.heal();
      cluster.restart(n);
      cluster.run(500);
      cluster.put(n, "b");
      cluster.run(2000);
      expect(cluster.agrees).toBe(true);
    },
  );

  test("CT03: a member that is down blocks a round for the configured time", () => {
    const cluster = withTombstone({ nodes: 5 });
    cluster.node(4).down = true;
    cluster.run(30_000);
    cluster.handle(0, { type: "collect" });
    cluster.run(1000);
    expect(whys(cluster)).toEqual(["n4 is down"]);
    cluster.run(forgetAfterMs);
    cluster.handle(0, { type: "collect" });
    cluster.run(1000);
    expect(whys(cluster).at(-1)).toBeNull();
    expect(eras(cluster).map((era) => era > 0)).toEqual([true, true, true, true, false]);
  });

  test("CT03: a member that was shut down cleanly also blocks a round", () => {
    const cluster = withTombstone({ nodes: 3 });
    cluster.handle(2, { type: "leave" });
    cluster.run(3000);
    cluster.node(2).down = true;
    for (const waitMs of [forgetAfterMs, 1000]) {
      cluster.handle(0, { type: "collect" });
      cluster.run(waitMs);
    }
    expect(whys(cluster)).toEqual(["n2 was stopped, and may come back", null]);
  });

  test.each(["down", "left"])(
    "CT03: a wait of weeks for a member that is %s goes on through restarts, and under a leader that knows nothing of it",
    (state) => {
      const week = 7 * 86_400_000;
      const collect = { forgetAfterMs: 5 * week, forgetStoppedAfterMs: 5 * week, witnesses: 1 };
      const cluster = withTombstone({ nodes: 3, config: (config) => ({ ...config, collect }) });
      const gone = cluster.node(2).identity.address;
      if (state === "left") cluster.handle(2, { type: "leave" });
      cluster.run(3000);
      cluster.node(2).down = true;
      cluster.run(30_000);
      // As with an older release, the leader is not told of absences (MR04).
      cluster.loses = ({ effect }) => effect.kind === "retired";
      /** Restarts both, as if they had been running for so long. Membership has long forgotten the third. */
      const after = (ms: number, leaderRemembers: boolean): string | null | undefined => {
        const now = { monoMs: cluster.nowMs + ms, wallMs: 0 };
        const absent = [0, 1].map((n) => cluster.node(n).replica.absentMembers(now));
        for (const node of cluster.nodes.slice(0, 2))
          node.replica = node.boot(node.replica.membership.identity.epoch + 1);
        cluster.join(0, 1, [], leaderRemembers ? absent[0] : []);
        cluster.join(1, 0, [gone], absent[1]);
        cluster.run(3000);
        cluster.handle(0, { type: "collect" });
        cluster.run(1000);
        return whys(cluster).at(-1);
      };
      const why = state === "down" ? "n2 is down" : "n2 was stopped, and may come back";
      expect(after(2 * week, true)).toBe(why);
      expect(after(2 * week, false)).toBe(`n1 refused: ${why}`);
      expect(after(week, false)).toBeNull();
    },
  );

  test("CT03: nobody waits for a member that has missed a round already, or is back under another address", () => {
    const cluster = withTombstone({ nodes: 2 });
    const away = {
      address: address("gone"),
      nodeId: null,
      state: "down",
      region: "",
      awayMs: 0,
    } as const;
    const whyWith = (absent: AbsentMember): string | null | undefined => {
      const node = cluster.node(1);
      node.replica = node.boot(node.replica.membership.identity.epoch + 1);
      cluster.join(1, 0, [], [absent]);
      cluster.run(3000);
      cluster.handle(0, { type: "collect" });
      cluster.run(1000);
      return whys(cluster).at(-1);
    };
    expect(whyWith({ ...away, era: 0 })).toBe("n1 refused: gone is down");
    expect(whyWith({ ...away, era: 0, nodeId: cluster.node(0).identity.nodeId })).toBeNull();
    expect(whyWith({ ...away, era: 0 })).toBeNull();
  });

  test("CT03: a member still blocks a round after membership has dropped it", () => {
    const cluster = withTombstone({ nodes: 5, config: remembersFor(10_000) });
    cluster.node(4).down = true;
    cluster.run(45_000);
    expect(cluster.node(0).replica.membership.size).toBe(4);
    expect(cluster.node(0).replica.membership.stateOf(cluster.node(4).identity.address)).toBe(
      undefined,
    );
    cluster.handle(0, { type: "collect" });
    cluster.run(1000);
    expect(whys(cluster)).toEqual(["n4 is down"]);
  });

  test.each([
    { what: "that never forgot anything", before: () => {} },
    {
      what: "that ran for long before",
      before: (cluster: Cluster) => {
        cluster.handle(0, { type: "collect" });
        cluster.run(8 * forgetAfterMs);
      },
    },
  ])("CT03: of two halves $what, and lose each other, at most one forgets", ({ before }) => {
    // As long as it takes them to forget each other, which is how nodes are configured.
    const cluster = withTombstone({ nodes: 5, config: remembersFor(forgetAfterMs) });
    before(cluster);
    const [first] = eras(cluster);
    cluster.cut([0, 1], [2, 3, 4]);
    cluster.run(30_000 + forgetAfterMs);
    for (let i = 0; i < 2; i++) {
      for (let n = 0; n < 5; n++) cluster.handle(n, { type: "collect" });
      cluster.run(forgetAfterMs);
    }
    expect(eras(cluster).map((era) => era !== first)).toEqual([false, false, true, true, true]);
    expect(whys(cluster)).toContain("most members are gone");
  });

  test.each([false, true])(
    "CT03: of two halves that are stopped in turn, at most one forgets (after an earlier round: %s)",
    (hasEra) => {
      const cluster = withTombstone({ nodes: 4 });
      const collect = (): void => {
        for (let n = 0; n < 4; n++) cluster.handle(n, { type: "collect" });
        cluster.run(1000);
      };
      const stop = (...half: number[]): void => {
        for (const n of half) cluster.handle(n, { type: "leave" });
        cluster.run(3000);
        for (const n of half) cluster.node(n).down = true;
      };
      if (hasEra) collect();
      const [first] = eras(cluster);
      const known = cluster.nodes.map(({ identity }) => identity.address);
      stop(2, 3);
      cluster.run(forgetAfterMs);
      collect();
      stop(0, 1);
      for (const n of [2, 3]) cluster.restart(n, known);
      cluster.run(30_000 + forgetAfterMs);
      collect();
      expect(eras(cluster).map((era) => era !== first)).toEqual([true, true, false, false]);
      expect(whys(cluster, 2).at(-1)).toBe("most members are gone");
    },
  );

  test("CT03: the rest of a cluster that shrank a lot purges after seven times the configured wait", () => {
    const cluster = withTombstone({ nodes: 5 });
    for (const n of [2, 3, 4]) cluster.handle(n, { type: "leave" });
    cluster.run(3000);
    for (const n of [2, 3, 4]) cluster.node(n).down = true;
    for (const times of [6, 1]) {
      cluster.run(times * forgetAfterMs);
      cluster.handle(0, { type: "collect" });
    }
    cluster.run(1000);
    expect(whys(cluster)).toEqual(["most members are gone", null]);
  });

  test("CT03: members that have left and were replaced do not count", () => {
    const cluster = withTombstone({ nodes: 7, absent: [3, 4, 5, 6] });
    for (const n of [1, 2, 3, 4]) {
      cluster.handle(n, { type: "leave" });
      cluster.run(3000);
      cluster.node(n).down = true;
      cluster.join(n + 2, 0);
      cluster.run(3000);
    }
    cluster.run(forgetAfterMs);
    cluster.handle(0, { type: "collect" });
    cluster.run(1000);
    expect(whys(cluster)).toEqual([null]);
  });

  test("CT08: a member that does not support rounds blocks them", () => {
    const cluster = withTombstone({ nodes: 3 });
    cluster.loses = ({ to, effect }) => to === 1 && kinds.includes(effect.kind);
    cluster.handle(0, { type: "collect" });
    cluster.run(25_000);
    expect(eras(cluster)).toEqual([0, 0, 0]);
    expect(purges(cluster).every(({ agreed }) => agreed === null)).toBe(true);
    expect(whys(cluster)).toEqual(["n1 has not answered"]);
  });

  test("CT03: a member with collection disabled leads no round, and blocks those of others", () => {
    const config: ClusterOptions["config"] = (base, n) => ({
      ...base,
      collect: { forgetAfterMs: n === 1 ? 0 : forgetAfterMs, witnesses: 1 },
    });
    const cluster = withTombstone({ nodes: 2, config });
    cluster.handle(1, { type: "collect" });
    cluster.handle(0, { type: "collect" });
    cluster.run(1000);
    expect(whys(cluster)).toEqual(["n1 refused: it has tombstone collection disabled"]);
  });

  test("CT03: a node whose only seed has left joins through the members that find it, and leads a round", () => {
    const cluster = withTombstone({ nodes: 3 });
    cluster.handle(1, { type: "leave" });
    cluster.run(3000);
    cluster.node(1).down = true;
    cluster.restart(0);
    cluster.run(2 * forgetAfterMs);
    cluster.handle(0, { type: "collect" });
    cluster.run(1000);
    expect(whys(cluster)).toEqual([null]);
  });

  test("CT09: a damaged order is refused", () => {
    const cluster = withTombstone({ nodes: 2 });
    cluster.handle(0, { type: "collect" });
    const order = cluster.sentOf("collectOrder")[0]?.effect.bytes.slice() ?? new Uint8Array();
    cluster.run(25_000);
    order[order.length - 1] = (order.at(-1) ?? 0) ^ 4;
    const from = cluster.node(0).identity.address;
    cluster.handle(1, { type: "message", from, plane: "sync", bytes: order });
    expect(cluster.notices(1, "rejected").map(({ why }) => why)).toEqual(["damaged in transit"]);
  });
});

describe("who missed a round", () => {
  /** The third node comes when the others have forgotten. */
  function late(options: Partial<ClusterOptions> = {}): {
    cluster: Cluster;
    asked: () => string[];
  } {
    const cluster = withTombstone({ nodes: 3, absent: [2], ...options });
    const snapshots: string[] = [];
    cluster.watch = (node, effect) => {
      if (effect.type === "outdated") snapshots.push(`n${node.n} of ${effect.peers[0]}`);
    };
    cluster.handle(0, { type: "collect" });
    cluster.run(500);
    return { cluster, asked: () => snapshots };
  }

  test("CT05: learns that it was left behind, and keeps requesting a snapshot", () => {
    const { cluster, asked } = late();
    cluster.join(2, 0);
    cluster.run(3500);
    expect(cluster.node(2).replica.outdated).toBe(true);
    expect(asked().length).toBeGreaterThan(2);
    expect(asked().every((snapshot) => /^n2 of n[01]$/.test(snapshot))).toBe(true);
    expect(cluster.node(2).replica.giveSnapshot()).toBe(false);
    expect(cluster.node(0).replica.giveSnapshot()).toBe(true);
  });

  test("CT11: gives snapshots itself once the members that are ahead are gone", () => {
    const { cluster } = late();
    cluster.join(2, 0);
    cluster.run(3500);
    for (const n of [0, 1]) cluster.node(n).down = true;
    cluster.run(120_000);
    const { replica } = cluster.node(2);
    expect([replica.outdated, replica.giveSnapshot()]).toEqual([true, true]);
  });

  test("CT05, CT10: if a member may lie, two must confirm the claim", () => {
    const { cluster, asked } = late({ config: doubts });
    cluster.loses = ({ from, to }) => Math.min(from, to) === 1 && Math.max(from, to) === 2;
    cluster.join(2, 0);
    cluster.run(3000);
    // The second is alive, for all that it hears, and has not said so.
    expect([cluster.node(2).replica.outdated, asked()]).toEqual([false, []]);
    cluster.heal();
    cluster.run(3000);
    expect(cluster.node(2).replica.outdated).toBe(true);
    expect(asked().length).toBeGreaterThan(0);
  });

  test("CT10: two members that return empty at the same time believe the only informed one", () => {
    const cluster = withTombstone({ nodes: 4, absent: [2, 3], config: doubts });
    cluster.handle(0, { type: "collect" });
    cluster.run(500);
    cluster.node(1).down = true;
    cluster.run(20_000);
    cluster.join(2, 0);
    cluster.join(3, 0);
    cluster.run(5000);
    expect([2, 3].map((n) => cluster.node(n).replica.outdated)).toEqual([true, true]);
  });

  test("CT10: a lying member neither causes a rebuild nor splits the others", () => {
    const cluster = withTombstone({ nodes: 4, config: doubts });
    // Before that nobody here would know better.
    cluster.run(60_000);
    const from = cluster.node(3).identity.address;
    for (let i = 0; i < 60; i++) {
      const era = startMs * 1024 + i;
      const told = { type: "standing", asks: true, fresh: false, era, agreed: era, closing: 0 };
      const bytes = encodePurge({ ...told, about: 0 } as const as PurgeMessage);
      for (const n of [0, 1, 2]) cluster.handle(n, { type: "message", from, plane: "sync", bytes });
      cluster.run(500);
    }
    expect(cluster.nodes.map(({ replica }) => replica.outdated)).toEqual(Array(4).fill(false));
    cluster.put(0, "b");
    cluster.run(2000);
    const [first, second, third] = cluster.states();
    expect([second, third]).toEqual([first, first]);
  });

  test("CT05: an empty node soon asks for a snapshot if a round has lost its leader (seed sweep/1689)", () => {
    const cluster = withTombstone({ nodes: 4, absent: [3] });
    cluster.handle(0, { type: "collect" });
    while (cluster.node(2).store.collection.agreed === null) cluster.run(1);
    cluster.node(0).down = true;
    cluster.join(3, 1);
    for (let ms = 0; ms < 6000; ms += 250) {
      // As the life cycle of an empty node does.
      cluster.handle(3, { type: "askHoldings", peer: address("n1") });
      cluster.run(250);
    }
    expect(cluster.node(3).replica.outdated).toBe(true);
  });

  test("CT10: a lone member does not purge if there would be too few witnesses", () => {
    const cluster = withTombstone({ nodes: 3, config: doubts });
    for (const n of [1, 2]) cluster.handle(n, { type: "leave" });
    cluster.run(3000);
    for (const n of [1, 2]) cluster.node(n).down = true;
    cluster.run(forgetAfterMs);
    cluster.handle(0, { type: "collect" });
    cluster.run(1000);
    expect(whys(cluster)).toEqual(["too few members are present"]);
  });

  test("CT04: its data is not accepted, and it receives none from the others", () => {
    const { cluster } = late();
    cluster.join(2, 0);
    cluster.commit(2, ["insert", "kv", { k: "late", v: "x" }]);
    cluster.put(0, "b");
    cluster.run(5000);
    const rows = (n: number) => [...cluster.node(n).store.rows("kv")].map(([k]) => k);
    expect([rows(0), rows(1), rows(2)]).toEqual([["b"], ["b"], ["late"]]);
  });

  test("CT03: until it is rebuilt no further round comes to an end", () => {
    const { cluster } = late();
    cluster.join(2, 0);
    cluster.run(3000);
    cluster.handle(0, { type: "collect" });
    cluster.run(25_000);
    // It is a member, and refuses until it is rebuilt.
    expect(whys(cluster).at(-1)).toBe("n2 refused: it has missed a purge, and is not rebuilt yet");
  });
});

describe("a retired member", () => {
  const patient =
    (downRetentionMs: number) =>
    (config: ReplicaConfig): ReplicaConfig => ({
      ...remembersFor(downRetentionMs)(config),
      collect: { forgetAfterMs: 86_400_000, witnesses: 1 },
    });
  const retire = (cluster: Cluster, at: number, n: number): void => {
    cluster.handle(at, { type: "retire", address: cluster.node(n).identity.address });
    cluster.run(3000);
  };
  const tryRound = (cluster: Cluster): string | null | undefined => {
    cluster.handle(0, { type: "collect" });
    cluster.run(500);
    return whys(cluster).at(-1);
  };

  test.each([
    ["is listed as down", 3_600_000],
    ["has dropped out of the member list", 10_000],
  ])("CT15: holds up no round and no decision, if it %s", (_, retentionMs) => {
    const cluster = withTombstone({ nodes: 5, config: patient(retentionMs) });
    for (const n of [2, 3, 4]) cluster.node(n).down = true;
    cluster.run(60_000);
    expect(tryRound(cluster)).toMatch(/is down/);
    for (const n of [2, 3, 4]) retire(cluster, 1, n);
    expect(tryRound(cluster)).toBeNull();
    const { replica } = cluster.node(0);
    expect(audienceOf(replica, replica.actor, "decided")).toHaveLength(2);
  });

  test("CT15: is not awaited by a node that was away when the operator said so", () => {
    const cluster = withTombstone({ nodes: 4, config: patient(10_000) });
    for (const n of [0, 3]) cluster.node(n).down = true;
    cluster.run(60_000);
    retire(cluster, 1, 3);
    cluster.run(300_000);
    cluster.restart(
      0,
      [1, 2, 3].map((n) => cluster.node(n).identity.address),
    );
    cluster.run(5000);
    expect(tryRound(cluster)).toBeNull();
  });

  test("CT15: is awaited again once it has come back, and cannot be retired while it is alive", () => {
    const cluster = withTombstone({ nodes: 3, config: patient(3_600_000) });
    const state = () =>
      cluster.node(0).replica.membership.stateOf(cluster.node(2).identity.address);
    cluster.cut([0, 1], [2]);
    cluster.run(60_000);
    retire(cluster, 1, 2);
    expect(state()).toBe("left");
    cluster.heal();
    cluster.run(60_000);
    retire(cluster, 1, 2);
    expect(state()).toBe("alive");
    cluster.node(2).down = true;
    cluster.run(60_000);
    expect(tryRound(cluster)).toMatch(/is down/);
  });
});

describe("a member of the last release", () => {
  const erasesAfterRound = (cluster: Cluster): boolean => {
    cluster.handle(0, { type: "collect" });
    cluster.run(500);
    expect(whys(cluster).at(-1)).toBeNull();
    return cluster.node(0).store.collection.erases === true;
  };

  test("CT32: rounds erase once it is upgraded, and go on doing so", () => {
    const cluster = withTombstone({ nodes: 3, older: [2] });
    expect(erasesAfterRound(cluster)).toBe(false);
    const older = cluster.node(2).identity;
    for (const identity of [identityOf(2), older]) {
      cluster.node(2).identity = identity;
      cluster.restart(2);
      cluster.run(5000);
      expect(erasesAfterRound(cluster)).toBe(true);
    }
    expect(
      [older, identityOf(1)].map((one) => isTooOld(one, cluster.node(0).replica.collection)),
    ).toEqual([true, false]);
  });

  test.each([
    [[2], false],
    [[], true],
  ])("CT32: it counts while it is absent, until it is retired (older: %j)", (older, erases) => {
    const cluster = withTombstone({ nodes: 4, older, absent: [3] });
    cluster.node(2).down = true;
    cluster.run(20_000);
    // This node knows of the absent one only from its peers.
    cluster.join(3, 0);
    cluster.run(2 * forgetAfterMs);
    expect(erasesAfterRound(cluster)).toBe(erases);
    expect(cluster.node(3).store.collection.erases === true).toBe(erases);
    cluster.handle(0, { type: "retire", address: address("n2") });
    expect(erasesAfterRound(cluster)).toBe(true);
  });
});

test("CT10, CT15: the last member of a cluster that signs its versions purges once the others are retired", () => {
  const cluster = withTombstone({ nodes: 3, config: doubts });
  for (const n of [1, 2]) cluster.node(n).down = true;
  cluster.run(2 * forgetAfterMs);
  cluster.handle(0, { type: "collect" });
  for (const n of [1, 2]) cluster.handle(0, { type: "retire", address: address(`n${n}`) });
  cluster.handle(0, { type: "collect" });
  cluster.run(200);
  expect(whys(cluster)).toEqual(["too few members are present", null]);
});
