/** The configuration and the databases of the first release's cluster work with today's program. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { writeCluster } from "../../../runtime/lab/cluster/cluster-files.ts";
import { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { unpackStored } from "../../releases/stored-files.ts";
import { suiteFolder } from "../../support/folders.ts";

const dir = suiteFolder();

/** The release had fewer columns in its view. */
const conflicts = '(SELECT kind, "table", "key", "constraint" FROM patina_conflicts)';
const tables = ["host", "service", "note", conflicts];

async function contents(node: NodeProcess): Promise<string> {
  const rows = tables.map((table) => node.rows(`SELECT * FROM ${table} ORDER BY 1, 2`));
  return JSON.stringify(await Promise.all(rows));
}

/** The release's nodes have done the same with the ids 10 to 12 and 20 to 22. */
async function write(node: NodeProcess, id: number): Promise<void> {
  const host = `host ${id}`;
  const { results } = await node.transact(
    [
      ["INSERT INTO host (name, seen) VALUES (?, ?)", [host, id]],
      ["INSERT INTO service (id, name, host, load) VALUES (?, ?, ?, ?)", [id, host, host, id]],
      ["UPDATE service SET starts = starts + 1 WHERE id % 10 = 0", []],
      ["INSERT INTO note VALUES (?, ?, x'00ff')", [id + 0.5, host]],
      ["DELETE FROM host WHERE name = ?", [`host ${id - 10}`]],
    ],
    "?wait=all&wait_timeout=60",
  );
  expect(results.map(({ error }) => error).filter(Boolean)).toEqual([]);
}

test("nodes of the first release keep all their data when they are upgraded", async () => {
  // For fresh certificates and free ports. The release's files replace the others.
  const plans = await writeCluster({ dir, names: ["a", "b", "c"], schema: "" });
  unpackStored("0.1.0-cluster", dir);
  const bootstrap = plans.map(({ gossip }) => gossip).join(",");
  const nodes = await Promise.all(
    plans.map(async ({ name, configFile, gossip, api }) => {
      const set = [`gossip.addr=${gossip}`, `gossip.bootstrap=${bootstrap}`, `api.addr=${api}`];
      const args = set.flatMap((one) => ["--set", one]);
      const logFile = join(dir, `${name}.log`);
      const node = await NodeProcess.start({ name, configFile, logFile, args });
      onTestFinished(async () => void (await node.end("SIGKILL")));
      return node;
    }),
  );
  const distinct = async () => [...new Set(await Promise.all(nodes.map(contents)))];
  const alive = () => Promise.all(nodes.map(async (node) => (await node.status()).members.alive));

  await expect.poll(distinct).toEqual([readFileSync(join(dir, "rows.json"), "utf8")]);
  await expect.poll(alive).toEqual([3, 3, 3]);
  for (const [i, node] of nodes.entries()) await write(node, 30 + i);
  await expect.poll(distinct).toEqual([expect.stringContaining("host 30")]);
  expect(existsSync(`${plans[0]?.dbPath}.before-upgrade`)).toBe(true);
});
