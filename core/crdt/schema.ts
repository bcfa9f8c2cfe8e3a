import type { Value } from "./value.ts";

/** SQLite's column affinities (sqlite.org/datatype3.html, section 3.1). */
export type Affinity = "text" | "numeric" | "integer" | "real" | "blob";

/** How concurrent writes of one cell are resolved; `lww`: the larger (timestamp, actor). */
export type MergePolicy = "lww" | "max" | "min" | "counter";

export interface ColumnSchema {
  readonly name: string;
  /** The id that versions use. Present only if it differs from the name, as after a rename. */
  readonly id?: string;
  readonly declaredType: string;
  readonly affinity: Affinity;
  readonly notNull: boolean;
  /**
   * The value before any write: the constant default, normalised. Without one NULL, or the affinity's zero if NOT NULL.
   */
  readonly defaultValue: Value;
  /** Whether a constant DEFAULT is declared. */
  readonly hasDefault: boolean;
  /** A DEFAULT that is not a literal, as SQL. Evaluated once, by the node that inserts a row without the column. */
  readonly defaultExpression?: string;
  readonly policy: MergePolicy;
  /** The name of a policy that a module defines. It applies in place of `policy`, which is then `lww`. */
  readonly customPolicy?: string;
}

/** The column's policy, built-in or custom, as a `patina:` comment declares it. */
export function declaredPolicy({ policy, customPolicy }: ColumnSchema): string {
  return customPolicy === undefined ? policy : `merge ${customPolicy}`;
}

/** Whether cells can pass from one definition to the other as they are. A join may depend on the type of its values. */
export function mergeAlike(a: ColumnSchema, b: ColumnSchema): boolean {
  return (
    declaredPolicy(a) === declaredPolicy(b) &&
    (a.customPolicy === undefined || a.affinity === b.affinity)
  );
}

/** The id by which versions refer to a table or column. It never changes, even if the SQL name does. */
export function idOf({ name, id = name }: Pick<ColumnSchema, "name" | "id">): string {
  return id;
}

/** A constraint that a merge may violate. Only the SQLite store enforces it. */
export interface ConstraintSchema {
  readonly kind: "unique" | "check" | "foreignKey" | "generated";
  /** The constraint as written in the statement, for error messages. */
  readonly text: string;
}

export interface TableSchema {
  readonly name: string;
  /** The id that versions use. Present only if it differs from the name, as after a rename. */
  readonly id?: string;
  /** Each region has its own rows in this table, which other regions do not hold. */
  readonly regional?: true;
  /** An update writes all columns, so that one of several concurrent updates wins whole. */
  readonly wholeRows?: true;
  /** An update writes only the values that it changes. That saves traffic if each row has one writer. */
  readonly skipUnchanged?: true;
  /** The nodes that write its rows do not record their values. */
  readonly noHistory?: true;
  /** All stored columns, in declared order; generated ones are left out. */
  readonly columns: readonly ColumnSchema[];
  /** Indexes into `columns`, in the order of the PRIMARY KEY clause. */
  readonly keyColumns: readonly number[];
  /** Indexes into `columns` of the non-key columns, in declared order. */
  readonly dataColumns: readonly number[];
  readonly strict: boolean;
  readonly withoutRowid: boolean;
  /** The key is an INTEGER PRIMARY KEY: SQLite's rowid, which is never NULL and always an integer. */
  readonly rowidKey: boolean;
  readonly constraints: readonly ConstraintSchema[];
}
