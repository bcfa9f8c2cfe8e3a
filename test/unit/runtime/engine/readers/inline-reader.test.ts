/**
 * What the main thread answers by itself is short for the very values that it was asked with: SQLite
 * plans some statements anew for others. Random statements, each with several sets of values.
 */
import { join } from "node:path";
import Database from "better-sqlite3";
import fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ActorId } from "../../../../../core/base/ids.ts";
import { InlineReader } from "../../../../../runtime/engine/readers/inline-reader.ts";
import { bound } from "../../../../../runtime/engine/service/query-rules.ts";
import type { Instruction } from "../../../../../runtime/base/sqlite/analysis/bytecode.ts";
import { lengthOf } from "../../../../../runtime/base/sqlite/analysis/bounded-query.ts";
import { SqliteStore } from "../../../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../../../depth.ts";
import { suiteFolder } from "../../../../support/folders.ts";

const rows = 3000;
const schema = [
  `CREATE TABLE item /* patina: local */ (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, code TEXT, state INTEGER, note TEXT);
   CREATE INDEX item_name ON item (name);
   CREATE INDEX item_code ON item (code, state);
   CREATE UNIQUE INDEX item_open ON item (note) WHERE state = 1;
   CREATE INDEX item_state ON item (state);`,
  `CREATE TABLE plain (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, code TEXT, state INTEGER, note TEXT);
   CREATE INDEX plain_name ON plain (name);
   CREATE INDEX plain_code ON plain (code, state);
   CREATE INDEX plain_state ON plain (state);`,
  "CREATE VIEW named AS SELECT * FROM plain WHERE name LIKE note",
  "CREATE VIEW few AS SELECT * FROM item",
];

const texts = ["n7", "n7%", "n1%", "%7", "n7*", "n1*", "*7", "", "_"];
const numbers = [0, 1, 1, 2, 7, 1500, 1e9, null];
interface Term {
  readonly sql: string;
  /** What its parameters are drawn from. */
  readonly from: readonly (readonly unknown[])[];
}
const column = fc.constantFrom("name", "code", "note");
const pattern = fc.constantFrom("LIKE", "LIKE", "GLOB");
const term: fc.Arbitrary<Term> = fc.oneof(
  fc.tuple(column, pattern).map(([name, op]) => ({ sql: `${name} ${op} ?`, from: [texts] })),
  fc
    .tuple(column, fc.constantFrom("=", "=", "<", ">=", "IS", "<>"))
    .map(([name, op]) => ({ sql: `${name} ${op} ?`, from: [texts] })),
  fc
    .tuple(fc.constantFrom("id", "state", "state"), fc.constantFrom("=", "=", "=", "<", ">="))
    .map(([name, op]) => ({ sql: `${name} ${op} ?`, from: [numbers] })),
  fc.constantFrom(
    { sql: "state = 1", from: [] },
    { sql: "state = ? AND note = ?", from: [numbers, texts] },
    { sql: "like(?, name)", from: [texts] },
    { sql: "id BETWEEN ? AND ?", from: [numbers, numbers] },
    { sql: "(name, id) > (?, ?)", from: [texts, numbers] },
  ),
);
const from = fc.constantFrom("item", "plain", "named", "few", "(SELECT * FROM plain)");
const order = fc.constantFrom(
  "",
  "",
  " ORDER BY id",
  " ORDER BY name",
  " ORDER BY code, state DESC",
);
const limit = fc.constantFrom<Term>(
  { sql: "", from: [] },
  { sql: "", from: [] },
  { sql: " LIMIT ?", from: [numbers] },
  { sql: " LIMIT 3", from: [] },
  { sql: " LIMIT ? OFFSET ?", from: [numbers, numbers] },
);
const asked = fc
  .tuple(from, fc.array(term, { maxLength: 2 }), order, limit)
  .chain(([table, terms, by, most]) => {
    const where = terms.length === 0 ? "" : ` WHERE ${terms.map(({ sql }) => sql).join(" AND ")}`;
    const sql = `SELECT id, name FROM ${table}${where}${by}${most.sql}`;
    const values = [...terms, most].flatMap((one) =>
      one.from.map((list) => fc.constantFrom(...list)),
    );
    const sets = fc.array(fc.tuple(...values), { minLength: 6, maxLength: 6 });
    return sets.map((chosen) => ({ sql, sets: chosen }));
  });

describe.each([
  ["without", ""],
  ["with a node's own", "PRAGMA analysis_limit = 4000; ANALYZE"],
  ["with another program's", "ANALYZE"],
] as const)("%s statistics", (_, statistics) => {
  const folder = suiteFolder();
  const path = join(folder, "a.db");
  let near: InlineReader;
  let beside: Database.Database;

  beforeAll(() => {
    new SqliteStore({ path, actor: "ab".repeat(16) as ActorId, schema }).close();
    const writer = new Database(path);
    writer.function("patina_writes_only_through_a_node", { varargs: true }, () => 1);
    for (const table of ["item", "plain"]) {
      const guards = writer.prepare(
        "SELECT name FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ?",
      );
      for (const name of guards.pluck().all(table)) writer.exec(`DROP TRIGGER "${String(name)}"`);
      writer.exec(`WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ${rows})
        INSERT INTO ${table} SELECT x, 'n' || x, 'n' || (x % 10), x % 100 = 0, 'n' || x FROM c`);
    }
    writer.exec(statistics);
    writer.close();
    near = new InlineReader(path);
    beside = new Database(path, { readonly: true });
  });
  afterAll(() => {
    near.close();
    beside.close();
  });

  test("queries answered inline are short for their parameters, and correct", () => {
    let answered = 0;
    fc.assert(
      fc.property(asked, ({ sql, sets }) => {
        for (const parameters of sets) {
          const whole = near.query({ sql, parameters: parameters as never });
          if (whole === null) continue;
          answered++;
          const program = beside
            .prepare(`EXPLAIN ${sql}`)
            .all(bound(parameters as never)) as Instruction[];
          expect(lengthOf(program)).not.toBe("long");
          const sorted = (list: readonly unknown[]): string[] =>
            list.map((row) => JSON.stringify(row)).sort();
          const there = beside
            .prepare(sql)
            .raw()
            .all(bound(parameters as never));
          if (!sql.includes("LIMIT")) expect(sorted(whole.rows)).toEqual(sorted(there));
          else expect(whole.rows).toHaveLength(there.length);
        }
      }),
      { numRuns: deep(175) },
    );
    expect(answered).toBeGreaterThan(100);
  });
});
