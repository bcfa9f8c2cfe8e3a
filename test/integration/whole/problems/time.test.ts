/** Problems with a wrong clock, and with a slow machine or network. */
import { expect, test } from "vitest";
import { kvSchema as schema } from "../../../support/kv-schema.ts";
import { delay, onWholeNodes, sleep } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { commit } from "../../../support/whole/steps.ts";
import { listNothing, lists } from "./listed.ts";

const insert = ["INSERT INTO kv VALUES (random(), 'v')"];

test("a wrong clock is reported by its own node only, until it is set", () =>
  onWholeNodes({ schema }, async ([a, b, c]) => {
    // Old timestamps count only after a whole minute without a newer one.
    const peersWrite = async () => {
      for (let i = 0; i < 10; i++)
        await Promise.all([commit(a, insert), commit(b, insert), sleep(15_000)]);
    };
    c.machine.clock.jump(3_600_000);
    await peersWrite();
    await lists(c, "clock_off", "3600 s ahead");
    expect(await a.problems()).toEqual([]);
    c.machine.clock.jump(-3_600_000);
    await peersWrite();
    await listNothing(c);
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
    void a.api.post("/v1/subscriptions", costly, { line: (line) => (last = line) });
    await poll(() => last).toContain("eoq");
    a.machine.slowFactor = 300;
    await commit(a, insert);
    await lists(a, "live_queries_late", "1 live query");
    a.machine.slowFactor = 1;
    await poll(() => last).toContain('"v"');
    await listNothing(a);
  }));
