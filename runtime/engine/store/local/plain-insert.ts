/**
 * A fast path for inserts whose parameters give the whole row: `INSERT INTO t (a, b) VALUES (?, ?)`, with a parameter for each
 * column. SQLite need not pass such a row back to the store, which is most of the cost of capturing it; it only confirms the
 * insert.
 */
import { isPunctuation } from "../../../../core/sql/quoting.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { Affinity } from "../../../../core/crdt/schema.ts";
import { listAt, nameOf } from "../../../../core/sql/token-lists.ts";
import { outlineInsert, rowsIn, type WriteOutline } from "../../../../core/sql/outline-write.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Statement } from "../../../base/sqlite/db.ts";
import type { SqlValue } from "../../../base/sqlite/sql-value.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** The parsed form of such a statement. */
export interface InsertForm {
  readonly table: string;
  /** The column list; null means all of the table's columns, in declared order. */
  readonly columns: readonly string[] | null;
  /** The number of parameters. */
  readonly count: number;
}

/** @returns null for a statement of any other form. */
export function insertFormOf(write: WriteOutline | null): InsertForm | null {
  if (write?.verb !== "INSERT" || write.verbAt > 0) return null;
  if (write.or !== "" || write.schema !== null || write.hasAlias) return null;
  const { tokens, table } = write;
  const last = tokens.length - (isPunctuation(tokens.at(-1), ";") ? 2 : 1);
  // This spares reading the rows of most other statements.
  if (!isPunctuation(tokens[last - 1], "?")) return null;
  const { columns, source } = outlineInsert(write);
  if (source.at(-1) !== tokens[last] || rowsIn(source)?.length !== 1) return null;
  const values = listAt(source, 1);
  if (!values.every((value) => value.length === 1 && isPunctuation(value[0], "?"))) return null;
  return {
    table,
    columns: columns?.map((name) => nameOf(name) ?? "") ?? null,
    count: values.length,
  };
}

export class PlainInsert {
  readonly plan: TablePlan;
  /** Whether rows may be deferred; see `insert-batch.ts`. */
  readonly mayWait: boolean;
  /** Cached batch statements, by row count and whether they include the keys. */
  readonly many: (Statement | undefined)[] = [];
  /** Whether the parameters are already in capture order. */
  readonly inOrder: boolean;
  /** The parameter index of each captured value: the key, then the data columns. */
  readonly #parameters: readonly number[];
  readonly #affinities: readonly Affinity[];
  readonly #keyColumns: number;

  private constructor(plan: TablePlan, parameters: readonly number[], mayWait: boolean) {
    this.plan = plan;
    this.mayWait = mayWait;
    this.#parameters = parameters;
    this.inOrder = parameters.every((parameter, i) => parameter === i);
    this.#affinities = [...plan.keyAffinities, ...plan.dataAffinities];
    this.#keyColumns = plan.keyAffinities.length;
  }

  /**
   * @param inOrder the table's columns, from `columnNames`.
   * @returns null unless the statement gives every column of this table once.
   */
  static of(
    plan: TablePlan,
    { columns, count }: InsertForm,
    inOrder: readonly string[],
    mayWait: boolean,
  ): PlainInsert | null {
    const { schema } = plan;
    const all = schema.columns.map(({ name }) => foldCase(name));
    const given = (columns ?? inOrder).map(foldCase);
    const isGenerated = schema.constraints.some(({ kind }) => kind === "generated");
    if (isGenerated || given.length !== all.length || count !== all.length) return null;
    const captured = [...schema.keyColumns, ...schema.dataColumns];
    const parameters = captured.map((column) => given.indexOf(all[column] as string));
    return parameters.includes(-1) ? null : new PlainInsert(plan, parameters, mayWait);
  }

  /**
   * The row as a trigger would report it (`capture.ts`), with INTEGERs as numbers. These can be bound as they are,
   * since the columns' affinities turn them into INTEGERs. Null if SQLite might store a different value than it is
   * given.
   */
  rowOf(given: readonly Value[]): SqlValue[] | null {
    const parameters = this.#parameters;
    if (given.length !== parameters.length) return null;
    // `slice` allocates the exact size.
    const row = given.slice() as SqlValue[];
    for (let i = 0; i < row.length; i++) {
      const value = given[parameters[i] as number] as Value;
      if (
        value === null
          ? i < this.#keyColumns
          : !isStoredUnchanged(value, this.#affinities[i] as Affinity)
      ) {
        return null;
      }
      // SQLite has no −0.
      row[i] = value === 0 ? 0 : (value as SqlValue);
    }
    return row;
  }
}

/** Whether a column of this affinity stores the value unchanged, and the value is unambiguous. */
function isStoredUnchanged(value: Value, affinity: Affinity): boolean {
  switch (typeof value) {
    case "number":
      if (affinity === "real") return Number.isFinite(value);
      return (affinity === "integer" || affinity === "numeric") && Number.isSafeInteger(value);
    case "string":
      return (affinity === "text" || affinity === "blob") && value.isWellFormed();
    default:
      return false;
  }
}
