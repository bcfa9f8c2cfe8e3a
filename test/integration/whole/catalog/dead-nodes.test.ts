/** What becomes of a node's instances when it dies and returns. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { removeCheck } from "../../../../runtime/engine/catalog/statements.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

test("CA01, CA02, CA03, CA05: a killed node leaves the answers, is reaped, returns, and is replaced", () =>
  simulated(async () => {
    const settings = { "catalog.reap_after_minutes": 1 };
    const cluster = await startedCluster({ nodes: 2, settings });
    const shown = (sql: string) =>
      poll(async () => (await cluster.node(0).rows(sql)).join("; "), { timeout: 120_000 });
    const health = () => shown("SELECT id, state, reason FROM catalog_health ORDER BY id");
    const nodes = () => shown("SELECT name FROM catalog_nodes ORDER BY name");

    for (const name of ["a", "b"])
      await cluster.client(cluster.node(1)).changeServices("register", { service: { name } });
    await cluster.node(1).end("SIGKILL");
    await cluster.start(1);
    await health().toBe("a,passing,; b,passing,");

    await cluster.node(1).end("SIGKILL");
    await health().toBe("a,critical,node is down; b,critical,node is down");
    await cluster.client(cluster.node(0)).changeServices("deregister", { node: "n1", id: "b" });
    await cluster.node(0).commit(["DELETE FROM catalog_instances"]);
    await nodes().toBe("n0");
    await health().toBe("");

    await cluster.start(1);
    await health().toBe("a,passing,");
    await poll(() => cluster.node(1).rows("SELECT id FROM catalog_registrations"), {
      timeout: 120_000,
    }).toEqual([["a"]]);
    await shown("SELECT * FROM catalog_absences").toBe("");
    await health().toBe("a,passing,");

    await cluster.node(1).end("SIGKILL");
    for (const file of readdirSync(cluster.dir))
      if (file.startsWith("n1.db")) rmSync(join(cluster.dir, file), { recursive: true });
    await cluster.start(1);
    await health().toBe("");
    await nodes().toBe("n0; n1");
  }));

test("CA03: SQL cannot take a registered check from its instance, but a deregistration and the reaper can", () =>
  simulated(async () => {
    const settings = { "catalog.reap_after_minutes": 1 };
    const cluster = await startedCluster({ nodes: 2, settings });
    const [other, owner] = [cluster.node(0), cluster.node(1)];
    const health = () =>
      poll(
        async () => (await other.rows("SELECT id, state FROM catalog_health ORDER BY 1")).join(" "),
        {
          timeout: 300_000,
        },
      );
    for (const name of ["a", "b", "c"]) {
      const service = { name, check: { ttl: "1h" } };
      await cluster.client(owner).changeServices("register", { service });
    }
    await health().toBe("a,critical b,critical c,critical");

    for (const node of [other, owner]) {
      const answerTo = async (sql: string) => JSON.stringify(await node.transact([sql]));
      expect(await answerTo("DELETE FROM catalog_checks")).toContain("while its instance stays");
      expect(await answerTo("DELETE FROM catalog_registrations")).toContain("read-only");
      expect(await node.rows("SELECT count(*) FROM catalog_checks")).toEqual([[3]]);
    }

    await other.commit([
      "INSERT INTO catalog_checks (node, id, instance) VALUES ('n1', 'sql', 'a')",
    ]);
    await other.commit(["DELETE FROM catalog_checks WHERE id = 'sql'"]);
    await other.commit(["DELETE FROM catalog_checks", "DELETE FROM catalog_instances"]);
    await health().toBe("a,critical b,critical c,critical");

    await other.commit(
      removeCheck("n1", "service:a").map(({ sql, parameters }) => [sql, parameters]),
    );
    await cluster.client(owner).changeServices("deregister", { id: "b" });
    await health().toBe("a,passing c,critical");
    await owner.end("SIGKILL");
    await health().toBe("");
  }));

test("CA15: a node that restarts without the catalog leaves it, until it has the catalog again", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 2, settings: { "catalog.enabled": true } });
    const health = () =>
      poll(async () => (await cluster.node(0).rows("SELECT id, state FROM catalog_health")).join());
    await cluster.client(cluster.node(1)).changeServices("register", { service: { name: "a" } });
    await health().toBe("a,passing");
    await cluster.node(1).end("SIGTERM");
    await cluster.start(1, ["--set", "catalog.enabled=false"]);
    await health().toBe("");
    await cluster.node(1).end("SIGTERM");
    await cluster.start(1);
    await health().toBe("a,passing");
  }));
