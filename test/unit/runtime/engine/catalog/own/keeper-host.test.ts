import { writeFileSync } from "node:fs";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { Catalog } from "../../../../../../runtime/engine/catalog/catalog.ts";
import {
  dropInstance,
  dropNode,
  reapNode,
  removeInstance,
} from "../../../../../../runtime/engine/catalog/statements.ts";
import { temporaryFolder } from "../../../../../support/patina-process.ts";
import {
  instance,
  member,
  smallCatalog,
  smallSelf,
  ttlCheck,
} from "../../../../../support/small-catalog.ts";
import type { Silence } from "../../../../../../core/node/event.ts";
import { alwaysReadable } from "../../../../../support/always-readable.ts";

afterEach(() => void vi.useRealTimers());

const web = { instances: [instance("web1")], checks: [ttlCheck("alive", "web1")] };

/** Each instance with its port and checks. */
const listed = ({ state }: Catalog): string[] =>
  state
    .listed("web")
    .map(
      ({ instance: { node, id, port }, checks }) =>
        `${node}/${id}:${port} ${checks.map((one) => one.id).join()}`,
    );

async function withWeb() {
  const small = await smallCatalog();
  small.catalog.registry.register(web, "api");
  await small.catalog.settled();
  return small;
}

test("CA02: a node restores rows that were reaped or changed, and deletes a predecessor's", async () => {
  const { catalog, sql, rows } = await withWeb();
  await catalog.write(reapNode("n0"));
  await expect.poll(() => listed(catalog)).toEqual(["n0/web1:80 alive"]);
  await sql("UPDATE catalog_instances SET port = 1");
  await sql("UPDATE catalog_checks SET status = 'warning'");
  await sql(
    "INSERT INTO catalog_instances (node, id, service, registration) VALUES ('n0', 'old', 'web', 'r'), ('n0', 'sql', 'web', '')",
  );
  await sql("INSERT INTO catalog_checks (node, id, registration) VALUES ('n0', 'old', 'r2')");
  await sql("INSERT INTO catalog_absences VALUES ('n0', 5)");
  await expect.poll(() => listed(catalog)).toEqual(["n0/sql:0 ", "n0/web1:80 alive"]);
  await expect
    .poll(() => rows("SELECT status FROM catalog_checks"))
    .toEqual([{ status: "critical" }]);
  await expect.poll(() => rows("SELECT * FROM catalog_absences")).toEqual([]);
  expect(rows("SELECT * FROM catalog_removals")).toEqual([]);
});

test.each([
  "DELETE FROM catalog_instances",
  "DELETE FROM catalog_checks",
  "DELETE FROM catalog_nodes",
  "REPLACE INTO catalog_instances (node, id, service) VALUES ('n0', 'web1', 'other')",
  "UPDATE catalog_instances SET id = 'other'",
  "UPDATE catalog_instances SET node = 'other', service = 'other'",
  "UPDATE catalog_checks SET instance = 'other', registration = ''",
])("CA03: registrations outlast a mistaken %s", async (mistake) => {
  const { catalog, sql, rows, reopen } = await withWeb();
  await sql(mistake);
  await expect.poll(() => listed(catalog)).toEqual(["n0/web1:80 alive"]);
  await expect.poll(() => rows("SELECT name FROM catalog_nodes")).toEqual([{ name: "n0" }]);
  expect(listed(await reopen())).toEqual(["n0/web1:80 alive"]);
});

test("CA03: the rows that a DELETE or a deregistration leaves are deleted in time", async () => {
  const { catalog, sql, rows } = await withWeb();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  await catalog.write(removeInstance("n0", "web1"));
  await sql("INSERT INTO catalog_removals VALUES ('n0', 'deregister:deleted:x')");
  expect(rows("SELECT * FROM catalog_removals")).toHaveLength(5);
  for (let minutes = 0; minutes < 12; minutes++) {
    await vi.advanceTimersByTimeAsync(60_000);
    await sql("SELECT 1");
  }
  expect([rows("SELECT * FROM catalog_removals"), listed(catalog)]).toEqual([[], []]);
});

test("CA03: an instance from a file stays removed, and returns with its check when it is defined anew", async () => {
  const folder = temporaryFolder();
  onTestFinished(() => folder.remove());
  const file = folder.path("web.json");
  const define = (port: number) => {
    const service = { id: "web1", name: "web", port, check: { ttl: "1h" } };
    writeFileSync(file, JSON.stringify({ service }));
  };
  define(80);
  const { catalog, reopen } = await smallCatalog([`catalog.definition_paths=${file}`]);
  expect(listed(catalog)).toEqual(["n0/web1:80 service:web1"]);
  await catalog.write(removeInstance("n0", "web1"));
  await expect.poll(() => catalog.registry.instances.size).toBe(0);
  await catalog.settled();
  expect(listed(await reopen())).toEqual([]);
  define(81);
  expect(listed(await reopen())).toEqual(["n0/web1:81 service:web1"]);
});

