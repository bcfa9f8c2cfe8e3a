/** Problems with a wrong clock, and with a slow machine or network. */
import { expect, test } from "vitest";
import { kvSchema as schema } from "../../../support/kv-schema.ts";
import { delay, onWholeNodes, partition, sleep } from "../../../support/whole-cluster.ts";
import { eachLine } from "../../../support/whole/fetch.ts";
import { poll } from "../../../support/whole/poll.ts";
import { commit, start } from "../../../support/whole/steps.ts";
import { listNothing, lists } from "./listed.ts";

const insert = ["INSERT INTO kv VALUES (random(), 'v')"];

test("HL11: a node reports its wrong clock and refuses writes, until the clock is set", () =>
  onWholeNodes({ schema }, async ([a, b, c]) => {
    for (const [jumpMs, text] of [
      [600_000, "600 s ahead"],
      [-600_000, "600 s behind"],
    ] as const) {
      c.machine.clock.jump(jumpMs);
      await sleep(3000);
      expect(await c.write(insert)).toMatchObject({ status: 503 });
      await lists(c, "clock_off", text);
      await commit(a, insert, "?wait=all");
      expect(await b.problems()).toEqual([]);
      c.machine.clock.jump(-jumpMs);
      await sleep(3000);
      await commit(c, insert);
      await listNothing(c);
    }
  }));

test("HL14: a write right after a jump waits for the peers, and a node that is cut off still takes it", () =>
  onWholeNodes({ schema }, async ([a, b, c]) => {
    c.machine.clock.jump(600_000);
    expect(await c.write(insert)).toMatchObject({ status: 503 });
    c.machine.clock.jump(-600_000);
    await commit(c, insert);
    partition([a, b], [c]);
    c.machine.clock.jump(600_000);
    await commit(c, insert);
    await c.stop();
    await start(c, []);
    await commit(c, insert);
  }));

test("HL14: so does the first write after a start, if a peer is slow to answer", () =>
  onWholeNodes({ hosts: 5, schema }, async ([a, b]) => {
    await a.stop();
    a.machine.clock.jump(600_000);
    delay(b, a, () => 1500);
    a.start();
    const statusOf = async () => (await a.write(insert)).status;
    let status = 0;
    while (status === 0) status = await sleep(20).then(statusOf);
    expect(status).toBe(503);
    expect(await a.rows("SELECT count(*) FROM kv")).toEqual([[0]]);
  }));

test("HL10, HL11: both of two nodes take writes under a wrong clock, and the later write wins once it is set", () =>
  onWholeNodes({ hosts: 2, schema }, async ([a, b]) => {
    await commit(a, ["INSERT INTO kv VALUES ('price', 'first')"], "?wait=all");
    b.machine.clock.jump(600_000);
    await lists(b, "clock_off", "600 s ahead");
    for (const host of [b, a]) await commit(host, insert, "?wait=all");
    b.machine.clock.jump(-600_000);
    await listNothing(a, b);
    const ends = [delay(a, b, () => 800), delay(b, a, () => 800)];
    await commit(b, ["UPDATE kv SET v = 'earlier' WHERE k = 'price'"]);
    await sleep(200);
    await commit(a, ["UPDATE kv SET v = 'later' WHERE k = 'price'"]);
    for (const end of ends) end();
    await sleep(5000);
    for (const host of [a, b])
      expect(await host.rows("SELECT v FROM kv WHERE k = 'price'")).toEqual([["later"]]);
  }));

test("HL11: transactions that take tens of seconds make no node blame its clock", () =>
  onWholeNodes({ schema }, async (hosts, cluster) => {
    const beganMs = cluster.nowMs;
    // A sync then takes 30 s, so each timestamp is that old when the peers first see it.
    for (const { machine } of hosts) machine.disk.slowFactor = 60_000;
    const listed = new Set<string>();
    for (let round = 0; round < 3; round++) {
      await Promise.all(hosts.map((host) => commit(host, insert, "?timeout=0")));
      for (const host of hosts) for (const { code } of await host.problems()) listed.add(code);
    }
    expect(cluster.nowMs - beganMs).toBeGreaterThan(90_000);
    for (const { machine } of hosts) machine.disk.slowFactor = 1;
    for (const host of hosts) await commit(host, insert, "?wait=all");
    for (const host of hosts) for (const { code } of await host.problems()) listed.add(code);
    expect(listed).not.toContain("clock_off");
  }));

test("a node whose peers answer late reports that it sheds work", () =>
  onWholeNodes({}, async ([a, b, c]) => {
    const ends = [b, c].map((peer) => delay(peer, a, () => 900));
    await lists(a, "overloaded");
    for (const end of ends) end();
    await listNothing(a, b, c);
  }));

test("a peer that is heard, but takes no data, is reported until its link recovers", () =>
  onWholeNodes({ schema }, async ([a, b, c], cluster) => {
    // The link's queue grows slowly, since a sudden pause would close the connection.
    const beganMs = cluster.nowMs;
    const end = delay(a, b, () => (cluster.nowMs - beganMs) / 2);
    for (let i = 0; i < 30; i++) await Promise.all([commit(a, insert), sleep(1000)]);
    for (let i = 0; i < 60; i++)
      await commit(a, ["INSERT INTO kv VALUES (random(), randomblob(30000))"]);
    await lists(a, "peer_stalled", b.address);
    end();
    await listNothing(a, b, c);
  }));

test("a costly live query on a slow machine is reported until it has caught up", () =>
  onWholeNodes({ hosts: 1, schema }, async ([a]) => {
    const costly =
      "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20000) SELECT i FROM n UNION ALL SELECT v FROM kv";
    let last = "";
    void eachLine(
      a.fetch("/v1/subscriptions", { body: JSON.stringify(costly) }),
      (line) => (last = line),
    );
    await poll(() => last).toContain("eoq");
    a.machine.slowFactor = 300;
    await commit(a, insert);
    await lists(a, "live_queries_late", "1 live query");
    a.machine.slowFactor = 1;
    await poll(() => last).toContain('"v"');
    await listNothing(a);
  }));
