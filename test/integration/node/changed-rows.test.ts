/** A running node tells the rows that its own commits and its peers' versions have changed, in their order. */
import { expect, onTestFinished, test } from "vitest";
import { writeCluster } from "../../../runtime/lab/cluster/cluster-files.ts";
import { loadConfig } from "../../../runtime/engine/config/load-config.ts";
import { type Agent, startAgent } from "../../../runtime/node/agent.ts";
import { silentLog } from "../../../runtime/engine/observe/logger.ts";
import type { TableChange } from "../../../runtime/engine/service/node-service.ts";
import { testFolder } from "../../support/folders.ts";

const schema = `CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE);
CREATE TABLE notes (user INTEGER REFERENCES users (id) ON DELETE CASCADE, n INTEGER, PRIMARY KEY (user, n)) WITHOUT ROWID;
CREATE TABLE seen /* patina: local */ (id INTEGER PRIMARY KEY);`;

async function agents(): Promise<Agent[]> {
  const dir = testFolder();
  const running: Agent[] = [];
  onTestFinished(async () => {
    for (const agent of running) await agent.stop();
  });
  for (const { configFile } of await writeCluster({
    dir,
    names: ["a", "b"],
    schema,
    plaintext: true,
  })) {
    const load = () => loadConfig({ cwd: dir, env: {}, file: configFile, set: [] });
    running.push(
      await startAgent({
        loaded: load(),
        loadAgain: load,
        log: { log: silentLog, setLevel: () => {} },
        version: "0",
        failed: (error) => expect.fail(error.message),
      }),
    );
  }
  return running;
}

/** What is told from the moment at which telling has begun. */
async function listen({ node }: Agent): Promise<TableChange[][]> {
  const told: TableChange[][] = [];
  await new Promise<void>((begun) => {
    const stop = node.onChange((changes) => {
      if (changes === null) begun();
      else told.push([...changes]);
    });
    onTestFinished(stop);
  });
  return told;
}

async function write({ node }: Agent, ...sql: readonly string[]): Promise<number | null> {
  const statements = sql.map((text) => ({ sql: text, parameters: [] }));
  const done = await node.transact({ statements, timeoutMs: null, idempotencyKey: null });
  if (done.type === "failed") throw done.error;
  return done.version;
}

test("changed rows are reported in order: before a commit's answer, and on the peer after a merge", async () => {
  const [a, b] = (await agents()) as [Agent, Agent];
  const [atA, atB] = [await listen(a), await listen(b)];
  await write(
    a,
    "INSERT INTO users VALUES (1, 'ann'), (2, 'bob')",
    "INSERT INTO notes VALUES (1, 7)",
  );
  expect(atA).toEqual([
    [
      { table: "notes", keys: [[1, 7]] },
      { table: "users", keys: [[1], [2]] },
    ],
  ]);
  await write(a, "UPDATE users SET name = 'eve' WHERE id = 2");
  const version = await write(a, "DELETE FROM users WHERE id = 1");
  expect(atA.slice(1)).toEqual([
    [{ table: "users", keys: [[2]] }],
    [
      { table: "notes", keys: [[1, 7]] },
      { table: "users", keys: [[1]] },
    ],
  ]);
  expect(await b.node.waitApplied(a.node.actorId, version as number, 10_000)).toBe(true);
  const keys = (told: readonly TableChange[][]) =>
    told.flat().flatMap((change) => (change.keys ?? []).map((key) => [change.table, ...key]));
  // Several versions may be merged together.
  await expect.poll(() => new Set(keys(atB).map(String))).toEqual(new Set(keys(atA).map(String)));

  await write(b, "INSERT INTO seen VALUES (1)");
  expect(atB.at(-1)).toEqual([{ table: "seen", keys: [[1]] }]);
  const many = "WITH RECURSIVE n (i) AS (SELECT 10 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)";
  await write(b, `INSERT INTO users ${many} SELECT i, 'u' || i FROM n`);
  expect(atB.at(-1)).toEqual([{ table: "users", keys: null }]);
});
