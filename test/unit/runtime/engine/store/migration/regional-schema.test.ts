/** Changes of the cluster's schema, where each region has rows of its own. */
import { afterEach, describe, expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import {
  activeChanges,
  nameOfStep,
  stepsIn,
} from "../../../../../../core/schema/schema-history.ts";
import type { Chunk } from "../../../../../../core/node/store.ts";
import type { SchemaSource } from "../../../../../../core/schema/schema-source.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import { ask, sql, t0 } from "../stores.ts";

const near =
  "CREATE TABLE near /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY, other TEXT, n INTEGER)";
const kv = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY)";
const destructive = { destructive: true };

describe("the schema and regions", () => {
  let nodes: NodeStore[] = [];
  afterEach(() => {
    for (const { sqlite } of nodes) sqlite.close();
    nodes = [];
  });

  /** What each writes reaches the others, as far as it concerns them. */
  const send = (from: NodeStore, versions: readonly { chunks: readonly Chunk[] }[]): void => {
    const chunks = versions.flatMap((version) => version.chunks);
    const { region, regionalActor } = from.sqlite;
    for (const { sqlite } of nodes) {
      const told = chunks.filter(({ actor }) => {
        return sqlite.region === region || actor !== regionalActor;
      });
      if (sqlite !== from.sqlite) sqlite.receive(t0, told, []);
    }
  };
  const files = (...schema: string[]): SchemaSource[] => [
    { name: "s.sql", text: schema.join("; ") },
  ];
  const change = (node: NodeStore, ...schema: string[]): void =>
    send(node, node.changeSchema(files(...schema), destructive).versions);
  const write = (node: NodeStore, statement: string): void =>
    send(node, [{ chunks: sql(node.sqlite, statement) }]);
  const undo = (node: NodeStore): readonly string[] => {
    const { news, versions } = node.undoSchema(destructive);
    send(node, versions);
    return news;
  };
  const rowsOf = (node: NodeStore): unknown =>
    ask(node.sqlite, "SELECT k, other, n FROM near ORDER BY k");

  /** One node in Amsterdam, and two in Washington. */
  const three = (): [ams: NodeStore, iad: NodeStore, iad2: NodeStore] => {
    nodes = ["a", "b", "c"].map((letter) => {
      const actor = actorId(letter.repeat(32));
      const region = letter === "a" ? "ams" : "iad";
      return new NodeStore({ path: ":memory:", actor, schema: [], region }, () => {});
    });
    const [ams, iad, iad2] = nodes as [NodeStore, NodeStore, NodeStore];
    change(ams, near, kv);
    write(ams, "INSERT INTO near VALUES ('a', 'x', 1)");
    write(iad, "INSERT INTO near VALUES ('b', 'y', 2), ('c', 'y', 3)");
    return [ams, iad, iad2];
  };
  const inIad = [
    ["b", "y", 2],
    ["c", "y", 3],
  ];

  test("RG06: a regional table keeps its key and merge policies, since no node could refill it for all regions", () => {
    const [ams, iad] = three();
    const others = [
      near.replace(
        "k TEXT NOT NULL PRIMARY KEY, other TEXT",
        "k TEXT, other TEXT PRIMARY KEY NOT NULL",
      ),
      near.replace("n INTEGER", "n INTEGER MAX"),
    ];
    for (const other of others) {
      const why = /^s\.sql:1: table near: .* copy the rows in each region$/;
      expect(() => ams.planSchema(files(other, kv))).toThrow(why);
      expect(() => ams.changeSchema(files(other, kv), destructive)).toThrow(why);
    }
    expect([rowsOf(ams), rowsOf(iad)]).toEqual([[["a", "x", 1]], inIad]);
  });

  test("RG12: all nodes report the same drops of regional columns and tables, and no others", () => {
    const [ams, iad] = three();
    const narrow = near.replace(", other TEXT", "");
    const counts = [[near], [narrow], []].map((schema) => {
      change(ams, ...schema, "CREATE TABLE stays (k TEXT NOT NULL PRIMARY KEY)");
      const { regionalDrops } = ams.schema();
      expect(iad.schema().regionalDrops).toEqual(regionalDrops);
      return regionalDrops?.length;
    });
    expect(counts).toEqual([0, 1, 2]);
  });

  test("RG06: a dropped regional table is restored with its rows in each region that runs the undo", () => {
    const [ams, iad, iad2] = three();
    expect(ams.planSchema(files(kv)).loses).toEqual([
      "table near: 1 row, and those of other regions",
    ]);
    change(ams, kv);
    expect(undo(ams).at(-1)).toBe(
      "near: the rows of this region are restored; run patina schema undo once in each other region",
    );
    for (const { sqlite } of nodes) sqlite.schemaChanges.undoing.discardOldUndo(Date.now());
    expect([rowsOf(ams), rowsOf(iad)]).toEqual([[["a", "x", 1]], []]);
    // What is written there meanwhile stays.
    write(iad2, "INSERT INTO near VALUES ('c', 'new', 4)");
    expect(undo(iad)).toEqual(["near: the rows of this region are restored"]);
    const now = [inIad[0], ["c", "new", 4]];
    expect([rowsOf(ams), rowsOf(iad), rowsOf(iad2)]).toEqual([[["a", "x", 1]], now, now]);
    // Nothing is missing in either region any more, and nobody has asked for the change before.
    const refused = /is already undone, also in this region; the latest .* --change (\w{8}\/\d+)$/;
    for (const node of [ams, iad, iad2]) expect(() => undo(node)).toThrow(refused);
    expect([rowsOf(ams), rowsOf(iad2)]).toEqual([[["a", "x", 1]], now]);
    const other = { destructive: true, change: "00000000/1" };
    expect(() => ams.undoSchema(other)).toThrow(/^that change is not the next one to undo; /);
    const next = { ...other, change: `${"a".repeat(8)}/1` };
    expect(iad.undoSchema(next).news.join()).toMatch(/^dropped: /);
    for (const { sqlite } of nodes) expect([sqlite.check(), sqlite.cluster.left]).toEqual([[], []]);
  });

  test("RG06: a region that was away during a change and its undo keeps its saved rows", () => {
    const [ams, iad, iad2] = three();
    const away = nodes;
    nodes = [ams];
    const versions = [
      ...ams.changeSchema(files(kv), destructive).versions,
      ...ams.undoSchema(destructive).versions,
    ];
    nodes = away;
    send(ams, versions);
    expect([rowsOf(ams), rowsOf(iad)]).toEqual([[["a", "x", 1]], []]);
    undo(iad);
    expect([rowsOf(ams), rowsOf(iad), rowsOf(iad2)]).toEqual([[["a", "x", 1]], inIad, inIad]);
  });

  test("RG06: so does a column", () => {
    const [ams, iad, iad2] = three();
    change(ams, near.replace(", n INTEGER", ""), kv);
    undo(ams);
    undo(iad2);
    expect([rowsOf(ams), rowsOf(iad), rowsOf(iad2)]).toEqual([[["a", "x", 1]], inIad, inIad]);
  });

  test("RG06: a node that has moved brings back no rows of its former region", () => {
    const [ams, iad, iad2] = three();
    change(ams, kv);
    ams.sqlite.renew(actorId("d".repeat(32)));
    ams.sqlite.enterRegion("iad");
    expect([ams.sqlite.region, ams.sqlite.holdings().length]).toEqual(["iad", 1]);
    expect(() => undo(ams)).toThrow("may lack rows of table near");
    send(ams, ams.undoSchema({ incomplete: true }).versions);
    expect([rowsOf(ams), rowsOf(iad)]).toEqual([[], []]);
    undo(iad);
    expect([rowsOf(ams), rowsOf(iad), rowsOf(iad2)]).toEqual([inIad, inIad, inIad]);
  });

  test("RG06: a node without undo data for its region, as after a reseed, names the backup", () => {
    const [ams] = three();
    change(ams, kv);
    undo(ams);
    ams.sqlite.renew(actorId("d".repeat(32)));
    ams.sqlite.enterRegion("iad");
    expect(() => undo(ams)).toThrow(/a reseed restores undo data .* a backup of this region/);
  });

  test.each(["one by one", "together"])(
    "RG06: one undo restores a region after several elsewhere, whose changes arrived %s",
    (how) => {
      const [ams, iad, iad2] = three();
      const all = nodes;
      if (how === "together") nodes = [ams];
      const narrow = near.replace(", n INTEGER", "");
      change(ams, narrow, kv);
      change(ams, narrow.replace("near", "close /* patina: was near */"), kv);
      change(ams, kv);
      nodes = all;
      const sendAll = (): void => {
        const [own] = ams.sqlite.holdings().filter(({ actor }) => actor === ams.sqlite.actor);
        const wants = [{ actor: ams.sqlite.actor, from: 1, to: own?.head ?? 0 }];
        send(ams, [ams.sqlite.serve(wants, Number.MAX_SAFE_INTEGER)]);
      };
      sendAll();
      for (let i = 0; i < 3; i++) {
        const last = activeChanges(stepsIn(ams.sqlite.cluster.rows()))[0]?.id ?? "";
        send(ams, ams.undoSchema({ ...destructive, change: nameOfStep(last) }).versions);
      }
      for (const { sqlite } of nodes) sqlite.schemaChanges.undoing.discardOldUndo(Date.now());
      undo(iad2);
      expect([rowsOf(ams), rowsOf(iad), rowsOf(iad2)]).toEqual([[["a", "x", 1]], inIad, inIad]);
    },
  );

  test.each(["before", "after"])(
    "SC17: a node that gets markers for its region's rows %s the change names their writer",
    (when) => {
      const [ams, iad, iad2] = three();
      const all = nodes;
      nodes = [ams, iad];
      write(iad, "INSERT INTO near VALUES ('d', 'z', 4)");
      const { versions } = ams.changeSchema(files(kv), destructive);
      send(ams, versions);
      nodes = all;
      const markers = [{ actor: iad.sqlite.regionalActor, from: 2, to: 2 }];
      if (when === "before") iad2.sqlite.receive(t0, [], markers);
      send(ams, versions);
      if (when === "after") iad2.sqlite.receive(t0, [], markers);
      undo(ams);
      expect(() => undo(iad2)).toThrow(`undo on the node with id ${"b".repeat(20)};`);
      undo(iad);
      expect(rowsOf(iad2)).toEqual([...inIad, ["d", "z", 4]]);
    },
  );

  test("SC20: a plan says that it has not counted the rows of other regions", () => {
    const [ams] = three();
    const unique = files(near, kv, "CREATE UNIQUE INDEX one ON near (other)");
    expect(ams.planSchema(unique).notes).toEqual([
      "table near: the rows of other regions are not counted; make a plan in each",
    ]);
    expect(ams.planSchema(files(near, `${kv} STRICT`)).notes).toEqual([]);
  });
});
