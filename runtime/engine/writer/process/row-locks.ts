/**
 * Takes the row locks of one transaction while its statements run. A statement that needs another's lock fails at once, and waits
 * in the main thread. A lock's name is a mode, then a table or row. The modes are PostgreSQL's: `k` (KEY SHARE), `s` (SHARE), `n`
 * (NO KEY UPDATE) and `x` (UPDATE). A `how` argument ending in "!" means NOWAIT. See "Locks" in `writer/DESIGN.md`.
 */
import { hash } from "node:crypto";
import { OpError } from "../../../../core/crdt/op-values.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { type RowLocker, rowLocking } from "../../../base/sqlite/pg-values/row-locking.ts";
import type { Locking } from "../../service/locks/lock-holders.ts";
import type { ReplayReport, StatementRecord, StatementResult } from "../../service/node-service.ts";
import type { Engine } from "../../store/database/engine.ts";
import type { OpenTransaction } from "../../store/local/local-transaction.ts";
import { type Key, type LockedTable, lockedTables, textOf } from "./lock-names.ts";
import type { OpenLog } from "./open-logs.ts";
import type { Kept } from "./statement-effects.ts";

/** Once a transaction has this many locks, a statement that needs more than a few locks whole tables. */
const maxLocks = 100_000;
const fewLocks = 32;
/** Each row that `rowsMet` covers costs a query. */
const maxRowsMet = 10_000;

const blocked = new OpError("BLOCKED", "another transaction holds a lock");
const nameOf = (table: string, key: Key): string => `${table}\0${textOf(key)}`;

/** The rows of a table that the transaction has locked, as its queries have seen them. */
interface Seen {
  digest: string;
  /** The rows that were locked or written since the last query. */
  readonly keys: Key[];
}

export class RowLocks implements RowLocker {
  /** The locking information that came with the current request. */
  locking: Locking;
  blocked: ReplayReport["blocked"];
  readonly #own: OpenLog;
  readonly commits: boolean;
  readonly #transaction: OpenTransaction;
  readonly #table: (name: string) => LockedTable | undefined;
  readonly #seen = new Map<string, Seen>();
  /** The locks of the running statement. A statement that is run again from the transaction's log has them already. */
  #locks = new Set<string>();
  #repeats = false;
  /** Whether the running statement is restricted to the rows of those locks. */
  #filters = false;
  /** The rows that the running statement has *met* (locked or written), with repetitions. */
  #met: (readonly [table: string, key: Key])[] = [];
  /** The size of the results of statements that will not be run again. */
  #passingBytes = 0;

  constructor(
    engine: Engine,
    transaction: OpenTransaction,
    own: OpenLog,
    { locking, commits }: { readonly locking: Locking; readonly commits: boolean },
  ) {
    this.#table = lockedTables(engine);
    this.#transaction = transaction;
    this.#own = own;
    this.commits = commits;
    this.locking = locking;
  }

  /** Goes on with the next request of a transaction that the writer has kept open. */
  resume(locking: Locking): void {
    this.locking = locking;
    this.#transaction.results.room += this.#passingBytes;
    this.#passingBytes = 0;
  }

  /** Runs a logged statement. Call `accept` unless it is undone. */
  repeat<T>(locks: readonly string[] | undefined, filters: boolean, execute: () => T): T {
    this.#locks = new Set(locks);
    this.#repeats = true;
    this.#filters = filters;
    return this.#watch(execute);
  }

