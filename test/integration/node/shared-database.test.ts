/** Other programs at the database of a running node: what any SQLite tool may do ends no node and loses no write. */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { startedCluster } from "../../support/node-process.ts";

const schema =
  "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT); CREATE TABLE own /* patina: local */ (n INTEGER);";
const program = fileURLToPath(new URL("./other-programs.ts", import.meta.url));

const pathOf = ({ plans }: LocalCluster): string => plans[0]?.dbPath ?? "";

/** @returns what it did, line by line. */
function otherProgram(path: string, seed: number): string[] {
  const child = spawn(process.execPath, [program, path, String(seed)], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const done: string[] = [];
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    done.push(...text.trim().split("\n"));
  });
  return done;
}

test("checkpoints, backups, vacuums, long reads and locks of another program: every write is answered, and all nodes agree", async () => {
  const cluster = await startedCluster({ nodes: 2, schema });
  const nodes = [cluster.node(0), cluster.node(1)];
  const seed = Number(process.env["PATINA_SEED"] ?? 7);
  const acts = Number(process.env["PATINA_ACTS"] ?? 40);
  const done = otherProgram(pathOf(cluster), seed);
  let writes = 0;
  while (done.length < acts) {
    const batch = nodes.flatMap((node, i) =>
      [0, 1, 2].map((n) =>
        node.transact([["INSERT INTO kv VALUES (?, 'x')", [`${i} ${writes} ${n}`]]]),
      ),
    );
    for (const { version } of await Promise.all(batch)) expect(version).toBeGreaterThan(0);
    writes++;
    // An idle node does its upkeep.
    if (writes % 8 === 0) await new Promise((resolve) => setTimeout(resolve, 300));
  }
  await cluster.agree();
  for (const node of nodes) {
    expect(await node.rows("SELECT count(*) FROM kv")).toEqual([[6 * writes]]);
  }
  for (const i of [0, 1]) expect(cluster.log(i)).not.toMatch(/"level":"(error|fatal)"/);
});

test("a write waits for another program's lock as long as its own timeout, and no process is ended for it", async () => {
  const cluster = await startedCluster({ nodes: 1, schema });
  const node = cluster.node(0);
  const other = new Database(pathOf(cluster));
  other.exec("BEGIN IMMEDIATE");
  const put = (k: string, query: string): Promise<Response> =>
    fetch(`${node.api}/v1/transactions${query}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify([["INSERT INTO kv VALUES (?, 'x')", [k]]]),
    });
  const patient = put("patient", "");
  expect((await put("hasty", "?timeout=0.2")).status).toBe(504);
  // SQLite itself waits for 5 s.
  await new Promise((resolve) => setTimeout(resolve, 5500));
  other.exec("COMMIT");
  other.close();
  expect((await patient).status).toBe(200);
  expect(await node.rows("SELECT k FROM kv")).toEqual([["patient"]]);
  expect((await fetch(`${node.api}/readyz`)).status).toBe(200);
  expect(cluster.log(0)).not.toMatch(/restarted|"level":"(error|fatal)"/);
});
