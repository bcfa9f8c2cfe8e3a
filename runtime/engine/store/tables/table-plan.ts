/** A table's *plan*: what the store needs to know about one replicated table, computed once from its schema. */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { type ClockTable } from "../clocks/clock-ranges.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { assert } from "../../../../core/base/assert.ts";
import {
  type Affinity,
  type ColumnSchema,
  idOf,
  type TableSchema,
} from "../../../../core/crdt/schema.ts";
import { StateSum } from "../../../../core/crdt/state-hash.ts";
import { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { ClockShape } from "../clocks/clock-cell.ts";
import { ClockIndex, type RowKey } from "../clocks/clock-index.ts";
import { RowidPlace } from "./rowid-clocks.ts";
import {
  affinitiesOf,
  type SqlValue,
  toSql,
  typeOfAffinity,
} from "../../../base/sqlite/sql-value.ts";
import type { UniqueIndex } from "./unique-index.ts";
import type { IndexTrigger } from "../../../base/sqlite/text/virtual-triggers.ts";
import type { Thresholds } from "../../../base/process/thresholds.ts";
import type { TombstoneKeys } from "./tombstone-keys.ts";

/** When a column was added: its position in order of creation (`slot`), and the last `patina_log` id before it (`since`). */
export interface ColumnBirth {
  readonly slot: number;
  readonly since: number;
}

/** The `ColumnBirth` of each data column, keyed by the id that versions use. */
export type ColumnBirths = ReadonlyMap<string, ColumnBirth>;

/**
 * The largest key gap between rows that count as dense. A clock takes about 10 bytes, so such rows share their pages.
 */
const maxGap = 8;

export class TablePlan implements ClockShape, ClockTable {
  /** The table's number in `patina_object`. */
  readonly n: number;
  readonly rules: TableRules;
  readonly schema: TableSchema;
  readonly births: ColumnBirths;
  /** For each data column, the `slot` and `since` of its `ColumnBirth`. `lastSince` is the largest `since`. */
  readonly slots: readonly number[];
  readonly since: readonly number[];
  readonly lastSince: number;
  /** The quoted table name. */
  readonly table: string;
  /** Quoted name of the clock table, which holds each row's *clock*: the record of which versions wrote its cells. */
  readonly clock: string;
  /** The quoted key column names, in the order of the PRIMARY KEY clause. */
  readonly keyNames: readonly string[];
  readonly keyAffinities: readonly Affinity[];
  /** Key columns of the clock table, unquoted. */
  readonly clockKeys: readonly string[];
  /** The quoted data column names, in declared order. */
  readonly dataNames: readonly string[];
  readonly dataAffinities: readonly Affinity[];
  /** The names that versions use for the table and its data columns. */
  readonly id: string;
  readonly columns: readonly string[];
  /** An "unknown" placeholder for each data column: the starting values of a row that is only partly known. */
  readonly unknown: Value[];
  /** Whether any column merges by max, min or counter, so that the result may differ from the value written. */
  readonly hasPolicies: boolean;
  readonly uniques: readonly UniqueIndex[];
  /** Data columns that some UNIQUE constraint depends on. */
  readonly uniqueColumns: readonly number[];
  /** Whether `uniques` has an index in which only SQLite can detect conflicts. */
  readonly worksOut: boolean;
  /** Whether the table has an aside table, for the rows that a conflict keeps out of it. */
  readonly hasAside: boolean;
  /** CHECK conditions that SQLite fails to evaluate for some values. */
  readonly checks: readonly string[];
  readonly byInteger: boolean;
  /** Whether a statement may change a row again while it is still changing it; see `reentrant-tables.ts`. */
  reentrant = false;
  /** Everything the plan was built from; equal for equal plans. */
  madeFrom: readonly unknown[] = [];
  /** Triggers that feed its rows to virtual tables; see `index-keeping.ts`. */
  indexTriggers: readonly IndexTrigger[] = [];
  /** Where clocks are stored by rowid; null if the table stores none that way. */
  readonly rowids: ClockTable | null;
  /** Whether some live row's clock may be stored by key even though the table has `rowids`. */
  keyed = true;
  readonly #rowidKey: boolean;
  readonly #sql = new Map<string, string>();
  #a = 0;
  #b = 0;
  #rows = 0;
  #dead = 0;

  /** Digest over live rows, kept up to date by each transaction. */
  readonly sum = new StateSum();
  /** Number of deleted rows in the clock table. If 0, an inserted key cannot have existed before. */
  dead = 0;
  /**
   * An estimate of the tombstones since the last purge that `dead` does not count, such as those of a row that was reinserted. It
   * only helps to decide when to purge, and starts from 0 when the file is opened.
   */
  buried = 0;
  /** The rows that may have tombstones, so that a purge need not scan the table. Null while no such list is kept. */
  tombstones: TombstoneKeys | null = null;
  /** Clocks that are newer than the clock table's and not yet flushed to it. */
  readonly overlay = new ClockIndex();

  constructor(
    n: number,
    schema: TableSchema,
    births: ColumnBirths,
    uniques: readonly UniqueIndex[],
    hasAside: boolean,
    hasRowids = false,
    checks: readonly string[] = [],
  ) {
    this.n = n;
    this.schema = schema;
    this.births = births;
    this.uniques = uniques;
    this.worksOut = uniques.some(({ workedOut }) => workedOut);
    this.hasAside = hasAside;
    this.checks = checks;
    this.byInteger = schema.rowidKey;
    this.rowids = hasRowids ? new RowidPlace(this) : null;
    this.rules = new TableRules(schema);
    const { dataColumns, keyColumns } = this.rules;
    const birthOf = (column: ColumnSchema) => {
      const birth = births.get(idOf(column));
      assert(birth !== undefined, `column ${column.name} of ${schema.name} has a slot`);
      return birth;
    };
    this.slots = dataColumns.map((column) => birthOf(column).slot);
    this.since = dataColumns.map((column) => birthOf(column).since);
    this.lastSince = Math.max(0, ...this.since);
    this.table = quoteName(schema.name);
    this.clock = quoteName(clockNameOf(schema.name));
    this.keyNames = keyColumns.map(({ name }) => quoteName(name));
    this.keyAffinities = this.rules.keyAffinities;
    this.clockKeys = keyColumns.map((_, i) => `k${i}`);
    this.dataNames = dataColumns.map(({ name }) => quoteName(name));
    this.dataAffinities = affinitiesOf(dataColumns);
    this.id = this.rules.id;
    this.columns = dataColumns.map(idOf);
    this.unknown = dataColumns.map(() => undefined as unknown as Value);
    const unique = new Set(uniques.flatMap(({ columns }) => columns));
    this.uniqueColumns = dataColumns
      .map(({ name }, i) => (unique.has(name) ? i : -1))
      .filter((i) => i >= 0);
    this.hasPolicies =
      this.rules.joined.length > 0 || this.rules.policies.some((policy) => policy !== "lww");
    this.#rowidKey = schema.rowidKey;
  }

  /** The number of live rows plus tombstones. */
  get known(): number {
    return this.sum.rows + this.dead;
  }

  /** The text of a statement on this table, built once and cached. */
  sql(name: string, make: () => string): string {
    return getOrAdd(this.#sql, name, make);
  }

  /** Remembers the digest, for `digestChanged`. */
  markDigest(): void {
    this.#a = this.sum.a;
    this.#b = this.sum.b;
    this.#rows = this.sum.rows;
    this.#dead = this.dead;
  }

  digestChanged(): boolean {
    const { a, b, rows } = this.sum;
    return a !== this.#a || b !== this.#b || rows !== this.#rows || this.dead !== this.#dead;
  }

  /** Whether `count` rows with keys from `first` to `last` are many and close enough to fill pages of their own. */
  isDense(first: RowKey, last: RowKey, count: number, { denseRows }: Thresholds): boolean {
    if (count < denseRows || typeof first !== "number" || typeof last !== "number") return false;
    return last - first <= count * maxGap;
  }

  /** Converts a key to statement parameters. */
  keyToSql(key: readonly Value[]): SqlValue[] {
    return key.map((value, i) => toSql(value, this.keyAffinities[i] ?? "blob"));
  }

  /** @param keyText the key's canonical bytes as text. */
  rowKey(key: readonly Value[], keyText: string): RowKey {
    return this.#rowidKey ? (key[0] as number | bigint) : keyText;
  }
}

/** The name of the table that holds the rows of `table` that stand aside. */
export function asideNameOf(table: string): string {
  return `patina_aside_${table}`;
}

export function clockNameOf(table: string): string {
  return `patina_clock_${table}`;
}

/** The clock table of a replicated table: its key, and one packed value. */
export function clockTableSql(schema: TableSchema): string {
  const name = quoteName(clockNameOf(schema.name));
  // Declare no constraint that could fail, so that SQLite needs no statement journal.
  if (schema.rowidKey) return `CREATE TABLE ${name} (k0 INTEGER PRIMARY KEY, c INTEGER)`;
  const keys = schema.keyColumns.map((column, i) => {
    const { affinity } = schema.columns[column] as ColumnSchema;
    return `k${i} ${typeOfAffinity(affinity)}`;
  });
  const names = keys.map((_, i) => `k${i}`).join(", ");
  return `CREATE TABLE ${name} (${keys.join(", ")}, c INTEGER NOT NULL, PRIMARY KEY (${names})) WITHOUT ROWID`;
}

/** The `ColumnBirths` for the columns of `schema`. New columns are recorded as added at log id `now`. */
export function birthsAfter(before: ColumnBirths, schema: TableSchema, now: number): ColumnBirths {
  const births = new Map(before);
  let slot = before.size;
  for (const i of schema.dataColumns) {
    const id = idOf(schema.columns[i] as ColumnSchema);
    if (!births.has(id)) births.set(id, { slot: slot++, since: now });
  }
  return births;
}

/** The condition that selects a row, with a parameter for each column of the key. */
export function whereKey({ keyNames }: TablePlan): string {
  return keyNames.map((name) => `${name} = ?`).join(" AND ");
}
