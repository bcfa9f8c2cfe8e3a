/** The catalog's part of the main API. */
import { expect, test } from "vitest";
import { CatalogApi } from "../../../../../runtime/engine/catalog/catalog-api.ts";
import { operator, type Principal } from "../../../../../runtime/engine/rights/authenticator.ts";
import type { CatalogCommand } from "../../../../../runtime/engine/service/catalog-service.ts";
import { lone, member, smallCatalog } from "../../../../support/small-catalog.ts";

async function opened() {
  const small = await smallCatalog(["catalog.script_checks=true"]);
  await small.sql("INSERT INTO catalog_instances (node, id, service) VALUES ('n1', 'db', 'db')");
  const api = new CatalogApi(small.catalog, lone);
  const change = (action: CatalogCommand["action"], body: unknown, who: Principal = operator) =>
    api.change(who, { action, body: JSON.stringify(body) });
  await change("register", { service: { name: "web", check: { ttl: "1h" } } });
  return { ...small, api, change };
}

test.each<[CatalogCommand["action"], object, string[]]>([
  ["register", { service: { name: "a" } }, ["instances"]],
  ["register", { files: [{ name: "a", text: 'check { id = "a" ttl = "1h" }' }] }, ["checks"]],
  [
    "register",
    { service: { name: "a", check: { tcp: "127.0.0.1:1", interval: "500h" } } },
    ["instances", "checks", "registrations"],
  ],
  ["heartbeat", { id: "web" }, ["checks"]],
  ["maintenance", { enable: true }, ["checks"]],
  ["deregister", { id: "web" }, ["instances"]],
  ["deregister", { id: "service:web", check: true }, ["checks"]],
  ["deregister", { id: "db", node: "n1" }, ["instances", "checks", "removals"]],
])("%s %j needs the right to write exactly %j", async (action, body, tables) => {
  const { change } = await opened();
  const writer = (names: string[]): Principal => {
    const write = new Set(names.map((name) => `catalog_${name}`));
    return { name: "t", read: new Set(), write, admin: false };
  };
  for (const lacking of tables) {
    const refused = change(action, body, writer(tables.filter((table) => table !== lacking)));
    await expect(refused).rejects.toMatchObject({ code: "forbidden" });
  }
  expect(await change(action, body, writer(tables))).not.toEqual([]);
});

test.each<[CatalogCommand["action"], unknown, string]>([
  ["register", [], "must be an object"],
  ["register", {}, "either service or files"],
  [
    "register",
    { service: { name: "a", check: { args: ["true"], interval: "1s" } } },
    "only in the files",
  ],
  [
    "register",
    { files: [{ name: "a", text: 'check { id = "a" args = ["true"] interval = "1s" }' }] },
    "only in the files",
  ],
  ["register", { files: [{ name: "a.hcl", text: "" }] }, "a.hcl: the file has no"],
  ["deregister", { id: "db" }, "no such service instance on n0: db"],
  ["deregister", { id: "web", node: "n1" }, "no such service instance on n1: web"],
  ["deregister", { id: "web", nod: "n1" }, "did you mean node"],
  ["maintenance", { id: "web" }, "enable is required"],
  ["maintenance", { enable: true, reason: "\ud800" }, "valid Unicode"],
  ["maintenance", { enable: false, id: "db" }, "no such service instance"],
  [
    "maintenance",
    { enable: true, wait: 241 },
    "maintenance: wait must be an integer from 0 to 240",
  ],
  ["maintenance", { Enable: "yes", id: null }, "enable must be true or false"],
  ["deregister", { id: "" }, "id is required"],
  ["confirm", { id: "a" }, "name is required"],
  ["heartbeat", { id: "web", status: "fine" }, "status must be"],
])("%s %j is refused, and changes nothing", async (action, body, message) => {
  const { change, catalog } = await opened();
  const { index } = catalog.state;
  await expect(change(action, body)).rejects.toThrow(message);
  await catalog.settled();
  expect(catalog.state.index).toBe(index);
});

test("the counts of instances agree with catalog_health after every kind of change", async () => {
  const { api, change, sql, rows, catalog } = await opened();
  const n1 = member("n1", "alive");
  for (const step of [
    () => change("heartbeat", { id: "web", status: "warning" }),
    () => sql("INSERT INTO catalog_nodes (name) VALUES ('n1')"),
    () => sql("UPDATE catalog_instances SET service = 'other' WHERE id = 'db'"),
    () => change("maintenance", { enable: true }),
    () => change("maintenance", { enable: false }),
    () => sql("UPDATE catalog_nodes SET member = ? WHERE name = 'n1'", n1.addr),
    () => change("register", { service: { name: "web" } }),
    () => change("deregister", { id: "db", node: "n1" }),
  ]) {
    await step();
    await catalog.settled();
    const [counts] = rows(
      "SELECT sum(state = 'passing') AS passing, sum(state = 'warning') AS warning, sum(state = 'critical') AS critical FROM catalog_health",
    );
    const expected = Object.entries(counts!).map(([state, count]) => [state, Number(count)]);
    await api.count();
    expect(api.status().instances).toEqual(Object.fromEntries(expected));
  }
  expect(api.status()).toMatchObject({ instances: { passing: 1 }, checks: { warning: 0 } });
});
