/** Schemas that several nodes change at once, on files that also hold rows: in the end all are one. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import type { Chunk, CommitOutcome } from "../../../core/node/store.ts";
import { storedStatements } from "../../../runtime/engine/store/file/stored-statements.ts";
import { SchemaRefusedError } from "../../../runtime/engine/store/schema/schema-refusal.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { anyThresholds } from "../arbitraries.ts";
import { changeToName } from "../../support/undo-next.ts";

const t0 = 1_780_000_000_000;
const nodes = 3;

/** What an operator may write into the schema file that a node shows. */
const edits: readonly ((sql: readonly string[], n: number) => readonly string[])[] = [
  (sql, n) => [
    ...sql,
    `CREATE TABLE t${n} (id INTEGER PRIMARY KEY, a TEXT, b INTEGER DEFAULT ${n % 2})`,
  ],
  (sql, n) => [...sql, `CREATE TABLE T${n} (id INTEGER PRIMARY KEY, a TEXT)`],
  (sql, n) => [
    ...sql,
    `CREATE TABLE t${n} (id TEXT NOT NULL PRIMARY KEY, a TEXT, b INTEGER COUNTER NOT NULL DEFAULT 0)`,
  ],
  (sql, n) => renamed(sql, nameIn(sql, n), `r${n}`),
  (sql, n) => renamed(sql, nameIn(sql, n), `t${n}`),
  (sql, n) => renamed(sql, `c${n}`, `C${(n + 1) % 3}`),
  (sql, n) => inTable(sql, n, (columns) => `${columns}, c${n} TEXT`),
  (sql, n) => inTable(sql, n, (columns) => `${columns}, d${n} INTEGER NOT NULL DEFAULT 3`),
  (sql, n) => inTable(sql, n, (columns) => `${columns}, e${n} AS (a || '!')`),
  (sql, n) => [...sql, `CREATE INDEX i${n} ON ${nameIn(sql, n)} (a)`],
  (sql, n) => [...sql, `CREATE UNIQUE INDEX i${n} ON ${nameIn(sql, n)} (a)`],
  (sql, n) => [...sql, `CREATE VIEW v${n} AS SELECT a FROM ${nameIn(sql, n)}`],
  (sql, n) => [...sql, `CREATE VIEW t${n} AS SELECT 1 AS a`],
  (sql, n) => sql.filter((_, i) => i !== tablesIn(sql)[n]),
  (sql, n) => inTable(sql, n, (columns) => columns.replace(/,\s*[cdr]\d\b[^,]*/, "")),
  (sql, n) => inTable(sql, n, (columns) => columns.replace(/\b([cr]\d) TEXT/, "$1 INTEGER")),
  (sql, n) =>
    inTable(sql, n, (columns) => columns.replace(/\b([cr]\d) TEXT/, "$1 TEXT DEFAULT 'q' UNIQUE")),
  (sql, n) => inTable(sql, n, (columns) => columns.replace("DEFAULT 3", `DEFAULT ${4 + n}`)),
  (sql, n) => inTable(sql, n, (columns) => columns.replace(/\ba TEXT(?! NOT)/, "a TEXT NOT NULL")),
  (sql, n) => sql.filter((text, i) => /CREATE TABLE/.test(text) || i % 3 !== n % 3),
  // What begins anew.
  (sql, n) =>
    inTable(sql, n, (columns) =>
      columns.replace(/\bb INTEGER DEFAULT (\d)/, "b INTEGER COUNTER NOT NULL DEFAULT $1"),
    ),
  (sql, n) =>
    inTable(sql, n, (columns) =>
      columns
        .replace(/\bid INTEGER PRIMARY KEY/, "id INTEGER")
        .replace(/\ba TEXT\b/, "a TEXT NOT NULL PRIMARY KEY"),
    ),
  (sql, n) =>
    inTable(
      sql,
      n,
      (columns) =>
        `${columns.replace(/\bid INTEGER PRIMARY KEY/, "id INTEGER NOT NULL").replace(/\ba TEXT\b/, "a TEXT NOT NULL")}, PRIMARY KEY (id, a)`,
    ),
  (sql, n) =>
    inTable(sql, n, (columns) => columns.replace(/\b([cr]\d) TEXT/, "$1 TEXT AS (a || '?')")),
  (sql, n) => inTable(sql, n, (columns) => columns.replace(/ AS \(a \|\| '.'\)/, "")),
  (sql, n) => inTable(sql, n, (columns) => columns.replace(" (", " /* patina: local */ (")),
  (sql, n) => inTable(sql, n, (columns) => columns.replace(" /* patina: local */", "")),
  // Something else takes the name of what is dropped.
  (sql, n) => {
    const [from, to] = [nameIn(sql, n), nameIn(sql, n + 1)];
    const left = sql.filter((text) => !text.startsWith(`CREATE TABLE ${to}`));
    return from === to ? sql : renamed(left, from, to);
  },
  (sql, n) =>
    inTable(sql, n, (columns) =>
      columns.replace(/,\s*c\d\b[^,]*/, "").replace(/\bd(\d) (?!\/)/, "c$1 /* patina: was d$1 */ "),
    ),
];

