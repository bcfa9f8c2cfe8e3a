/** Writes marked values to stores, purges, and looks for the deleted and overwritten ones in their files. */
import { rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { lastRelease, unpackRelease } from "../../../bench/common/releases.ts";
import { actorId } from "../../../core/base/ids.ts";
import { markOf } from "../../../core/node/region.ts";
import { thresholds } from "../../../runtime/base/process/thresholds.ts";
import { removeOldCopies } from "../../../runtime/engine/store/erase/side-files.ts";
import type { Undoable } from "../../../runtime/engine/store/migration/undo-choice.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { Maintenance } from "../../../runtime/engine/writer/process/maintenance.ts";
import { OutcomeTable } from "../../../runtime/engine/writer/process/outcome-table.ts";
import { createRng, pick } from "../../../sim/kernel/rng.ts";
import { testFolder } from "../../support/folders.ts";
import { filesWithOthers, Marker, marksInFile, marksOf } from "../../support/marked-values.ts";
import { sync, t0 } from "../../unit/runtime/engine/store/stores.ts";

const schema = `
CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT, photo BLOB, note TEXT);
CREATE INDEX people_name ON people (name);
CREATE VIRTUAL TABLE notes USING fts5 (note, content = people, content_rowid = id);
CREATE TABLE keyed (k TEXT PRIMARY KEY, id INTEGER UNIQUE, v TEXT);
CREATE TABLE near /* patina: regional */ (k TEXT, id INTEGER, v TEXT, PRIMARY KEY (id, k)) WITHOUT ROWID;`;
const depth = Number(process.env["PATINA_TEST_DEPTH"] ?? 1);

type Write = [sql: string, ...values: (string | Buffer)[]];

class World {
  readonly folder = testFolder();
  readonly stores: SqliteStore[];
  readonly marker;
  readonly #rng;
  #era = 0;

  constructor(seed: string, Store = SqliteStore, text = schema) {
    const usual = { ...thresholds };
    Object.assign(thresholds, { erasedPages: 16, walCopyPages: 30 });
    this.#rng = createRng(seed);
    this.marker = new Marker(this.#rng);
    this.stores = ["a", "b"].map((name) => this.open(name, Store));
    onTestFinished(() => {
      Object.assign(thresholds, usual);
      for (const store of this.stores) store.abandon();
    });
    this.change(text);
  }

  open(name: string, Store = SqliteStore): SqliteStore {
    const [path, actor] = [join(this.folder, `${name}.db`), actorId(name.repeat(32))];
    return new Store({ path, actor, schema: [], synchronous: "off" });
  }

  get a(): SqliteStore {
    return this.stores[0] as SqliteStore;
  }

  change(text: string): void {
    this.a.changeSchema(t0, [{ name: "s.sql", text }], { mayDrop: () => true });
    this.sync();
  }

  sync(): void {
    for (const from of this.stores) for (const to of this.stores) if (from !== to) sync(from, to);
  }

  run(sql: string, ...values: (string | number | Uint8Array)[]): void {
    expect(this.a.transact(t0, (one) => void one.run(sql, values)).type).toBe("committed");
  }

  write(transactions: number): void {
    const [rng, marker] = [this.#rng, this.marker];
    for (let i = 0; i < transactions; i++) {
      const isRegional = rng.below(4) === 0;
      const n = rng.below(2);
      const outcome = (this.stores[n] as SqliteStore).transact(t0 + i, (transaction) => {
        for (let left = pick(rng, [1, 1, 3, 12]); left > 0; left--) {
          const [id, table] = [rng.below(150), pick(rng, ["people", "keyed"])];
          const [text, blob] = [marker.text(), Buffer.from(marker.text())];
          const shared: Write[] = [
            [`REPLACE INTO people VALUES (${id}, ?, ?, ?)`, marker.word(), blob, text],
            [`REPLACE INTO keyed VALUES (?, ${id}, ?)`, marker.word(), text],
            [`UPDATE people SET ${pick(rng, ["name", "note"])} = ? WHERE id = ${id}`, text],
            [`UPDATE keyed SET ${pick(rng, ["k", "v"])} = ? WHERE id = ${id}`, marker.word()],
            [`DELETE FROM ${table} WHERE id BETWEEN ${id} AND ${id + rng.below(4)}`],
          ];
          const regional: Write[] = [
            [`INSERT INTO near VALUES (?, ${id}, ?)`, marker.word(), text],
            [`UPDATE near SET v = ? WHERE id = ${id}`, text],
            [`DELETE FROM near WHERE id = ${id}`],
          ];
          const [sql, ...values] = pick(rng, isRegional ? regional : shared);
          transaction.run(sql, values);
        }
      });
      // A merge may have left several rows with one id.
      if (outcome.type === "failed") expect(outcome.error).toContain("UNIQUE");
      if (rng.below(30) === 0) this.sync();
    }
  }

  /** @returns what the first store keeps on purpose */
  purge(): readonly string[] {
    this.sync();
    const era = ++this.#era;
    const stable = this.a.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
    const kept = this.stores.map((store) => {
      const isRegional = ({ actor }: { actor: string }) => store.engine.region.has(actor as never);
      const region = { era, stable: stable.filter(isRegional), mark: markOf(store.region) };
      const shared = stable.filter((range) => !isRegional(range));
      store.keepCollection({
        era,
        stable: shared,
        region,
        members: [],
        free: true,
        agreed: null,
        erases: true,
      });
      const upkeep = new Maintenance(store, "", new OutcomeTable(store.engine.db, 1000), null);
      upkeep.files.othersErasedEra = era;
      const { hiddenCells } = upkeep.files;
      for (let i = 0; i < 5000 && upkeep.erasure.erasedEra < era; i++) {
        upkeep.run(t0, false);
        if (!hiddenCells.isDue) continue;
        hiddenCells.write(t0);
        this.sync();
      }
      expect(upkeep.erasure).toMatchObject({ erasedEra: era, whyNotErased: null });
      expect(store.check()).toEqual([]);
      return upkeep.erasure.kept;
    });
    return kept[0] as readonly string[];
  }

  /** The words in the user's tables, and in the rows that stand aside. */
  living(): Set<number> {
    const { db } = this.a.engine;
    const tables = db
      .prepare(
        "SELECT name FROM sqlite_schema WHERE type = 'table' AND (name IN (SELECT name FROM patina_object WHERE kind = 'table') OR name LIKE 'patina_aside%')",
      )
      .pluck()
      .all() as string[];
    return marksOf(
      ...tables.flatMap((name) => db.prepare(`SELECT * FROM ${name}`).raw().all().flat()),
    );
  }

  expectErased(living = this.living()): void {
    expect(filesWithOthers(this.folder, living)).toEqual([]);
  }
}

test.each(Array.from({ length: 2 * depth }, (_, i) => `seed ${i}`))(
  "CT45: after a purge the files have no deleted or overwritten value (%s)",
  (seed) => {
    const world = new World(seed);
    for (const transactions of [300, 3, 60]) {
      world.write(transactions);
      if (transactions === 300)
        expect(filesWithOthers(world.folder, world.living())).not.toEqual([]);
      world.purge();
      world.expectErased();
    }
    const [living, path] = [world.living(), join(world.folder, "a.db")];
    expect(living.intersection(marksInFile(path)).size).toBeGreaterThan(0.95 * living.size);
    world.a.engine.db.exec("INSERT INTO notes (notes, rank) VALUES ('integrity-check', 1)");
  },
);

test("CT45: nor have the files of the last release", ({ skip }) => {
  const dir = unpackRelease(lastRelease) ?? skip();
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const released = createRequire(import.meta.url)(`${dir}/runtime/engine/store/sqlite-store.ts`);
  const world = new World("released", released.SqliteStore);
  world.write(300);
  for (const [i, name] of ["a", "b"].entries()) {
    world.stores[i]?.close();
    world.stores[i] = world.open(name);
  }
  expect(world.purge()).toEqual([expect.stringMatching(/^a\.db\.before-upgrade, until 20/)]);
  for (const name of ["a.db", "b.db"])
    removeOldCopies(join(world.folder, name), Date.now() + 8 * 86_400_000);
  world.expectErased();
});

test.each([
  "fts5 (v)",
  "fts5 (v, content = '', contentless_delete = 1)",
  "fts5 (v, detail = none, prefix = 2)",
  "fts4 (v)",
])("CT45: nor has an index that triggers fill: %s", (using) => {
  const world = new World(
    using,
    SqliteStore,
    `CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT); CREATE VIRTUAL TABLE words USING ${using};
    CREATE TRIGGER adds AFTER INSERT ON t BEGIN INSERT INTO words (rowid, v) VALUES (new.id, new.v); END;
    CREATE TRIGGER removes AFTER DELETE ON t BEGIN DELETE FROM words WHERE rowid = old.id; END`,
  );
  for (const [rows, words] of [
    [2, 1],
    [1, 1],
    [20, 200],
    [3, 1],
    [1, 5],
  ] as const) {
    for (let i = 0; i < rows; i++)
      world.run(
        "INSERT INTO t (v) VALUES (?)",
        Array.from({ length: words }, () => world.marker.word()).join(" "),
      );
    world.run("DELETE FROM t WHERE id = (SELECT min(id) FROM t)");
    world.purge();
    world.expectErased();
  }
  const [word] = String(world.a.engine.db.prepare("SELECT v FROM t").pluck().get()).split(" ");
  expect(
    world.a.engine.db.prepare("SELECT rowid FROM words WHERE words MATCH ?").all(word),
  ).toHaveLength(1);
});

test("CT45: nor has a spatial index", () => {
  const world = new World(
    "rtree",
    SqliteStore,
    `CREATE TABLE t (id INTEGER PRIMARY KEY, x INTEGER); CREATE VIRTUAL TABLE places USING rtree_i32 (id, x0, x1, +more);
    CREATE TRIGGER adds AFTER INSERT ON t BEGIN INSERT INTO places VALUES (new.id, new.x, new.x, 0); END;
    CREATE TRIGGER removes AFTER DELETE ON t BEGIN DELETE FROM places WHERE id = old.id; END`,
  );
  // The two coordinates of the second cell spell a word.
  const spelled = (text: string): number => Buffer.from(text).readInt32BE();
  world.run("INSERT INTO t VALUES (1, 5), (2, ?)", spelled("qq1z"));
  world.run("DELETE FROM t WHERE id = 2");
  const node = () =>
    String(world.a.engine.db.prepare("SELECT data FROM places_node").pluck().get());
  expect(node()).toContain("qq1z");
  world.purge();
  expect(node()).not.toContain("qq1z");
  expect(
    world.a.engine.db.prepare("SELECT id, x0, x1, rtreecheck('places') FROM places").raw().all(),
  ).toEqual([[1, 5, 5, "ok"]]);
});

test("CT45: a migration keeps what it has dropped, but not of rows that were deleted since", () => {
  const table = (rest: string) => `CREATE TABLE t (id INTEGER PRIMARY KEY, k TEXT NOT NULL${rest})`;
  const world = new World("dropped", SqliteStore, table(", gone TEXT"));
  for (const id of [1, 2, 3])
    world.run("INSERT INTO t VALUES (?, 'k', ?)", id, world.marker.word());
  world.change(table(""));
  world.run("DELETE FROM t WHERE id > 1");
  world.run("INSERT INTO t VALUES (3, 'again')");
  expect(world.purge()).toEqual([
    expect.stringMatching(/^rows from before schema change aaaaaaaa\/\d+, until 20/),
  ]);
  world.expectErased(new Set([1]));
  expect(marksInFile(join(world.folder, "a.db"))).toEqual(new Set([1]));
});

test("CT45: a change of type keeps the originals only of the values that are still there", () => {
  const table = (type: string) => `CREATE TABLE t (k TEXT PRIMARY KEY, v ${type})`;
  const world = new World("retyped", SqliteStore, table("TEXT"));
  for (const v of ["007", "008", "009"])
    world.run("INSERT INTO t VALUES (?, ?)", world.marker.word(), v);
  world.change(table("INTEGER"));
  world.run("DELETE FROM t WHERE v = 7");
  world.run("UPDATE t SET v = 1 WHERE v = 8");
  world.purge();
  world.expectErased();
  const { db } = world.a.engine;
  const saved = db
    .prepare("SELECT name FROM sqlite_schema WHERE name LIKE '%converted'")
    .pluck()
    .get();
  expect(
    String(
      db
        .prepare(`SELECT changes FROM ${String(saved)}`)
        .pluck()
        .all(),
    ).match(/(?<!\d)00\d(?!\d)/g),
  ).toEqual(["009"]);
});

test("CT45: the rows saved by a change of key follow later deletes and updates, and its undo has the rest", () => {
  const table = (key: string) =>
    `CREATE TABLE t (id INTEGER NOT NULL, k TEXT NOT NULL, v TEXT, PRIMARY KEY (${key}))`;
  const world = new World("rekeyed", SqliteStore, table("id"));
  for (const id of [1, 2, 3, 4])
    world.run("INSERT INTO t VALUES (?, ?, ?)", id, world.marker.word(), world.marker.word());
  world.change(table("k"));
  world.run("DELETE FROM t WHERE id = 1");
  world.run("UPDATE t SET v = NULL WHERE id = 2");
  world.run("UPDATE t SET k = 'moved' WHERE id = 3");
  expect(world.purge()).toEqual([]);
  world.expectErased();
  const rows = () => world.a.engine.db.prepare("SELECT * FROM t ORDER BY id").raw().all();
  const before = rows();
  const { schemaChanges } = world.a;
  schemaChanges.undoing.undo(t0, schemaChanges.undoing.undoable(t0, null, false) as Undoable);
  expect(world.a.tables.find(({ name }) => name === "t")?.keyColumns).toEqual([0]);
  expect(rows()).toEqual(before);
});

test("CT45: so do the values saved by a change of policy", () => {
  const table = (policy: string) => `CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT ${policy})`;
  const world = new World("policy", SqliteStore, table(""));
  for (const id of [1, 2, 3]) world.run("INSERT INTO t VALUES (?, ?)", id, world.marker.word());
  world.change(table("MAX"));
  world.run("DELETE FROM t WHERE id = 1");
  world.run("UPDATE t SET v = 'zzzzzzzz' WHERE id = 2");
  world.purge();
  world.expectErased();
});
