import { expect, test, vi } from "vitest";
import { TableReader } from "../../../../../../runtime/engine/catalog/state/table-reader.ts";
import { smallCatalog } from "../../../../../support/small-catalog.ts";

const limits = { heldBytes: 20_000, generationRows: 100 };

/** @param service SQL for the service of instance `i` */
async function filled(count: number, service: string) {
  const small = await smallCatalog([], "", limits);
  await small.sql("INSERT INTO catalog_nodes (name) VALUES ('a')");
  await small.sql(`WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < ${count - 1})
    INSERT INTO catalog_instances (node, id, service) SELECT 'a', 'i' || i, ${service} FROM n`);
  return small;
}

test("a start reads no instance of another node, and a query only those of its service, once", async () => {
  const { reopen } = await filled(300, "'s' || (i / 3)");
  using read = vi.spyOn(TableReader.prototype, "instance");
  const { state } = await reopen();
  expect(read).not.toHaveBeenCalled();
  expect(state.listed("s7")).toBe(state.listed("S7"));
  expect(read).toHaveBeenCalledTimes(3);
});

test("services are dropped past the limit, and names that do not exist count too", async () => {
  const { state } = (await filled(300, "'s' || (i / 3)")).catalog;
  for (let i = 0; i < 400; i++) {
    expect(state.listed(`s${i}`)).toHaveLength(i < 100 ? 3 : 0);
    expect(state.held.bytes).toBeLessThan(limits.heldBytes * 1.25);
  }
});

test("a large service is read in slices, has the changes made meanwhile, and stays while it is in use", async () => {
  const { catalog, sql } = await filled(1300, "iif(i < 1200, 'large', 's' || i)");
  const { state } = catalog;
  const reading = state.reading("large");
  expect(reading).not.toBeNull();
  await sql("DELETE FROM catalog_instances WHERE id IN ('i0', 'i1199')");
  await reading;
  for (let i = 1200; i < 1300; i++) state.listed(`s${i}`);
  expect(state.reading("large")).toBeNull();
  expect(state.listed("large")).toHaveLength(1198);
});
