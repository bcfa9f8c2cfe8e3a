/** The tables that a statement is found to read, checked against what it does on real stores. */
import { join } from "node:path";
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../../../core/base/ids.ts";
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { LiveSchema } from "../../../../../runtime/engine/live/process/queries/live-schema.ts";
import {
  Authenticator,
  type Principal,
} from "../../../../../runtime/engine/rights/authenticator.ts";
import { whyDenied } from "../../../../../runtime/engine/rights/rights.ts";
import { SqlInspector } from "../../../../../runtime/engine/rights/sql-inspector.ts";
import { hashToken } from "../../../../../runtime/engine/rights/token.ts";
import { storedStatements } from "../../../../../runtime/engine/store/file/stored-statements.ts";
import { SqliteStore } from "../../../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../../../depth.ts";
import { suiteFolder } from "../../../../support/folders.ts";
import { type RightsCase, rightsCases } from "./rights-cases.ts";

const folder = suiteFolder();
let files = 0;

const rowsOf = (table: string): string => `(1, 'one'), (2, 'same'), (3, 'of ${table}')`;

function storeOf(schema: readonly string[], rows: readonly (readonly [string, string])[]) {
  const path = join(folder, `${files++}.db`);
  const actor = actorId("a".repeat(32));
  const store = new SqliteStore({ path, actor, schema, synchronous: "normal", lock: false });
  const inserts = rows.map(([table, values]) => `INSERT INTO ${table} (id, v) VALUES ${values}`);
  expect(store.commitSql(1, inserts)).not.toMatchObject({ type: "failed" });
  return store;
}

function answerTo(store: SqliteStore, query: string): unknown {
  try {
    return store.engine.db.prepare(query).raw().all();
  } catch (error) {
    return (error as Error).message;
  }
}

/** All that the token sees of a write, which is then rolled back. */
function outcomeOf(store: SqliteStore, sql: string, read: readonly string[]): unknown {
  const seen: unknown[] = [];
  try {
    const outcome = store.transact(2, (transaction) => {
      seen.push(transaction.run(sql, [], (answer) => seen.push(answer)));
      for (const table of read) seen.push(answerTo(store, `SELECT * FROM ${table}`));
      throw new Error("rolled back");
    });
    return [seen, outcome.type === "failed" && outcome.error];
  } catch (error) {
    return [seen, (error as Error).message];
  }
}

function principalOf({ read, write }: RightsCase): Principal {
  const token = { name: "some", hash: hashToken("secret"), read, write, admin: false };
  return new Authenticator([token], false).authenticate("secret") as Principal;
}

function inspectorOf(store: SqliteStore): SqlInspector {
  const statements = storedStatements(store.engine.db);
  return new SqlInspector(() => statements);
}

test("two databases that differ only in what a token may not read give it the same answer, or both refuse", () => {
  const counts = { allowed: 0, refusedLeaks: 0 };
  fc.assert(
    fc.property(rightsCases(60), (one) => {
      const { schema, tables, secret, withKnownKeys } = one;
      const otherRows = (table: string): string => {
        if (!secret.includes(table)) return rowsOf(table);
        return withKnownKeys.includes(table) ? "(1, 'x'), (2, 'y'), (3, 'z')" : "(7, 'x')";
      };
      const first = storeOf(
        schema,
        tables.map((table) => [table, rowsOf(table)]),
      );
      const second = storeOf(
        [...schema, "CREATE TABLE c (id INTEGER PRIMARY KEY)"],
        tables.map((table) => [table, otherRows(table)]),
      );
      const [inspector, principal] = [inspectorOf(first), principalOf(one)];
      try {
        for (const sql of [...one.queries, ...one.writes]) {
          const found = inspector.inspect(sql);
          if (found.type === "error" || found.type === "refused") continue;
          const [a, b] = [first, second].map((store) =>
            found.readonly ? answerTo(store, sql) : outcomeOf(store, sql, one.read),
          );
          if (whyDenied(principal, found) === null) {
            counts.allowed++;
            expect(b, sql).toEqual(a);
          } else if (JSON.stringify(a) !== JSON.stringify(b)) counts.refusedLeaks++;
          // Refusing all that is hard to analyze would satisfy the property too.
          if (found.type === "opaque") expect(sql, found.why).toMatch(/patina_/);
        }
      } finally {
        for (const open of [inspector, first, second]) open.close();
      }
    }),
    { numRuns: deep(60) },
  );
  expect(Math.min(counts.allowed, counts.refusedLeaks)).toBeGreaterThan(deep(300));
});

test("LQ01: a live query depends on every table whose writes can change its result", () => {
  let changedResults = 0;
  fc.assert(
    fc.property(rightsCases(60), ({ schema, tables, queries }) => {
      const store = storeOf(
        schema,
        tables.map((table) => [table, rowsOf(table)]),
      );
      const live = new LiveSchema(store.engine.db);
      let reported: string[] = [];
      store.onChanges((changes) => reported.push(...changes.map(({ table }) => foldCase(table))));
      const answers = (): string[] => queries.map((sql) => JSON.stringify(answerTo(store, sql)));
      try {
        let before = answers();
        for (const table of tables) {
          reported = [];
          store.commitSql(2, [`INSERT INTO ${table} (id, v) VALUES (8, 'one'), (9, 'new')`]);
          const after = answers();
          for (const [i, sql] of queries.entries()) {
            const sources = before[i] === after[i] ? null : live.sources(live.readsOf(sql));
            if (sources === null) continue;
            changedResults++;
            expect(
              reported.filter((name) => sources.has(name)),
              `${table}: ${sql}`,
            ).not.toEqual([]);
          }
          before = after;
        }
      } finally {
        live.close();
        store.close();
      }
    }),
    { numRuns: deep(40) },
  );
  expect(changedResults).toBeGreaterThan(deep(400));
});

test("a write to an R*Tree that the statement is reading is its own fault, and no lock of another process", () => {
  const store = storeOf(
    [
      "CREATE TABLE a (id INTEGER PRIMARY KEY, v TEXT)",
      "CREATE VIRTUAL TABLE boxes USING rtree(id, low, high, +v)",
      "CREATE TRIGGER fills AFTER INSERT ON a BEGIN INSERT INTO boxes VALUES (new.id, 0, 1, new.v); END",
    ],
    [["a", rowsOf("a")]],
  );
  const outcome = store.commitSql(2, ["INSERT INTO a VALUES (9, (SELECT v FROM boxes))"]);
  store.close();
  expect(outcome).toMatchObject({ type: "failed", code: "SQLITE_LOCKED_VTAB" });
});

test("a name that is a keyword only in Unicode's capitals is a name", () => {
  const columns = "id INTEGER PRIMARY KEY, v TEXT, unıque TEXT, prımary TEXT, conſtraint TEXT";
  const store = storeOf([`CREATE TABLE a (${columns})`], [["a", rowsOf("a")]]);
  const names = store.tables[0]?.columns.map(({ name }) => name);
  store.close();
  expect(names).toEqual(["id", "v", "unıque", "prımary", "conſtraint"]);
});
