/**
 * Reports which rows each commit and merge changed, in commit order, to the code that keeps query results current.
 * Nothing is collected while there is no listener. A changed row is always reported. A reported row may be unchanged,
 * but an update that only repeats a replicated row's values is not reported.
 */
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowKey } from "../clocks/clock-index.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { encodeNullableKey } from "../../../base/sqlite/nullable-key.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import { FormerRows, reportedKeyOf } from "./former-rows.ts";
import { countedLocalCommits, countLocalCommit } from "./local-commits.ts";
import { ExactRows, type RowFate } from "./exact-rows.ts";
import { reshapedTables, type TableShapes, tableShapes } from "./tables-to-recheck.ts";
import type { TablePlan } from "./table-plan.ts";
import { mark } from "../../../base/process/marks.ts";

export interface TableChange {
  readonly table: string;
  /** Primary keys of the rows. Null if any row may have changed, as for large transactions. */
  readonly keys: readonly (readonly Value[])[] | null;
  /** What happened to each row. Only for the tables in the `exact` argument of `listen`. */
  readonly fates?: readonly RowFate[];
  /** What the rows held before the commit. Only for tables whose former values are wanted, and if they are known. */
  readonly former?: FormerValues;
}

export interface FormerValues {
  readonly columns: readonly string[];
  /** One for each row that existed. If a commit is reported in parts, the table's first part has them all. */
  readonly rows: readonly (readonly Value[])[];
}

/** By table in lower case, the columns whose values before each commit are reported. */
export type FormerColumns = ReadonlyMap<string, readonly string[]>;

/**
 * Called for each commit, even if it changed no watched table.
 * @param commit identifies the commit: the last log id plus the count of `local-commits.ts`. Null if more of the same
 * commit follows.
 */
export type ChangeListener = (changes: readonly TableChange[], commit: number | null) => void;

interface ChangedRow {
  readonly plan: TablePlan;
  readonly rowKey: RowKey;
  readonly key: readonly Value[];
}

export class ChangeFeed {
  readonly #db: Db;
  #listener: ChangeListener | null = null;
  /** The last commit reported to the listener. */
  #reported = 0;
  /** Watched tables, in lower case; null means all. */
  #wanted: ReadonlySet<string> | null = null;
  /** Cache of `#wants`, by table name as spelled in the schema. */
  readonly #isWanted = new Map<string, boolean>();
  #rows: ChangedRow[] = [];
  #localRows: { readonly table: string; readonly key: readonly Value[] }[] = [];
  #localRowsBefore = 0;
  /** How many commits have changed a watched local table (`local-commits.ts`), now and once the open transaction commits. */
  #localCommits = 0;
  #nextLocalCommits: number | null = null;
  #formerColumns: FormerColumns = new Map();
  readonly #formerRows: FormerRows;
  /** By table, what was read just before the commit. */
  readonly #former = new Map<string, FormerValues>();
  /** Tables in which any row may have changed. */
  #tables = new Set<string>();
  #tablesBefore = 0;
  /** Tables for which every changed row is reported, in lower case. */
  #wantedExactly: ReadonlySet<string> = new Set();
  readonly #exact: ExactRows;
  readonly #maxKeys: number;
  /** The watched local tables, and SQLite's `data_version` when they were last known to be unchanged by others. */
  #local: readonly string[] = [];
  #dataVersion = 0;
  /** The tables as they were before the transaction that encloses several schema changes, if one is open. */
  #enclosed: TableShapes | null = null;

  /** @param maxKeys above this many rows, a table is reported as a whole */
  constructor(db: Db, maxKeys: number) {
    this.#maxKeys = maxKeys;
    this.#db = db;
    this.#formerRows = new FormerRows(db);
    this.#exact = new ExactRows(db, this.#formerRows, maxKeys);
    db.function("patina_changed_row", { varargs: true, safeIntegers: true }, (table, ...key) => {
      this.#addLocal(table as string, key.map(fromSqlExact));
      return null;
    });
  }

  get isOn(): boolean {
    return this.#listener !== null;
  }

  /**
   * Call between transactions.
   * @param listener null to stop listening.
   * @param wanted tables in lower case; null means all.
   * @param exact tables for which every changed row is reported.
   */
  listen(
    listener: ChangeListener | null,
    wanted: ReadonlySet<string> | null = null,
    exact: ReadonlySet<string> = new Set(),
    former: FormerColumns = new Map(),
  ): void {
    this.noticeOutsideWrites();
    this.#listener = listener;
    this.#wanted = wanted;
    this.#wantedExactly = exact;
    this.#formerColumns = former;
    this.#localCommits = countedLocalCommits(this.#db);
    this.#isWanted.clear();
    this.clear();
    this.watchLocalTables();
  }

