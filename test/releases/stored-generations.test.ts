/** Release 0.6.0 was the first to store named generations, censuses and several open votes. Today's code must read them. */
import { rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { unpackRelease } from "../../bench/common/releases.ts";
import { address } from "../../core/base/ids.ts";
import { Ranges } from "../../core/sequence/ranges.ts";
import { encodeCensus } from "../../core/wire/census.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { alice, carol, dora, timestamp } from "../contract/actors.ts";
import { suiteFolder } from "../support/folders.ts";
import { skipFor } from "../support/needs.ts";
import { fullState, rows, sql, storeMaker, sync, t0 } from "../unit/runtime/engine/store/stores.ts";

const dir = unpackRelease("7c2d22fa");
const folder = suiteFolder();
const open = storeMaker();
const schema = ["CREATE TABLE t (k INT PRIMARY KEY, v TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0)"];

afterAll(() => {
  if (dir !== null) rmSync(dir, { recursive: true });
});

/** The release's own copy of something that today's code exports from the same file. */
function released<Export extends { name: string }>(today: Export, file: string): Export {
  const exports = createRequire(import.meta.url)(`${dir}/${file}`) as Record<string, Export>;
  return exports[today.name] as Export;
}

/** Lets the release write a file, and opens it with today's store. */
function upgraded(name: string, write: (old: SqliteStore) => void): SqliteStore {
  const path = join(folder, name);
  const OldStore = released(SqliteStore, "runtime/engine/store/sqlite-store.ts");
  const old = new OldStore({ path, actor: dora, schema });
  try {
    (old as SqliteStore & { nameLives(isAllowed: boolean): void }).nameLives(true);
    write(old);
  } finally {
    old.close();
  }
  return open("d", schema, { path });
}

describe("data of 0.6.0", skipFor(dir === null ? "needs the commit 7c2d22fa" : null), () => {
  test("CR36: the generations of a row stay apart, so that a late delete ends only one", () => {
    const peer = open("a", schema);
    sql(peer, "INSERT INTO t VALUES (1, 'theirs', 0), (2, 'deleted', 0)", "UPDATE t SET n = n + 1");
    const store = upgraded("lives.db", (old) => {
      sql(old, "INSERT INTO t VALUES (1, 'own', 10)");
      sync(peer, old);
      sql(old, "DELETE FROM t WHERE k = 2");
    });
    expect(rows(store, "t")).toEqual([[1, "own", 11]]);

    sql(peer, "DELETE FROM t WHERE k = 1");
    sync(peer, store);
    sync(store, peer);
    expect(rows(store, "t")).toEqual([[1, "own", 10]]);
    expect([fullState(store), store.check()]).toEqual([fullState(peer), []]);
  });

  test("CT25: a census still ends the generations that it does not list", () => {
    const peer = open("a", schema);
    sql(peer, "INSERT INTO t (k) VALUES (1), (2)");
    const store = upgraded("census.db", (old) => {
      const encode = released(encodeCensus, "core/wire/census.ts");
      const versions = [{ actor: alice, from: 1, to: 1 }];
      const survivors = [{ table: "t", key: [2], inserter: alice, causalLength: 1, cells: [] }];
      const chunks = encode({ versions, survivors }, 1024).map((payload, index, all) => ({
        actor: carol,
        version: 1,
        index,
        count: all.length,
        hlc: timestamp(50),
        payload,
      }));
      old.receive(t0, chunks, []);
    });
    sync(peer, store);
    expect(rows(store, "t")).toEqual([[2, null, 0]]);
  });

  test("SQ14: a voter keeps all its open votes, with their terms", () => {
    const votes = ["a", "b"].map((leader, i) => ({
      id: i,
      hash: i,
      voters: [address(leader)],
      absent: [],
      term: i + 1,
    }));
    const OldRanges = released(Ranges, "core/sequence/ranges.ts");
    const old = new OldRanges(dora);
    old.openVotes = votes;
    expect(new Ranges(dora, JSON.parse(JSON.stringify(old.toSave()))).openVotes).toEqual(votes);
  });
});
