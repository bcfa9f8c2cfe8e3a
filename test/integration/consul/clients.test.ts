/** Consul's real clients, unchanged. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { needs } from "../../support/needs.ts";
import { smallConsul, token } from "../../support/small-consul.ts";
import { freeAddress, workshop } from "./programs.ts";

/** The API with one token, and a web server for the instances to point to. */
async function setUp() {
  const api = await smallConsul(["catalog.address=127.0.0.1"]);
  api.setTokens(token("secret", ["*"], ["*"]));
  const backend = createServer((_, response) => response.end("up 1\n")).listen(0, "127.0.0.1");
  await once(backend, "listening");
  onTestFinished(() => backend.close().closeAllConnections());
  const { port } = backend.address() as AddressInfo;
  const put = async (path: string, body?: unknown) =>
    expect((await api.put(path, body, { "x-consul-token": "secret" })).status).toBe(200);
  return {
    ...workshop({ CONSUL_HTTP_ADDR: api.address, CONSUL_HTTP_TOKEN: "secret" }),
    address: api.address,
    port,
    put,
    register: (ID: string, Tags: string[]) =>
      put("agent/service/register", {
        Name: "web",
        ID,
        Tags,
        Port: port,
        Check: { TTL: "1h", Status: "passing" },
      }),
  };
}

test("the consul command", needs("consul"), async () => {
  const { run, write } = await setUp();
  const consul = (line: string) => run("consul", ...line.split(" "));
  write("web.hcl", 'service { name = "web" port = 80 tags = ["v1"] check { ttl = "1h" } }');
  await consul("services register web.hcl");
  expect(await consul("members")).toMatch(/n0 +10\.0\.0\.1:8787 +alive +server/);
  expect(await consul("info")).toContain("services = 1");
  expect(await consul("catalog datacenters")).toBe("dc1");
  expect(await consul("catalog services -tags")).toMatch(/^web +v1$/);
  expect(await consul("catalog services -node n0")).toBe("web");
  expect(await consul("catalog nodes -service web -near _agent")).toMatch(/n0 +abababab +127/);
  await consul("maint -enable -service web -reason upgrade");
  expect(await consul("maint")).toContain("Reason: upgrade");
  expect(JSON.parse(await consul("watch -type service -service web"))).toHaveLength(1);
  await consul("kv put -flags 3304740253564472344 a/b one");
  expect(await consul("kv get -detailed a/b")).toMatch(/Flags +3304740253564472344/);
  write("keys.json", await consul("kv export a"));
  await consul("kv delete -recurse a");
  await consul("kv import @keys.json");
  expect(await consul("kv get -keys")).toBe("a/");
  await expect(consul("kv put -cas -modify-index 1 a/b two")).rejects.toThrow("needs consensus");
  await expect(consul("lock a true")).rejects.toThrow("needs consensus");
  expect(await consul("kv get a/b")).toBe("one");
  await consul("services deregister -id web");
  expect(await consul("catalog services")).toBe("");
});

test("consul-template renders again after each change", needs("consul-template"), async () => {
  const { start, write, path, put, register, port } = await setUp();
  const parts = [
    '{{range service "v1.web~_agent"}}{{.ID}}={{.Address}}:{{.Port}} {{end}}',
    "{{range services}}{{.Name}}{{end}}",
    "{{range nodes}}{{.Node}}{{end}}",
    "{{with node}}{{len .Services}}{{end}}",
    "{{range datacenters}}{{.}}{{end}}",
    '{{keyOrDefault "app/mode" "none"}}',
    '{{range ls "app"}}{{.Key}}{{end}}',
  ];
  write("in", parts.join("|"));
  start("consul-template", "-template", "in:out");
  const rendered = () => expect.poll(() => readFileSync(path("out"), "utf8"));
  await rendered().toBe("||n0|0|dc1|none|");
  await register("a", ["v1"]);
  await put("kv/app/mode", "fast");
  await rendered().toBe(`a=127.0.0.1:${port} |web|n0|1|dc1|fast|mode`);
  await put("agent/check/fail/service:a");
  await rendered().toBe("|web|n0|1|dc1|fast|mode");
});

test("Prometheus finds its targets and follows their health", needs("prometheus"), async () => {
  const { start, write, address, put, register } = await setUp();
  const discovery = { server: address, token: "secret", tags: ["v1"], refresh_interval: "100ms" };
  write(
    "config.yml",
    JSON.stringify({ scrape_configs: [{ job_name: "all", consul_sd_configs: [discovery] }] }),
  );
  await register("a", ["v1"]);
  await register("b", ["v2"]);
  const web = await freeAddress();
  start("prometheus", "--config.file=config.yml", `--web.listen-address=${web}`);
  const targets = async () => {
    const { data } = (await (await fetch(`http://${web}/api/v1/targets`)).json()) as {
      data: { activeTargets: { discoveredLabels: Record<string, string> }[] };
    };
    return data.activeTargets.map(({ discoveredLabels: labels }) =>
      ["service_id", "dc", "health"].map((name) => labels[`__meta_consul_${name}`]).join(" "),
    );
  };
  await expect.poll(targets, { timeout: 90_000 }).toEqual(["a dc1 passing"]);
  await put("agent/check/warn/service:a");
  await expect.poll(targets).toEqual(["a dc1 warning"]);
  await put("agent/service/deregister/a");
  await expect.poll(targets).toEqual([]);
});

test("Traefik routes by the catalog and by keys", needs("traefik"), async () => {
  const { start, address, put, register, port } = await setUp();
  await register("a", ["traefik.enable=true", "traefik.http.routers.web.rule=Path(`/web`)"]);
  await put("kv/traefik/http/services/keys/loadbalancer/servers/0/url", `http://127.0.0.1:${port}`);
  await put("kv/traefik/http/routers/keys/service", "keys");
  await put("kv/traefik/http/routers/keys/rule", "Path(`/old`)");
  const web = await freeAddress();
  start(
    "traefik",
    "--global.checknewversion=false",
    "--global.sendanonymoususage=false",
    `--entrypoints.web.address=${web}`,
    "--providers.providersthrottleduration=10ms",
    `--providers.consulcatalog.endpoint.address=${address}`,
    "--providers.consulcatalog.endpoint.token=secret",
    "--providers.consulcatalog.exposedbydefault=false",
    "--providers.consulcatalog.watch=true",
    `--providers.consul.endpoints=${address}`,
    "--providers.consul.token=secret",
  );
  const statusOf = (path: string) =>
    expect.poll(async () => (await fetch(`http://${web}${path}`)).status, { timeout: 90_000 });
  await statusOf("/web").toBe(200);
  await statusOf("/old").toBe(200);
  await put("kv/traefik/http/routers/keys/rule", "Path(`/new`)");
  await put("agent/check/fail/service:a");
  await statusOf("/new").toBe(200);
  await statusOf("/web").toBe(404);
});
