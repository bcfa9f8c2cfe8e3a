/** Voters that change their addresses. */
import { expect, test } from "vitest";
import { simulated } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command } from "../../../support/whole/steps.ts";
import { startedGroup } from "./group.ts";

test("AG26: a lock stays held when all voters crash and return elsewhere, with one seed", () =>
  simulated(async () => {
    const { cluster, acquire } = await startedGroup();
    expect(await acquire(0, "locks/a")).toBe(true);
    await cluster.stopAll("SIGKILL");
    const ips = [cluster.host(1).machine.ip, cluster.host(0).machine.ip, "10.0.0.9"];
    for (const [i, ip] of ips.entries()) {
      cluster.host(i).machine.powerOff();
      cluster.host(i).machine.ip = ip;
    }
    const to = ips.map((_, i) => cluster.host(i).address);
    cluster.argsOf = (i) => ["--set", `gossip.addr=${to[i]}`, "--set", `gossip.bootstrap=${to[2]}`];
    // A certificate that was made by hand names the addresses of its node.
    for (const [i, ip] of ips.entries())
      await command(
        cluster.host(i),
        ...`tls rotate --dir . --name n${i} --address ${ip}`.split(" "),
      );
    await cluster.startAll();
    const voters = to.map((addr, i) => ({ name: `n${i}`, addr }));
    await poll(() => cluster.node(0).get("/v1/agreement")).toMatchObject({
      group: { voters, state: { spare_voters: 1 } },
    });
    expect([await acquire(1, "locks/a"), await acquire(2, "locks/b")]).toEqual([false, true]);
    const write = ["INSERT OR REPLACE INTO catalog_keys (key, value) VALUES ('a', random())"];
    const decide = () => cluster.node(0).post("/v1/transactions?wait=decided", write);
    await poll(async () => (await decide()).status).toBe(200);
  }));
