/** Stores of the last release beside today's: they must merge each other's versions to the same state. */
import { rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { actorId } from "../../core/base/ids.ts";
import { carryOver } from "../../core/rejoin/carry-over.ts";
import { namedColumnsMark } from "../../core/schema/schema-text.ts";
import type { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { suiteFolder } from "../support/folders.ts";
import { withUnnamedInserts } from "../support/unnamed-inserts.ts";
import { fullState, rows, sql, storeMaker, sync, t0 } from "../unit/runtime/engine/store/stores.ts";
import { lastRelease, type Release, unpackRelease } from "../../bench/common/releases.ts";

const open = storeMaker();
const folder = suiteFolder();
const load = createRequire(import.meta.url);

function openReleased(
  dir: string | null,
  schema: readonly string[] = [],
  path = ":memory:",
): SqliteStore {
  const released = load(`${dir}/runtime/engine/store/sqlite-store.ts`) as {
    SqliteStore: typeof SqliteStore;
  };
  const store = new released.SqliteStore({
    path,
    actor: actorId("c".repeat(32)),
    schema,
  });
  onTestFinished(() => store.close());
  return store;
}

function syncAll(...stores: SqliteStore[]): void {
  for (const from of stores) for (const to of stores) if (from !== to) sync(from, to);
}

/** The release's sources, until the tests of the present group have ended. */
function sourcesOf(release: Release): string | null {
  const dir = unpackRelease(release);
  afterAll(() => {
    if (dir !== null) rmSync(dir, { recursive: true });
  });
  return dir;
}

describe("the last release", () => {
  const dir = sourcesOf(lastRelease);

  test.skipIf(dir === null)("CT49: a census that lists a row without a name deletes none", () => {
    const schema = ["CREATE TABLE t (k TEXT NOT NULL PRIMARY KEY)"];
    const [away, snapshot, old] = [open("a", schema), open("b", schema), openReleased(dir, schema)];
    withUnnamedInserts(() => away.commit(t0, [["insert", "t", { k: "old" }]]));
    snapshot.keepCollection({ era: 2, stable: [], members: [], free: true, agreed: null });
    expect(carryOver(away, snapshot, t0 + 1).versions).toHaveLength(1);
    sync(snapshot, old);
    expect([old.waitingVersions(), old.holdings()]).toEqual([[], snapshot.holdings()]);
    expect([...old.rows("t")]).toEqual([["old"]]);
  });

  test.skipIf(dir === null)(
    "CR28: a released node merges counting upserts and whole rows alike",
    () => {
      const [a, b, old] = [open("a", []), open("b", []), openReleased(dir)];
      const text = `CREATE TABLE t /* patina: whole rows */ (
    k TEXT, j INT, n INTEGER COUNTER NOT NULL DEFAULT 0, x, y, PRIMARY KEY (k, j))`;
      a.changeSchema(t0, [{ name: "s.sql", text }]);
      syncAll(a, b, old);
      const count =
        "INSERT INTO t (k, j, n) VALUES ('k', 1, 1), ('k', 2, 11) ON CONFLICT DO UPDATE SET n = n + 1";
      for (const store of [a, b]) sql(store, count);
      syncAll(a, b, old);
      sql(old, "UPDATE t SET x = 'earlier', n = n + 1");
      sql(a, "UPDATE t SET y = 'later'");
      syncAll(a, b, old);
      expect(rows(old, "t")).toEqual([
        ["k", 1, 3, null, "later"],
        ["k", 2, 13, null, "later"],
      ]);
      expect(fullState(old)).toEqual(fullState(a));
      expect(old.check()).toEqual([]);
    },
  );

  test.skipIf(dir === null)(
    "SC26: a released node accepts a table whose INSERTs name columns",
    () => {
      const [a, old] = [open("a", []), openReleased(dir)];
      const text = `CREATE TABLE t ${namedColumnsMark} (k TEXT PRIMARY KEY, v) WITHOUT ROWID`;
      a.changeSchema(t0, [{ name: "s.sql", text }]);
      syncAll(a, old);
      sql(old, "INSERT INTO t (k, v) VALUES ('k', 1)");
      syncAll(a, old);
      expect([rows(a, "t"), fullState(old)]).toEqual([[["k", 1]], fullState(a)]);
      expect(() => sql(a, "INSERT INTO t VALUES ('l', 2)")).toThrow("must name its columns");
    },
  );

  test.skipIf(dir === null)(
    "a released node accepts sequences, and merges their keys and floors",
    () => {
      const [a, b, old] = [open("a", []), open("b", []), openReleased(dir)];
      const text = `CREATE VIEW s /* patina: sequence */ AS SELECT 7 AS start;
    CREATE TABLE t (id SERIAL PRIMARY KEY, n INT4 ALWAYS IDENTITY CONSTRAINT s NOT NULL)`;
      a.changeSchema(t0, [{ name: "s.sql", text }]);
      sql(a, "INSERT INTO t DEFAULT VALUES", "SELECT setval('t_id_seq', 40), setval('s', 50)");
      sync(a, old);
      sync(old, b);
      sql(b, "INSERT INTO t DEFAULT VALUES");
      syncAll(b, a, old);
      expect(rows(old, "t").flat()).toEqual([1, 7, 41, 51]);
      expect(fullState(old)).toEqual(fullState(a));
      expect(old.cluster.left).toEqual([]);
    },
  );

  test.skipIf(dir === null)("SC21: a released node has the same rows after a new default", () => {
    const [a, old] = [open("a", []), openReleased(dir)];
    for (const [i, more] of ["", ", w INT", ", w INT DEFAULT 1", ", w INT DEFAULT 2"].entries()) {
      const text = `CREATE TABLE t (k INT PRIMARY KEY, v${more})`;
      a.changeSchema(t0 + i, [{ name: "s.sql", text }], { mayDrop: () => true });
      sync(a, old);
      sql(old, `INSERT INTO t (k) VALUES (${i})`);
      sync(old, a);
    }
    for (const store of [a, old])
      expect(rows(store, "t").map((row) => row[2])).toEqual([null, null, 1, 2]);
  });

  test.skipIf(dir === null)(
    "CR40: a released node merges repeated values, and takes a table that skips them",
    () => {
      const [a, old] = [open("a", []), openReleased(dir)];
      const text = `CREATE TABLE t (k INT PRIMARY KEY, v);
        CREATE TABLE own /* patina: skip unchanged */ (k INT PRIMARY KEY, v ANY) STRICT`;
      a.changeSchema(t0, [{ name: "s.sql", text }]);
      sql(a, "INSERT INTO t VALUES (1, 'off')", "INSERT INTO own VALUES (1, 'a')");
      syncAll(a, old);
      sql(old, "UPDATE t SET v = 'on'", "UPDATE own SET v = 'b'");
      sql(a, "UPDATE t SET v = 'off'", "UPDATE own SET v = 'a'");
      syncAll(a, old);
      expect([rows(old, "t"), rows(old, "own")]).toEqual([[[1, "off"]], [[1, "b"]]]);
      expect([fullState(old), old.check(), old.cluster.left]).toEqual([fullState(a), [], []]);
    },
  );

  test.skipIf(dir === null)("CR30: a released node merges resets, and counts beside them", () => {
    const [a, b, old] = [open("a", []), open("b", []), openReleased(dir)];
    const text = "CREATE TABLE t (k INT PRIMARY KEY, n INTEGER COUNTER NOT NULL DEFAULT 0)";
    a.changeSchema(t0, [{ name: "s.sql", text }]);
    sql(a, "INSERT INTO t VALUES (1, 5)", "UPDATE t SET n = n + 15");
    syncAll(a, b, old);
    for (const store of [a, b])
      sql(store, "UPDATE t SET n = counter_reset(0)", "UPDATE t SET n = n + 1");
    sql(old, "UPDATE t SET n = n + 100");
    syncAll(a, b, old);
    expect(rows(old, "t")).toEqual([[1, 102]]);
    expect([fullState(old), old.check()]).toEqual([fullState(a), []]);
  });
});

describe.each(["316f28c5", lastRelease] as const)("files of %s", (release) => {
  const dir = sourcesOf(release);

  test.skipIf(dir === null)(
    "OR01: a write that waits in a released file is applied after the upgrade",
    () => {
      const schema = ["CREATE TABLE t (k INT PRIMARY KEY)"];
      const path = join(folder, `${release}.db`);
      const writer = open("a", schema);
      const earlier = sql(writer, "INSERT INTO t VALUES (1)");
      const later = sql(writer, "INSERT INTO t VALUES (2)");
      const old = openReleased(dir, schema, path);
      old.gate.receive(old, t0, { chunks: later, overwritten: [] });
      old.close();

      const upgraded = open("c", schema, { path });
      expect(rows(upgraded, "t")).toEqual([]);
      upgraded.gate.receive(upgraded, t0, { chunks: earlier, overwritten: [] });
      expect(rows(upgraded, "t")).toEqual([[1], [2]]);
    },
  );
});
