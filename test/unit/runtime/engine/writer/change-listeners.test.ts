import { expect, test } from "vitest";
import {
  ChangeListeners,
  type ListenOrder,
  type TableChanges,
} from "../../../../../runtime/engine/writer/change-listeners.ts";

const b = { tables: new Set(["b"]) };

test("a listener for a newly requested table is notified once the store reports it", async () => {
  const orders: (ListenOrder | null)[] = [];
  const listeners = new ChangeListeners((order) => orders.push(order));
  const told: TableChanges[][] = [[], [], []];
  const listen = (i: number) => listeners.add((changes) => told[i]?.push(changes), b);
  listen(0);
  // The store is at a long transaction, of which it will tell nobody.
  listen(1);
  await Promise.resolve();
  expect(told).toEqual([[], [], []]);
  listeners.take(null);
  expect(told).toEqual([[null], [null], []]);
  listen(2);
  await Promise.resolve();
  expect(told).toEqual([[null], [null], [null]]);
  expect(orders).toHaveLength(1);
});
