/**
 * Types that describe what a live query reads, with its views and common table expressions resolved: each use of a table, and the
 * equalities that tie its rows to other rows. `read-query.ts` finds them.
 */
import type { Value } from "../../../../../core/crdt/value.ts";
import type {
  JoinedTable,
  QueryOutline,
  ResultColumn,
  SelectOutline,
} from "../../../../../core/sql/outline-select.ts";
import type { Token } from "../../../../../core/sql/sql-tokens.ts";
import type { LiveColumn, LiveTable } from "../queries/live-schema.ts";

/** Thrown with the part of the SQL that keeps a query from being re-run by key, as `patina subs` shows it. */
export class NeedsFullRuns extends Error {
  override name = "NeedsFullRuns";
}

export interface QueryShape {
  readonly query: Query;
  readonly uses: readonly TableUse[];
  readonly equalities: readonly Equality[];
  /** The names and keywords in the query and its views, in lower case. */
  readonly words: ReadonlySet<string>;
}

/** One place where the query reads a table. A view that is used twice has its tables twice. */
export interface TableUse {
  readonly table: LiveTable;
  /** The conditions of the CASE expressions around it. Its rows matter only where all of them hold. */
  readonly guards: readonly Equality[];
}

/** The column of a table from which a value comes unchanged. */
export interface Origin {
  readonly use: TableUse;
  readonly column: LiveColumn;
  /** Whether selecting some values of it gives the same rows as selecting them in the table. LIMIT prevents that. */
  readonly isFilterable: boolean;
}

/** A row of `of.use` matters only if its column equals the other column, or one of the constants. */
export interface Equality {
  readonly of: Origin;
  readonly other: Origin | null;
  readonly constants: readonly Value[];
  /** Whether it is written with IN, which converts values differently. */
  readonly isList?: boolean;
}

export interface Query {
  /** The text to which its tokens refer. */
  readonly text: string;
  readonly outline: QueryOutline;
  readonly selects: readonly Select[];
  /** The queries in its expressions, by the parenthesis before each. */
  readonly subqueries: ReadonlyMap<Token, Subquery>;
  readonly columns: readonly Column[];
  /** What makes each of its rows depend on all others, such as LIMIT; null if nothing does. */
  readonly obstacle: string | null;
}

export interface Subquery {
  readonly tokens: readonly Token[];
  readonly query: Query;
}

export interface Select {
  readonly outline: SelectOutline;
  readonly items: readonly Item[];
  /** With each `*` expanded. */
  readonly results: readonly Result[];
  readonly groups: readonly Expression[];
  readonly isAggregate: boolean;
  readonly hasWindows: boolean;
}

/** An item after FROM. */
export interface Item {
  readonly outline: JoinedTable;
  readonly alias: string;
  /** Whether it is the right side of a LEFT JOIN. */
  readonly isOptional: boolean;
  readonly columns: readonly Column[];
  /** The columns that it shares with earlier items, by USING or NATURAL, in lower case. */
  readonly shared: ReadonlySet<string>;
  readonly source:
    | { readonly type: "table"; readonly use: TableUse }
    | { readonly type: "query"; readonly query: Query }
    | { readonly type: "function" };
}

export interface Column {
  readonly name: string;
  /** Null if it is computed. */
  readonly origin: Origin | null;
  /** Whether `*` leaves it out. */
  readonly isHidden?: boolean;
}

export interface Expression {
  /** Null if it has a subquery, and so cannot be copied as it is. */
  readonly sql: string | null;
  readonly origin: Origin | null;
}

export interface Result extends Column, Expression {
  /** Where it is written: several results may come from one `*`. */
  readonly written: ResultColumn;
}