test("CA04: a node whose name is in use refuses registrations, and takes over when the holder dies", async () => {
  const { catalog, node, sql } = await withWeb();
  node.changeMember(member("n0", "alive"));
  await catalog.write(
    dropNode("n0").concat({
      sql: "INSERT INTO catalog_nodes (name, member) VALUES ('n0', 'n0:8787')",
      parameters: [],
    }),
  );
  expect(() => catalog.registry.register(web, "api")).toThrow(
    '"n0" is in use by the member at n0:8787',
  );
  catalog.registry.register({ instances: [instance("web2")], checks: [] }, "file");
  await sql("UPDATE catalog_nodes SET region = 'x'");
  await catalog.settled();
  expect(listed(catalog)).toEqual([]);
  node.changeMember(member("n0", "down"));
  expect(catalog.failure).toBeNull();
  await expect.poll(() => listed(catalog)).toEqual(["n0/web1:80 alive", "n0/web2:80 "]);
  expect(catalog.state.nodes.get("n0")?.record?.member).toBe(smallSelf.addr);
});

test("CA04: a node takes its name from its own silent former address, but not from a silent stranger", async () => {
  const { catalog, sql, node } = await withWeb();
  const silence = { cause: "host", watcher: "w", witness: "v" } as Silence;
  node.changeMember(member("n0", "alive", { addr: smallSelf.addr, actorId: "mine" }));
  node.changeMember(member("n0", "alive", { addr: "old:8787", actorId: "other", silence }));
  await sql("UPDATE catalog_nodes SET member = 'old:8787'");
  await expect.poll(() => catalog.failure).toContain("in use by the member at old:8787");
  node.changeMember(member("n0", "alive", { addr: "old:8787", actorId: "mine", silence }));
  await expect.poll(() => catalog.state.nodes.get("n0")?.record?.member).toBe(smallSelf.addr);
});

test("CA04: a node registers nothing under its name before it is ready", async () => {
  const { node, reopen, rows } = await smallCatalog();
  node.unready = "joining";
  const catalog = await reopen({ ...smallSelf, name: "new" });
  catalog.registry.register(web, "file");
  await catalog.settled();
  expect(rows("SELECT name FROM catalog_nodes UNION SELECT id FROM catalog_instances")).toEqual([
    { name: "n0" },
  ]);
  node.unready = null;
  await catalog.settled();
  expect(listed(catalog)).toEqual(["new/web1:80 alive"]);
});

test("CA05, CA07: a dead node is reaped without removals; what SQL wrote stays, and removals expire", async () => {
  const { catalog, sql, rows } = await smallCatalog();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const passHours = async (hours: number) => {
    for (let i = 0; i < hours; i++) {
      await vi.advanceTimersByTimeAsync(3_600_000);
      await catalog.write([{ sql: "SELECT 1", parameters: [] }]);
    }
  };
  await sql(
    "INSERT INTO catalog_nodes (name, member) VALUES ('dead', 'dead:8787'), ('external', NULL)",
  );
  await sql(
    `INSERT INTO catalog_instances (node, id, service, registration)
     VALUES ('dead', 'a', 'web', 'r1'), ('dead', 'b', 'web', 'r2'), ('dead', 'sql', 'web', ''), ('orphan', 'c', 'web', 'r3')`,
  );
  await sql(
    "INSERT INTO catalog_checks (node, id, instance, registration) VALUES ('dead', 'c', 'a', 'r4')",
  );
  await sql("DELETE FROM catalog_instances WHERE id = 'b'");
  const all = () =>
    rows(
      `SELECT name FROM catalog_nodes UNION ALL SELECT id FROM catalog_instances UNION ALL SELECT id FROM catalog_checks
       UNION ALL SELECT registration FROM catalog_removals ORDER BY 1`,
    ).map(({ name }) => name);
  await passHours(71);
  expect(all()).toEqual(["a", "c", "c", "dead", "external", "n0", "r2", "sql"]);
  await passHours(80);
  expect(all()).toEqual(["external", "n0", "r2", "sql"]);
  await sql("UPDATE catalog_absences SET away_ms = 33 * 86400000");
  await passHours(3);
  expect(all()).toEqual(["external", "n0", "sql"]);
  expect(rows("SELECT * FROM catalog_absences")).toEqual([]);
});

test("a joining node does not take a name whose row is merged but not reported yet", async () => {
  const { node, config, log, sql } = await smallCatalog();
  const joining = {
    ...alwaysReadable,
    unready: "catching up" as string | null,
    agreement: node.agreement,
    transact: node.transact.bind(node),
    members: () => [member("twin", "alive")],
    onMember: () => () => {},
    onChange: () => () => {},
  };
  const self = { name: "twin", addr: "10.0.0.9:8787", region: "iad", nodeId: "cd".repeat(16) };
  const options = { config: config.catalog!, node: joining, path: node.path, self, log };
  const catalog = await Catalog.open(options);
  await sql("INSERT INTO catalog_nodes (name, member) VALUES ('twin', 'twin:8787')");
  joining.unready = null;
  await catalog.settled();
  catalog.close();
  expect(catalog.failure).toContain("in use by the member at twin:8787");
});

test("CA03: a removal does not take an instance that registered again before it arrived", async () => {
  const { catalog, rows } = await withWeb();
  const seen = rows("SELECT registration FROM catalog_registrations");
  await catalog.change(() => catalog.registry.register(web, "api"));
  const sql = "INSERT INTO catalog_removals VALUES ('n0', 'deregister:' || ?)";
  const removals = seen.map(({ registration }) => ({ sql, parameters: [registration as string] }));
  await catalog.write([...dropInstance("n0", "web1"), ...removals]);
  await expect.poll(() => listed(catalog)).toEqual(["n0/web1:80 alive"]);
});
