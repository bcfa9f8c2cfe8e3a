import { once } from "node:events";
import Consul from "consul";
import { expect, onTestFinished, test } from "vitest";
import { smallConsul, token } from "../../../../support/small-consul.ts";

async function client() {
  const small = await smallConsul();
  small.setTokens(token("app", ["*"], ["catalog_instances", "catalog_checks", "catalog_keys"]));
  const [host, port] = small.address.split(":") as [string, string];
  const consul = new Consul({ host, port: Number(port), defaults: { token: "app" } });
  onTestFinished(() => consul.destroy());
  return consul;
}

test("the npm client registers, sends heartbeats, watches and deregisters", async () => {
  const consul = await client();
  const options = { service: "web", passing: "true", stale: "1" };
  const watch = consul.watch({ method: consul.health.service.bind(consul.health), options });
  onTestFinished(() => watch.end());
  const next = async () => (await once(watch, "change"))[0] as unknown;
  expect(await next()).toEqual([]);
  const check = { name: "alive", ttl: "1h", timeout: "1s" };
  await consul.agent.service.register({ name: "web", id: "a/1", port: 80, check });
  const [passing] = await Promise.all([
    next(),
    consul.agent.check.pass({ id: "service:a/1", note: "ok" }),
  ]);
  expect(passing).toMatchObject([{ Service: { ID: "a/1" }, Checks: [{}, { Output: "ok" }] }]);
  expect(await consul.agent.service.list()).toMatchObject({ "a/1": { Port: 80 } });
  const [gone] = await Promise.all([next(), consul.agent.service.deregister("a/1")]);
  expect(gone).toEqual([]);
  await expect(consul.agent.check.pass("service:a/1")).rejects.toMatchObject({ statusCode: 404 });
});

test("the npm client reads and writes keys, and is refused a lock", async () => {
  const consul = await client();
  expect(await consul.kv.set("a/b", "one")).toBe(true);
  expect(await consul.kv.get("a/b")).toMatchObject({ Value: "one" });
  expect(await consul.kv.keys("a")).toEqual(["a/b"]);
  await expect(consul.kv.set({ key: "a/b", value: "two", cas: 0 })).rejects.toThrow("consensus");
  await expect(consul.session.create({})).rejects.toThrow("consensus");
  await consul.kv.del({ key: "a", recurse: true });
  expect(await consul.kv.get("a/b")).toBeUndefined();
});

test("a check that calls an address needs a right of its own", async () => {
  const consul = await client();
  const check = { name: "open", tcp: "127.0.0.1:0", interval: "1h", timeout: "1s" };
  const body = expect.stringContaining("may not write catalog_registrations");
  const refused = { statusCode: 403, response: { body } };
  await expect(consul.agent.service.register({ name: "web", check })).rejects.toMatchObject(
    refused,
  );
  await expect(consul.agent.check.register(check)).rejects.toMatchObject(refused);
  expect(await consul.agent.service.list()).toEqual({});
});
