import { expect, test } from "vitest";
import { delegationOf } from "../../../../../runtime/cli/setup/resolver-delegation.ts";
import { loadConfig } from "../../../../../runtime/engine/config/load-config.ts";

const delegation = (...set: string[]) =>
  delegationOf(loadConfig({ file: null, set, env: {}, cwd: "/", usualFiles: [] }).config);

test.each([
  ["127.0.0.1:8600", "127.0.0.1:8600"],
  ["localhost:8600", expect.stringMatching(/^(127\.0\.0\.1|\[::1\]):8600$/)],
  ["10.0.0.1:53,127.0.0.2:53", "127.0.0.2:53"],
  ["0.0.0.0:8600", "127.0.0.1:8600"],
  ["[::]:8600", "[::1]:8600"],
  ["10.0.0.1:8600", undefined],
  ["127.0.0.1:0", undefined],
])("the resolver asks a node that listens on %s at %s", async (addresses, server) => {
  const networks = "catalog.dns_networks=10.0.0.0/8";
  expect((await delegation(`catalog.dns_addr=${addresses}`, networks))?.server).toEqual(server);
});

test("the resolver is given only the node's part of the domain, and nothing if the node serves no DNS", async () => {
  const served = await delegation(
    "catalog.dns_addr=127.0.0.1:8600",
    "catalog.dns_domain=Fleet.Test.",
  );
  const routes = served?.settings.match(/(?<=~)[\w.]+/g) ?? [];
  expect(routes).toEqual(expect.arrayContaining(["service.fleet.test", "node.dc1.fleet.test"]));
  // The company's own names in that domain, such as that of a domain controller, stay with its servers.
  const isRouted = (name: string) => routes.some((route) => `.${name}`.endsWith(`.${route}`));
  expect(["fleet.test", "wiki.fleet.test", "dc1.fleet.test"].filter(isRouted)).toEqual([]);
  expect([await delegation(), await delegation("catalog.enabled=true")]).toEqual([null, null]);
});