/** Wherever the name stands, as people replace it in an editor. */
function renamed(sql: readonly string[], from: string, to: string): readonly string[] {
  const name = new RegExp(`\\b${from}\\b(?! \\*/)`, "g");
  const made = new RegExp(`(CREATE TABLE|\\n ) ${to}\\b(?! /\\* patina)`, "g");
  return sql.map((text) => text.replace(name, to).replace(made, `$& /* patina: was ${from} */`));
}

function tablesIn(sql: readonly string[]): number[] {
  return sql.flatMap((text, i) => (text.startsWith("CREATE TABLE") ? [i] : []));
}

function nameIn(sql: readonly string[], n: number): string {
  const tables = tablesIn(sql);
  const text = sql[tables[n % tables.length] ?? 0] ?? "";
  return /CREATE TABLE (\w+)/.exec(text)?.[1] ?? "none";
}

function inTable(
  sql: readonly string[],
  n: number,
  edit: (columns: string) => string,
): readonly string[] {
  const tables = tablesIn(sql);
  if (tables.length === 0) return sql;
  const at = tables[n % tables.length] ?? 0;
  const text = sql[at] ?? "";
  return sql.with(at, `${edit(text.slice(0, text.lastIndexOf(")")).trimEnd())})`);
}

const step = fc.record({
  node: fc.nat(nodes - 1),
  /** Past the last one: the last change is taken back. */
  edit: fc.nat(edits.length + 2),
  n: fc.nat(3),
  /** Who hears of everything so far afterwards. */
  hears: fc.nat(nodes * 2),
});

describe("the cluster's schema", () => {
  test("SC01: whatever several nodes change at once, equal rows give equal schemas and tables", () => {
    fc.assert(
      fc.property(
        fc.array(step, { minLength: 1, maxLength: 8 }),
        anyThresholds,
        (steps, thresholds) => {
          const stores = Array.from({ length: nodes }, (_, i) => {
            return new SqliteStore({
              path: ":memory:",
              thresholds,
              actor: actorId(String(i).repeat(32)),
              schema: [],
            });
          });
          try {
            const log: Chunk[] = [];
            let wallMs = t0;
            change(
              stores[0] as SqliteStore,
              wallMs,
              () => ["CREATE TABLE t (id INTEGER PRIMARY KEY, a TEXT)"],
              log,
            );
            for (const store of stores) store.receive(wallMs, log, []);
            for (const { node, edit, n, hears } of steps) {
              const store = stores[node] as SqliteStore;
              const how = edits[edit];
              if (how === undefined) undo(store, wallMs++, log);
              else change(store, wallMs++, (sql) => how(sql, n), log);
              write(store, wallMs++, n, log);
              stores[hears]?.receive(wallMs++, log, []);
            }
            stores.forEach((store, i) => {
              const order = i === 1 ? log.toReversed() : log;
              for (const chunk of order) store.receive(wallMs, [chunk], []);
            });
            const [first, ...others] = stores.map(look);
            for (const other of others) expect(other).toEqual(first);
          } finally {
            for (const store of stores) store.close();
          }
        },
      ),
      { numRuns: deep(20) },
    );
  });
});

