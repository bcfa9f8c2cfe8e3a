/** A node stays within `limits.memory`: what would go past it is refused with the reason, and nothing else is lost. */
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { expect, test } from "vitest";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { measureMemory } from "../../../runtime/base/process/memory-use.ts";
import { plannedCluster, startedCluster } from "../../support/node-process.ts";
import { needsLinux } from "../../support/needs.ts";

const megabyte = 2 ** 20;
const limit = 320 * megabyte;
/** Rows of a megabyte each, more than there is room for. */
const rows = `WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 900) SELECT x, zeroblob(1000000) AS v FROM c`;

test(
  "heavy requests are ended at the limit of memory, and nothing else is lost",
  needsLinux,
  async () => {
    const settings = { "limits.memory": "320MB", "db.synchronous": "normal" };
    const schema = "CREATE TABLE t (k INTEGER PRIMARY KEY NOT NULL, v TEXT);";
    const cluster = await startedCluster({ nodes: 1, settings, schema });
    const node = cluster.node(0);
    let most = 0;
    const watch = setInterval(() => {
      most = Math.max(most, measureMemory(node.pid)?.bytes ?? 0);
    }, 20);
    const post = async (path: string, body: unknown): Promise<readonly [number, string]> => {
      const answer = await node.post(`/v1/${path}?timeout=0`, body);
      return [answer.status, await answer.text()];
    };
    /** As clients do that are told to come again in a moment. */
    const patiently = async (...asked: Parameters<typeof post>): ReturnType<typeof post> => {
      for (;;) {
        const answer = await post(...asked);
        if (answer[0] !== 503) return answer;
        await sleep(200);
      }
    };
    const query = `SELECT length(group_concat(v)) FROM (${rows})`;
    expect(await patiently("queries", query)).toEqual([
      400,
      expect.stringContaining("limits.memory"),
    ]);
    // A transaction of many rows, none of which is large.
    const many = `INSERT INTO t WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 500000) SELECT -x, hex(zeroblob(1000)) FROM c`;
    expect(await patiently("transactions", [many])).toEqual([
      400,
      expect.stringContaining("limits.memory"),
    ]);
    const long = "x".repeat(4 * megabyte);
    const answers = await Promise.all(
      Array.from({ length: 12 }, (_, k) =>
        post("transactions", [["INSERT INTO t VALUES (?, ?)", [k, long]]]),
      ),
    );
    const taken = answers.filter(([status]) => status === 200).length;
    const refused = answers.filter(
      ([status, text]) => status === 503 && text.includes("limits.memory"),
    );
    expect(taken + refused.length).toBe(answers.length);
    clearInterval(watch);
    // The node samples its memory, and on a busy machine a sample comes late. Left alone, the query takes 900 MB.
    expect(most / limit).toBeLessThan(1.5);
    // It has room again, and everything that it has acknowledged.
    await expect
      .poll(async () => (await post("queries", "SELECT count(*) FROM t"))[1])
      .toContain(`[${taken}]`);
  },
);

test(
  "INSERTs of some hundred KB over PostgreSQL fit into the lowest limit",
  needsLinux,
  async () => {
    const cluster = await plannedCluster({ nodes: 1, settings: { "limits.memory": "256MB" } });
    const [port = 0] = await freePorts(1);
    appendFileSync(cluster.plans[0]!.configFile, `\n[[api.pg]]\naddr = "127.0.0.1:${port}"\n`);
    await cluster.start(0);
    const client = new pg.Client({ host: "127.0.0.1", port, user: "app" }).on("error", () => {});
    await client.connect();
    let key = 100_000;
    for (const kilobytes of [100, 100, 300, 300, 400]) {
      const rows = Array.from(
        { length: 20 * kilobytes },
        () => `('${key++}', '${"v".repeat(35)}')`,
      );
      const { rowCount } = await client.query(`INSERT INTO kv VALUES ${rows.join()}`);
      expect(rowCount).toBe(rows.length);
    }
    await client.end();
  },
);
