/** Voters that leave or are lost, and a prefix that is added under writes. */
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { voterFileOf } from "../../../../runtime/engine/agreement/lazy-host.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { startedGroup } from "./group.ts";

test("a lock stays held while the leader retires itself, and then two voters at once", () =>
  simulated(async () => {
    const group = await startedGroup({ nodes: 4 });
    const { cluster, order, leader, acquire } = group;
    const retire = async (i: number) => (await order({ order: "retire", old: `n${i}` }, i)).notes;
    expect(await acquire(0, "locks/a")).toBe(true);
    const first = await leader();
    const others = [0, 1, 2].filter((i) => i !== first);
    expect(await retire(first)).toEqual([`the voters are now n${others.join(", n")}, n3`]);
    expect(await retire(first)).toEqual([]);
    await cluster.stop(first);
    await Promise.all(others.map(retire));
    await Promise.all(others.map((i) => cluster.stop(i)));
    await expect(retire(3)).rejects.toThrow("n3 is the last voter");
    expect(await acquire(3, "locks/a")).toBe(false);
  }));

test("AG23: recover prefers the mirror to a stale survivor, and drops the keys that end with their session", () =>
  simulated(async () => {
    const group = await startedGroup();
    const { cluster, order, call, put, mirror } = group;
    await cluster.stop(2);
    await put(0, "locks/a", "new");
    const session = '{"Behavior":"delete","Checks":[],"NodeChecks":[]}';
    const { ID } = JSON.parse(await call(0, "PUT", "session/create", session)) as { ID: string };
    await put(0, `locks/b?acquire=${ID}`, "held");
    await poll(() => mirror(0)).toEqual({ "locks/a": "new", "locks/b": "held" });
    await cluster.stopAll("SIGKILL");
    for (const i of [0, 1]) rmSync(voterFileOf(cluster.plan(i).dbPath));
    await cluster.startAll();
    await poll(() => cluster.isReady()).toBe(true);
    const { notes } = await order(
      { order: "recover", voters: ["n2"], old_voters_are_gone: true },
      2,
    );
    expect(notes.join("\n")).toMatch(
      /from catalog_keys.*\nthe mirror at .*\nthe voter at n2 was at term/,
    );
    expect(await call(1, "GET", "kv/?keys")).toBe('["locks/a"]');
  }));

test("a plain write that races with prefix add is kept, and later ones are refused until the order ends", () =>
  simulated(async () => {
    const group = await startedGroup({ nodes: 2 });
    const { cluster, order, call, put, mirror } = group;
    const resume = group.pauseWriter(1);
    const early = call(1, "PUT", "kv/more/early", "1");
    const added = order({ order: "add_prefix", prefix: "more/" }).catch(String);
    await poll(() =>
      cluster
        .node(0)
        .rows("SELECT value ->> 'claimed' FROM catalog_keys WHERE key = '/patina/agreement'"),
    ).toEqual([['["more/"]']]);
    expect(await call(0, "PUT", "kv/more/late", "1")).toContain("is being added");
    resume();
    const isKept = (await early) === "true";
    expect(await added).toEqual(isKept ? expect.stringContaining("has keys") : expect.any(Object));
    await put(0, "more/late", "2");
    await poll(() => mirror(1)).toEqual({ ...(isKept && { "more/early": "1" }), "more/late": "2" });
  }));
