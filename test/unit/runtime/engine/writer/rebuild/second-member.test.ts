/** A snapshot whose stable versions are stripped, and the second member that has to confirm it. */
import { createPrivateKey, createPublicKey } from "node:crypto";
import { join } from "node:path";
import Database from "better-sqlite3";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { actorId, address } from "../../../../../../core/base/ids.ts";
import type { PurgeState } from "../../../../../../core/node/purge-state.ts";
import type { Scope } from "../../../../../../core/snapshot/confirmation.ts";
import { VersionSet } from "../../../../../../core/sync/version-set.ts";
import { markOf } from "../../../../../../core/node/region.ts";
import type { RowState } from "../../../../../../core/node/store.ts";
import { decodeSlots, encodeSlots } from "../../../../../../core/wire/row-state.ts";
import { encodeCensus } from "../../../../../../core/wire/census.ts";
import { Signer } from "../../../../../../runtime/engine/security/signing.ts";
import { openStoreFile } from "../../../../../../runtime/engine/store/open-file.ts";
import { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import type { ReceivedSnapshot } from "../../../../../../runtime/engine/writer/rebuild/peer-file.ts";
import { verifySnapshot } from "../../../../../../runtime/engine/writer/rebuild/verify-snapshot.ts";
import { fullState, sync, t0 } from "../../../../../contract/actors.ts";
import { testFolder } from "../../../../../support/folders.ts";
import { clusterId, type Fleet, makeFleet, type SigningNode } from "../../security/fleet.ts";

const tables = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0)",
  "CREATE TABLE near /* patina: regional */ (id INTEGER PRIMARY KEY, v TEXT)",
];
const names = ["a", "b", "c"] as const;
type Name = (typeof names)[number];

let fleet: Fleet;
const nodes = {} as Record<Name, SigningNode>;

beforeAll(async () => {
  fleet = await makeFleet();
  for (const name of names) nodes[name] = await fleet.node(name);
});

/** Three members of one region. `c` has written the schema and the rows, and all have purged since. */
class World {
  readonly folder = testFolder();
  readonly own = join(this.folder, "own.db");
  readonly stores = {} as Record<Name, SqliteStore>;
  #clock = t0;
  #files = 0;

  constructor() {
    new SqliteStore({ path: this.own, actor: nodes.a.actor, schema: [] }).close();
    for (const name of names) {
      const path = join(this.folder, `${name}.db`);
      const { actor, tls } = nodes[name];
      const keys = { privateKey: createPrivateKey(tls.key), publicKey: createPublicKey(tls.key) };
      const store = new SqliteStore({ path, actor, schema: tables, lock: false, region: "r" });
      store.setSealer(new Signer(clusterId, keys, actor));
      for (const { credential } of Object.values(nodes))
        store.saveCredential(Buffer.from(credential.keyId, "hex"), credential.bytes);
      this.stores[name] = store;
      onTestFinished(() => store.close());
    }
    this.stores.c.changeSchema(t0, [...tables, "CREATE INDEX by_v ON kv (v)"]);
    this.write("c", "INSERT INTO kv VALUES ('k1', 'one', 0), ('k2', 'two', 0), ('k3', 'x', 0)");
    this.write("c", "UPDATE kv SET n = n + 77 WHERE k = 'k1'", "DELETE FROM kv WHERE k = 'k3'");
    this.write("c", "INSERT INTO near VALUES (1, 'here')");
    this.purge(7);
  }

