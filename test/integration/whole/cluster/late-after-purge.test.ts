/** Members write while the others migrate, and return. A purge in between must not change the rows. */
import { expect, test } from "vitest";
import { simulated, sleep } from "../../../support/whole-cluster.ts";
import { type PlannedCluster, startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

/** By table. `@` stands for its name. */
const migrations = {
  updated: "UPDATE @ SET v = v * 100",
  retyped: "ALTER TABLE @ ALTER v TYPE bigint USING v * 100",
  twice: "UPDATE @ SET v = v * 10; UPDATE @ SET v = v + 1",
  unfit: "ALTER TABLE @ ALTER w TYPE int USING w::int",
  dropped: "ALTER TABLE @ DROP spare",
  added: "ALTER TABLE @ ADD cents int; UPDATE @ SET cents = v * 100",
  thinned: "DELETE FROM @ WHERE v > 2",
};
const forAll = (sql?: string) =>
  Object.entries(migrations).map(([table, own]) => (sql ?? own).replaceAll("@", table));

const setup = `CREATE TABLE @ (id int PRIMARY KEY, v int, w text, spare text);
  INSERT INTO @ VALUES (1, 1, '1'), (2, 2, '2'), (3, 3, '3')`;

/** Nodes 0 to 2 stay, and nodes 3 and 4 are cut off together. */
interface Story {
  readonly isSigned: boolean;
  readonly migrator: number;
  readonly writers: readonly [number, number];
}

async function purge(cluster: PlannedCluster): Promise<void> {
  const session = cluster.host(0).session();
  await session.query("INSERT INTO junk SELECT generate_series(1, 1200)");
  await session.query("DELETE FROM junk");
  await sleep(60_000);
  const tombstones = async () => (await cluster.node(0).status()).counters["db_tombstones"];
  await poll(tombstones, { timeout: 180_000 }).toBe(0);
  await sleep(10_000);
}

function outcomeOf({ isSigned, migrator, writers }: Story, purges: boolean) {
  return simulated(async () => {
    const settings = { "db.forget_after_minutes": 1, "gossip.sign": isSigned };
    const cluster = await startedCluster({ nodes: 5, schema: "", settings });
    const query = (i: number, sql: string) => cluster.host(i).session().query(sql);
    await query(0, ["CREATE TABLE junk (id int PRIMARY KEY)", ...forAll(setup)].join(";"));
    await cluster.agree();
    cluster.cut([
      [0, 1, 2],
      [3, 4],
    ]);
    await query(writers[0], forAll("UPDATE @ SET v = 5 WHERE id = 1").join(";"));
    await query(writers[0], forAll("INSERT INTO @ VALUES (4, 7, '7')").join(";"));
    await query(writers[1], forAll("UPDATE @ SET v = 0, w = 'x' WHERE id = 2").join(";"));
    await query(writers[1], forAll("UPDATE @ SET v = 1 WHERE id = 3").join(";"));
    await sleep(1000);
    // That write has lost before the migration, which must know so even if the winner is stripped.
    await query(migrator, forAll("UPDATE @ SET v = 4 WHERE id = 3").join(";"));
    if (purges && migrator === 0) await purge(cluster);
    const tool = cluster.host(migrator).session("migrate");
    await tool.query("SET patina.allow_absent = on");
    await tool.query(forAll().join(";"));
    tool.close();
    // It returns last, when node 3 has already brought its writes.
    await cluster.stop(4);
    if (purges) await purge(cluster);
    cluster.heal();
    await cluster.agree();
    await cluster.start(4);
    await cluster.agree();
    // A restart must convert nothing again.
    await cluster.stop(3);
    await cluster.start(3);
    await cluster.agree();
    expect(cluster.log(4).includes("rebuilt")).toBe(purges);
    const rows: string[] = [];
    for (const sql of forAll("SELECT '@', * FROM @ ORDER BY id"))
      rows.push(...(await query(0, sql)).map(String));
    const listed = await Promise.all(
      cluster.nodes.map((node) => node.rows(`SELECT "table", key, reason FROM patina_left_out`)),
    );
    return { rows, listed: listed.flat().map(String).toSorted() };
  });
}

test.each([
  { who: "the returning nodes", isSigned: true, migrator: 0, writers: [3, 4] },
  { who: "the returning nodes", isSigned: false, migrator: 0, writers: [3, 4] },
  { who: "the nodes that stayed", isSigned: true, migrator: 3, writers: [0, 1] },
  { who: "the nodes that stayed", isSigned: false, migrator: 3, writers: [0, 1] },
] as const)(
  "CT22, TU06: $who convert their late writes as if there had been no purge (signed: $isSigned)",
  async (story) => {
    const unpurged = await outcomeOf(story, false);
    expect(unpurged.rows).toEqual(
      expect.arrayContaining(["updated,1,500,1,", "retyped,4,700,7,", "updated,3,400,3,"]),
    );
    expect(await outcomeOf(story, true)).toEqual(unpurged);
  },
);
