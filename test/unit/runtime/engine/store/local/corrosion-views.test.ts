/** How far a node is, as clients of Corrosion read it: what the store says that it holds, whatever is flushed. */
import fc from "fast-check";
import { expect, test } from "vitest";
import type { Chunk } from "../../../../../../core/node/store.ts";
import { openReader } from "../../../../../../runtime/engine/store/local/reader.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { storeFiles } from "../files.ts";
import { sql, storeMaker, t0 } from "../stores.ts";

const schema = ["CREATE TABLE t (k INTEGER PRIMARY KEY NOT NULL, v TEXT)"];
const files = storeFiles(schema);
const others = storeMaker();

/** Versions of one row, and now and then one of several chunks. */
function written(store: SqliteStore, count: number): readonly Chunk[] {
  const large =
    "INSERT INTO t (v) SELECT hex(randomblob(9000)) FROM json_each('[1,2,3,4,5,6,7,8,9]')";
  return Array.from({ length: count }, (_, i) =>
    sql(store, i % 5 === 3 ? large : `INSERT INTO t (v) VALUES (${i})`),
  ).flat();
}

function told(path: string): unknown {
  const db = openReader(path);
  try {
    const rows = (text: string) => db.prepare(text).raw().all() as [Buffer, ...number[]][];
    const hex = ([actor, ...numbers]: [Buffer, ...number[]]) => [actor.toString("hex"), ...numbers];
    return {
      versions: rows("SELECT site_id, db_version FROM crsql_db_versions ORDER BY 1").map(hex),
      gaps: rows("SELECT actor_id, start, end FROM __corro_bookkeeping_gaps ORDER BY 1, 2").map(
        hex,
      ),
    };
  } finally {
    db.close();
  }
}

function held(store: SqliteStore): unknown {
  const versions: unknown[] = [];
  const gaps: unknown[] = [];
  for (const { actor, head, gaps: missing, partial } of store.holdings()) {
    const isWhole = (version: number): boolean =>
      !missing.some(([from, to]) => version >= from && version <= to) &&
      !partial.some((part) => part.version === version);
    const last = Array.from({ length: head }, (_, i) => head - i).find(isWhole) ?? 0;
    if (last > 0) versions.push([actor, last]);
    for (let from = 1; from <= head; from++) {
      if (isWhole(from)) continue;
      let to = from;
      while (to < head && !isWhole(to + 1)) to++;
      gaps.push([actor, from, to]);
      from = to;
    }
  }
  return { versions, gaps };
}

test("BK22: Corrosion clients read each actor's last version and gaps, after any deliveries", () => {
  const actors = ["b", "c"].map((letter) => written(others(letter, schema), 12));
  expect(actors.some((chunks) => chunks.some(({ count }) => count > 1))).toBe(true);
  const chunks = actors.flat();
  const step = fc.oneof(
    { weight: 6, arbitrary: fc.nat(chunks.length - 1) },
    fc.constantFrom("write" as const, "flush" as const, "restart" as const),
  );
  let runs = 0;
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const path = files.path(`${runs++}.db`);
      let store = files.open("a", { path });
      for (const next of steps) {
        if (typeof next === "number") store.receive(t0, [chunks[next] as Chunk], []);
        else if (next === "write") sql(store, "INSERT INTO t (v) VALUES ('own')");
        else if (next === "flush") store.checkpoint();
        else {
          store.close();
          store = files.open("a", { path });
        }
        expect(told(path)).toEqual(held(store));
      }
      store.close();
    }),
    { numRuns: 30 },
  );
});

test("a table of the schema with such a name is read, not the view", () => {
  const own = "CREATE TABLE crsql_db_versions (site_id TEXT PRIMARY KEY NOT NULL, db_version)";
  const store = files.open("a", { schema: [own] });
  sql(store, "INSERT INTO crsql_db_versions VALUES ('mine', 1)");
  const db = openReader(files.path("state.db"));
  expect(db.prepare("SELECT * FROM crsql_db_versions").raw().all()).toEqual([["mine", 1]]);
  expect(db.prepare("SELECT count(*) FROM __corro_bookkeeping_gaps").pluck().get()).toBe(0);
  db.close();
});