  /** Adds the last statement's rows to those that `digestOf` covers. */
  accept(): void {
    for (const [table, key] of this.#met) {
      if (!this.#seen.has(table)) this.#seen.set(table, { digest: "", keys: [] });
      this.#seen.get(table)?.keys.push(key);
    }
  }

  holdsRowsMet(): boolean {
    return this.#met.every(([table, key]) => this.#holds(table, key));
  }

  /** The last statement's rows as they are now. Null if they are many, or not all replicated. */
  rowsMet(): Kept["rows"] {
    const keys = [...new Map(this.#met.map((row) => [nameOf(...row), row])).values()];
    if (keys.length > maxRowsMet || keys.some(([table]) => !this.#table(table))) return null;
    const rows = keys.map(([table, key]) => this.#rowText(table, key));
    const bytes = keys.reduce((sum, row) => sum + 32 + String(row).length, 0);
    return { keys, bytes, digest: hash("sha256", rows.join("\n"), "base64") };
  }

  /** Treats these as the rows that the running statement has locked or written. @returns whether they still match the digest */
  meet({ keys, digest }: NonNullable<Kept["rows"]>): boolean {
    this.#met = [...keys];
    return this.rowsMet()?.digest === digest;
  }

  #rowText(table: string, key: Key): string {
    return textOf((this.#table(table)?.row.get(key) ?? []) as Key);
  }

  run(index: number, execute: () => StatementResult): [StatementResult, Partial<StatementRecord>] {
    this.#locks = new Set();
    this.#repeats = false;
    const { room } = this.#transaction.results;
    const result = this.#watch(execute);
    if (this.commits) return [result, {}];
    this.accept();
    const locks = [...this.#locks];
    this.#own.take(this.#own.statements.length + index, locks);
    const reads = this.locking.reads[index] ?? null;
    if (reads === null || locks.length > 0 || result.rowsAffected > 0) return [result, { locks }];
    this.#passingBytes += room - this.#transaction.results.room;
    return [result, { locks, reads, digest: this.digestOf(reads) }];
  }

  digestOf(tables: readonly string[]): string {
    const digests = tables.map((table) => {
      const seen = this.#seen.get(table);
      if (seen === undefined || seen.keys.length === 0) return seen?.digest;
      const rows = new Set(seen.keys.splice(0).map((key) => this.#rowText(table, key)));
      return (seen.digest = hash("sha256", seen.digest + [...rows].sort().join("\n"), "base64"));
    });
    return digests.join();
  }

  lock(how: string, table: string, key: Key): void {
    // A statement in SQLite's dialect could name any table.
    if (!this.locking.tables.includes(table)) return;
    this.#lockRow(how.charAt(0), table, key, !how.endsWith("!"));
  }

  lockTable(how: string, table: string): void {
    if (!this.#repeats && this.locking.tables.includes(table))
      this.#takeAll([how.charAt(0) + table], table, !how.endsWith("!"));
  }

  mayChoose(how: string, table: string, key: Key): boolean {
    const skips = how.length === 1;
    if (!this.#repeats) {
      if (!skips || !this.locking.tables.includes(table)) return true;
      const needed = [`k${table}`, how + nameOf(table, key)];
      return needed.every((lock) => this.#own.blockers(lock).length === 0);
    }
    if (!this.#filters || (!skips && !this.locking.isReadCommitted)) return true;
    // Deletes from local tables are not captured, so their rows are not known.
    if (how === "delete" && this.#table(table) === undefined) return true;
    return this.#holds(table, key);
  }

  #holds(table: string, key: Key): boolean {
    const name = nameOf(table, key);
    return [`n${name}`, `x${name}`, `s${name}`, `x${table}`].some((lock) => this.#locks.has(lock));
  }

  #watch<T>(execute: () => T): T {
    this.#met = [];
    const { changes } = this.#transaction;
    const from = changes.length;
    rowLocking.locker = this;
    try {
      const result = execute();
      this.#transaction.flush();
      for (let at = from; at < changes.length; at++) this.#lockChange(changes.at(at));
      return result;
    } finally {
      rowLocking.locker = null;
    }
  }

  #lockChange({ stream, args }: ReturnType<OpenTransaction["changes"]["at"]>): void {
    const { plan, kind } = stream;
    const name = foldCase(plan.schema.name);
    const table = this.#table(name) as LockedTable;
    let key = table.keyIn(args, kind === "update" ? 1 : 0);
    const isOfKey = kind === "insert" || kind === "delete" || kind === "rekey";
    this.#lockRow(isOfKey ? "x" : "n", name, key, true);
    if (kind === "rekey") {
      key = table.keyIn(args, plan.keyNames.length + plan.dataNames.length);
      this.#lockRow("x", name, key, true);
    }
    if (this.#repeats || !(kind === "insert" || kind === "update" || kind === "rekey")) return;
    const column = kind === "update" ? plan.rules.dataColumns[Number(args[0])]?.name : undefined;
    for (const probe of table.probes) {
      if (column !== undefined && !probe.columns.includes(column)) continue;
      const values = probe.query.get(key) as Key | undefined;
      if (values?.includes(null) === false) this.#take(probe.mode, probe.table, values, true);
    }
  }

  #lockRow(mode: string, table: string, key: Key, waits: boolean): void {
    if (!this.#repeats) this.#take(mode, table, key, waits);
    if (this.#repeats || !this.commits) this.#met.push([table, key]);
  }

  /** Each lock of a row comes with the weakest lock of its table, which a lock of the whole table excludes. */
  #take(mode: string, table: string, key: Key, waits: boolean): void {
    const { size } = this.#locks;
    const isTooMany = size > fewLocks && size + this.#own.lockCount > maxLocks;
    this.#takeAll(
      isTooMany ? [`x${table}`] : [`k${table}`, mode + nameOf(table, key)],
      table,
      waits,
    );
  }

  #takeAll(locks: readonly string[], table: string, waits: boolean): void {
    for (const lock of locks) {
      if (this.#locks.has(lock)) continue;
      const by = this.#own.blockers(lock);
      if (by.length > 0) {
        this.blocked = { by, table, waits };
        // The whole request will run again.
        if (waits) this.#own.releaseFrom(this.#own.statements.length);
        throw blocked;
      }
      if (!this.commits) this.#locks.add(lock);
    }
  }
}
