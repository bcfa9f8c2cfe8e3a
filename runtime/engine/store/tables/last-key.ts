/**
 * Makes `last_insert_rowid()` return a serial key (one from a sequence), as it returns an INTEGER PRIMARY KEY. The row's rowid
 * differs from node to node, so a row that stored it would refer to another parent. Statements stay as they are written: the
 * connection's value is set before one that reads it. Nothing can run between the statements of a trigger, so those are rewritten.
 */
import { OpError } from "../../../../core/crdt/op-values.ts";
import { type LastInsertCall, lastInsertCalls } from "../../../../core/sql/last-insert-calls.ts";
import { outlineTrigger } from "../../../../core/sql/outline-create.ts";
import {
  outlineInsert,
  outlineWrite,
  type WriteOutline,
} from "../../../../core/sql/outline-write.ts";
import { isWord, quoteName } from "../../../../core/sql/quoting.ts";
import { edited } from "../../../../core/sql/sql-edits.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import type { Db, StatementCache } from "../../../base/sqlite/db.ts";
import { rowidOf } from "../../../base/sqlite/table-info.ts";
import type { FindTable } from "./keyless-insert.ts";

/** How a statement reads or changes `last_insert_rowid()`. */
export interface LastKeyUse {
  readonly calls: readonly Pick<LastInsertCall, "meansRowid">[];
  /** Null unless it inserts into a table that has rowids. */
  readonly target: InsertTarget | null;
  readonly mayUpdate: boolean;
  /** Whether its RETURNING clause asks the function for a key. SQLite has just set it to the new rowid there. */
  readonly returnsCall: boolean;
}

interface InsertTarget {
  /** An expression for the serial key of the row that was inserted last; null if the table has no such key. */
  readonly keySql: string | null;
  /** A query for the greatest rowid. */
  readonly greatestSql: string;
}

function insertTarget(db: Db, find: FindTable, name: string): InsertTarget | null {
  const rowid = rowidOf(db, name);
  if (rowid === null) return null;
  const table = quoteName(name);
  const key = find(name)?.serials.find(({ isKey }) => isKey);
  return {
    keySql:
      key === undefined
        ? null
        : `(SELECT ${quoteName(key.column)} FROM ${table} WHERE ${rowid} = last_insert_rowid())`,
    greatestSql: `SELECT max(${rowid}) FROM ${table}`,
  };
}

/** Computes the `LastKeyUse` of statements. An instance is valid for one schema. */
export class LastKeyUses {
  readonly #db: Db;
  readonly #find: FindTable;
  readonly #targets = new Map<string, InsertTarget | null>();
  /** Through a view, a default or a trigger, any statement may call the function. */
  readonly #isCalledInSchema: boolean;

  constructor(db: Db, find: FindTable, schema: readonly { readonly sql: string }[]) {
    this.#db = db;
    this.#find = find;
    this.#isCalledInSchema = schema.some(({ sql }) => lastInsertCalls(sql).length > 0);
  }

