/** The proxy's query and choice on three simulated nodes, each a region, under partitions, crashes and wrong clocks. */
import * as fc from "fast-check";
import { assertCluster, catalogSchema, clusters, type NodeView } from "patina/testing";
import { test } from "vitest";
import { choose, type Route, routesSql } from "./proxy.ts";

const deploy = "REPLACE INTO catalog_instances (node, id, service) VALUES (?, ?, 'web')";
const check = "REPLACE INTO catalog_checks (node, id, instance, status) VALUES (?, ?, ?, ?)";
/** Simulated nodes do not measure distances. Here they form a ring, in which the next node is the nearest. */
const measure = `REPLACE INTO catalog_distances (node, region, region_rank)
  SELECT name, name, (substr(name, 2) + 3 - ?) % 3 FROM catalog_nodes`;

/** A node reports the health of one of its two instances. */
const reports = fc
  .tuple(fc.nat(2), fc.nat(1), fc.constantFrom("passing", "critical"))
  .map(([node, i, status]) => {
    const [name, id] = [`n${node}`, `web-${node}-${i}`];
    return {
      node,
      statements: [
        [deploy, [name, id]],
        [check, [name, id, id, status]],
      ] as const,
    };
  });

/** Where two requests in a row go. */
function chosenAt(node: NodeView): string {
  const routes = node.query<Route>(routesSql, ["web"]);
  return [...new Set([0, 1].map((turn) => choose(routes, turn)[0]?.id))].join();
}

function healthyAt(node: NodeView): string {
  const sql = "SELECT id FROM catalog_checks WHERE node = ? AND status = 'passing' ORDER BY id";
  return node
    .query<Route>(sql, [node.name])
    .map(({ id }) => id)
    .join();
}

const isMeasured = (node: NodeView) => node.query("SELECT 1 FROM catalog_distances").length > 0;

test("requests go to the nearest healthy instances", { timeout: 300_000 }, async () => {
  await assertCluster(
    {
      schema: catalogSchema,
      setup: ["INSERT INTO catalog_nodes (name) VALUES ('n0'), ('n1'), ('n2')"],
      cluster: clusters({ minNodes: 3, maxNodes: 3 }),
      clients: {
        measure: {
          count: 3,
          finish: true,
          *run(client) {
            while (!(yield* client.execute(client.index, measure, [client.index])).ok)
              yield* client.sleep(100);
          },
        },
      },
      transactions: reports,
      always: {
        "stays-in-region": (_, node) =>
          !isMeasured(node) || ["", chosenAt(node)].includes(healthyAt(node)),
      },
      eventually: {
        nearest: ({ nodes }, node) => {
          const ring = [...nodes.slice(node.n), ...nodes.slice(0, node.n)];
          return chosenAt(node) === (ring.map(healthyAt).find(Boolean) ?? "");
        },
      },
      sometimes: { "fails-over": (_, node) => healthyAt(node) === "" && chosenAt(node) !== "" },
    },
    { numRuns: 25 },
  );
});
