/** Random tables, rows and schema changes. What a plan counts is compared with what SQL shows before and after the change. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import type { Db } from "../../../runtime/base/sqlite/db.ts";
import { SchemaRefusedError } from "../../../runtime/engine/store/schema/schema-refusal.ts";
import { NodeStore } from "../../../runtime/engine/writer/process/node-store.ts";
import { deep } from "../../depth.ts";
import { trySql } from "../../unit/runtime/engine/store/stores.ts";

const names = ["a", "b", "c"] as const;
const types = ["TEXT", "INTEGER", "REAL", "BLOB"];
/** `@` stands for the type. */
const definitions = [
  "@",
  "@",
  "@ UNIQUE",
  "@ COLLATE NOCASE UNIQUE",
  "@ NOT NULL",
  "@ DEFAULT 1",
  "@ DEFAULT '01'",
  "@ NOT NULL DEFAULT 2",
  "@ NOT NULL DEFAULT CURRENT_DATE",
  "@ CHECK (json_array_length(#) < 9)",
  "@ CHECK (# <> 1)",
  "@ AS (id % 2) STORED",
  "@ AS (id || 'x')",
  "@ MAX",
  "INTEGER COUNTER NOT NULL DEFAULT 0",
];
const indexes = [
  "UNIQUE INDEX i ON t (#)",
  "UNIQUE INDEX j ON t (lower(#))",
  "UNIQUE INDEX k ON t (#, id % 2) WHERE id > 1",
  "INDEX l ON t (# ->> 'x')",
];
const values = ["NULL", "1", "2", "'1'", "'01'", "1.5", "'x'", "'X'", "x'31'", "9007199254740993"];

interface Column {
  readonly type: string;
  readonly definition: string;
  /** Whether it is called by another name than at first. */
  readonly isRenamed: boolean;
}

interface Table {
  readonly columns: readonly (Column | null)[];
  readonly indexes: readonly (readonly [index: number, column: number])[];
  readonly key: string;
  readonly options: string;
}

const column = fc.record({
  type: fc.constantFrom(...types),
  definition: fc.constantFrom(...definitions),
  isRenamed: fc.constant(false),
});
const at = fc.nat(names.length - 1);
const index = fc.tuple(fc.nat(indexes.length - 1), at);
const firstTable: fc.Arbitrary<Table> = fc.record({
  columns: fc.tuple(
    column,
    fc.option(column, { nil: null }),
    fc.option(column, { freq: 2, nil: null }),
  ),
  indexes: fc.array(index, { maxLength: 1 }),
  key: fc.constant("id"),
  options: fc.constant(""),
});
const edit = fc.oneof(
  fc.record({ at, column: fc.option(column) }),
  fc.record({ at, change: fc.record({ type: fc.constantFrom(...types) }) }),
  fc.record({ at, change: fc.record({ definition: fc.constantFrom(...definitions) }) }),
  fc.record({ at, change: fc.constant({ isRenamed: true }) }),
  fc.record({ table: fc.record({ indexes: fc.array(index, { maxLength: 3 }) }) }),
  fc.record({
    table: fc.constantFrom(
      { key: "id, tag" },
      { key: "tag" },
      { options: "STRICT" },
      { options: "WITHOUT ROWID" },
    ),
  }),
);
/** A value for each column; undefined leaves it out of the INSERT. */
const row = fc.array(fc.option(fc.constantFrom(...values), { nil: undefined }), {
  minLength: 3,
  maxLength: 3,
});
const round = fc.record({
  rows: fc.array(row, { minLength: 3, maxLength: 6 }),
  edits: fc.array(edit, { minLength: 1, maxLength: 3 }),
});

type Edit = typeof edit extends fc.Arbitrary<infer T> ? T : never;

function edited(table: Table, one: Edit): Table {
  if ("table" in one) return { ...table, ...one.table };
  const old = table.columns[one.at] ?? null;
  const isRenamed = old?.isRenamed ?? false;
  const next =
    "column" in one ? one.column && { ...one.column, isRenamed } : old && { ...old, ...one.change };
  return { ...table, columns: table.columns.with(one.at, next) };
}

function nameOf({ columns }: Table, i: number): string | null {
  const one = columns[i] ?? null;
  return one === null ? null : `${names[i]}${one.isRenamed ? "2" : ""}`;
}

/** @param now the table before the change */
function sqlOf(table: Table, now: Table): string {
  const columns = table.columns.flatMap((one, i) => {
    const [name, was] = [nameOf(table, i), nameOf(now, i)];
    if (one === null || name === null) return [];
    const comment = was === null || was === name ? "" : `/* patina: was ${was} */`;
    return `"${name}" ${comment} ${one.definition.replace("@", one.type).replace("#", name)},`;
  });
  const made = [...new Map(table.indexes)].flatMap(([kind, i]) => {
    const name = nameOf(table, i);
    return name === null ? [] : `CREATE ${indexes[kind]?.replace("#", name)};`;
  });
  return `CREATE TABLE t (id INTEGER NOT NULL, tag TEXT NOT NULL, ${columns.join(" ")} PRIMARY KEY (${table.key})) ${table.options}; ${made.join(" ")}`;
}

