import { expect, onTestFinished, test, vi } from "vitest";
import { objectsOf } from "../../../../../../runtime/cli/schema/schema-model.ts";
import { catalogSchema, withoutCatalog } from "../../../../../../runtime/engine/catalog/schema.ts";
import { member, smallCatalog, smallSelf } from "../../../../../support/small-catalog.ts";

const regions = { a: "iad", b: "ams", c: "syd", d: "gru" };

async function fleet() {
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "performance"],
    shouldAdvanceTime: true,
  });
  onTestFinished(() => void vi.useRealTimers());
  const small = await smallCatalog();
  const insert = "INSERT INTO catalog_nodes (name, region, member) VALUES (?, ?, ?)";
  for (const [name, region] of Object.entries(regions))
    await small.sql(insert, name, region, `${name}:8787`);
  /** The table after these round trips have been measured for some seconds. */
  const after = async (seconds: number, rtts: Readonly<Record<string, number>>) => {
    small.node.memberList = Object.entries(regions).map(([name, region]) =>
      member(name, "alive", { region, rttMs: rtts[name] ?? null }),
    );
    await vi.advanceTimersByTimeAsync(seconds * 1000);
    const rows = small.rows(
      "SELECT node, region_rank, rtt_ms FROM catalog_distances ORDER BY 2, 3, 1",
    );
    return rows.map((row) => Object.values(row).join(":")).join(" ");
  };
  return { ...small, after, first: await after(6, { a: 95, b: 80, c: 84 }) };
}

test("the node's own region comes first, and a region that was never measured last", async () => {
  expect((await fleet()).first).toBe("n0:0:0 a:0:95 b:1:80 c:2:84 d:3:");
});

test("jitter and short rises write nothing", async () => {
  const { after, first, node } = await fleet();
  const transact = vi.spyOn(node, "transact");
  for (const b of [94, 900, 66, 900, 90, 90, 90])
    expect(await after(20, { a: 90, b, c: 70 })).toBe(first);
  expect(transact).not.toHaveBeenCalled();
});

test("a fall changes the ranks at once, and a rise when it lasts", async () => {
  const { after } = await fleet();
  expect(await after(6, { c: 40 })).toContain("c:1:40 b:2:80");
  expect(await after(40, { c: 200 })).toContain("b:1:80 c:2:200");
});

test("rows follow catalog_nodes, and what SQL writes is undone", async () => {
  const { after, sql } = await fleet();
  await sql("UPDATE catalog_distances SET rtt_ms = 7, region_rank = 9");
  await sql("DELETE FROM catalog_nodes WHERE name IN ('b', 'd')");
  await sql("INSERT INTO catalog_nodes (name, region) VALUES ('external', 'syd')");
  expect(await after(6, { c: 84 })).toBe("n0:0:0 a:0:95 c:1:84 external:1:84");
});

test("a restart keeps the ranks, but a node discards those of another node's backup", async () => {
  const { after, first, reopen } = await fleet();
  await after(0, {});
  await reopen();
  expect(await after(6, {})).toBe(first);
  await reopen({ ...smallSelf, name: "c", addr: "c:8787", region: "syd" });
  expect(await after(6, {})).toBe("c:0:0 a:1: b:1: d:1: n0:1:");
});

test("an export leaves out a catalog with or without the table", () => {
  const all = objectsOf([catalogSchema.text]);
  expect(withoutCatalog(all)).toEqual([]);
  expect(withoutCatalog(all.filter(({ name }) => name !== "catalog_distances"))).toEqual([]);
});

test("an export keeps a user's copy of the table's definition", () => {
  const all = objectsOf([catalogSchema.text.replace("catalog_distances", "mine")]);
  expect(withoutCatalog(all).map(({ name }) => name)).toEqual(["mine"]);
});
