import { existsSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Catalog } from "../../../../../../runtime/engine/catalog/catalog.ts";
import { parseService } from "../../../../../../runtime/engine/catalog/definitions/parse.ts";
import {
  carriedFileOf,
  carryRegistrations,
} from "../../../../../../runtime/engine/catalog/own/carried.ts";
import { temporaryFolder } from "../../../../../support/patina-process.ts";
import { instance, smallCatalog, ttlCheck } from "../../../../../support/small-catalog.ts";

const web = {
  instances: [instance("web")],
  checks: [ttlCheck("beat", "web", { status: "passing" })],
};
const putRow = "REPLACE INTO catalog_registrations VALUES (?, ?, 'n0', 'r', ?, ?)";
const listed = ({ state }: Catalog) =>
  state
    .listed("web")
    .map((one) => `${one.instance.id} ${one.status}`)
    .sort();

async function withWeb() {
  const small = await smallCatalog();
  await small.catalog.change(() => small.catalog.registry.register(web, "api"));
  return small;
}

test("every kind of definition is read back as it was registered", async () => {
  const { catalog, reopen } = await smallCatalog();
  const checks = [
    { ttl: "1h", deregister_critical_service_after: "24h" },
    { http: "http://127.0.0.1:0/", header: { constructor: ["x"] }, interval: "500h" },
    { tcp: "127.0.0.1:0", interval: "500h" },
    { grpc: "127.0.0.1:0/s", grpc_use_tls: true, interval: "500h" },
  ];
  const given = parseService({
    name: "web",
    meta: { prototype: "p" },
    tagged_addresses: { wan: { address: "h", port: 1 } },
    checks,
  });
  await catalog.change(() => catalog.registry.register(given, "api"));
  const { registry } = await reopen();
  const found = [...registry.instances.values(), ...registry.checks.values()];
  expect(found.map(({ definition }) => definition)).toEqual([...given.instances, ...given.checks]);
});

test.for(["api", "file"])(
  "a script in a row with the source %s is never loaded",
  async (source) => {
    const folder = temporaryFolder();
    onTestFinished(() => folder.remove());
    const file = folder.path("web.json");
    writeFileSync(
      file,
      JSON.stringify({ service: { name: "web", check: { id: "c", ttl: "1h" } } }),
    );
    const { sql, reopen } = await smallCatalog([
      `catalog.definition_paths=${file}`,
      "catalog.script_checks=true",
    ]);
    const probe = { type: "script", intervalMs: 1000, timeoutMs: 1000, args: ["true"] } as const;
    await sql("UPDATE catalog_registrations SET source = 'removed'");
    await sql(putRow, "check", "c", source, JSON.stringify(ttlCheck("c", "", { probe })));
    expect((await reopen()).registry.checks.size).toBe(0);
  },
);

test("invalid rows are skipped and named, and the others work", async () => {
  const { sql, reopen, log } = await withWeb();
  const warn = vi.spyOn(log, "warn");
  const hasty = {
    type: "tcp",
    target: "127.0.0.1:0",
    tls: null,
    intervalMs: 0,
    timeoutMs: 1,
  } as const;
  const bad = [
    ["instance", "{id:'0'}"],
    ["instance", '{"id":"1"}'],
    ["instance", JSON.stringify(instance("2", { port: 1.5 }))],
    ["instance", `{"id":"3",${JSON.stringify(instance("web")).slice(1)}`],
    ["other", JSON.stringify(ttlCheck("4", ""))],
    ["check", '{"id":"5","probe":{}}'],
    ["check", JSON.stringify(ttlCheck("6", "", { probe: hasty }))],
    ["check", JSON.stringify(ttlCheck("7", "none"))],
  ] as const;
  for (const [id, [kind, text]] of bad.entries()) await sql(putRow, kind, `${id}`, "api", text);
  const catalog = await reopen();
  expect(warn.mock.calls.map(([fields]) => fields)).toMatchObject(
    bad.map((_, id) => ({ id: `${id}` })),
  );
  await catalog.change(() =>
    catalog.registry.register({ instances: [instance("0")], checks: [] }, "api"),
  );
  expect(listed(catalog)).toEqual(["0 passing", "web passing"]);
});

test("an instance whose check cannot be read is critical", async () => {
  const { sql, reopen } = await withWeb();
  await sql(putRow, "check", "beat", "api", '{"id":"beat","probe":{}}');
  const catalog = await reopen();
  await expect.poll(() => listed(catalog)).toEqual(["web critical"]);
});

test("a TTL runs from the last heartbeat across restarts, and its end is written before the node is ready", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const passMinutes = (minutes: number) => vi.setSystemTime(Date.now() + minutes * 60_000);
  const { catalog, node, reopen } = await withWeb();
  passMinutes(50);
  await catalog.change(() => catalog.checks.heartbeat("beat", "passing", ""));
  passMinutes(59);
  expect(listed(await reopen())).toEqual(["web passing"]);
  passMinutes(1);
  node.unready = "joining";
  expect(listed(await reopen())).toEqual(["web critical"]);
});

test("a check that release 0.3.0 stored keeps the catalog's status", async () => {
  const { catalog, sql, reopen } = await withWeb();
  await catalog.change(() => catalog.checks.heartbeat("beat", "warning", ""));
  await sql("UPDATE catalog_registrations SET definition = json_remove(definition, '$.last')");
  expect((await reopen()).registry.checks.get("beat")?.status).toBe("warning");
});

test("the registrations from before a reseed replace those of the backup", async () => {
  const { catalog, node, reopen } = await withWeb();
  await catalog.change(() => catalog.checks.heartbeat("beat", "warning", ""));
  await catalog.change(() => {
    carryRegistrations(node.path);
    catalog.registry.deregister("instance", "web");
    catalog.registry.register({ instances: [instance("gone")], checks: [] }, "api");
  });
  expect(listed(await reopen())).toEqual(["web warning"]);
  expect(existsSync(carriedFileOf(node.path))).toBe(false);
  expect([...(await reopen()).registry.instances.keys()]).toEqual(["web"]);
});
