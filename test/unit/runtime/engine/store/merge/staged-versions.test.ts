/** What only the SQLite store does with staged versions: one transaction for many, and the list of those given up. */
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test, vi } from "vitest";
import { carryOver } from "../../../../../../core/rejoin/carry-over.ts";
import { VoidVersions } from "../../../../../../core/revoke/void-versions.ts";
import { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { alice, bob, carol, deliver, dora, rows, t0 } from "../../../../../contract/actors.ts";
import { testFolder } from "../../../../../support/folders.ts";
import { ask, sql } from "../stores.ts";

const schema = [
  "CREATE TABLE kv (k TEXT PRIMARY KEY, v TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0)",
];

function open(actor: typeof alice, path = ":memory:") {
  const store = new SqliteStore({ path, actor, schema, thresholds: { stageBatchBytes: 1 } });
  onTestFinished(() => store.abandon());
  return store;
}

/** A store that has all of Bob's versions staged, except the first, which is overwritten. */
function behindMarker(path: string) {
  const actor = open(bob);
  sql(actor, "INSERT INTO kv VALUES ('gone', '', 0)");
  const later = Array.from({ length: 30 }, (_, i) =>
    sql(actor, `INSERT INTO kv VALUES (${i}, hex(randomblob(2000)), 0)`),
  );
  const store = open(alice, path);
  deliver(store, [...later.flat(), ...sql(actor, "DELETE FROM kv WHERE k = 'gone'")]);
  const all = [{ actor: bob, from: 1, to: 32 }];
  return { actor, store, release: { overwritten: all, vouched: all } };
}

test("OR04: staged versions survive a crash, and a program that reads the file sees them appear at once", () => {
  const path = join(testFolder(), "a.db");
  const { actor, store: before, release } = behindMarker(path);
  before.abandon();
  const store = open(alice, path);
  const reader = new Database(path, { readonly: true });
  onTestFinished(() => void reader.close());
  const seen: unknown[] = [];
  store.onChanges(() => void seen.push(reader.prepare("SELECT count(*) FROM kv").pluck().get()));
  deliver(store, [], release);
  expect(seen).toEqual([30]);
  expect(store.summary()).toEqual(actor.summary());
  expect([store.check(), ask(store, "SELECT * FROM patina_stage")]).toEqual([[], []]);
});

test("OR04: if the disk fills at any point of their transaction, no staged version shows and none is lost", () => {
  const { actor, store, release } = behindMarker(join(testFolder(), "a.db"));
  const { db } = store.engine;
  let failures = 0;
  for (let pages = db.pragma("page_count", { simple: true }) as number; ; pages += 5) {
    db.pragma(`max_page_count = ${pages}`);
    try {
      deliver(store, [], release);
      break;
    } catch (error) {
      expect(error).toMatchObject({ code: "SQLITE_FULL" });
      expect([rows(store), store.holdings()]).toEqual([[], []]);
      failures++;
    }
  }
  expect(failures).toBeGreaterThan(3);
  expect([store.summary(), store.check()]).toEqual([actor.summary(), []]);
});

test("the versions of several actors leave the stage in one transaction", () => {
  const store = open(alice);
  const actors = [bob, carol, dora].map((actor) => open(actor));
  const firsts = actors.flatMap((one, i) => sql(one, `INSERT INTO kv VALUES (${i}, '', 0)`));
  const seconds = actors.flatMap((one) => sql(one, "UPDATE kv SET v = 'changed'"));
  deliver(store, seconds);
  const transactions = vi.spyOn(store.engine, "inTransaction");
  deliver(store, firsts);
  expect(transactions).toHaveBeenCalledOnce();
  expect([rows(store).length, ask(store, "SELECT * FROM patina_stage")]).toEqual([3, []]);
});

test("OR06: abandoned writes are listed once with their values, until they are applied after all", () => {
  const actor = open(bob);
  const store = open(alice);
  const lost = sql(actor, "INSERT INTO kv VALUES ('a', 'draft', 1)");
  const later = [
    "UPDATE kv SET v = 'final', n = n + 2",
    "INSERT INTO kv VALUES ('b', 'new', 5)",
    "DELETE FROM kv WHERE k = 'a'",
  ].flatMap((statement) => sql(actor, statement));
  deliver(store, later, { abandoned: [bob] });
  deliver(store, later, { abandoned: [bob] });
  store.unlistApplied();
  const list = () => ask(store, 'SELECT key, action, "values", row FROM patina_left_out');
  expect(list()).toEqual([
    ['{"k":"a"}', "write", '{"v":"final"}', null],
    ['{"k":"a"}', "add", '{"n":2}', null],
    ['{"k":"b"}', "write", '{"v":"new","n":5}', '{"k":"b","v":"new","n":5}'],
    ['{"k":"a"}', "delete", "{}", null],
  ]);
  deliver(store, [...lost, ...later]);
  store.unlistApplied();
  expect([list(), rows(store)]).toEqual([[], [["b", "new", 5]]]);
});

test("RV05, OR02: a rebuild lists an update of a row whose insert is void, and keeps the writes around it", () => {
  const tainted = open(bob);
  const snapshot = open(alice);
  deliver(tainted, sql(open(carol), "INSERT INTO kv VALUES ('stolen', '', 1)"));
  sql(tainted, "INSERT INTO kv VALUES ('before', '', 0)");
  sql(tainted, "UPDATE kv SET v = 'seen' WHERE k = 'stolen'");
  sql(tainted, "INSERT INTO kv VALUES ('after', '', 0)");
  const cut = { name: "c", generation: 1, atMs: t0, region: "", actors: [carol], kept: [] };
  const voided = new VoidVersions(
    [cut],
    () => undefined,
    () => "",
  );
  const { leftOut } = carryOver(tainted, snapshot, t0, undefined, voided);
  expect(rows(snapshot).map(([key]) => key)).toEqual(["after", "before"]);
  expect(leftOut).toMatchObject([{ key: new Map([["k", "stolen"]]), action: "write" }]);
  expect(snapshot.gate.staged()).toEqual([]);
});

test("OR06: a rebuild applies the snapshot's staged versions that waited for one that it carries over", () => {
  const actor = open(carol);
  const former = open(bob);
  const snapshot = open(alice);
  deliver(former, sql(actor, "INSERT INTO kv VALUES ('first', '', 0)"));
  deliver(snapshot, sql(actor, "INSERT INTO kv VALUES ('second', '', 0)"));
  carryOver(former, snapshot, t0);
  expect(rows(snapshot).map(([key]) => key)).toEqual(["first", "second"]);
  expect(snapshot.gate.staged()).toEqual([]);
});