test("SC14: a first change that only adds a table takes back no first change of another node", () => {
  const schema = [
    "CREATE TABLE t0 (id INTEGER PRIMARY KEY, a TEXT, b INTEGER DEFAULT 0, c0 TEXT, d0 INTEGER NOT NULL DEFAULT 3)",
    "CREATE TABLE u (id INTEGER PRIMARY KEY, a TEXT)",
    "CREATE INDEX by_a ON u (a)",
  ];
  const more = "CREATE TABLE z (id INTEGER PRIMARY KEY)";
  const shown = ({ engine }: SqliteStore): string[] =>
    storedStatements(engine.db)
      .filter((sql) => !sql.startsWith("CREATE TABLE z"))
      .toSorted();
  fc.assert(
    fc.property(
      fc.array(fc.constantFrom(...edits), { minLength: 1, maxLength: 3 }),
      anyThresholds,
      (chosen, thresholds) => {
        const [one, two] = ["a", "b"].map((letter) => {
          return new SqliteStore({
            path: ":memory:",
            thresholds,
            actor: actorId(letter.repeat(32)),
            schema,
          });
        }) as [SqliteStore, SqliteStore];
        try {
          const log: Chunk[] = [];
          change(one, t0, (sql) => sql, log);
          for (const [i, how] of chosen.entries()) change(one, t0 + i, (sql) => how(sql, 0), log);
          const wanted = shown(one);
          change(two, t0 + 100, (sql) => [...sql, more], log);
          for (const store of [one, two]) {
            store.receive(t0 + 200, log, []);
            expect(shown(store)).toEqual(wanted);
          }
        } finally {
          for (const store of [one, two]) store.close();
        }
      },
    ),
    { numRuns: deep(5) },
  );
});

function change(
  store: SqliteStore,
  wallMs: number,
  edit: (sql: readonly string[]) => readonly string[],
  log: Chunk[],
): void {
  try {
    const outcome = store.changeSchema(wallMs, edit(storedStatements(store.engine.db)), {
      mayDrop: () => true,
    });
    take(outcome, log);
  } catch (error) {
    // People try what cannot be, too.
    if (!(error instanceof SchemaRefusedError)) throw error;
  }
}

function undo(store: SqliteStore, wallMs: number, log: Chunk[]): void {
  const found = store.schemaChanges.undoing.undoable(wallMs, changeToName(store, wallMs));
  if ("why" in found) return;
  try {
    take(store.schemaChanges.undoing.undo(wallMs, found), log);
  } catch (error) {
    if (!(error instanceof SchemaRefusedError)) throw error;
  }
}

function take(outcome: CommitOutcome, log: Chunk[]): void {
  if (outcome.type === "failed") throw new Error(outcome.error);
  log.push(...outcome.chunks);
}

function write(store: SqliteStore, wallMs: number, n: number, log: Chunk[]): void {
  for (const { name, columns } of store.tables) {
    const others = columns.filter((column) => /^[cdr]/i.test(column.name) && n !== 1);
    const row = Object.fromEntries(
      others.map((column) => [column.name, n % 2 === 0 ? `0${n}` : n]),
    );
    const a = n === 3 && wallMs % 2 === 0 ? null : `${name} ${n}`;
    const outcome = store.commit(wallMs, [["upsert", name, { id: n, a, ...row }]]);
    if (outcome.type === "committed") log.push(...outcome.chunks);
  }
}

function look(store: SqliteStore): unknown {
  return {
    schema: storedStatements(store.engine.db).toSorted(),
    left: store.cluster.left.toSorted(),
    tables: store.tables,
    rows: store.tables.map(({ name }) => [name, [...store.rows(name)]]),
    conflicts: store.conflicts(),
    quarantined: store.counts().quarantined,
    summary: store.summary(),
    problems: store.check(),
  };
}
