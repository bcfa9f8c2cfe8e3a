/** What clients ask of a node, and what it merges, keeps its membership from no answer. */
import { expect, onTestFinished, test } from "vitest";
import { Pinger } from "../../../bench/cluster/swim-pinger.ts";
import type { NodePlan } from "../../../runtime/lab/cluster/cluster-files.ts";
import { plannedCluster, untilWriting } from "../../support/node-process.ts";

const counting = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c)";

test("pings are answered while statements run, a client is slow, and rows are merged", async () => {
  const cluster = await OwnCluster.make(3);
  onTestFinished(() => cluster.dispose());
  const phases = await measureSwim(cluster, {
    seconds: statementSeconds,
    rows: 100_000,
    perTransaction: 20_000,
  });
  onTestFinished(() => pinger.stop());

  const unread = await node.post("/v1/queries?timeout=0", `${counting} SELECT x FROM c`);
  const endless = `${counting} SELECT max(x) FROM c`;
  const firstEnd = Promise.race([
    node.post("/v1/queries?timeout=0", endless).then((answer) => answer.text()),
    node.transact([`INSERT INTO kv (k) ${endless}`], "?timeout=0"),
  ]).catch(String);
  await untilWriting(pinged.dbPath);
  await peer.transact([`INSERT INTO kv (k) ${counting} SELECT x FROM c LIMIT 20000`]);

  await pinger.take();
  let answers = 0;
  await expect
    .poll(async () => (answers += (await pinger.take()).answers.length))
    .toBeGreaterThan(200);
  expect(await Promise.race([firstEnd, Promise.resolve("running")])).toBe("running");
  expect(unread.status).toBe(200);
});
