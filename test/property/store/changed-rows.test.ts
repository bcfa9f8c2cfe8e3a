/** What a store tells of changed rows names every row that a commit or a merge has changed, on random schemas under SQL, merges and crashes. */
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { encodeKeyText } from "../../../core/crdt/key.ts";
import type { Value } from "../../../core/crdt/value.ts";
import { sqliteStores } from "../../../runtime/lab/disk/sqlite-disk.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import type { TableChange } from "../../../runtime/engine/store/tables/change-feed.ts";
import { drawScenario } from "../../../sim/random-schema/scenario.ts";
import { createRun } from "../../../sim/run/run.ts";
import { deep } from "../../depth.ts";
import type { StoreFactory } from "../../../sim/store/store-factory.ts";

type Rows = ReadonlyMap<string, string>;

/** The rows that queries find, by key. */
function shownRows(store: SqliteStore, table: string): Rows {
  const { keyColumns } = store.tables.find(({ name }) => name === table) ?? expect.fail();
  const rows = SqliteStore.prototype.rows.call(store, table);
  return new Map(
    Array.from(rows, (row) => [keyOf(keyColumns.map((i) => row[i] as Value)), inspect(row)]),
  );
}

const keyOf = (key: readonly Value[]): string => encodeKeyText(key);

class Watcher {
  readonly #store: SqliteStore;
  readonly #isExact: boolean;
  #schema = "";
  #tables = new Map<string, Rows>();
  /** Tables of which something was told since the schema changed. */
  #seen = new Set<string>();
  changed = 0;

  /** @param isExact whether every row is told, with what became of it. */
  constructor(store: SqliteStore, isExact: boolean) {
    this.#store = store;
    this.#isExact = isExact;
    this.#look();
    // Of every table that may come.
    const exact = isExact ? ["item", "part", "order", "log", "note", "tag"] : [];
    store.onChanges((changes) => this.hear(changes), null, new Set(exact));
  }

  /** Finds every difference since the last time among the rows that were told. */
  hear(changes: readonly TableChange[]): void {
    if (this.#isExact) {
      for (const change of changes) if (change.fates !== undefined) this.#hearFates(change);
      return;
    }
    const before = this.#tables;
    const schema = this.#schema;
    this.#look();
    if (schema !== this.#schema) return;
    const told = new Map(changes.map(({ table, keys }) => [table, keys]));
    for (const [table, now] of this.#tables) {
      const keys = told.get(table);
      if (keys === null) continue;
      const named = new Set(keys?.map(keyOf));
      const was = before.get(table) as Rows;
      for (const key of new Set([...was.keys(), ...now.keys()])) {
        if (was.get(key) === now.get(key)) continue;
        this.changed++;
        if (!named.has(key)) throw new Error(`a changed row of ${table} was not told: ${key}`);
      }
    }
  }

  /** One table: the rows of others are told next. */
  #hearFates({ table, keys, fates }: TableChange): void {
    // Local ones are not listed.
    if (!this.#store.tables.some(({ name }) => name === table)) return;
    const schema = this.#schemaNow();
    if (schema !== this.#schema) this.#seen = new Set();
    this.#schema = schema;
    const now = shownRows(this.#store, table);
    const was = this.#tables.get(table) ?? new Map<string, string>();
    this.#tables = new Map(this.#tables).set(table, now);
    // Its rows may have changed with the schema.
    if (!this.#seen.has(table)) {
      this.#seen.add(table);
      return;
    }
    const told = new Map((keys ?? []).map((key, i) => [keyOf(key), fates?.[i]]));
    for (const key of new Set([...told.keys(), ...was.keys(), ...now.keys()])) {
      const [one, other] = [was.get(key), now.get(key)];
      const fate = one === undefined ? "insert" : other === undefined ? "delete" : "update";
      const isSame = one === other;
      if (isSame ? told.get(key) === undefined || fate === "update" : told.get(key) === fate) {
        this.changed += Number(!isSame);
        continue;
      }
      throw new Error(`${fate} of a row of ${table} was told as ${told.get(key)}: ${key}`);
    }
  }

  #schemaNow(): string {
    return JSON.stringify(this.#store.tables, (_, value) => {
      return typeof value === "bigint" ? String(value) : (value as unknown);
    });
  }

  #look(): void {
    this.#schema = this.#schemaNow();
    const { tables } = this.#store;
    this.#tables = new Map(tables.map(({ name }) => [name, shownRows(this.#store, name)]));
  }
}

test("CR26: every changed row is reported, in commit order", () => {
  const runs = deep(5);
  let changed = 0;
  for (let i = 1; i <= runs; i++) {
    const seed = `changes/${i}`;
    const stores = sqliteStores();
    const watchers: Watcher[] = [];
    const storeFactory: StoreFactory = {
      ...stores,
      disk: (node) => {
        const disk = stores.disk(node);
        const open = disk.open.bind(disk);
        disk.open = (options) => {
          const opened = open(options);
          watchers.push(new Watcher(opened.store, i % 3 === 0));
          return opened;
        };
        return disk;
      },
    };
    try {
      const nodes = 2 + (i % 2);
      const run = createRun(drawScenario(seed, nodes), { seed, storeFactory, command: seed });
      run.step(Infinity);
      expect([seed, run.result().violations]).toEqual([seed, []]);
    } finally {
      stores.dispose();
    }
    for (const watcher of watchers) changed += watcher.changed;
  }
  expect(changed).toBeGreaterThan(runs * 20);
});
