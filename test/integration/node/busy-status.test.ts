import { expect, test } from "vitest";
import { startedCluster } from "../../support/node-process.ts";

test("the status is answered while an endless write runs, also if that has only just begun", async () => {
  const node = (await startedCluster({ nodes: 1 })).node(0);
  const endless =
    "INSERT INTO kv WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i, '' FROM n WHERE i < 0";
  let isRunning = true;
  void node
    .post("/v1/transactions?timeout=0", [endless])
    .catch(() => {})
    .finally(() => (isRunning = false));
  // The writer's figures are kept for a second, so one of these requests has to ask it.
  const began = (await node.status()).uptime_seconds;
  const uptime = async () => (await node.status()).uptime_seconds;
  await expect.poll(uptime).toBeGreaterThan(began + 3);
  expect(isRunning).toBe(true);
});
