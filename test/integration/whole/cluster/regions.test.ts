/** Regional tables, whose versions are signed. */
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { readWithMissing } from "../../../../runtime/cli/export/missing-rows.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import type { RunningNode } from "../../../support/whole/running-node.ts";

const schema = `CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT);
CREATE TABLE near /* patina: regional */ (k TEXT PRIMARY KEY NOT NULL, v TEXT);`;

test("RG01, RG03: each region has its own rows, and a node that moves gets those of its new region", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 3, schema });
    const start = (i: number, region: string): Promise<RunningNode> =>
      cluster.start(i, ["--set", `gossip.region=${region}`]);
    const [ams, mover, iad] = await Promise.all([
      start(0, "ams"),
      start(1, "ams"),
      start(2, "iad"),
    ]);
    const write = async (node: RunningNode, v: string): Promise<void> => {
      const { peers } = await cluster
        .client(node)
        .execute(
          ["INSERT INTO near VALUES ('a', ?) ON CONFLICT DO UPDATE SET v = excluded.v", [v]],
          { wait: "all", waitTimeout: 60 },
        );
      expect(peers?.applied).toBe(peers?.wanted);
    };
    const sees = async (node: RunningNode, v: string): Promise<void> => {
      const read = async (): Promise<unknown> =>
        await node.rows("SELECT v FROM near").catch(() => []);
      await poll(read).toEqual([[v]]);
    };
    await write(ams, "of ams");
    await write(iad, "of iad");
    await Promise.all([sees(ams, "of ams"), sees(mover, "of ams"), sees(iad, "of iad")]);

    // No node can count or export the rows of another region.
    const unique = [{ name: "next.sql", text: `${schema} CREATE UNIQUE INDEX u ON near (v);` }];
    await expect(cluster.client(ams).applySchema(unique)).rejects.toThrow(
      /rows of near in other regions; .* --allow-destructive/,
    );
    const near = { name: "near", columns: ["k"], from: '"near"', isRegional: true };
    const missing: string[] = [];
    await Array.fromAsync(
      readWithMissing(cluster.client(ams), [near], (what) => missing.push(...what)),
    );
    expect(missing).toEqual([expect.stringContaining("other regions in near")]);

    await cluster.client(mover).execute("UPDATE near SET v = 'the last of the mover'");
    await mover.end("SIGTERM");
    const moved = await start(1, "iad");
    await Promise.all([sees(moved, "of iad"), sees(ams, "the last of the mover")]);
    const placed = async (node: RunningNode): Promise<unknown> => {
      const members = await cluster.client(node).members();
      return members.map(({ actor_id, region }) => [actor_id, region]);
    };
    // It knows as well as the others who it is by now.
    await poll(() => placed(moved)).toEqual(await placed(iad));
    await write(moved, "of both");
    await Promise.all([sees(iad, "of both"), sees(ams, "the last of the mover")]);

    // One that comes later, by a schema for the whole cluster.
    const more = `${schema} CREATE TABLE carts /* patina: regional */ (id INTEGER PRIMARY KEY);`;
    await cluster.client(ams).applySchema([{ name: "more.sql", text: more }]);
    await poll(() => iad.rows("SELECT * FROM carts").catch(() => null)).toEqual([]);
    await cluster
      .client(iad)
      .execute("INSERT INTO carts VALUES (7)", { wait: "all", waitTimeout: 60 });
    expect(await moved.rows("SELECT id FROM carts")).toEqual([[7]]);
    expect(await ams.rows("SELECT id FROM carts")).toEqual([]);
  }));

