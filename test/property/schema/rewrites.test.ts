/** A table that SQLite copies in a rewrite ends up as one that is merged row by row, whatever its history. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import type { Thresholds } from "../../../runtime/base/process/thresholds.ts";
import { SchemaRefusedError } from "../../../runtime/engine/store/schema/schema-refusal.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { changeToName } from "../../support/undo-next.ts";
import {
  ask,
  collect,
  fullState,
  sql,
  storeMaker,
  sync,
  t0,
} from "../../unit/runtime/engine/store/stores.ts";
import { anyThresholds } from "../arbitraries.ts";

const forms = [
  (columns: string) => `(id INTEGER PRIMARY KEY${columns})`,
  (columns: string) => `(id TEXT NOT NULL PRIMARY KEY${columns})`,
  (columns: string) => `(id INT NOT NULL PRIMARY KEY${columns}) WITHOUT ROWID`,
  (columns: string) =>
    `(id INT NOT NULL, j TEXT NOT NULL DEFAULT 'j'${columns}, PRIMARY KEY (j, id))`,
  (columns: string) => `/* patina: whole rows */ (id INT NOT NULL PRIMARY KEY${columns})`,
];

/** The definitions that each column may have. Null drops it. */
const definitions: Readonly<Record<string, readonly (string | null)[]>> = {
  a: ["TEXT", null, "INTEGER", "REAL", "BLOB", "TEXT UNIQUE", "INTEGER UNIQUE", "TEXT NOT NULL"],
  b: ["INTEGER", null, "TEXT", "NUMERIC DEFAULT 4", "TEXT CHECK (json(b) > 1)", "AS (id || '!')"],
  c: [null, "TEXT DEFAULT '07'", "INTEGER DEFAULT 7", "REAL DEFAULT 2", "TEXT COLLATE NOCASE"],
  m: [null, "INTEGER /* patina: max */", "TEXT /* patina: max */"],
  n: [null, "INTEGER /* patina: counter */ NOT NULL DEFAULT 0"],
};
const names = Object.keys(definitions);
const values = ["NULL", "1", "2", "'01'", "'x'", "2.0", "1e-7", "9007199254740993", "x'00'"];

const node = fc.nat(1);
const column = fc.constantFrom(...names);
const value = fc.constantFrom(...values);
const keys = { first: fc.nat(12), count: fc.integer({ min: 1, max: 8 }) };
const kind = <Kind extends string>(...kinds: Kind[]) => fc.constantFrom(...kinds);
const redefinition = fc.tuple(column, fc.nat(7));
const step = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      kind: kind("insert", "update", "delete", "insert"),
      node,
      column,
      value,
      ...keys,
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: kind("change"),
      node,
      columns: fc.array(redefinition, { minLength: 1, maxLength: 3 }),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: kind("sync", "sync", "purge", "undo"), node }) },
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

class Pair implements Disposable {
  readonly stores: readonly [SqliteStore, SqliteStore];
  readonly #form: (columns: string) => string;
  readonly #columns: Map<string, string | null>;
  #wallMs = t0;

  constructor(form: number, first: readonly number[], thresholds: Thresholds) {
    this.#form = forms[form] as (columns: string) => string;
    this.#columns = new Map(names.map((name, i) => [name, definitionOf(name, first[i] ?? 0)]));
    const open = (letter: string) =>
      new SqliteStore({
        path: ":memory:",
        actor: actorId(letter.repeat(32)),
        schema: this.#files(),
        thresholds,
      });
    this.stores = [open("a"), open("b")];
  }

  #files() {
    const columns = [...this.#columns].flatMap(([name, text]) =>
      text === null ? [] : `, ${name} ${text}`,
    );
    return [
      {
        name: "s.sql",
        text: `CREATE TABLE t ${this.#form(columns.join(""))}; CREATE INDEX i ON t (id)`,
      },
    ];
  }

  /** @returns how the step ended */
  take(one: Step): string {
    const store = this.stores[one.node] as SqliteStore;
    const wallMs = (this.#wallMs += 10);
    try {
      if (one.kind === "change") {
        for (const [name, n] of one.columns) this.#columns.set(name, definitionOf(name, n));
        return store.changeSchema(wallMs, this.#files(), { mayDrop: () => true }).type;
      }
      if ("first" in one)
        return store.transact(wallMs, (open) => void open.run(statementOf(one), [])).type;
      if (one.kind === "undo") {
        const found = store.schemaChanges.undoing.undoable(
          wallMs,
          changeToName(store, wallMs),
          true,
        );
        return "why" in found ? found.why : store.schemaChanges.undoing.undo(wallMs, found).type;
      }
    } catch (error) {
      if (!(error instanceof SchemaRefusedError)) throw error;
      return error.message;
    }
    this.meet();
    if (one.kind === "purge") collect(...this.stores);
    return "met";
  }

  meet(): void {
    const [a, b] = this.stores;
    for (const [from, to] of [
      [a, b],
      [b, a],
      [a, b],
      [b, a],
    ] as const) {
      sync(from, to, this.#wallMs);
      Array.from(to.schemaChanges.carry(this.#wallMs));
    }
  }

  /** Also the rows as other programs read them, and the late rows and converted values that an undo restores. */
  state() {
    return this.stores.map((store) => {
      const { db } = store.engine;
      const all = (query: string) => db.prepare(query).raw().safeIntegers().all();
      const saved = all(
        `SELECT name FROM sqlite_schema WHERE name GLOB 'patina_undone_*_late_*' ORDER BY 1`,
      );
      return {
        merged: fullState(store),
        rows: all("SELECT * FROM t ORDER BY id"),
        conflicts: store.conflicts(),
        late: saved.map((name) =>
          all(`SELECT author, life, cells, row FROM ${String(name)} ORDER BY row`),
        ),
      };
    });
  }

  [Symbol.dispose](): void {
    for (const store of this.stores) store.close();
  }
}

function definitionOf(name: string, n: number): string | null {
  const all = definitions[name] as readonly (string | null)[];
  return all[n % all.length] ?? null;
}

function statementOf(one: Extract<Step, { first: number }>): string {
  const { first, count, column: name } = one;
  const ids = Array.from({ length: count }, (_, i) => first + i);
  const where = `WHERE id IN (${ids.join()})`;
  if (one.kind === "delete") return `DELETE FROM t ${where}`;
  if (one.kind === "update")
    return `UPDATE t SET ${name} = ${name === "n" ? "n + 1" : one.value} ${where}`;
  const rows = ids.map((id, i) => `(${id}, ${i === 0 ? one.value : `'0${id}'`})`);
  return `INSERT OR IGNORE INTO t (id, ${name}) VALUES ${rows.join()}`;
}

test("SC09: a rewrite gives the same rows, clocks and digests, whether SQLite copies the table or the rows are merged", () => {
  let copied = 0;
  const first = fc.array(fc.nat(7), { maxLength: names.length });
  const steps = fc.array(step, { minLength: 8, maxLength: 24, size: "max" });
  fc.assert(
    fc.property(
      fc.nat(forms.length - 1),
      first,
      steps,
      anyThresholds,
      (form, columns, all, thresholds) => {
        using ours = new Pair(form, columns, { ...thresholds, transferRows: 0 });
        using model = new Pair(form, columns, { ...thresholds, transferRows: Infinity });
        for (const one of all) {
          expect(ours.take(one)).toBe(model.take(one));
          if ("first" in one) continue;
          expect(ours.state()).toEqual(model.state());
          expect(ours.stores.flatMap((store) => store.check())).toEqual([]);
          const [a, b] = [ours, model].map(({ stores }) => stores[one.node]?.engine.plans.get("t"));
          if (a?.hasAside === false && b?.hasAside === true && a.known > 0) copied++;
        }
        for (const pair of [ours, model]) pair.meet();
        expect(ours.state()).toEqual(model.state());
        expect(ours.stores.flatMap((store) => store.check())).toEqual([]);
      },
    ),
    { numRuns: deep(16) },
  );
  // Only a table that is merged row by row always gets an aside table.
  expect(copied).toBeGreaterThan(deep(5));
});

const openStore = storeMaker();
const searched = `CREATE VIRTUAL TABLE words USING fts5 (body, content = t);
  CREATE TRIGGER indexing AFTER INSERT ON t BEGIN INSERT INTO words (rowid, body) VALUES (NEW.rowid, NEW.body); END;`;

test.each([
  ["no", "", "SELECT id FROM t WHERE body = 'two'"],
  ["a", searched, "SELECT id FROM t WHERE rowid IN (SELECT rowid FROM words('two'))"],
])(
  "SC07: dropping a column of a table with %s full-text index fires no trigger, and keeps them all",
  (_, index, search) => {
    const files = (more: string) => [
      {
        name: "s.sql",
        text: `CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, ${more} body TEXT); CREATE TABLE audit (id TEXT NOT NULL PRIMARY KEY, n INT);
        CREATE TRIGGER noting AFTER INSERT ON t BEGIN INSERT INTO audit VALUES (NEW.id, 1); END; ${index}`,
      },
    ];
    const store = openStore("a", files("fax TEXT,"));
    const triggers = () =>
      store.engine.db
        .prepare(
          "SELECT sql FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = 't' ORDER BY name",
        )
        .all();
    sql(store, "INSERT INTO t VALUES ('z', '1', 'one'), ('y', '2', 'two')", "DELETE FROM audit");
    const before = triggers();
    store.changeSchema(t0 + 10, files(""), { mayDrop: () => true });
    expect(store.engine.plans.get("t")).toMatchObject({ columns: ["body"], hasAside: false });
    expect(triggers()).toEqual(before);
    sql(store, "INSERT INTO t VALUES ('x', 'three')");
    expect(ask(store, "SELECT id FROM audit")).toEqual([["x"]]);
    expect(ask(store, search)).toEqual([["y"]]);
    expect(store.check()).toEqual([]);
  },
);
