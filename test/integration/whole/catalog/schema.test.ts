/** The catalog's tables beside a node's schema files and the cluster's schema. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { kvSchema } from "../../../support/kv-schema.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

const on = ["--set", "catalog.enabled=true"];

test("the catalog is added to a database without schema files, and a change of the schema keeps it", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 1 });
    const run = async (...args: string[]) => {
      const { status, stdout, stderr } = await cluster.run(0, ...args);
      expect([status, stderr]).toEqual([0, ""]);
      return stdout;
    };
    const tables =
      "SELECT group_concat(name, ' ' ORDER BY name) FROM sqlite_schema WHERE name IN ('kv', 'more', 'catalog_health')";
    await (await cluster.start(0)).end("SIGTERM");
    await cluster.start(0, [...on, "--set", "db.schema_paths="]);
    expect(await run("query", tables)).toContain("catalog_health kv");
    await poll(() => run("query", "SELECT name FROM catalog_nodes")).toContain("n0");

    const file = join(cluster.dir, "more.sql");
    writeFileSync(file, `${kvSchema} CREATE TABLE more (id INTEGER PRIMARY KEY);`);
    expect(await run("schema", "apply", file)).not.toContain("catalog");
    expect(await run("query", tables)).toContain("catalog_health kv more");
    await cluster.node(0).end("SIGTERM");
    await cluster.start(0, [...on, "--set", `db.schema_paths=${file}`]);
    expect(await run("status")).not.toContain("lack");
    expect(await run("reload")).not.toContain("refused");
  }));
