/** Membership does not wait for the database. How quick its answers are is measured by `bench/cluster/swim.ts`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Pinger } from "../../../bench/cluster/swim-pinger.ts";
import type { NodePlan } from "../../../runtime/lab/cluster/cluster-files.ts";
import { plannedCluster, untilWriting } from "../../support/node-process.ts";

const counting = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c)";

test("pings are answered while statements never end, a client reads nothing, and rows wait to be merged", async () => {
  const cluster = await plannedCluster();
  const [node, peer] = await Promise.all([cluster.start(0), cluster.start(1)]);
  // If both nodes found the cluster at once, one hears nobody until its writer has yielded (LN07).
  await cluster.meet();
  await node.commit(["INSERT INTO kv (k) VALUES ('first')"]);
  await cluster.agree();
  // The pinger takes the address and the certificate of the third node, which does not run.
  const [pinged, , third] = cluster.plans as [NodePlan, NodePlan, NodePlan];
  const read = (name: string): string => readFileSync(join(cluster.dir, name), "utf8");
  const pinger = await Pinger.start({
    target: pinged.gossip,
    listen: third.gossip,
    tls: { ca: read("ca.pem"), cert: read(`${third.name}.pem`), key: read(`${third.name}.key`) },
    clusterId: 0,
    transport: "auto",
  });
  onTestFinished(() => pinger.stop());

  const unread = await node.post("/v1/queries?timeout=0", `${counting} SELECT x FROM c`);
  const endless = `${counting} SELECT max(x) FROM c`;
  const firstEnd = Promise.race([
    node.post("/v1/queries?timeout=0", endless).then((answer) => answer.text()),
    node.transact([`INSERT INTO kv (k) ${endless}`], "?timeout=0"),
  ]).catch(String);
  await untilWriting(pinged.dbPath);
  await peer.commit([`INSERT INTO kv (k) ${counting} SELECT x FROM c LIMIT 20000`]);

  await pinger.take();
  let answers = 0;
  await expect
    .poll(async () => (answers += (await pinger.take()).answers.length))
    .toBeGreaterThan(200);
  expect(await Promise.race([firstEnd, Promise.resolve("running")])).toBe("running");
  expect(unread.status).toBe(200);
});
