import { afterEach, expect, test, vi } from "vitest";
import {
  exitReason,
  failedPrefix,
  type Merging,
} from "../../../../../../runtime/engine/store/database/isolation.ts";
import { failedVersions } from "../../../../../../runtime/engine/store/merge/quarantine.ts";
import { RowBatch } from "../../../../../../runtime/engine/store/merge/row-batch.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { rebuild } from "../../../../../../runtime/engine/writer/rebuild/build-store.ts";
import { storeFiles } from "../files.ts";
import { fullState, rows, sql, storeMaker, sync, t0 } from "../stores.ts";

const schema = ["CREATE TABLE kv (k INTEGER PRIMARY KEY, v)"];
const files = storeFiles(schema);
const make = storeMaker();
const after = (interrupted: Merging | null) => ({ journal: { interrupted, merging: () => {} } });
const failed = (store: SqliteStore) =>
  failedVersions(store.engine, -1).map(({ version }) => version);
afterEach(() => void vi.restoreAllMocks());

/** Five versions of several chunks; version n writes the keys n and n + 10. */
function actor(): SqliteStore {
  const store = make("b", schema, { chunkBytes: 64 });
  for (let k = 1; k <= 5; k++)
    sql(store, `INSERT INTO kv VALUES (${k}, zeroblob(99)), (${k + 10}, zeroblob(99))`);
  return store;
}

function failOn(key: number, error = new Error("injected")): void {
  const load = Reflect.get(RowBatch.prototype, "load");
  vi.spyOn(RowBatch.prototype, "load").mockImplementation(function (this: RowBatch, keys, ...rest) {
    if (keys.some(([k]) => Number(k) === key)) throw error;
    return load.call(this, keys, ...rest);
  });
}

test("BK40: a failed version leaves no row, is served to peers, and is retried at the next start", () => {
  const [from, store, third] = [actor(), files.open("a", after(null)), make("c", schema)];
  failOn(13);
  sync(from, store);
  expect([failed(store), rows(store, "kv").length, store.check()]).toEqual([[3], 8, []]);
  vi.restoreAllMocks();
  sync(store, third);
  expect(fullState(third)).toEqual(fullState(from));
  store.close();
  expect(fullState(files.open("a", { ...after(null), retriesFailed: true }))).toEqual(
    fullState(from),
  );
});

test("BK40, OR05: a version that fails when its table arrives stops only its actor's later ones", () => {
  const other = "CREATE TABLE other (k INTEGER PRIMARY KEY)";
  const store = make("a", [other], after(null));
  const second = make("c", schema);
  sql(second, "INSERT INTO kv VALUES (20, 0)");
  sync(actor(), store);
  sync(second, store);
  failOn(2);
  store.migrate(t0, [other, ...schema]);
  // The two rows of version 1, and that of the second actor.
  expect([failed(store), rows(store, "kv").length, store.check()]).toEqual([[2], 3, []]);
});

test("BK40: a full disk and two exits quarantine nothing", () => {
  const from = actor();
  const store = make("a", schema, after({ versions: [`${from.actor}/2`], exits: 1 }));
  failOn(2, Object.assign(new Error("full"), { code: "SQLITE_FULL" }));
  expect(() => sync(from, store)).toThrow(/disk is full/);
  vi.restoreAllMocks();
  sync(from, store);
  expect(fullState(store)).toEqual(fullState(from));
});

test("BK40: a version that ended the writer is retried by another release, not by a restart", () => {
  const from = actor();
  let store = files.open("a", after({ versions: [`${from.actor}/2`], exits: 2 }));
  sync(from, store);
  store.close();
  store = files.open("a", { retriesFailed: true });
  expect(failedVersions(store.engine, -1)).toMatchObject([{ version: 2, why: exitReason }]);
  store.engine.db
    .prepare("UPDATE patina_quarantine SET why = ?")
    .run(`${failedPrefix}0.0.1: exited`);
  store.close();
  expect(fullState(files.open("a", { retriesFailed: true }))).toEqual(fullState(from));
});

test("BK40: a node can be built from a snapshot that holds a failed version", async () => {
  const [from, store, into] = [actor(), make("a", schema, after(null)), make("c", schema)];
  failOn(4);
  sync(from, store);
  store.fold();
  expect(await rebuild(store, into, () => Promise.resolve(null))).toEqual({ type: "proven" });
  expect([failed(into), fullState(into)]).toEqual([[4], fullState(store)]);
});
