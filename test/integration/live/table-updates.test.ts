/** The rows of a table that are written, as they are told to whoever follows it. */
import { expect, onTestFinished, test } from "vitest";
import type { RowUpdate, UpdateSink } from "../../../runtime/engine/service/live.ts";
import type { ServiceError } from "../../../runtime/engine/service/node-service.ts";
import { SmallNode } from "../http/small-node.ts";

const schema = [
  "CREATE TABLE kv (k TEXT NOT NULL, n INTEGER NOT NULL, v TEXT, PRIMARY KEY (k, n))",
  "CREATE TABLE seen /* patina: local */ (id INTEGER PRIMARY KEY, v TEXT)",
  "CREATE TABLE odd /* patina: local */ (v TEXT)",
];

class Heard implements UpdateSink {
  readonly updates: RowUpdate[] = [];
  ended: ServiceError | null = null;
  wait: Promise<void> | null = null;

  take(updates: readonly RowUpdate[]): void | Promise<void> {
    this.updates.push(...updates);
    if (this.wait !== null) return this.wait;
  }

  end(why: ServiceError): void {
    this.ended = why;
  }

  /** What became of which rows since the last time. */
  async news(count: number): Promise<string[]> {
    await expect.poll(() => this.updates.length).toBeGreaterThanOrEqual(count);
    return this.updates.splice(0).map(({ type, key }) => `${type} ${key}`);
  }
}

function small(): SmallNode {
  const node = new SmallNode(schema);
  onTestFinished(() => node.close());
  return node;
}

async function write(node: SmallNode, ...sql: readonly string[]): Promise<void> {
  const statements = sql.map((text) => ({ sql: text, parameters: [] }));
  const done = await node.transact({ statements, timeoutMs: null, idempotencyKey: null });
  expect(done.type).toBe("committed");
}

test("report what happened to each row, once per commit", async () => {
  const node = small();
  await write(node, "INSERT INTO kv VALUES ('a', 1, 'x'), ('b', 1, 'x')");
  const heard = new Heard();
  await node.live.watch("kv", null, heard);
  await write(
    node,
    "INSERT INTO kv VALUES ('c', 1, 'x')",
    "UPDATE kv SET v = 'y' WHERE k = 'a'",
    "DELETE FROM kv WHERE k = 'b'",
    "INSERT INTO kv VALUES ('d', 1, 'x')",
    "DELETE FROM kv WHERE k = 'd'",
  );
  expect((await heard.news(3)).toSorted()).toEqual([
    'delete ["b",1]',
    'insert ["c",1]',
    'update ["a",1]',
  ]);
  await write(node, "UPDATE kv SET n = 2 WHERE k = 'a'");
  expect((await heard.news(2)).toSorted()).toEqual(['delete ["a",1]', 'insert ["a",2]']);
});

test("report every row of a large transaction, and those of local tables", async () => {
  const node = small();
  const [many, seen, odd] = [new Heard(), new Heard(), new Heard()];
  await node.live.watch("kv", null, many);
  await node.live.watch("seen", null, seen);
  await node.live.watch("odd", null, odd);
  const n = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)";
  await write(node, `${n} INSERT INTO kv SELECT 'k', i, NULL FROM n`);
  expect(new Set(await many.news(5000)).size).toBe(5000);
  await write(node, "INSERT INTO seen VALUES (7, 'a')", "INSERT INTO odd VALUES ('a')");
  expect(await seen.news(1)).toEqual(["insert [7]"]);
  expect(await odd.news(1)).toEqual(["insert [1]"]);
  await write(node, "UPDATE seen SET id = 8", "DELETE FROM odd");
  expect(await seen.news(2)).toEqual(["delete [7]", "insert [8]"]);
  expect(await odd.news(1)).toEqual(["delete [1]"]);
});

test("resume after a given update, also for slow clients", async () => {
  const node = small();
  const first = new Heard();
  const following = await node.live.watch("seen", null, first);
  await write(node, "INSERT INTO seen VALUES (1, 'a')");
  await expect.poll(() => first.updates.length).toBe(1);
  const { change } = first.updates[0] as RowUpdate;
  following.stop();
  await write(node, "INSERT INTO seen VALUES (2, 'a')", "INSERT INTO seen VALUES (3, 'a')");
  const again = new Heard();
  let go = (): void => {};
  again.wait = new Promise((resolve) => (go = resolve));
  await node.live.watch("seen", change, again);
  expect(await again.news(2)).toEqual(["insert [2]", "insert [3]"]);
  await write(node, "DELETE FROM seen WHERE id = 2");
  expect(again.updates).toEqual([]);
  again.wait = null;
  go();
  expect(await again.news(1)).toEqual(["delete [2]"]);
  await expect(node.live.watch("seen", 5, new Heard())).rejects.toThrow(/no longer available/);
});