/** By id: whether the row is in the table, and its values as SQL literals. Undefined where it has no such column. */
type Rows = Map<number, { readonly isShown: boolean; readonly values: (string | undefined)[] }>;

function rowsIn(db: Db, table: Table): Rows {
  const rows: Rows = new Map();
  for (const from of ["t", "patina_aside_t"]) {
    const has = db.prepare("SELECT name FROM pragma_table_xinfo(?)").pluck().all(from);
    if (has.length === 0) continue;
    const list = names.map((_, i) =>
      has.includes(nameOf(table, i)) ? `quote(${nameOf(table, i)})` : "NULL",
    );
    for (const one of db.prepare(`SELECT id, ${list.join()} FROM ${from}`).raw().all()) {
      const [id, ...rest] = one as [number, ...(string | null)[]];
      rows.set(id, { isShown: from === "t", values: rest.map((value) => value ?? undefined) });
    }
  }
  return rows;
}

/** What happened to the rows, in the form of `countsIn`. */
function difference(from: Table, to: Table, before: Rows, after: Rows): Record<string, number> {
  const counts: Record<string, number> = {};
  const count = (what: string): void => void (counts[what] = (counts[what] ?? 0) + 1);
  const isGenerated = (one: Column): boolean => one.definition.includes(" AS ");
  expect(new Set(after.keys())).toEqual(new Set(before.keys()));
  for (const [id, was] of before) {
    const is = after.get(id) ?? was;
    if (was.isShown && !is.isShown) count("aside t");
    for (const i of names.keys()) {
      const [old, next] = [from.columns[i] ?? null, to.columns[i] ?? null];
      const [value, now] = [was.values[i], is.values[i]];
      if (old === null) {
        // A constant default is what the operator has asked for, and NULL is no value.
        const isAsked = next === null || isGenerated(next) || /DEFAULT ['\d]/.test(next.definition);
        if (!isAsked && now !== "NULL") count(`filled t.${nameOf(to, i)}`);
      } else if (next === null || (isGenerated(next) && !isGenerated(old))) {
        if (value !== undefined && value !== "NULL") count(`dropped t.${nameOf(from, i)}`);
      } else if (value !== undefined && value !== now) {
        // A row that stands aside has no generated values to speak of.
        if (!isGenerated(next) || (was.isShown && is.isShown)) count(`replaced t.${nameOf(to, i)}`);
      }
    }
  }
  return counts;
}

/** The figures that an operator reads in a plan. */
function countsIn(lines: readonly string[]): Record<string, number> {
  const counts = lines.map((line) => {
    const [, name, count, kind = "dropped"] =
      /^\w+ (\S+): (\d+) \w+(?: (?:set )?(replaced|filled|aside))?/.exec(line) ?? [];
    return [`${kind} ${name}`, Number(count)] as const;
  });
  return Object.fromEntries(counts.filter(([, count]) => count > 0));
}

function unlessRefused<T>(work: () => T): T | null {
  try {
    return work();
  } catch (error) {
    if (error instanceof SchemaRefusedError) return null;
    throw error;
  }
}

test("SC20: a plan counts every value that is dropped, replaced, filled in or set aside, and each needs permission", () => {
  fc.assert(
    fc.property(firstTable, fc.array(round, { minLength: 1, maxLength: 3 }), (first, rounds) => {
      const options = { path: ":memory:", actor: actorId("a".repeat(32)) };
      const node = new NodeStore({ ...options, schema: [sqlOf(first, first)] }, () => {});
      const { sqlite } = node;
      let [table, id] = [first, 0];
      try {
        for (const { rows, edits } of rounds) {
          for (const one of rows) {
            const given = one.flatMap((value, i) => {
              const isStored = table.columns[i]?.definition.includes(" AS ") === false;
              return value !== undefined && isStored ? [[nameOf(table, i), value]] : [];
            });
            const pairs = [["id", ++id], ["tag", `'k${id}'`], ...given];
            const [list, literals] = [0, 1].map((side) => pairs.map((pair) => pair[side]).join());
            trySql(sqlite, `INSERT INTO t (${list}) VALUES (${literals})`);
          }
          const next = edits.reduce(edited, table);
          const files = [{ name: "s.sql", text: sqlOf(next, table) }];
          const before = rowsIn(sqlite.engine.db, table);
          const plan = unlessRefused(() => node.planSchema(files));
          expect(rowsIn(sqlite.engine.db, table)).toEqual(before);
          if (plan === null) continue;
          const destructive = plan.loses.length + plan.rewrites.length > 0;
          if (destructive) expect(() => node.changeSchema(files)).toThrow("--allow-destructive");
          const done = unlessRefused(() =>
            node.changeSchema(files, { state: plan.state, destructive }),
          );
          // An index that fails for some row is refused.
          if (done === null) continue;
          const happened = difference(table, next, before, rowsIn(sqlite.engine.db, next));
          expect(countsIn(plan.loses), `${sqlOf(table, table)}\n${files[0]?.text}`).toEqual(
            happened,
          );
          expect(sqlite.check()).toEqual([]);
          table = next;
        }
      } finally {
        sqlite.close();
      }
    }),
    { numRuns: deep(60) },
  );
});
