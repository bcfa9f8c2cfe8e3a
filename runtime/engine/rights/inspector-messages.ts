/** The calls to the inspector process (`inspector-main.ts`), which finds the tables that a statement reads and writes. */
import type { Draft } from "../../base/sqlite/schema-draft.ts";
import type { Inspection, ResultColumn } from "./sql-inspector.ts";

export interface InspectorCalls {
  /**
   * Called before each `inspect`. Its answer shows that the process has started on the statement.
   * @param schema `CREATE` statements; null if they have not changed
   */
  prepare(schema: readonly string[] | null): void;
  inspect(sql: string, texts: boolean): Inspected;
  draft(script: string): Draft;
}

export interface Inspected {
  readonly inspection: Inspection;
  /** Whether SQLite prepared the statement quickly, so that it is safe to prepare on a shared thread. */
  readonly prompt: boolean;
  /** Whether it was quick enough for the live query process, which prepares it only once. Absent: as `prompt`. */
  readonly moderate?: boolean | undefined;
  /** The variables stored in or compared with TEXT columns (`base/sqlite/analysis/text-variables.ts`), if requested. */
  readonly texts?: readonly number[] | undefined;
  /** The result's columns, if `texts` was requested. */
  readonly columns?: readonly ResultColumn[] | undefined;
}
