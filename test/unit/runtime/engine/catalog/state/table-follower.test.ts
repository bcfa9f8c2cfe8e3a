import { expect, test, vi } from "vitest";
import { TimeSlice } from "../../../../../../runtime/base/process/time-slice.ts";
import { smallCatalog } from "../../../../../support/small-catalog.ts";

test("OR01: the catalog shows only states of the database, however slowly it reads them", async () => {
  const small = await smallCatalog();
  const { state } = small.catalog;
  const add = (id: number) => ({
    sql: "INSERT INTO catalog_instances (node, id, service) VALUES ('a', ?, 'web')",
    parameters: [`i${id}`],
  });
  await small.catalog.write([add(0)]);
  using _slow = vi.spyOn(TimeSlice.prototype, "isOver", "get").mockReturnValue(true);
  const counts = new Set<number>();
  state.onChange(() => counts.add([...state.instancesOf("web")].length));
  const writes = [];
  for (let id = 1; id <= 20; id++) {
    const remove = { sql: "DELETE FROM catalog_instances", parameters: [] };
    writes.push(small.catalog.write([remove, add(id)]));
    await new Promise((resolve) => setImmediate(resolve));
  }
  await Promise.all(writes);
  expect([...counts]).toEqual([1]);
  expect([...state.instancesOf("web")]).toMatchObject([{ instance: { id: "i20" } }]);
});
