/** `patina members revoke` beside a node of an older release. */
import { expect, test } from "vitest";
import { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { releasedProgram } from "../../releases/sources.ts";
import { skipFor } from "../../support/needs.ts";
import { patina } from "../../support/patina-process.ts";

const schema = "CREATE TABLE kv (k TEXT PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0);";
const plan = { nodes: 3, schema, settings: { "gossip.profile": "fast" } };
const [asked, other, thief] = [0, 1, 2];
const timeout = 240_000;
const older = await releasedProgram("fa794c8d");

function tools(cluster: LocalCluster) {
  const run = (i: number, ...args: string[]) =>
    patina([...args, "-c", cluster.plan(i).configFile], { cwd: cluster.dir });
  const rows = async (i: number) =>
    (await cluster.node(i).rows("SELECT k || n FROM kv ORDER BY k")).join();
  return {
    revoke: (...args: string[]) => run(asked, "members", "revoke", ...args),
    write: async (i: number, ...statements: string[]) =>
      expect(await cluster.node(i).transact(statements)).toHaveProperty("version"),
    has: (i: number, text: string) => expect.poll(() => rows(i), { timeout: 90_000 }).toBe(text),
  };
}

test("RV04: a node of fa794c8d is named, passes nothing on, and is rebuilt when it is upgraded", {
  timeout,
  ...skipFor(older === null ? "needs the commit fa794c8d" : null),
}, async () => {
  await using cluster = await LocalCluster.create(plan);
  const { revoke, write, has } = tools(cluster);
  await cluster.start(other, [], { program: older as string });
  await cluster.startAll();
  await cluster.meet();
  expect((await revoke("n2", "--dir", ".")).stderr).toContain("an older release runs on n1");
  await write(other, "INSERT INTO kv VALUES ('early', 1)");
  for (const i of [asked, thief]) await has(i, "early1");
  expect(await revoke("n2", "--dir", ".", "--force")).toMatchObject({ status: 0 });
  await write(thief, "DELETE FROM kv");
  await has(other, "");
  await write(other, "INSERT INTO kv VALUES ('own', 1)");
  await cluster.stop(other);
  await cluster.start(other);
  for (const i of [asked, other]) await has(i, "early1,own1");
});
