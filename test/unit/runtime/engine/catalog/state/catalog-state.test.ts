import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { deep } from "../../../../../depth.ts";
import { member, smallCatalog } from "../../../../../support/small-catalog.ts";
import type { MemberState, Silence } from "../../../../../../core/node/event.ts";

const node = fc.constantFrom("a", "b", "c");
const id = fc.constantFrom("x", "y", "z");
const status = fc.constantFrom("passing", "warning", "critical");
const step = fc.oneof(
  fc.tuple(
    fc.constant("REPLACE INTO catalog_nodes (name, member) VALUES (?, ?)"),
    node,
    fc.option(node.map((name) => `${name}:8787`)),
  ),
  fc.tuple(
    fc.constant("REPLACE INTO catalog_instances (node, id, service) VALUES (?, ?, ?)"),
    node,
    id,
    fc.constantFrom("web", "Web", "db"),
  ),
  fc.tuple(
    fc.constant("REPLACE INTO catalog_checks (node, id, instance, status) VALUES (?, ?, ?, ?)"),
    node,
    id,
    fc.oneof(id, fc.constant("")),
    status,
  ),
  fc.tuple(fc.constant("UPDATE catalog_checks SET status = ? WHERE node = ?"), status, node),
  fc.tuple(fc.constant("DELETE FROM catalog_instances WHERE id = ?"), id),
  fc.tuple(fc.constant("DELETE FROM catalog_checks WHERE node = ? AND id = ?"), node, id),
  fc.tuple(fc.constant("DELETE FROM catalog_nodes WHERE name = ?"), node),
  fc.record({ name: node, state: fc.constantFrom("alive", "suspect", "down", "left") }),
  fc.record({ name: node, state: fc.constantFrom("alive", "silent") }),
);

const silence = { cause: "host", watcher: "w", witness: "v" } as Silence;
const seenAs = (name: string, state: MemberState | "silent") =>
  state === "silent" ? { ...member(name, "alive"), silence } : member(name, state);

test("the catalog in memory agrees with the view catalog_health, and reports each service that changes", async () => {
  const small = await smallCatalog();
  const { state } = small.catalog;
  const listing = (name: string) =>
    state
      .listed(name)
      .map(({ instance, status }) => `${instance.node}/${instance.id} ${status}`)
      .sort();
  let reported = new Set<string>();
  state.onChange(({ services }) => (reported = reported.union(services)));
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 12 }), async (steps) => {
      for (const one of steps) {
        const before = { web: listing("web"), db: listing("db") };
        reported = new Set();
        if (Array.isArray(one)) await small.sql(one[0], ...one.slice(1));
        else small.node.changeMember(seenAs(one.name, one.state));
        for (const name of ["web", "db"] as const) {
          const view = `SELECT node || '/' || id || ' ' || state AS line FROM catalog_health
            WHERE lower(service) = '${name}' AND node IN (SELECT name FROM catalog_nodes) ORDER BY node, id`;
          await expect
            .poll(() => small.rows(view).map(({ line }) => line), { interval: 1 })
            .toEqual(listing(name));
          if (String(before[name]) !== String(listing(name))) expect(reported).toContain(name);
        }
      }
    }),
    { numRuns: deep(35) },
  );
});