  /** Local tables have no clocks, so triggers report their changes. Call again after each schema change. */
  watchLocalTables(): void {
    this.#exact.discard();
    this.#formerRows.discard();
    if (this.#enclosed === null) this.#exact.clear();
    const local = "SELECT name FROM patina_object WHERE kind = 'table' AND local = 1";
    const tables = this.#db.prepare(local).pluck().all() as string[];
    if (this.#local.length === 0) this.#dataVersion = this.#dataVersionNow();
    this.#local = this.isOn ? tables.filter((table) => this.#wants(table)) : [];
    for (const table of tables) {
      for (const event of ["INSERT", "UPDATE", "DELETE"]) {
        const trigger = `temp.${quoteName(`patina_changed_${event}_${table}`)}`;
        this.#db.exec(`DROP TRIGGER IF EXISTS ${trigger}`);
        if (!this.isOn || !this.#wants(table)) continue;
        const body = this.#triggerBody(table, event);
        this.#db.exec(
          `CREATE TRIGGER ${trigger} AFTER ${event} ON main.${quoteName(table)} BEGIN ${body} END`,
        );
      }
    }
  }

  #triggerBody(table: string, event: string): string {
    const key = reportedKeyOf(this.#db, table);
    const call = (row: string): string => {
      const columns = key.map((name) => `${row}.${name}`);
      return `SELECT patina_changed_row(${[quoteText(table), ...columns].join(", ")});`;
    };
    return (event === "INSERT" ? "" : call("OLD")) + (event === "DELETE" ? "" : call("NEW"));
  }

  #addLocal(table: string, key: readonly Value[]): void {
    if (this.#wantedExactly.has(foldCase(table))) return this.#exact.add(table, key);
    if (this.#tables.has(table)) return;
    if (this.#localRows.push({ table, key }) < 16 * this.#maxKeys) return;
    for (const row of this.#localRows.splice(0)) this.#tables.add(row.table);
    // These tables now also cover rows of the group's earlier transactions, so `undoMember` must keep them.
    this.#tablesBefore = this.#tables.size;
    this.#localRowsBefore = 0;
  }

  /** The number of the last commit. @param lastId the last log id. */
  commitOf(lastId: number): number {
    return lastId + this.#localCommits;
  }

  get watchesLocalTables(): boolean {
    return this.#local.length > 0;
  }

  /**
   * Reports all watched local tables if another program has committed since the last call. Such a program can write
   * only local tables, and SQLite does not say which. Call between transactions.
   */
  noticeOutsideWrites(): void {
    if (this.#local.length === 0) return;
    const before = this.#dataVersion;
    this.#dataVersion = this.#dataVersionNow();
    if (this.#dataVersion === before) return;
    const changes = this.#local.map((table) => ({ table, keys: null }));
    this.#listener?.(changes, null);
  }

  /** Changes only with the commits of other connections (sqlite.org/pragma.html#pragma_data_version). */
  #dataVersionNow(): number {
    return Number(this.#db.pragma("data_version", { simple: true }));
  }

  /** Call only while there is a listener. */
  add(plan: TablePlan, rowKey: RowKey, key: readonly Value[]): void {
    const { name } = plan.schema;
    if (!this.#wants(name)) return;
    if (this.#wantedExactly.size > 0 && this.#wantedExactly.has(foldCase(name))) {
      this.#exact.add(name, key);
      return;
    }
    this.#rows.push({ plan, rowKey, key });
    if (this.#rows.length >= 16 * this.#maxKeys) this.#shorten();
  }

  #wants(table: string): boolean {
    if (this.#wanted === null) return true;
    const known = this.#isWanted.get(table);
    if (known !== undefined) return known;
    const wants = this.#wanted.has(foldCase(table));
    this.#isWanted.set(table, wants);
    return wants;
  }

  /** Like `add`, when only the key is known. */
  addKey(plan: TablePlan, key: readonly Value[]): void {
    this.add(plan, plan.rowKey(key, encodeKeyText(key)), key);
  }

  /** Records that any row of the table may have changed. */
  addTable(table: string): void {
    if (this.isOn && this.#wants(table)) this.#tables.add(table);
  }

  /** Call before a schema change, and pass the result to `reshaped`. */
  shapes(): TableShapes | null {
    return this.isOn ? tableShapes(this.#db) : null;
  }

  /** Call just before a schema change is committed. Reports as a whole the tables that it renamed, dropped or remade. */
  reshaped(before: TableShapes | null): void {
    if (before === null) return;
    for (const table of reshapedTables(before, tableShapes(this.#db))) {
      this.addTable(table);
      // The table's rows cannot be looked up, since its previous form no longer exists.
      this.#exact.drop(table);
    }
  }

  enclose(): void {
    this.#enclosed = this.shapes();
  }

  /** Ends a transaction with several schema changes. Only tables whose definition never changed are reported row by row. */
  endEnclosing(commits: boolean): void {
    for (const table of commits ? this.#exact.tables : []) {
      if (this.#enclosed?.has(table) === true && !this.#tables.has(table)) continue;
      this.addTable(table);
      this.#exact.drop(table);
    }
    this.#enclosed = null;
  }

  /** For a table with too many changed rows, records the whole table as changed instead of listing them. */
  #shorten(): void {
    mark("changes: shortened");
    const counts = new Map<TablePlan, number>();
    for (const { plan } of this.#rows) counts.set(plan, (counts.get(plan) ?? 0) + 1);
    for (const [plan, count] of counts)
      if (count > this.#maxKeys) this.#tables.add(plan.schema.name);
    this.#rows = this.#rows.filter(({ plan }) => !this.#tables.has(plan.schema.name));
  }

  /** Call before each member (transaction) of a group commit. A member may be rolled back alone. */
  beginMember(): void {
    this.#tablesBefore = this.#tables.size;
    this.#localRowsBefore = this.#localRows.length;
    this.#exact.beginMember();
  }

  /** Discards the member's changes of local tables. Call only if it was rolled back before it changed any clock. */
  undoMember(): void {
    this.#exact.undoMember();
    this.#localRows.splice(this.#localRowsBefore);
    if (this.#tables.size === this.#tablesBefore) return;
    this.#tables = new Set([...this.#tables].slice(0, this.#tablesBefore));
  }

  /** Discards the collected changes. */
  clear(): void {
    if (this.#rows.length > 0) this.#rows = [];
    if (this.#localRows.length > 0) this.#localRows = [];
    if (this.#tables.size > 0) this.#tables = new Set();
    if (this.#former.size > 0) this.#former.clear();
    this.#nextLocalCommits = null;
    this.#exact.clear();
  }

  /** Reads the rows' former values while another connection can still see them. Call just before the commit. */
  committing(): void {
    this.#exact.committing();
    if (this.#hasLocalChanges()) this.#nextLocalCommits = countLocalCommit(this.#db);
    if (this.#formerColumns.size === 0) return;
    for (const { table, keys } of this.#changes()) this.#readFormer(table, keys);
    for (const table of this.#exact.tables) this.#readFormer(table, this.#exact.keysOf(table));
  }

  #hasLocalChanges(): boolean {
    if (this.#localRows.length > 0) return true;
    const { tables } = this.#exact;
    return this.#local.some((table) => this.#tables.has(table) || tables.includes(table));
  }

  #readFormer(table: string, keys: TableChange["keys"]): void {
    const columns = this.#formerColumns.get(foldCase(table));
    if (columns === undefined || keys === null || keys.length > this.#maxKeys) return;
    try {
      this.#former.set(table, { columns, rows: this.#formerRows.values(table, columns, keys) });
    } catch {
      // A schema change may have added or dropped a column. Listeners then do without the former values.
    }
  }

  /** Reports the collected changes after the commit. @param lastId the last log id at that point. */
  committed(lastId: number): void {
    if (this.#listener === null) return;
    this.#localCommits = this.#nextLocalCommits ?? this.#localCommits;
    const commit = this.commitOf(lastId);
    for (const change of this.#exact.take()) this.#listener([this.#withFormer(change)], null);
    const changes = this.#changes().map((change) => this.#withFormer(change));
    this.clear();
    if (changes.length === 0 && commit === this.#reported) return;
    this.#reported = commit;
    this.#listener(changes, commit);
  }

  #withFormer(change: TableChange): TableChange {
    const former = this.#former.get(change.table);
    if (former === undefined) return change;
    this.#former.set(change.table, { ...former, rows: [] });
    return { ...change, former };
  }

  /** The changes of the tables that are not in `#wantedExactly`. */
  #changes(): TableChange[] {
    const tables = new Map<string, Map<RowKey, readonly Value[]> | null>();
    for (const table of this.#tables) tables.set(table, null);
    const add = (table: string, rowKey: RowKey, key: readonly Value[]): void => {
      let keys = tables.get(table);
      if (keys === undefined) tables.set(table, (keys = new Map()));
      keys?.set(rowKey, key);
    };
    for (const { plan, rowKey, key } of this.#rows) add(plan.schema.name, rowKey, key);
    for (const { table, key } of this.#localRows) add(table, encodeNullableKey(key), key);
    return Array.from(tables, ([table, keys]) => {
      const isLong = keys === null || keys.size > this.#maxKeys;
      return { table, keys: isLong ? null : [...keys.values()] };
    });
  }
}
