/** Live queries of the catalog on a real node, where another process first judges how long they take to prepare. */
import { expect, onTestFinished, test } from "vitest";
import { plannedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

const nearest = `SELECT address, port FROM catalog_health LEFT JOIN catalog_distances USING (node)
WHERE service = 'web' AND state <> 'critical' ORDER BY region_rank NULLS LAST`;

test("LQ11: the README's query is followed by key, and patina subs says why another is not", async () => {
  const cluster = await plannedCluster({ nodes: 1 });
  const node = await cluster.start(0, ["--set", "catalog.datacenter=dc1"]);
  const leaving = new AbortController();
  onTestFinished(() => leaving.abort());
  for (const sql of [nearest, `${nearest} LIMIT 1`]) {
    const response = await fetch(`${node.api}/v1/subscriptions`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(sql),
      signal: leaving.signal,
    });
    expect(response.status).toBe(200);
  }
  const { stdout } = await patina(["subs", "-c", cluster.plans[0]!.configFile]);
  expect(stdout).toMatch(/ by keys .* NULLS LAST$/m);
  expect(stdout.split("\n\n")[1]).toMatch(
    /^\S{36} runs in full after each write that may affect it, because of LIMIT\n$/,
  );
});
