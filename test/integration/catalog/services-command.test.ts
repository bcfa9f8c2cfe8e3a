/** `patina services`, and what `status`, `doctor` and the metrics say about the catalog, on real nodes. */
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { plannedCluster, startedCluster } from "../../support/node-process.ts";
import { main, patina, printedJson } from "../../support/patina-process.ts";

const fast = { "gossip.profile": "fast", "db.synchronous": "normal" };
const at =
  (cluster: LocalCluster, i: number) =>
  (...args: string[]) =>
    patina([...args, "-c", cluster.plans[i]!.configFile]);

test("one node follows what another registers, until that node dies and its instance is removed", async () => {
  const cluster = await startedCluster({
    nodes: 2,
    settings: { ...fast, "catalog.enabled": true },
  });
  const [n0, n1] = [at(cluster, 0), at(cluster, 1)];
  const args = [
    main,
    "services",
    "WEB",
    "--tag",
    "v1",
    "--follow",
    "--api-addr",
    cluster.node(0).api,
  ];
  const follower = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void follower.kill("SIGKILL"));
  let followed = "";
  follower.stdout.setEncoding("utf8").on("data", (text: string) => (followed += text));
  const last = () => JSON.parse(followed.trim().split("\n").at(-1) ?? "");
  await expect.poll(last).toEqual({ ready: true });

  const web = [
    "--name",
    "web",
    "--port",
    "80",
    "--address",
    "::1",
    "--meta",
    "a=b=c",
    "--ttl",
    "1h",
  ];
  const tags = ["v1", "\u001b[2J\n"];
  const registered = await n1(
    "services",
    "register",
    ...web,
    ...tags.flatMap((tag) => ["--tag", tag]),
  );
  expect(registered.stdout).toBe("registered web on n1\nregistered the ttl check service:web\n");
  await expect
    .poll(last)
    .toMatchObject({ row: { node: "n1", tags, meta: { a: "b=c" }, state: "critical" } });
  await n1("services", "heartbeat", "web");
  await expect.poll(last).toMatchObject({ row: { port: 80, state: "passing" } });
  await n1("services", "maintenance", "on", "--reason", "new\tdisk");
  await expect.poll(last).toMatchObject({ row: { state: "critical" } });
  expect((await n0("services", "web")).stdout.replace(/ +/g, " ")).toMatch(
    /^NODE ID REGION ADDRESS TAGS STATE REASON\nn1 web \S+ \[::1\]:80 v1,\\u001b\[2J\\n critical maintenance: new\\tdisk\n$/,
  );

  await cluster.node(1).end("SIGKILL");
  await expect.poll(last).toMatchObject({ row: { reason: "node is down" } });
  expect(printedJson(await n0("services", "--json", "--node", "n1"))).toEqual({
    services: [{ service: "web", passing: 0, warning: 0, critical: 1 }],
  });
  const metrics = await (await fetch(`${cluster.node(0).api}/metrics`)).text();
  expect(metrics).toContain('patina_catalog_instances{state="critical"} 1\n');
  expect(metrics).toContain("patina_catalog_probes_total 0\n");
  expect(await n0("services", "deregister", "web", "--node", "n1")).toMatchObject({ status: 0 });
  await expect.poll(last).toMatchObject({ type: "delete" });
  expect(await n0("services", "web")).toMatchObject({ status: 6 });
});

test("doctor reports stale and wrong definition files, critical checks and a peer without [catalog]", async () => {
  const cluster = await plannedCluster({ nodes: 2, settings: fast });
  const [n0, n1] = [at(cluster, 0), at(cluster, 1)];
  const folder = join(cluster.dir, "services");
  const file = join(folder, "web.hcl");
  mkdirSync(folder);
  writeFileSync(file, 'service { name = "web" check { ttl = "1h" } }');
  const [dns, http] = await freePorts(2);
  const set = [
    `definition_paths=${folder}`,
    `dns_addr=127.0.0.1:${dns}`,
    `http_addr=127.0.0.1:${http}`,
  ].flatMap((setting) => ["--set", `catalog.${setting}`]);
  await Promise.all([cluster.start(0, set), cluster.start(1)]);
  await expect.poll(() => cluster.node(0).rows("SELECT * FROM catalog_members")).toHaveLength(2);
  await expect.poll(() => cluster.node(0).rows("SELECT * FROM catalog_checks")).toHaveLength(1);
  const doctor = async () =>
    (await n0("doctor", ...set)).stdout.replace(/ +/g, " ").match(/^\w+ catalog .*/gm);

  writeFileSync(file, 'service { name = "web" port = 80 check { ttl = "1h" } }');
  expect(await doctor()).toEqual([
    "warning catalog 1 definition in the files not in effect: web; run patina reload",
    `ok catalog Consul's API is reachable at 127.0.0.1:${http}`,
    `ok catalog DNS is reachable at 127.0.0.1:${dns}`,
    "warning catalog 1 peer without the catalog: n1; add [catalog] there [catalog_missing]",
    "warning catalog 1 critical check on this node: service:web; see patina services [checks_critical]",
  ]);
  writeFileSync(file, 'service {\n name = "web"\n prot = 80\n}');
  expect((await doctor())?.[0]).toMatch(/^problem .*web.hcl:3: .*did you mean port/);
  expect(await n0("services", "register", file)).toMatchObject({
    status: 3,
    stderr: expect.stringContaining("web.hcl:3: "),
  });
  expect((await n0("status")).stdout).toContain(
    "instances: 1 critical; checks of this node: 1 critical",
  );

  const off = { status: 1, stderr: expect.stringContaining("add [catalog]") };
  expect(await n1("services")).toMatchObject(off);
  expect(await n1("services", "register", "--name", "web")).toMatchObject(off);
});
