import { expect, test } from "vitest";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { agreementCluster } from "../../support/agreement-cluster.ts";
import { clientsOf } from "./keys.ts";

test("AG26: a lock stays held when all voters crash and return elsewhere, with one seed", async () => {
  const group = await agreementCluster();
  const [{ cluster }, { acquire }] = [group, clientsOf(group)];
  expect(await acquire(0, "locks/a")).toBe(true);
  await cluster.stopAll("SIGKILL");
  const [{ argsOf }, [port]] = [cluster, await freePorts(1)];
  const to = [cluster.plan(1).gossip, cluster.plan(0).gossip, `127.0.0.1:${port}`];
  cluster.argsOf = (i) => [
    ...argsOf(i),
    ...[`gossip.addr=${to[i]}`, `gossip.bootstrap=${to[2]}`].flatMap((one) => ["--set", one]),
  ];
  await cluster.startAll();
  const voters = to.map((addr, i) => ({ name: `n${i}`, addr }));
  await expect
    .poll(() => cluster.node(0).get("/v1/agreement"))
    .toMatchObject({ group: { voters, state: { spare_voters: 1 } } });
  expect([await acquire(1, "locks/a"), await acquire(2, "locks/b")]).toEqual([false, true]);
  const write = ["INSERT OR REPLACE INTO catalog_keys (key, value) VALUES ('a', random())"];
  const decide = () => cluster.node(0).post("/v1/transactions?wait=decided", write);
  await expect.poll(async () => (await decide()).status).toBe(200);
});