  write(name: Name, ...statements: string[]): void {
    expect(this.stores[name].commitSql(++this.#clock, statements).type).toBe("committed");
  }

  purge(era: number, among: readonly Name[] = names): void {
    const stores = among.map((name) => this.stores[name]);
    for (const from of stores) for (const to of stores) sync(from, to, this.#clock);
    for (const store of stores) {
      const held = VersionSet.heldIn(store.holdings()).ranges();
      const of = (isRegional: boolean) =>
        held.filter(({ actor }) => store.engine.region.has(actor) === isRegional);
      const round = { mark: markOf("r"), era };
      const collection: PurgeState = {
        era,
        stable: of(false),
        members: [],
        free: true,
        agreed: null,
        erases: true,
        region: { ...round, stable: of(true) },
        regions: [{ ...round, members: [] }],
      };
      store.keepCollection(collection);
      while (store.forgetDead(100));
    }
  }

  /** @param edit runs on the file, as if its node were stopped */
  snapshot(name: Name, edit = "", alone: readonly Scope[] = []): ReceivedSnapshot {
    const path = join(this.folder, `own.db.snapshot-kept${++this.#files}`);
    this.stores[name].fold();
    this.stores[name].file.backupTo(path);
    const db = new Database(path);
    db.function("patina_writes_only_through_a_node", () => 1);
    db.exec(edit);
    db.close();
    return { from: address(name), name, path, alone };
  }

  verify(latest: ReceivedSnapshot, earlier: ReceivedSnapshot[] = [], era = 7, region = "r") {
    const { cert, key } = nodes.a.tls;
    const signing = { clusterId, cert, key };
    const trust = { signing, ca: fleet.authority.cert, era, leastEra: era, ownEra: 0, region };
    return verifySnapshot(this.own, latest, [], trust, earlier);
  }

  expectLike(name: Name, { path }: ReceivedSnapshot): SqliteStore {
    const built = openStoreFile(path);
    onTestFinished(() => built.close());
    expect(fullState(built)).toEqual(fullState(this.stores[name]));
    expect(built.summary()).toEqual(this.stores[name].summary());
    expect(built.holdings()).toEqual(this.stores[name].holdings());
    expect(built.check()).toEqual([]);
    return built;
  }
}

test("CT10: unsigned rows are taken from their actor, and from the sole other member", async () => {
  const world = new World();
  expect(await world.verify(world.snapshot("a"))).toEqual({
    type: "unconfirmed",
    unsigned: ["shared", "regional"],
    outdated: [],
    difference: null,
  });
  const elsewhere = await world.verify(world.snapshot("a"), [], 7, "far");
  expect(elsewhere).toMatchObject({ unsigned: ["shared"] });
  for (const one of [world.snapshot("c"), world.snapshot("a", "", ["shared", "regional"])]) {
    expect(await world.verify(one)).toEqual({ type: "proven" });
    world.expectLike("a", one);
  }
});

test("CT10: two members confirm each other although each has versions that the other lacks", async () => {
  const world = new World();
  world.write("a", "UPDATE kv SET v = 'of a', n = n + 1 WHERE k = 'k1'");
  world.write("b", "DELETE FROM kv WHERE k = 'k2'", "INSERT INTO kv VALUES ('k3', 'of b', 0)");
  world.write("b", "UPDATE near SET v = 'there'");
  const second = world.snapshot("b");
  expect(await world.verify(second, [world.snapshot("a")])).toEqual({
    type: "proven",
    refuted: [],
  });
  sync(world.stores.b, world.stores.a, t0 + 99);
  world.expectLike("a", second);
});

test.each([
  ["a changed value", "UPDATE kv SET v = 'forged' WHERE k = 'k2'", "table kv"],
  ["an omitted row", "DELETE FROM near; DELETE FROM patina_clock_near", "table near"],
  ["a changed regional value", "UPDATE near SET v = 'forged'", "table near"],
  [
    "an added row",
    "INSERT INTO near VALUES (2, 'x'); INSERT INTO patina_clock_near SELECT 2, c FROM patina_clock_near",
    "table near",
  ],
  [
    "a changed schema row",
    "UPDATE patina_schema SET sql = replace(sql, '(v)', '(n)')",
    "table patina_schema",
  ],
  [
    "more stable versions",
    "UPDATE patina_collection SET state = json_set(state, '$.stable[0].to', 99)",
    "last purge",
  ],
])("CT10: %s is found in either snapshot, and a third member decides", async (_, edit, where) => {
  const world = new World();
  for (const isFirst of [true, false]) {
    const [forged, honest] = [world.snapshot("a", edit), world.snapshot("b")];
    const [first, second] = isFirst ? [forged, honest] : [honest, forged];
    expect(await world.verify(second, [first])).toMatchObject({
      type: "unconfirmed",
      difference: expect.stringContaining(where),
    });
    const third = world.snapshot("c");
    const refuted = [{ from: "a", name: "a" }];
    expect(await world.verify(third, [first, second])).toEqual({ type: "proven", refuted });
    world.expectLike("b", third);
  }
});

test("CT10: a total that is changed in another actor's name is found", async () => {
  const world = new World();
  const forged = world.snapshot("a");
  const store = openStoreFile(forged.path);
  const none = new Uint8Array(0);
  const [row] = store.readRows("kv", none, none, 1).rows as [RowState];
  const slots = decodeSlots(row).map((slot) => ({
    ...slot,
    cells: slot.cells.map((cell) => ({
      ...cell,
      totals: cell.totals.map((one) => ({ ...one, total: 78 })),
    })),
  }));
  expect(store.mergeRows(t0, [{ ...row, cells: encodeSlots(slots) }]).changed).toBe(1);
  store.close();
  expect(await world.verify(world.snapshot("b"), [forged])).toMatchObject({
    difference: "the snapshots of a and b differ in table kv",
  });
});

test("CT10: a forged timestamp is not proven by a signed version of the same number", async () => {
  const world = new World();
  world.write("b", "UPDATE kv SET v = 'signed' WHERE k = 'k1'");
  const none = new Uint8Array(0);
  const stray = new SqliteStore({ path: ":memory:", actor: nodes.b.actor, schema: tables });
  stray.commitSql(t0, ["INSERT INTO kv VALUES ('forged', 'x', 0)"]);
  world.stores.a.mergeRows(t0, stray.readRows("kv", none, none, 1e6).rows);
  stray.close();
  const forged = world.snapshot("a", "UPDATE patina_log SET sum = 1 WHERE version = 0");
  expect(await world.verify(world.snapshot("b"), [forged])).toMatchObject({
    difference: "the snapshots of a and b differ in table kv",
  });
});

const kvWith = (columns: string) => [`CREATE TABLE kv (${columns})`, tables[1] as string];
const counter = "n INTEGER COUNTER NOT NULL DEFAULT 0";

test.each([
  [
    "a new column",
    kvWith(`k TEXT NOT NULL PRIMARY KEY, v TEXT, ${counter}, more TEXT DEFAULT 'x'`),
  ],
  ["a dropped column", kvWith(`k TEXT NOT NULL PRIMARY KEY, ${counter}`)],
  ["another type", kvWith(`k TEXT NOT NULL PRIMARY KEY, v INTEGER, ${counter}`)],
  ["another key", kvWith(`k TEXT NOT NULL, v TEXT NOT NULL, ${counter}, PRIMARY KEY (k, v)`)],
  ["a dropped table", tables.slice(1)],
])("CT10: members confirm each other although only one has heard of %s", async (_, schema) => {
  const world = new World();
  world.write("c", "UPDATE kv SET v = '12' WHERE k = 'k2'");
  world.purge(8);
  const outcome = world.stores.a.changeSchema(t0 + 50, schema, { mayDrop: () => true });
  expect(outcome.type).toBe("committed");
  for (const [one, other] of [
    ["a", "b"],
    ["b", "a"],
  ] as const) {
    const second = world.snapshot(other);
    const verdict = await world.verify(second, [world.snapshot(one)], 8);
    expect(verdict).toEqual({ type: "proven", refuted: [] });
    world.expectLike("a", second);
  }
});

test("CT10: rows that stand aside, and a census in force, are copied and compared", async () => {
  const world = new World();
  const { a, c } = world.stores;
  c.changeSchema(t0 + 10, [...tables, "CREATE UNIQUE INDEX one_v ON kv (v)"], {
    mayDrop: () => true,
  });
  world.purge(8);
  for (const name of names) world.write(name, `INSERT INTO kv VALUES ('of ${name}', 'same', 0)`);
  const versions = [{ actor: actorId("f".repeat(32)), from: 1, to: 3 }];
  const [payload] = encodeCensus({ versions, survivors: [] }, 1000) as [Uint8Array];
  const head = { actor: a.actor, version: 2, index: 0, count: 1, hlc: { ms: t0 + 60, counter: 0 } };
  a.receive(t0 + 60, [a.sealed({ ...head, payload })], []);
  world.purge(9);
  const without = world.snapshot("a", "DELETE FROM patina_census");
  expect(await world.verify(world.snapshot("b"), [without], 9)).toMatchObject({
    difference: expect.stringContaining("that a rebuilt node has deleted"),
  });
  const second = world.snapshot("b");
  expect((await world.verify(second, [world.snapshot("a")], 9)).type).toBe("proven");
  const built = world.expectLike("a", second);
  expect([built.engine.censuses.all.length, built.conflicts()]).toEqual([1, a.conflicts()]);
  expect(built.engine.hasAsides).toBe(true);
});

test("CT10: the sender's own certificate does not confirm its snapshot", async () => {
  const world = new World();
  const again = { ...world.snapshot("b"), name: "a" };
  expect(await world.verify(again, [world.snapshot("a")])).toMatchObject({ type: "unconfirmed" });
});

test("CT10: a purge between two downloads outdates the first, and a member that missed one is behind", async () => {
  const world = new World();
  const old = world.snapshot("a");
  world.write("c", "UPDATE kv SET v = 'later'");
  world.purge(8, ["b", "c"]);
  const recent = world.snapshot("b");
  expect(await world.verify(recent, [old], 8)).toMatchObject({
    outdated: [old.path],
    difference: null,
  });
  expect(await world.verify(old, [recent], 8)).toEqual({ type: "behind", scope: "shared" });
});

test("CT10: the copy's clocks are as compact as those of its source", async () => {
  const world = new World();
  const each = "WITH RECURSIVE s(i) AS (SELECT 2 UNION ALL SELECT i + 1 FROM s WHERE i < 1500)";
  for (const tail of "xyz")
    world.write("c", `${each} INSERT INTO kv (k) SELECT i || '${tail}' FROM s`);
  world.write("c", `${each} INSERT INTO near SELECT i, 'v' FROM s`);
  world.purge(8);
  const entries = (store: SqliteStore): number => {
    const { db } = store.engine;
    const clocks =
      "SELECT name FROM sqlite_schema WHERE type = 'table' AND (name GLOB 'patina_*clock*' OR name = 'patina_span')";
    const counts = (db.prepare(clocks).pluck().all() as string[]).map(
      (table) => db.prepare(`SELECT count(*) FROM ${table}`).pluck().get() as number,
    );
    return counts.reduce((sum, count) => sum + count, [...store.strippedVersions()].length);
  };
  const snapshot = world.snapshot("c");
  expect(await world.verify(snapshot, [], 8)).toEqual({ type: "proven" });
  const built = world.expectLike("c", snapshot);
  // A batch may end a span.
  expect(entries(built)).toBeLessThan(entries(world.stores.c) + 20);
});
