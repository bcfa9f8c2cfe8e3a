/**
 * Files that the program of layout 8 left (`test/golden/stores`): a writer that had stored texts, blobs
 * and fractions in a counter and REALs without a fraction in keys, and a peer that kept the former waiting.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { storeFiles } from "../files.ts";
import { fullState, rows, sql, t0 } from "../stores.ts";

const schema = [
  `CREATE TABLE hits (page TEXT PRIMARY KEY NOT NULL, n INTEGER COUNTER NOT NULL DEFAULT 0, seen TEXT);
CREATE TABLE orders (id INTEGER PRIMARY KEY, what TEXT);
CREATE TABLE places (at BLOB NOT NULL, n NUMERIC NOT NULL, note TEXT, PRIMARY KEY (at, n)) WITHOUT ROWID;
CREATE TABLE marks (at BLOB PRIMARY KEY NOT NULL, note TEXT);`,
];

describe("odd values of an earlier version", () => {
  const files = storeFiles(schema);

  function openOld(name: "writer" | "peer", letter: string): SqliteStore {
    const old = new URL(`../../../../../golden/stores/odd-values-${name}.db.gz`, import.meta.url);
    const path = files.path(`${name}.db`);
    writeFileSync(path, gunzipSync(readFileSync(old)));
    return files.open(letter, { path });
  }

  test("CR14, BK29: become equal on their actor and on its peers, which merge what they had quarantined", () => {
    const [writer, peer] = [openOld("writer", "a"), openOld("peer", "b")];
    const counts = [1, 0, 12, 2, -2, 2n ** 63n - 1n, 7, 6];
    const least = -(2n ** 63n);
    for (const store of [writer, peer]) {
      expect(store.counts().quarantined).toBe(0);
      expect(rows(store, "hits").map(([, n]) => n)).toEqual(counts);
      expect(rows(store, "orders")).toHaveLength(counts.length);
      expect(rows(store, "marks").map(([at]) => at)).toEqual(
        [least, -1e17, 0.5, 1, 1e16, "x"].map(integral),
      );
      expect(store.check()).toEqual([]);
    }
    expect(fullState(peer)).toEqual(fullState(writer));
    const chunks = sql(
      writer,
      "UPDATE hits SET n = n + 1 WHERE n < 100",
      "DELETE FROM places",
      "DELETE FROM marks",
    );
    peer.receive(t0, chunks, []);
    expect(rows(peer, "hits").map(([, n]) => n)).toEqual([2, 1, 13, 3, -1, 2n ** 63n - 1n, 8, 7]);
    expect(fullState(peer)).toEqual(fullState(writer));
  });

  test("CR14: are searched for only once", () => {
    const writer = openOld("writer", "a");
    const state = fullState(writer);
    writer.close();
    const again = files.open("a", { path: files.path("writer.db") });
    expect(fullState(again)).toEqual(state);
    expect(again.check()).toEqual([]);
  });
});

/** As a `Value`: an INTEGER past 2^53 is a bigint. */
function integral(value: number | bigint | string): unknown {
  return typeof value === "number" && Math.abs(value) > 2 ** 53 ? BigInt(value) : value;
}
