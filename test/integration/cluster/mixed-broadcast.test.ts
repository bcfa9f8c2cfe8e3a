/** Today's nodes beside released ones. Those of fa794c8d learn a tree, and later ones compute their routes. */
import { describe, expect, test } from "vitest";
import { releasedProgram } from "../../releases/sources.ts";
import { skipFor } from "../../support/needs.ts";
import { kvSchema, plannedCluster } from "../../support/node-process.ts";

describe.each(["fa794c8d", "4683c439", "316f28c5", "7c2d22fa"] as const)(
  "release %s",
  async (release) => {
    const released = await releasedProgram(release);

    test(
      "GO18: small and large writes of every node reach all, in two regions with an older node in each",
      skipFor(released === null ? `needs git, tar and the commit ${release}` : null),
      async () => {
        const cluster = await plannedCluster({ nodes: 4, schema: kvSchema });
        const older = { program: released as string };
        cluster.argsOf = (i) => ["--set", `gossip.region=r${i % 2}`];
        await Promise.all(
          [0, 1, 2, 3].map((i) => cluster.start(i, [], i < 2 ? older : cluster.launch)),
        );
        await expect.poll(() => cluster.isReady(), { timeout: 60_000 }).toBe(true);
        for (const node of cluster.nodes) {
          for (const bytes of [10, 1500, 50_000]) {
            await node.commit([
              [
                "INSERT INTO kv (k, v) VALUES (?, hex(randomblob(?)))",
                [`${node.name}/${bytes}`, bytes],
              ],
            ]);
          }
        }
        await cluster.agree();
        for (const node of cluster.nodes) expect((await node.status()).db.rows).toBe(12);
      },
    );
  },
);
