/** Rows are captured however they are inserted: by statements that say which rows they are, and by all others. */
import fc from "fast-check";
import { expect, describe, test } from "vitest";
import type { LocalTransaction } from "../../../../../../runtime/engine/store/local/local-transaction.ts";
import type { SqliteStore } from "../../../../../../runtime/engine/store/sqlite-store.ts";
import { rows, storeMaker, sync, t0 } from "../stores.ts";

const schema = [
  "CREATE TABLE item (id INTEGER NOT NULL PRIMARY KEY, n INTEGER, t TEXT)",
  "CREATE TABLE named (k TEXT NOT NULL PRIMARY KEY, n INTEGER)",
];
const tables = ["item", "named"] as const;

function plain(transaction: LocalTransaction, table: string, id: number): void {
  if (table === "item") transaction.run("INSERT INTO item VALUES (?, ?, ?)", [id, id, "plain"]);
  else transaction.run("INSERT INTO named VALUES (?, ?)", [`k${id}`, id]);
}

type Work = (transaction: LocalTransaction, id: number, table: string) => void;

const keyOf = (table: string, id: number) => (table === "item" ? `${id}` : `'k${id}'`);
const columns = (table: string) => (table === "item" ? "id, n" : "k, n");

const works: Readonly<Record<string, Work>> = {
  plain: (transaction, id, table) => plain(transaction, table, id),
  "with a literal": (transaction, id, table) => {
    transaction.run(`INSERT INTO ${table} (${columns(table)}) VALUES (${keyOf(table, id)}, 7)`);
  },
  upsert: (transaction, id, table) => {
    const key = keyOf(table, 1 + (id % 90));
    const sql = `INSERT INTO ${table} (${columns(table)}) VALUES (${key}, 1), (${keyOf(table, id)}, 2)`;
    transaction.run(`${sql} ON CONFLICT DO UPDATE SET n = n + 1`);
  },
  replace: (transaction, id, table) => {
    const key = keyOf(table, 1 + (id % 90));
    transaction.run(`REPLACE INTO ${table} (${columns(table)}) VALUES (${key}, 9)`);
  },
  returning: (transaction, id, table) => {
    transaction.all(
      `INSERT INTO ${table} (${columns(table)}) VALUES (${keyOf(table, id)}, 3) RETURNING n`,
    );
  },
  with: (transaction, id, table) => {
    const sql = `INSERT INTO ${table} (${columns(table)}) SELECT ${keyOf(table, id)}, n FROM x`;
    transaction.run(`WITH x(n) AS (VALUES (4)) ${sql}`);
  },
  refused: (transaction, _, table) => {
    expect(() => plain(transaction, table, 5)).toThrow("UNIQUE");
  },
  update: (transaction, id, table) => {
    transaction.run(`UPDATE ${table} SET n = ${id} WHERE n BETWEEN 10 AND 12`);
  },
  delete: (transaction, id, table) => {
    transaction.run(`DELETE FROM ${table} WHERE n = ${20 + (id % 50)}`);
  },
  "there after going back": (transaction, id, table) => {
    works["upsert"]?.(transaction, id, table);
    transaction.run("SAVEPOINT s");
    transaction.run("ROLLBACK TO s");
    plain(transaction, table, id + 70_000);
    transaction.run("RELEASE s");
  },
  "taken back": (transaction, id, table) => {
    transaction.run("SAVEPOINT s");
    works["upsert"]?.(transaction, id, table);
    plain(transaction, table, id + 50_000);
    transaction.run("ROLLBACK TO s");
    plain(transaction, table, id + 60_000);
    works["with a literal"]?.(transaction, id, table);
    transaction.run("RELEASE s");
  },
};

describe("rows that are inserted in every way, one after the other", () => {
  const open = storeMaker();

  const expectWhole = (store: SqliteStore) => {
    const peer = open("b", schema);
    sync(store, peer);
    for (const name of tables) expect(rows(peer, name)).toEqual(rows(store, name));
    expect(store.check()).toEqual([]);
  };

  test("CR19: are captured, and none is missed", () => {
    const step = fc.record({
      what: fc.array(fc.constantFrom(...Object.keys(works)), { minLength: 1, maxLength: 4 }),
      ends: fc.constantFrom("committed", "failed", "threw"),
      grouped: fc.boolean(),
    });
    fc.assert(
      fc.property(fc.constantFrom(...tables), fc.array(step, { maxLength: 8 }), (table, steps) => {
        const store = open("a", schema);
        store.transact(t0, (transaction) => {
          for (let id = 1; id <= 100; id++) plain(transaction, table, id);
        });
        let id = 2000;
        for (const { what, ends, grouped } of steps) {
          const body = (transaction: LocalTransaction) => {
            for (const name of what) works[name]?.(transaction, id++, table);
            if (ends === "failed") transaction.run(`INSERT INTO ${table} SELECT * FROM ${table}`);
            if (ends === "threw") throw new RangeError("of the program's own");
          };
          const after = (transaction: LocalTransaction) => plain(transaction, table, id++);
          if (grouped) {
            const outcomes = store.commitGroup(t0, [after, body, after]);
            expect(outcomes.map(({ type }) => type)).toEqual(["committed", ends, "committed"]);
            continue;
          }
          if (ends === "threw") expect(() => store.transact(t0, body)).toThrow(RangeError);
          else expect(store.transact(t0, body).type).toBe(ends);
          expect(store.transact(t0, after).type).toBe("committed");
        }
        expectWhole(store);
      }),
      { numRuns: 25 },
    );
  });
});
