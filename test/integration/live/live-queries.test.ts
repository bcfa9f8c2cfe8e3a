/** Live queries of running nodes: kept by a process of their own, over its end and that of the whole node. */
import { readFileSync, readdirSync } from "node:fs";
import { expect, test } from "vitest";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { deep } from "../../depth.ts";
import { plannedCluster, startedCluster } from "../../support/node-process.ts";

/** The lines of a subscription, one after another. */
async function follow(url: string, body?: unknown) {
  const leaving = new AbortController();
  const response = await fetch(url, {
    signal: leaving.signal,
    ...(body === undefined
      ? {}
      : {
          method: "POST",
          headers: { "content-type": "application/json" },
          body: JSON.stringify(body),
        }),
  });
  const reader = (response.body ?? expect.fail()).pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  const next = async (): Promise<unknown> => {
    while (!text.includes("\n")) {
      const { value, done } = await reader.read();
      if (done) return "end";
      text += value;
    }
    const end = text.indexOf("\n");
    const line = text.slice(0, end);
    text = text.slice(end + 1);
    return JSON.parse(line);
  };
  return { id: response.headers.get("corro-query-id"), next, leave: () => leaving.abort() };
}

async function write(node: NodeProcess, ...statements: string[]): Promise<void> {
  const response = await fetch(`${node.api}/v1/transactions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(statements),
  });
  expect(response.status).toBe(200);
}

/** The process that keeps them, by its script: in the sources, or in the bundle. */
function liveProcess(node: NodeProcess): number {
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    try {
      const words = readFileSync(`/proc/${pid}/cmdline`, "utf8");
      const parent = /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
      if (/\/live\/(?:process\/)?main\./.test(words) && Number(parent) === node.pid)
        return Number(pid);
    } catch {
      // It has just ended.
    }
  }
  throw new Error("no process keeps live queries");
}

test("LQ03: a subscription resumes after its process or the node was killed", async () => {
  const cluster = await plannedCluster({ nodes: 1 });
  const node = await cluster.start(0);
  expect(() => liveProcess(node)).toThrow("no process");
  const sql = "SELECT k, v FROM kv ORDER BY k";
  const first = await follow(`${node.api}/v1/subscriptions`, sql);
  expect(await first.next()).toEqual({ columns: ["k", "v"] });
  expect(await first.next()).toMatchObject({ eoq: { change_id: 0 } });
  await write(node, "INSERT INTO kv VALUES ('a', '1')");
  expect(await first.next()).toEqual({ change: ["insert", 1, ["a", "1"], 1] });

  process.kill(liveProcess(node), "SIGKILL");
  await write(node, "INSERT INTO kv VALUES ('b', '2')");
  expect(await first.next()).toEqual({ change: ["insert", 2, ["b", "2"], 2] });

  await node.end("SIGKILL");
  const again = await cluster.start(0);
  await write(again, "UPDATE kv SET v = '3' WHERE k = 'a'");
  const second = await follow(`${again.api}/v1/subscriptions/${first.id}?from=1`);
  expect(await second.next()).toEqual({ change: ["insert", 2, ["b", "2"], 2] });
  expect(await second.next()).toEqual({ change: ["update", 1, ["a", "3"], 3] });
  second.leave();
});

test("writes on another node reach subscribers", async () => {
  const cluster = await startedCluster({ nodes: 2 });
  const sql = "SELECT count(*) FROM kv";
  const there = await follow(`${cluster.node(1).api}/v1/subscriptions`, sql);
  for (let i = 0; i < 3; i++) await there.next();
  await write(cluster.node(0), "INSERT INTO kv VALUES ('a', '1')");
  expect(await there.next()).toEqual({ change: ["update", 1, [1], 1] });
  there.leave();
});

test("LQ04: no client sees half of a transaction", async () => {
  const cluster = await startedCluster({
    nodes: 2,
    schema: "CREATE TABLE account (id INTEGER PRIMARY KEY, amount INTEGER NOT NULL);",
  });
  const [node, other] = [cluster.node(0), cluster.node(1)];
  const rows = Array.from({ length: 40 }, (_, i) => `(${i}, 100)`);
  await write(node, `INSERT INTO account VALUES ${rows.join(", ")}`);
  // The subscriber at the other node must not begin with an empty table.
  const counted = await follow(`${other.api}/v1/subscriptions`, "SELECT 1 FROM account LIMIT 1");
  while (!JSON.stringify(await counted.next()).includes("[1]"));
  counted.leave();
  const sums = async (url: string): Promise<Set<number>> => {
    const path = "/v1/subscriptions?versions=true";
    const { next, leave } = await follow(`${url}${path}`, "SELECT id, amount FROM account");
    const amounts = new Map<number, number>();
    const found = new Set<number>();
    for (let moments = 0; moments < deep(80); ) {
      const line = (await next()) as {
        readonly row?: [number, [number, number]];
        readonly change?: [string, number, [number, number]];
        readonly applied?: unknown;
      };
      const [id, amount] = line.row?.[1] ?? line.change?.[2] ?? [];
      if (id !== undefined && amount !== undefined) amounts.set(id, amount);
      if (line.applied === undefined) continue;
      moments++;
      found.add([...amounts.values()].reduce((a, b) => a + b, 0));
    }
    leave();
    return found;
  };
  const over = new AbortController();
  // Enough of them that one group is committed while the news of the last are on their way.
  const writers = Array.from({ length: 16 }, async (_, writer) => {
    for (let n = 0; !over.signal.aborted; n++) {
      const [from, to] = [(writer * 7 + n * 3) % 40, (writer * 11 + n * 5 + 1) % 40];
      await write(
        node,
        `UPDATE account SET amount = amount - 1 WHERE id = ${from}`,
        `UPDATE account SET amount = amount + 1 WHERE id = ${to}`,
      );
    }
  });
  const found = await Promise.all([sums(node.api), sums(other.api)]);
  over.abort();
  await Promise.all(writers);
  expect(found).toEqual([new Set([4000]), new Set([4000])]);
});

test("an endless query does not delay other subscriptions", async () => {
  const cluster = await plannedCluster({ nodes: 1 });
  const node = await cluster.start(0);
  await write(node, "INSERT INTO kv VALUES ('most', '10')");
  const most = "(SELECT CAST(v AS INT) FROM kv WHERE k = 'most')";
  const counts = `WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ${most})`;
  const path = `${node.api}/v1/subscriptions`;
  const endless = await follow(path, `${counts} SELECT count(*) FROM c`);
  const other = await follow(path, "SELECT v FROM kv WHERE k = 'other'");
  for (let i = 0; i < 3; i++) await endless.next();
  for (let i = 0; i < 2; i++) await other.next();
  await write(node, "UPDATE kv SET v = '20' WHERE k = 'most'");
  expect(await endless.next()).toMatchObject({ change: ["update", 1, [20], 1] });
  await write(node, "UPDATE kv SET v = '1000000000000' WHERE k = 'most'");
  await write(node, "INSERT INTO kv VALUES ('other', '1')");
  expect(await other.next()).toMatchObject({ change: ["insert", 1, ["1"], 1] });
  await write(node, "UPDATE kv SET v = '2' WHERE k = 'other'");
  expect(await other.next()).toMatchObject({ change: ["update", 1, ["2"], 2] });
  // The process that all subscriptions share was never stuck.
  expect(cluster.log(0)).not.toContain("a live query takes too long");
  await write(node, "UPDATE kv SET v = '30' WHERE k = 'most'");
  endless.leave();
  other.leave();
});