  /** @param sql a statement that SQLite has accepted */
  of(sql: string, write: WriteOutline | null): LastKeyUse {
    const own = lastInsertCalls(sql);
    const calls = own.length === 0 && this.#isCalledInSchema ? [{ meansRowid: false }] : own;
    if (write?.verb !== "INSERT")
      return { calls, target: null, mayUpdate: false, returnsCall: false };
    const { table } = write;
    if (!this.#targets.has(table))
      this.#targets.set(table, insertTarget(this.#db, this.#find, table));
    const mayUpdate = outlineInsert(write).upserts.some(({ updates }) => updates);
    const last = own.findLast(({ meansRowid }) => !meansRowid);
    const returnsCall =
      last !== undefined &&
      write.tokens.some((token) => token.at < last.at && isWord(token, "RETURNING"));
    return { calls, target: this.#targets.get(table) ?? null, mayUpdate, returnsCall };
  }
}

type Counts = [rowid: bigint, changes: bigint, key: unknown];

/** Follows the inserts of one transaction. */
export class LastKey {
  readonly #db: Db;
  readonly #statements: StatementCache;
  /** The row that was inserted last, if it has a serial key. */
  #row: { readonly rowid: bigint; readonly key: bigint } | null = null;

  constructor(db: Db, statements: StatementCache) {
    this.#db = db;
    this.#statements = statements;
  }

  /** @param work runs the statement @throws OpError */
  run<T>({ calls, target, mayUpdate, returnsCall }: LastKeyUse, work: () => T): T {
    this.#provide(calls);
    if (target === null || (target.keySql === null && this.#row === null)) return work();
    // An upsert also counts the rows that it updates. A new row may have the same rowid as the last one in another table.
    const mark = () =>
      `${this.#counts()[0]} ${this.#statements.pluck(target.greatestSql).get() as number}`;
    const before = mayUpdate ? mark() : null;
    const done = work();
    const [rowid, changes, key] = this.#counts(target.keySql);
    if (changes > 0n && (before === null || before !== mark()))
      this.#row = typeof key === "bigint" ? { rowid, key } : null;
    if (returnsCall && typeof key === "bigint" && key !== rowid) {
      throw new OpError(
        "SQLITE_ERROR",
        "last_insert_rowid() in RETURNING would give the new row's rowid, which differs from its serial key",
        "return the key column instead",
      );
    }
    return done;
  }

  #provide(calls: LastKeyUse["calls"]): void {
    if (this.#row === null || calls.length === 0) return;
    const wantsRowid = calls.some(({ meansRowid }) => meansRowid);
    const wanted = wantsRowid ? this.#row.rowid : this.#row.key;
    if (wanted !== this.#row.key && calls.some(({ meansRowid }) => !meansRowid)) {
      throw new OpError(
        "SQLITE_ERROR",
        "last_insert_rowid() stands for both a serial key and a rowid in this statement, and the two differ",
        "compare it with the key column instead of rowid",
      );
    }
    const [current, changes] = this.#counts();
    if (current !== wanted) setCounts(this.#db, wanted, changes);
  }

  #counts(keySql: string | null = null): Counts {
    const sql = `SELECT last_insert_rowid(), changes(), ${keySql ?? "NULL"}`;
    return this.#statements.get(sql).raw().safeIntegers().get() as Counts;
  }
}

/** Sets what `last_insert_rowid()` and `changes()` return. The binding has no call for that, so it takes a write. */
export function setCounts(db: Db, rowid: bigint, changes: bigint): void {
  db.exec(`CREATE TEMP TABLE IF NOT EXISTS patina_counts (id INTEGER PRIMARY KEY);
    DELETE FROM temp.patina_counts;
    WITH RECURSIVE times (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM times WHERE n < ${changes})
    REPLACE INTO temp.patina_counts SELECT ${rowid} FROM times`);
  if (changes === 0n) db.exec("DELETE FROM temp.patina_counts WHERE 0");
}

/** Rewrites the calls that follow an insert of a serial key: by the trigger itself, or by the statement that fired it. */
export function lastKeysInTrigger(db: Db, sql: string, find: FindTable): string {
  const calls = lastInsertCalls(sql).filter(({ meansRowid }) => !meansRowid);
  if (calls.length === 0) return sql;
  const { timing, event, table, statements } = outlineTrigger(wordsOf(sql));
  const inserts = timing === "AFTER" && event === "INSERT" ? [{ table, end: 0 }] : [];
  for (const statement of statements) {
    const write = outlineWrite(statement);
    if (write?.verb === "INSERT")
      inserts.push({ table: write.table, end: (statement.at(-1) as Token).end });
  }
  const edits = calls.flatMap(({ at, end }) => {
    const earlier = inserts.filter((insert) => insert.end <= at);
    const keySql = earlier
      .flatMap((insert) => insertTarget(db, find, insert.table) ?? [])
      .at(-1)?.keySql;
    return keySql ? { at, end, text: `ifnull(${keySql}, last_insert_rowid())` } : [];
  });
  return edited(sql, edits);
}
