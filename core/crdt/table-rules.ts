/** What merging needs to know about a table, computed once from its schema. */
import type { Origin } from "./origin.ts";
import {
  type Affinity,
  type ColumnSchema,
  idOf,
  type MergePolicy,
  type TableSchema,
} from "./schema.ts";
import { Hasher } from "./state-hash.ts";
import type { Value } from "./value.ts";

const none: ReadonlySet<string> = new Set();

export class TableRules {
  readonly schema: TableSchema;
  readonly name: string;
  /** The id that versions use. */
  readonly id: string;
  readonly keyColumns: readonly ColumnSchema[];
  readonly keyAffinities: readonly Affinity[];
  /** The columns that are not part of the key, in declared order; "column i" below is an index into this. */
  readonly dataColumns: readonly ColumnSchema[];
  readonly policies: readonly MergePolicy[];
  /** The values of a row before any write. */
  readonly defaults: Value[];
  readonly noOrigins: (Origin | null)[];
  readonly allColumns: readonly number[];
  readonly hasCounters: boolean;
  /** The indexes of the columns with a custom policy. */
  readonly joined: readonly number[];
  readonly seedA: number;
  readonly seedB: number;
  readonly columnSeeds: Int32Array;
  /** The ids of dropped columns. Writes to them are ignored. */
  gone: ReadonlySet<string> = none;
  /**
   * Whether the cluster's schema defines this table. If so, a value that does not fit its column is not quarantined: its row is
   * kept outside the table instead.
   */
  isCommon = false;
  readonly #positions = new Map<string, number>();

  /**
   * Whether the state hash covers the sentinels (`Row.sentinel`) of live rows. Not once a column was dropped: a row's sentinel
   * then depends on the order in which the drops arrived, and does not affect anything that clients read.
   */
  get hashesSentinels(): boolean {
    return this.gone.size === 0;
  }

  constructor(schema: TableSchema) {
    this.schema = schema;
    this.name = schema.name;
    this.id = idOf(schema);
    this.keyColumns = schema.keyColumns.map((i) => schema.columns[i] as ColumnSchema);
    this.keyAffinities = this.keyColumns.map((column) => column.affinity);
    this.dataColumns = schema.dataColumns.map((i) => schema.columns[i] as ColumnSchema);
    this.policies = this.dataColumns.map((column) => column.policy);
    this.defaults = this.dataColumns.map((column) => column.defaultValue);
    this.noOrigins = this.dataColumns.map(() => null);
    this.allColumns = this.dataColumns.map((_, i) => i);
    this.hasCounters = this.policies.includes("counter");
    this.joined = this.allColumns.filter((i) => this.dataColumns[i]?.customPolicy !== undefined);
    const hasher = new Hasher();
    hasher.begin(0x7461626c, 0x65000000);
    hasher.text(this.id);
    this.seedA = hasher.a;
    this.seedB = hasher.b;
    this.columnSeeds = new Int32Array(this.dataColumns.length);
    this.dataColumns.forEach((column, i) => {
      hasher.begin(0x636f6c75, 0x6d6e0000);
      hasher.text(idOf(column));
      hasher.finish();
      this.columnSeeds[i] = hasher.a;
      this.#positions.set(idOf(column), i);
    });
  }

  /** The index of a data column by its id; undefined for a key column or an unknown one. */
  position(id: string): number | undefined {
    return this.#positions.get(id);
  }
}
