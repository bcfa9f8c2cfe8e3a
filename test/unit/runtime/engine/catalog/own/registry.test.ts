import { expect, test, vi } from "vitest";
import { putKey } from "../../../../../../runtime/engine/catalog/statements.ts";
import {
  instance,
  smallCatalog,
  smallSelf,
  ttlCheck,
} from "../../../../../support/small-catalog.ts";

const web = { instances: [instance("web-1")], checks: [ttlCheck("beat", "web-1")] };

test("reloading the same file, or a result with the same status, writes nothing", async () => {
  const { catalog, node } = await smallCatalog();
  catalog.registry.registerFiles(web);
  catalog.registry.setStatus("beat", "passing", "first");
  await catalog.settled();
  const before = node.transactions;
  catalog.registry.registerFiles(web);
  catalog.registry.setStatus("beat", "passing", "second");
  await catalog.settled();
  expect(node.transactions).toBe(before);
  expect(catalog.state.listed("web")).toMatchObject([
    { status: "passing", checks: [{ output: "first" }] },
  ]);
});

test("registrations and their status survive a restart, but not a restore under another name", async () => {
  const { catalog, reopen } = await smallCatalog();
  catalog.registry.register(web, "api");
  catalog.registry.setStatus("beat", "warning", "slow");
  await catalog.settled();
  expect((await reopen()).registry.checks.get("beat")).toMatchObject({
    status: "warning",
    output: "slow",
  });
  expect((await reopen({ ...smallSelf, name: "other" })).registry.instances.size).toBe(0);
});

test("a DELETE leaves the removals that owners of the last release obey, and the owner's own deregistration leaves none", async () => {
  const { catalog, sql, rows } = await smallCatalog();
  catalog.registry.register(web, "api");
  await catalog.settled();
  catalog.registry.deregister("instance", "web-1");
  await catalog.settled();
  expect(
    rows("SELECT node FROM catalog_removals UNION ALL SELECT node FROM catalog_checks"),
  ).toEqual([]);
  catalog.registry.register(web, "api");
  await catalog.settled();
  const registration = catalog.registry.instances.get("web-1")?.registration;
  await sql("DELETE FROM catalog_instances");
  expect(rows("SELECT registration FROM catalog_removals")).toContainEqual({ registration });
});

test("an instance from a file that was removed for good stays out until its definition changes", async () => {
  const small = await smallCatalog();
  small.catalog.registry.registerFiles(web);
  small.catalog.registry.deregister("instance", "web-1", true);
  await small.catalog.settled();
  const { registry } = small.catalog;
  expect(small.rows("SELECT id, source FROM catalog_registrations")).toEqual([
    { id: "web-1", source: "removed" },
  ]);
  registry.registerFiles(web);
  expect([...registry.instances.keys(), ...registry.checks.keys()]).toEqual([]);
  registry.registerFiles({ ...web, instances: [instance("web-1", { port: 81 })] });
  expect([...registry.instances.keys(), ...registry.checks.keys()]).toEqual(["web-1", "beat"]);
  registry.registerFiles({ instances: [], checks: [] });
  expect(registry.instances.size).toBe(0);
});

test("a registration whose write fails is written later", async () => {
  const { catalog, node } = await smallCatalog();
  node.beforeTransact = () => Promise.reject(new Error("disk is full"));
  catalog.registry.register(web, "api");
  await expect(catalog.settled()).rejects.toThrow("disk is full");
  expect(catalog.failure).toBe("disk is full");
  node.beforeTransact = null;
  await expect.poll(() => catalog.state.listed("web").length).toBe(1);
});

test("keys keep any bytes and all 64 bits of their flags, and text is TEXT for SQL", async () => {
  const { catalog, rows } = await smallCatalog();
  const keys = [Buffer.from("007"), Buffer.from([0xff, 0]), Buffer.alloc(0)].map((value, i) => ({
    key: `k${i}`,
    value,
    flags: 2n ** 64n - 1n,
  }));
  await catalog.write(keys.map(putKey));
  expect(keys.map(({ key }) => catalog.state.file.key(key))).toMatchObject(keys);
  expect(rows("SELECT value FROM catalog_keys WHERE key = 'k0'")).toEqual([{ value: "007" }]);
});

test("the first failure of a critical check reaches the catalog, also after a restart or a new definition", async () => {
  const small = await smallCatalog();
  let { catalog } = small;
  const shownAfter = async (output: string) => {
    catalog.registry.setStatus("beat", "critical", output);
    await catalog.settled();
    return catalog.state.listed("web")[0]?.checks[0]?.output;
  };
  catalog.registry.register(web, "api");
  await catalog.settled();
  catalog = await small.reopen();
  expect([await shownAfter("refused"), await shownAfter("slow")]).toEqual(["refused", "refused"]);
  catalog = await small.reopen();
  expect(await shownAfter("slow")).toBe("refused");
  catalog.registry.register({ ...web, checks: [ttlCheck("beat", "web-1", { name: "b" })] }, "api");
  await catalog.settled();
  expect(await shownAfter("404")).toBe("404");
});

test("the node warns of what DNS cannot carry, of a check that changes its instance, and of a file without effect", async () => {
  const { catalog, log } = await smallCatalog();
  const { registry } = catalog;
  const warn = vi.spyOn(log, "warn");
  const usable = ["", "::1", "10.0.0.1", "db.example.org.", "[::1]", "10.0.0.1:80"];
  const unusable = ["fe80::1%eth0", "http://h"];
  const instances = [...usable, ...unusable].map((address) => instance(`@${address}`, { address }));
  registry.register(
    { instances: [...instances, instance("d", { service: "a..b" })], checks: [] },
    "api",
  );
  registry.registerFiles(web);
  registry.register({ instances: [], checks: [ttlCheck("beat", "d")] }, "api");
  registry.deregister("instance", "web-1", true);
  registry.registerFiles(web);
  expect(warn.mock.calls.map(([fields]) => fields)).toMatchObject([
    ...unusable.map((address) => ({ instance: `@${address}` })),
    { instance: "d" },
    { check: "beat", from: "web-1", to: "d" },
    { instance: "web-1" },
    { instance: "web-1" },
  ]);
  await catalog.settled();
});
