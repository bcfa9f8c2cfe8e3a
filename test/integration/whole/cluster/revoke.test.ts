/** `patina members revoke`. */
import { expect, test } from "vitest";
import { removeDatabase } from "../../../../runtime/engine/writer/rebuild/database-files.ts";
import { simulated, until } from "../../../support/whole-cluster.ts";
import { type PlannedCluster, plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

const schema = "CREATE TABLE kv (k TEXT PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0);";
const [asked, other, thief] = [0, 1, 2];

function tools(cluster: PlannedCluster) {
  const run = (i: number, ...args: string[]) => cluster.run(i, ...args);
  const rows = async (i: number) =>
    (await cluster.node(i).rows("SELECT k || n FROM kv ORDER BY k")).join();
  return {
    run,
    revoke: (...args: string[]) => run(asked, "members", "revoke", ...args),
    write: async (i: number, ...statements: string[]) =>
      expect(await cluster.node(i).transact(statements)).toHaveProperty("version"),
    has: (i: number, text: string) => poll(() => rows(i), { timeout: 90_000 }).toBe(text),
  };
}

test("RV05: a member that was cut off loses the revoked host's writes and keeps its own", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ schema });
    const { run, revoke, write, has } = tools(cluster);
    await cluster.startAll();
    await cluster.meet();
    await write(thief, "INSERT INTO kv VALUES ('early', 1)");
    await cluster.agree();
    for (const [why, ...args] of [
      ["takes the authority's key", "n2"],
      ["no such member: n9", "n9", "--dir", "."],
      ["cannot revoke itself", "n0", "--dir", "."],
      ["only an authority", "n1", "--signer-key", "n2.key", "--signer-cert", "n2.pem"],
    ])
      expect((await revoke(...args)).stderr).toContain(why);

    await cluster.stop(other, "SIGKILL");
    const done = await revoke("n2", "--dir", ".", "--json");
    expect(done.stdout, done.stderr).toBe('{"revoked":"n2","unreached":["n1"]}\n');
    expect(done.stderr).toContain("n2 was running at ");
    await poll(() => cluster.log(thief), { timeout: 60_000 }).toContain("n2 is revoked");
    expect(await run(asked, "backup", "copy.db")).toMatchObject({ status: 0 });
    await cluster.stop(asked, "SIGKILL");

    await cluster.start(other);
    await cluster.meet();
    await write(other, "INSERT INTO kv VALUES ('own', 1)", "UPDATE kv SET n = n + 1");
    await has(thief, "early2,own2");
    await write(thief, "DELETE FROM kv", "INSERT INTO kv VALUES ('stolen', 1)");
    await has(other, "stolen1");

    removeDatabase(cluster.plan(asked).dbPath);
    expect(await run(asked, "restore", "copy.db")).toMatchObject({ status: 0 });
    await cluster.start(asked);
    for (const i of [asked, other]) await has(i, "early2,own2");
    expect(await cluster.node(other).metric("patina_rebuilds_total")).toBe(1);
    expect(await cluster.node(other).metric("patina_revoked_members")).toBe(1);
    await cluster.stop(thief, "SIGKILL");
    await cluster.agree();
    await until("the members are ready", async () => {
      const all = await Promise.all(cluster.nodes.map((node) => node.status()));
      return all.every(({ ready }) => ready);
    });
  }));
