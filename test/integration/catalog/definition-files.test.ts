/** Definition files on a real node, whose checks run on their own thread. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { plannedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

test("files are registered at start and on reload, and a wrong one changes nothing", async () => {
  const cluster = await plannedCluster({ nodes: 1 });
  const folder = join(cluster.dir, "services");
  mkdirSync(folder);
  const define = (name: string, more: string) =>
    writeFileSync(join(folder, `${name}.hcl`), `service {\n name = "${name}"\n ${more}\n}`);
  define("db", "");
  const set = ["--set", `catalog.definition_paths=${folder}`];
  const node = await cluster.start(0, set);
  const health = () => node.rows("SELECT service, state FROM catalog_health ORDER BY 1");
  const run = (...args: string[]) => patina([...args, "-c", cluster.plans[0]!.configFile]);
  await expect.poll(health).toEqual([["db", "passing"]]);

  define("web", `check { http = "${node.api}/livez" interval = "1s" }`);
  expect((await run("reload")).stdout).toContain("services: 2 instances, 1 checks");
  const both = [
    ["db", "passing"],
    ["web", "passing"],
  ];
  await expect.poll(health).toEqual(both);

  define("db", "prot = 1");
  for (const { status, stdout, stderr } of [
    await run("reload"),
    await run("config", "check", ...set),
  ]) {
    expect([status === 0, stdout + stderr]).toEqual([
      false,
      expect.stringContaining('db.hcl:3: service: unknown field "prot"'),
    ]);
  }
  expect(await health()).toEqual(both);
  expect(await node.end("SIGTERM")).toMatchObject({ code: 0 });
});