test("CA10: verdicts drop the instances on silent nodes, but never a service's last", async () => {
  const { sql, rows, node, catalog } = await smallCatalog();
  const names = ["a", "b", "c"];
  for (const name of names)
    await sql("INSERT INTO catalog_nodes (name, member) VALUES (?, ?)", name, `${name}:8787`);
  const host = fc.record({
    state: fc.constantFrom("alive", "silent", "down"),
    web: status,
    db: status,
  });
  await fc.assert(
    fc.asyncProperty(fc.tuple(host, host, host), async (hosts) => {
      for (const [i, name] of names.entries()) {
        node.changeMember(seenAs(name, hosts[i]!.state));
        for (const id of ["web", "db"] as const) {
          await sql(
            "INSERT OR IGNORE INTO catalog_instances (node, id, service) VALUES (?, ?, ?)",
            name,
            id,
            id,
          );
          await sql(
            "REPLACE INTO catalog_checks (node, id, instance, status) VALUES (?, ?, ?, ?)",
            name,
            id,
            id,
            hosts[i]![id],
          );
        }
      }
      for (const service of ["web", "db"] as const) {
        const healthyOn = (state: string) =>
          names.filter((_, i) => hosts[i]!.state === state && hosts[i]![service] !== "critical");
        const wanted = healthyOn("alive").length > 0 ? healthyOn("alive") : healthyOn("silent");
        const view = `SELECT node FROM catalog_health WHERE service = '${service}' AND state <> 'critical' ORDER BY 1`;
        await expect
          .poll(() => rows(view).map((row) => row["node"]), { interval: 1 })
          .toEqual(wanted);
        const offered = catalog.state.listed(service).filter((one) => one.status !== "critical");
        expect(offered.map((one) => one.node.name).sort()).toEqual(wanted);
      }
    }),
    { numRuns: deep(14) },
  );
});

test("the view gives the reason for an instance's state", async () => {
  const { sql, rows, node } = await smallCatalog();
  const reason = () =>
    rows("SELECT state || ': ' || reason AS text FROM catalog_health")[0]?.["text"];
  await sql("INSERT INTO catalog_instances (node, id, service) VALUES ('a', 'x', 'web')");
  expect(reason()).toBe("critical: node is not in catalog_nodes");
  await sql("INSERT INTO catalog_nodes (name, member) VALUES ('a', 'a:8787')");
  expect(reason()).toBe("critical: node is down");
  node.changeMember(member("a", "alive"));
  await expect.poll(reason).toBe("passing: ");
  await sql(
    "INSERT INTO catalog_checks (node, id, instance, status, output) VALUES ('a', 'slow', 'x', 'warning', 'HTTP 429')",
  );
  expect(reason()).toBe("warning: check slow is warning: HTTP 429");
  await sql(
    "INSERT INTO catalog_checks (node, id, type, notes) VALUES ('a', 'z', 'maintenance', 'new kernel')",
  );
  expect(reason()).toBe("critical: maintenance: new kernel");
});

test("JSON that is not a list of tags or a table of strings is left out of the answers", async () => {
  const { sql, catalog } = await smallCatalog();
  await sql(
    `INSERT INTO catalog_instances (node, id, service, tags, meta) VALUES ('n0', 'x', 'web', '["a",1,null]', '{"k":"v","n":{}}')`,
  );
  expect(catalog.state.listed("WEB")[0]?.instance).toMatchObject({ tags: ["a"], meta: { k: "v" } });
  await expect(sql("UPDATE catalog_instances SET tags = '{}'")).rejects.toThrow(
    "CHECK constraint failed",
  );
});

test("JSON5 is read, and an instance with an impossible port is skipped and named", async () => {
  const { catalog, sql, log } = await smallCatalog();
  const warn = vi.spyOn(log, "warn");
  await sql(
    "INSERT INTO catalog_instances (node, id, service, tags, port) VALUES ('n0', 'a', 'web', ?, 80), ('n0', 'b', 'web', '[]', 65616)",
    "['v1',]",
  );
  expect(catalog.state.listed("web")).toMatchObject([{ instance: { id: "a", tags: ["v1"] } }]);
  expect(warn).toHaveBeenCalledWith(
    expect.objectContaining({ id: "b" }),
    expect.stringContaining("port"),
  );
});

test("a node undoes what SQL writes to catalog_members", async () => {
  const { sql, rows } = await smallCatalog();
  for (const change of [
    "DELETE FROM catalog_members",
    "UPDATE catalog_members SET addr = 'x', name = 'x'",
  ]) {
    await sql(change);
    await expect.poll(() => rows("SELECT name FROM catalog_members")).toEqual([{ name: "n0" }]);
  }
});
