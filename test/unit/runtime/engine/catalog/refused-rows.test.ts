/** The user's schema may add indexes, triggers and foreign keys that refuse the catalog's rows. */
import { expect, onTestFinished, test, vi } from "vitest";
import { instance, ttlCheck } from "../../../../support/small-catalog.ts";
import { idsOf, smallConsul } from "../../../../support/small-consul.ts";

const schema = `CREATE UNIQUE INDEX one_port ON catalog_instances (node, port);
  CREATE TRIGGER no_notes BEFORE INSERT ON catalog_checks WHEN new.notes <> '' BEGIN SELECT RAISE(ABORT, 'no notes'); END;
  CREATE TRIGGER stays BEFORE DELETE ON catalog_instances WHEN old.port = 1 BEGIN SELECT RAISE(ABORT, 'it stays'); END;`;
const Check = { TTL: "1h", Status: "passing" };

async function withTwo() {
  const small = await smallConsul([], schema);
  const register = (ID: string, Port: number, more: object = { Check }) =>
    small.put("agent/service/register?replace-existing-checks", { Name: "web", ID, Port, ...more });
  await register("a", 1);
  await register("b", 2);
  return {
    ...small,
    register,
    passing: async () => idsOf(await small.get("health/service/web?passing")),
  };
}

test("a refused request gets 400 and changes nothing", async () => {
  const { get, put, register, rows, catalog } = await withTwo();
  const all = async () => [
    ...(await Promise.all(
      ["agent/services", "agent/checks", "health/service/web"].map(
        async (path) => (await get(path)).json,
      ),
    )),
    rows("SELECT * FROM catalog_registrations ORDER BY id"),
  ];
  const before = await all();
  for (const request of [
    () => register("c", 1),
    () => register("b", 1, {}),
    () => register("b", 3, { Check: { ...Check, Notes: "n" } }),
    () => put("agent/service/deregister/a"),
    () => put("catalog/deregister", { Node: "n0" }),
    () => put("agent/maintenance?enable=true"),
  ]) {
    expect((await request()).status).toBe(400);
    expect(await all()).toEqual(before);
    expect(catalog.failure).toBeNull();
  }
});

test("changes that share a transaction with a refused one are written", async () => {
  const { catalog, passing } = await withTwo();
  const register = (id: string, port: number) => () =>
    catalog.registry.register({ instances: [instance(id, { port })], checks: [] }, "api");
  const fail = () => catalog.checks.heartbeat("service:b", "critical", "");
  const changes = [register("c", 3), register("b", 1), fail, register("d", 3), register("e", 4)];
  const ends = await Promise.allSettled(changes.map((change) => catalog.change(change)));
  expect(ends.map(({ status }) => status === "fulfilled")).toEqual([
    true,
    false,
    true,
    false,
    true,
  ]);
  expect(await passing()).toEqual(["a", "c", "e"]);
});

test("a refused definition from a file is reported, holds nothing else back, and is written when it fits", async () => {
  const { catalog, put, passing } = await withTwo();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"], shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const checks = [ttlCheck("beat", "f", { status: "passing" })];
  catalog.registry.registerFiles({ instances: [instance("f", { port: 2 })], checks });
  expect((await put("agent/check/fail/service:a")).status).toBe(200);
  expect(await passing()).toEqual(["b"]);
  expect(catalog.failure).toContain("the schema refuses instance:f: UNIQUE");
  await put("agent/service/deregister/b");
  await vi.advanceTimersByTimeAsync(5000);
  await expect.poll(passing).toEqual(["f"]);
  expect(catalog.failure).toBeNull();
});
