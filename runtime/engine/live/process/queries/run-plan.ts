/**
 * Decides which runs of a live query are safe in the process that all live queries share, and which need a reader process. A run
 * is full, or "by key" (only for the keys that writes affect). The decision depends on SQLite's plan, and so on the statistics.
 */
import { lengthOf } from "../../../../base/sqlite/analysis/bounded-query.ts";
import {
  callsFunctions,
  hasAggregates,
  type Program,
} from "../../../../base/sqlite/analysis/bytecode.ts";
import { findUnstoppable } from "../../../../base/sqlite/analysis/stoppable-query.ts";
import { visitFunction } from "../keys/counted-rows.ts";
import type { KeyedQuery } from "../keys/keyed-query.ts";
import { keyValues, type QueryRunner } from "../scheduling/query-runner.ts";
import { type QueryForm, sqlToPlan } from "./query-form.ts";

export interface RunPlan {
  /** The SQL for a full run in this process; null if a full run needs a reader. */
  readonly inline: string | null;
  /** Whether it can be re-run by key without blocking others, whatever the tables hold. */
  readonly areKeysSafe: boolean;
  /** Why `areKeysSafe` is false for a query that has keys; null if it is true, or the query has no keys. */
  readonly obstacle: string | null;
  /** Whether a re-run by key reads one row, and calls no function. */
  readonly isKeyShort: boolean;
  /** The length of the query's bytecode, if this process prepares it. */
  readonly instructions: number;
}

export const onlyInReaders: RunPlan = {
  inline: null,
  areKeysSafe: false,
  obstacle: null,
  isKeyShort: false,
  instructions: 0,
};

interface Planned {
  readonly form: QueryForm;
  readonly program: Program;
  readonly keyed: KeyedQuery | null;
  /** Whether an overlay (rows shown in place of stored ones) covers its tables. Only a keyed query's row-counting SQL reads it. */
  readonly isOverlaid: boolean;
}

/** Call within a snapshot. */
export function planRuns(
  runner: QueryRunner,
  { form, program, keyed, isOverlaid }: Planned,
): RunPlan {
  const isBounded = !isOverlaid && lengthOf(program) !== "long";
  const instructions = program.length;
  if (keyed === null) {
    const inline = isBounded ? sqlToPlan(form, form.statement.sql) : null;
    return { ...onlyInReaders, inline, instructions };
  }
  const { parameters } = keyed;
  const { full, counted, byKey } = keyed.sql;
  const obstacleOf = (sql: string, keyWidth = 0): string | null => {
    if (runner.readers === null) return null;
    const anyKey = keyValues(Array.from({ length: keyWidth }, () => 0));
    const found = runner.programOf({ sql, parameters }, anyKey);
    return found === null ? "an expression" : findUnstoppable(found, visitFunction);
  };
  const [obstacle = null] = byKey.flatMap((sql, i) => obstacleOf(sql, keyed.keyWidths[i]) ?? []);
  const inline = sqlToPlan(form, isBounded ? full : counted);
  return {
    inline: isBounded || obstacleOf(inline) === null ? inline : null,
    areKeysSafe: byKey.length > 0 && obstacle === null,
    obstacle,
    isKeyShort: keyed.paths.length === 1 && !callsFunctions(program) && !hasAggregates(program),
    instructions,
  };
}