test("RG08, RG10, RG11: a region purges its deleted rows, and a node that moves there takes a snapshot", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 3, schema });
    const start = (i: number, region: string): Promise<RunningNode> =>
      cluster.start(i, ["--set", `gossip.region=${region}`]);
    // The leader of rounds has the first address, and none of these tombstones.
    const [iad, mover, ams] = await Promise.all([
      start(0, "iad"),
      start(1, "iad"),
      start(2, "ams"),
    ]);
    const upTo = "WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 2000)";
    await cluster.client(iad).execute("INSERT INTO kv VALUES ('all', '')", {
      wait: "all",
      waitTimeout: 60,
    });
    await cluster.client(ams).execute(`INSERT INTO near ${upTo} SELECT x, '' FROM c`);
    await cluster.client(ams).execute("DELETE FROM near WHERE k <> '7'");
    const dead = (): unknown => {
      const db = new Database(join(cluster.dir, "n2.db"), { readonly: true });
      const sql = "SELECT dead FROM patina_object, patina_collection WHERE name = 'near'";
      try {
        return db.prepare(sql).pluck().get();
      } catch {
        return "no round yet";
      } finally {
        db.close();
      }
    };
    await poll(dead).toBe(0);
    await cluster.client(ams).execute("INSERT INTO near VALUES ('8', 'again')");

    await mover.end("SIGTERM");
    const moved = await start(1, "ams");
    const near = (node: RunningNode) => () =>
      node.rows("SELECT * FROM near ORDER BY k").catch(() => []);
    const rows = [
      ["7", ""],
      ["8", "again"],
    ];
    await poll(near(moved)).toEqual(rows);
    await poll(() =>
      cluster
        .client(moved)
        .execute("DELETE FROM near WHERE k = '7'")
        .then(
          () => true,
          () => false,
        ),
    ).toBe(true);
    await poll(near(ams)).toEqual(rows.slice(1));
  }));

test("TU16: a migration that cannot reach the rows of other regions is refused, unless its session accepts that", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2, schema });
    const regions = ["ams", "iad"];
    await Promise.all(regions.map((one, i) => cluster.start(i, ["--set", `gossip.region=${one}`])));
    await cluster.meet();
    for (const node of cluster.nodes) await node.commit(["INSERT INTO near VALUES ('a', '1')"]);
    const session = cluster.host(0).session("migrate");
    const addPlan = "ALTER TABLE near ADD plan text DEFAULT 'free'";
    const refused = [
      [`${addPlan}; ALTER TABLE near ALTER plan DROP DEFAULT`, "get its new default"],
      ["ALTER TABLE near ADD w text; UPDATE near SET w = v", "are not changed"],
      ["CREATE TABLE t (k text PRIMARY KEY); INSERT INTO t SELECT k FROM near", "are not copied"],
      ["CREATE UNIQUE INDEX u ON near (v)", "may set aside"],
      ["ALTER TABLE near ADD UNIQUE (v)", "may set aside"],
      ["ALTER TABLE near ADD u text UNIQUE DEFAULT 'same'", "may set aside"],
    ] as const;
    for (const [sql, why] of refused)
      await expect(session.query(sql)).rejects.toThrow(
        new RegExp(`${why}.*SET patina.ignore_other_regions = on`),
      );
    await session.query(`${addPlan}; UPDATE kv SET v = k`);
    await poll(() => cluster.node(1).rows("SELECT * FROM near")).toEqual([["a", "1", "free"]]);

    await cluster.node(1).commit(["UPDATE near SET plan = plan"]);
    await session.query("SET patina.ignore_other_regions = on");
    await session.query("ALTER TABLE near ALTER plan SET DEFAULT 'trial'");
    await cluster
      .node(0)
      .commit(["INSERT INTO kv VALUES ('done', '')"], "?wait=all&wait_timeout=60");
    for (const node of cluster.nodes)
      expect(await node.rows("SELECT plan FROM near")).toEqual([["free"]]);

    await session.query("ALTER TABLE near ADD CONSTRAINT first UNIQUE (v)");
    await session.query("SET patina.ignore_other_regions = off");
    await session.query("ALTER TABLE near RENAME v TO renamed");
    await expect(
      session.query("ALTER TABLE near DROP CONSTRAINT first, ADD UNIQUE (plan)"),
    ).rejects.toThrow("may set aside");
  }));
