/** What the writer process tells the node of its rows, for metrics and health. */
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { ConflictCount } from "../../../../../../runtime/engine/writer/process/conflict-count.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { sql, sync } from "../../store/stores.ts";

describe("the conflicts that a node counts", () => {
  const stores: NodeStore[] = [];
  afterEach(() => {
    for (const store of stores.splice(0)) store.sqlite.close();
  });

  test.each([
    ["UNIQUE alone", "CREATE TABLE t (k INTEGER PRIMARY KEY, a INT UNIQUE)", 1],
    [
      "a CHECK too",
      "CREATE TABLE t (k INTEGER PRIMARY KEY, a INT UNIQUE, b INT, CHECK (a + b < 9))",
      2,
    ],
  ])("CR15: each conflict counts once, in a table with %s", (_, schema, count) => {
    const [a, b] = ["a", "b"].map((letter) => {
      const actor = actorId(letter.repeat(32));
      return new NodeStore({ path: ":memory:", actor, schema: [schema] }, () => {});
    }) as [NodeStore, NodeStore];
    stores.push(a, b);
    sql(a.sqlite, "INSERT INTO t (k, a) VALUES (1, 1), (3, 3)");
    sync(a.sqlite, b.sqlite);
    sql(b.sqlite, "INSERT INTO t (k, a) VALUES (2, 7)");
    sql(a.sqlite, "INSERT INTO t (k, a) VALUES (4, 7)");
    if (count === 2) {
      sql(a.sqlite, "UPDATE t SET b = 5 WHERE k = 3");
      sql(b.sqlite, "UPDATE t SET a = 8 WHERE k = 3");
    }
    sync(a.sqlite, b.sqlite);
    expect(b.info().conflicts).toBe(count);
    expect(b.sqlite.conflicts()).toHaveLength(count);
  });
});

test.each([
  [1, 60],
  [200, 6],
])("a status every second, with counts of %i ms, counts %i times a minute", (costMs, times) => {
  let [nowMs, counts] = [0, 0];
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  vi.spyOn(process, "threadCpuUsage").mockImplementation(() => ({ user: nowMs * 1000, system: 0 }));
  onTestFinished(() => void vi.restoreAllMocks());
  const conflicts = new ConflictCount(() => {
    nowMs += costMs;
    return ++counts;
  });
  for (let second = 0; second < 60; second++) {
    nowMs = second * 1000;
    expect(conflicts.read()).toBe(counts);
  }
  expect(counts).toBe(times);
});
