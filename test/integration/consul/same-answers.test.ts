import { expect, test } from "vitest";
import { needs } from "../../support/needs.ts";
import { smallConsul } from "../../support/small-consul.ts";
import { comparable } from "./comparable.ts";
import { realConsul } from "./programs.ts";

const web = { Name: "web", Port: 80, Check: { TTL: "1h" } };
const external = { Node: "ext", Address: "10.0.0.9", NodeMeta: { rack: "r1" } };

/** Each group of writes is followed by all reads. */
const writes: [line: string, body?: unknown][][] = [
  [
    ["PUT agent/service/register", { ...web, ID: "a", Tags: ["v1", "Blue"], Meta: { "a-b": "c" } }],
    ["PUT agent/service/register", { ...web, ID: "b:1/2", Address: "10.1.1.1", Tags: ["v2"] }],
    ["PUT agent/service/register", { name: "db", checks: [{ ttl: "1h" }, { ttl: "2h" }] }],
    ["PUT agent/check/register", { Name: "disk", TTL: "1h", Status: "passing", Notes: "n" }],
    ["PUT agent/check/pass/service:a?note=fine"],
    ["PUT agent/check/update/service:b:1/2", { Status: "warning", Output: "slow" }],
    ["PUT catalog/register", { ...external, Service: { Service: "web", Port: 81 } }],
    ["PUT catalog/register", { ...external, Check: { Name: "c", ServiceID: "web" } }],
    ["PUT kv/a?flags=7", "one"],
    ["PUT kv/a/b/c", "two"],
    ["PUT kv/ab", ""],
    ["PUT agent/service/register", { Port: 80 }],
    ["PUT agent/service/register", { Name: "x", Prot: 80 }],
    ["PUT agent/service/register", "{"],
    ["PUT agent/check/update/service:a", { Status: "fine" }],
    ["PUT agent/service/maintenance/none?enable=true"],
    ["PUT agent/maintenance"],
    ["PUT agent/force-leave/none"],
    ["PUT kv/big", "x".repeat(512 * 1024 + 1)],
    ["GET agent/service/register"],
    ["DELETE kv/"],
  ],
  [
    ["PUT agent/service/register", { ...web, ID: "a", Tags: ["v3"] }],
    ["PUT agent/service/register?replace-existing-checks=true", { Name: "db" }],
    ["PUT agent/service/maintenance/a?enable=true&reason=upgrade"],
    ["PUT agent/service/deregister/b%3A1%2F2"],
    ["PUT agent/service/deregister/none"],
    ["PUT agent/check/deregister/disk"],
    ["PUT catalog/deregister", { Node: "ext", ServiceID: "web" }],
    ["PUT kv/a", "three"],
    ["DELETE kv/a/?recurse"],
  ],
];

const filters = [
  '"v1" in Service.Tags',
  "Service.Connect.Native == false and Service.Proxy.DestinationServiceName != web",
  'Service.Meta["a-b"] == c',
  "Node.Meta.rack != r1 and not Service.Port == 81",
  'Checks.Status == "critical" or Service.Tags is empty',
  "Checks.Status != passing",
  "Service.ID matches `^b:`",
  "Service.Nothing == 1",
  "Service.Port > 1",
];

const reads = [
  ..." ?passing ?passing=false ?passing=x ?tag=blue ?tag=v1&tag=v2 ?dc=dc2".split(" "),
  ..."?node-meta=rack:r1 ?near=none ?wait=1 ?index=x ?stale&consistent ?ns=a".split(" "),
  ...filters.map((filter) => `?filter=${encodeURIComponent(filter)}`),
]
  .map((query) => `health/service/web${query}`)
  .concat(
    `health/service/WEB health/service/none health/service/ health/checks/web health/node/n0 health/node/none
     health/state/any health/state/warning health/state/any?filter=Status!=passing catalog/services
     catalog/services?node-meta=rack:r1 catalog/service/web catalog/service/web?tag=v2 catalog/nodes catalog/node/ext
     catalog/service/web?filter=NodeMeta.rack==r1 catalog/node/n0 catalog/node/none catalog/node-services/ext
     catalog/datacenters agent/services agent/services?filter=Service==db agent/checks agent/service/a
     agent/service/none agent/health/service/name/none agent/health/service/id/a?format=text
     agent/health/service/name/db?format=text kv/a kv/a?raw kv/ab kv/none kv/a?recurse kv/none?recurse kv/?keys
     kv/a?keys&separator=/ kv/a/?keys&separator=/ kv/none?keys kv/
     catalog/service/web?passing catalog/services?tag=v2 catalog/nodes?_=1`.split(/\s+/),
  );

test("Consul and Patina give the same answers to the same requests", needs("consul"), async () => {
  const [consul, patina] = [await realConsul(), await smallConsul(["catalog.address=127.0.0.1"])];
  const readAll = async (api: Pick<typeof consul, "get">) => {
    const answers = reads.map(async (path) => [path, comparable(await api.get(path))] as const);
    return Object.fromEntries(await Promise.all(answers));
  };
  for (const group of writes) {
    for (const [line, body] of group) {
      const [method, path] = line.split(" ") as [string, string];
      const expected = comparable(await consul.send(method, path, body));
      expect.soft(comparable(await patina.send(method, path, body)), line).toEqual(expected);
    }
    // Consul's agent passes its registrations on to the catalog a little later.
    await expect.poll(() => readAll(consul), { interval: 500 }).toEqual(await readAll(patina));
  }
});
