/**
 * Prepares a live query to be re-run by key: only for the result rows that a written row can affect. SQLite computes those rows
 * from the query's own expressions. This folder only decides which rows to ask for.
 */
import type { Value } from "../../../../../core/crdt/value.ts";
import { SchemaError } from "../../../../../core/sql/sql-tokens.ts";
import {
  callsFunctions,
  hasAggregates,
  type Program,
} from "../../../../base/sqlite/analysis/bytecode.ts";
import type { Overlay } from "../../../readers/overlay.ts";
import type { Parameters, Statement } from "../../../service/node-service.ts";
import { withoutPrefixes } from "../../../service/result.ts";
import type { LiveSchema } from "../queries/live-schema.ts";
import { plannedOnce } from "./counted-rows.ts";
import { type KeyPaths, keyPathsOf } from "./key-paths.ts";
import { keyedSql } from "./keyed-sql.ts";
import { withNames } from "./named-values.ts";
import { NeedsFullRuns, type QueryShape } from "./query-shape.ts";
import { readQuery } from "./read-query.ts";
import { type SortTerm, sortingOf } from "./sorting.ts";
import { type Source, sourcesOf } from "./sources.ts";

export interface KeyedQuery extends KeyPaths {
  readonly sql: KeyedSql;
  /** The query's parameters. All are bound by name, since the rewritten SQL may have them in another order. */
  readonly parameters: Parameters;
  /** The number of key columns of each source (a table that every result row draws on). Without sources, all runs are full runs. */
  readonly keyWidths: readonly number[];
  /** The sort order. Null if only SQLite can determine it, by running the full query. */
  readonly sort: readonly SortTerm[] | null;
  /** The names of the query's own columns. */
  readonly columns: readonly string[];
  /** The number of sort columns that are added after them. */
  readonly more: number;
  /** The part of the SQL for which some writes still need a full run; null if there is none. */
  readonly obstacle: string | null;
}

export interface KeyedSql {
  /** The query with further columns: the sort expressions, the keys of its sources, and what else tells rows apart. */
  readonly full: string;
  /** The same as `full`, but it counts the rows that it visits, so that it can be stopped. */
  readonly counted: string;
  /** For each source, `counted` restricted to the key `patina_0`, `patina_1`… */
  readonly byKey: readonly string[];
}

interface Asked {
  readonly statement: Statement;
  /** The names of the result columns. */
  readonly columns: readonly string[];
  /** SQLite's bytecode for the query. */
  readonly program: Program;
}

/** @throws NeedsFullRuns */
export function keyedQuery(
  { statement, columns, program }: Asked,
  schema: LiveSchema,
  overlay: Overlay | null,
): KeyedQuery {
  const { sql, parameters } = withNames(statement);
  const shape = shapeOf(sql, withoutPrefixes(parameters) as Record<string, Value>, schema, overlay);
  const found = sourcesOf(shape);
  const paths = keyPathsOf(shape, found.sources);
  if (found.obstacle !== null && paths.paths.length === 0) throw new NeedsFullRuns(found.obstacle);
  const sorting =
    found.obstacle === null ? sortingOf(shape, columns) : { obstacle: found.obstacle };
  const more = "more" in sorting ? sorting.more : [];
  const counting = { overlay, callsFunctions: callsFunctions(program) || hasAggregates(program) };
  const counted = (written: Source | null): string =>
    keyedSql(shape, found, more, { ...counting, written });
  const [untied] = paths.untied;
  const ofTable =
    untied === undefined
      ? null
      : `reading ${untied} without an equality to an outer column of the same type`;
  return {
    ...paths,
    sql: {
      full: keyedSql(shape, found, more, null),
      counted: counted(null),
      byKey: found.sources.map((source) => plannedOnce(counted(source))),
    },
    parameters,
    keyWidths: found.sources.map((source) => source.columns.length),
    sort: "terms" in sorting ? sorting.terms : null,
    columns,
    more: more.length,
    obstacle: "obstacle" in sorting ? sorting.obstacle : ofTable,
  };
}

function shapeOf(
  sql: string,
  parameters: Readonly<Record<string, Value>>,
  schema: LiveSchema,
  overlay: Overlay | null,
): QueryShape {
  try {
    return readQuery(sql, parameters, {
      table: (name) => schema.table(name),
      view: (name) => overlay?.views.get(name) ?? schema.view(name),
      isAggregate: (name, argumentCount) => schema.isAggregate(name, argumentCount),
    });
  } catch (error) {
    throw error instanceof SchemaError ? new NeedsFullRuns(error.message) : error;
  }
}
