/** A branch of two nodes is cut off while the centre purges deleted rows. */
import { describe, expect, test } from "vitest";
import { FileNode } from "./returning-nodes.ts";
import { firstRows } from "../../../../../support/unnamed-inserts.ts";

/** With one column, an update looks like an insert. */
const grants = "CREATE TABLE grants (who TEXT PRIMARY KEY NOT NULL, what TEXT)";
const regional = grants.replace("grants", "grants /* patina: regional */");

const rows = (node: FileNode): string[] =>
  node
    .ask("SELECT who, what FROM grants WHERE who <> 'kept' ORDER BY 1")
    .map((row) => row.join(" "));

const dropOld = "DELETE FROM grants WHERE who = 'old'";
const insert = "INSERT INTO grants (who, what) VALUES ('ann', 'admin'), ('bob', 'admin')";
const set = (who: string, what: string): string =>
  `UPDATE grants SET what = '${what}' WHERE who = '${who}'`;

describe.each(firstRows)("with %s first rows", (_generations, inserting) => {
  function apart(schema = [grants]): Record<"centre" | "first" | "second", FileNode> {
    const [centre, first, second] = [
      new FileNode(schema),
      new FileNode(schema),
      new FileNode(schema),
    ];
    inserting(() =>
      centre.write("INSERT INTO grants (who, what) VALUES ('old', 'read'), ('kept', 'read')"),
    );
    for (const node of [first, second]) node.pull(centre);
    return { centre, first, second };
  }

  describe.each([
    ["a shared table", grants],
    ["a regional table", regional],
  ])("in %s", (_, table) => {
    test.each([
      "first second",
      "second first",
      "first round second",
      "second round first",
      "together",
    ])("CT24: a neighbour's delete and update hold when they return: %s", async (order) => {
      const { centre, first, second } = apart([table]);
      centre.write(dropOld);
      centre.collect();
      first.write(insert);
      second.pull(first);
      second.write("DELETE FROM grants WHERE who = 'ann'", set("bob", "read"));
      for (const step of order.split(" ")) {
        if (step === "round") centre.collect();
        else if (step !== "together") await (step === "first" ? first : second).returnTo(centre);
        else {
          for (const node of [first, second]) await node.rebuildFrom(centre);
          for (const node of [second, first]) centre.pull(node);
        }
      }
      expect(rows(centre)).toEqual(["bob read"]);
      expect([...first.leftOut, ...second.leftOut]).toEqual([]);
    });

    test("CT23: a row that one has brought in, and that was deleted and forgotten, does not return with the other", async () => {
      const { centre, first, second } = apart([table]);
      centre.collect();
      first.write(insert);
      second.pull(first);
      first.write(set("ann", "late"));
      await second.returnTo(centre);
      centre.write("DELETE FROM grants");
      centre.collect();
      await first.returnTo(centre);
      expect(rows(centre)).toEqual([]);
      expect(first.leftOut).toEqual([]);
    });
  });

  test.each(["checkpoint", "crash", "new column"])(
    "CT24: the rows of a neighbour that is lost arrive, but not its update of a deleted row: after a %s",
    async (event) => {
      const { centre, first, second } = apart();
      centre.write(dropOld);
      centre.collect();
      first.write(insert, set("old", "write"));
      second.pull(first);
      if (event === "crash") second.crash();
      second.write(set("ann", "write"), set("bob", "write"));
      second.store.checkpoint();
      if (event === "new column")
        for (const { store } of [centre, second])
          store.migrate(1, [grants.replace(")", ", n INTEGER)")]);
      await second.returnTo(centre);
      expect(rows(centre)).toEqual(["ann write", "bob write"]);
      expect(second.leftOut).toEqual([]);
    },
  );

  test("CT24, RG04: a node that is first rebuilt from another region still knows which regional rows are new", async () => {
    const { centre, first, second } = apart([regional]);
    const far = new FileNode([regional], { region: "far" });
    const farther = new FileNode([regional], { region: "far" });
    centre.write(dropOld);
    for (const node of [centre, far]) node.collect();
    // Another region's row of the same key proves nothing.
    farther.write("INSERT INTO grants VALUES ('old', 'far')");
    far.pull(farther);
    first.write(
      "INSERT INTO grants VALUES ('ann', 'read')",
      set("old", "write"),
      set("kept", "write"),
    );
    second.pull(first);
    second.write("INSERT INTO grants VALUES ('bob', 'read')");
    second.store.checkpoint();
    await second.rebuildFrom(far);
    await second.returnTo(centre);
    expect(rows(centre)).toEqual(["ann read", "bob read"]);
    expect(second.leftOut).toEqual([]);
  });

  test("CT24: a second rebuild brings in what the first could not deliver", async () => {
    const { centre, first, second } = apart();
    centre.write(dropOld);
    centre.collect();
    first.write(insert, set("old", "write"), set("kept", "write"));
    second.pull(first);
    await first.rebuildFrom(centre);
    centre.write("DELETE FROM grants");
    centre.collect();
    await first.returnTo(centre);
    expect(centre.ask("SELECT who FROM grants ORDER BY 1")).toEqual([["ann"], ["bob"]]);
    first.write("DELETE FROM grants");
    first.collect();
    await second.rebuildFrom(first);
    expect([rows(second), first.leftOut, second.leftOut]).toEqual([[], [], []]);
  });

  test("CT24: a second rebuild brings back no row that a neighbour has delivered meanwhile", async () => {
    const { centre, first, second } = apart();
    centre.collect();
    first.write(insert);
    second.pull(first);
    await first.rebuildFrom(centre);
    await second.returnTo(centre);
    centre.write("DELETE FROM grants");
    centre.collect();
    await first.returnTo(centre);
    expect(rows(centre)).toEqual([]);
  });

  test("CT24: increments count, and a delete spares a row that was inserted since", async () => {
    const { centre, first } = apart([
      grants.replace(")", ", n INTEGER COUNTER NOT NULL DEFAULT 0)"),
    ]);
    const add = (n: number): string => `UPDATE grants SET n = n + ${n} WHERE who = 'kept'`;
    first.write(add(100));
    centre.pull(first);
    first.write(add(1), add(2), add(4), dropOld);
    first.store.checkpoint();
    centre.write(dropOld);
    centre.collect();
    centre.write("INSERT INTO grants VALUES ('old', 'again', 0)");
    await first.returnTo(centre);
    expect(rows(centre)).toEqual(["old again"]);
    expect(centre.ask("SELECT n FROM grants WHERE who = 'kept'")).toEqual([[107]]);
    expect(first.leftOut).toEqual([]);
  });

  test("CT13: writes to a column and a table that were dropped meanwhile are listed under their names", async () => {
    const notes = "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)";
    const { centre, first } = apart([grants.replace(")", ", why TEXT)"), notes]);
    centre.alter([grants]);
    centre.collect();
    first.write(
      "INSERT INTO grants VALUES ('ann', 'read', 'asked')",
      "INSERT INTO notes VALUES (1, 'x')",
    );
    await first.returnTo(centre);
    expect(rows(centre)).toEqual(["ann read", "old read"]);
    expect(first.leftOut).toEqual([
      '{"who":"ann"} write {"why":"asked"} schema changed',
      '{"id":1} write {"text":"x"} schema changed',
    ]);
  });

  test("CT24: where both sides have purged, rows whose versions have lost their content are not lost", async () => {
    const { centre, first, second } = apart();
    const many = (name: string): string =>
      `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 20)
     INSERT INTO grants SELECT '${name}' || i, hex(randomblob(1000)) FROM s`;
    const count = (name: string) =>
      centre.ask(`SELECT count(*) FROM grants WHERE who GLOB '${name}*'`);
    second.write("INSERT INTO grants VALUES ('seen', '')");
    centre.pull(second);
    centre.collect(20);
    first.write(many("first"));
    second.write(many("second"));
    first.pull(second);
    first.collect(10);
    expect(first.store.serve([{ actor: first.store.actor, from: 1, to: 1 }], 1).chunks).toEqual([]);
    await first.returnTo(centre);
    expect([count("first"), count("second"), first.leftOut]).toEqual([[[20]], [[20]], []]);
  });
});
