/** What the writer process tells the node of its schema. */
import { afterEach, describe, expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";

describe("the schema that a node reports", () => {
  let store: NodeStore | null = null;
  afterEach(() => store?.sqlite.close());

  test("BK30: a default past 2^53 is one like any other", () => {
    const schema = [
      "CREATE TABLE t (k INTEGER PRIMARY KEY, n INTEGER DEFAULT 9007199254740993, b BLOB DEFAULT x'00')",
    ];
    store = new NodeStore({ path: ":memory:", actor: actorId("a".repeat(32)), schema }, () => {});
    expect(store.schema()).toMatchObject({
      tables: ["t"],
      hash: expect.stringMatching(/^[0-9a-f]{16}$/),
    });
  });

  test("BK30: the hash of a schema is that of a released program, so that a mixed cluster compares rows", () => {
    const schema = [
      `CREATE TABLE item (k TEXT NOT NULL PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0, top REAL MAX,
  at TEXT DEFAULT 'x' CHECK (at <> ''), price NUMERIC UNIQUE, up AS (upper(at)), body BLOB DEFAULT x'00ff') WITHOUT ROWID;
CREATE TABLE part (k INTEGER PRIMARY KEY, item TEXT REFERENCES item ON DELETE CASCADE, big INTEGER DEFAULT 12) STRICT;
CREATE TABLE seen /* patina: local */ (k);`,
    ];
    store = new NodeStore({ path: ":memory:", actor: actorId("a".repeat(32)), schema }, () => {});
    expect(store.schema().hash).toBe("a71f762e68b1436c");
  });
});
