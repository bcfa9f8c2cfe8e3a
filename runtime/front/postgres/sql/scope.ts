/** Resolves the names of tables and columns by PostgreSQL's rules, while a query is translated for SQLite. */
import type { Node, SelectStmt, WindowDef } from "libpg-query";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { PgError } from "../errors.ts";
import type { Context } from "./context.ts";
import { Grouping } from "./grouping.ts";
import { unsupported } from "./tree.ts";
import type { Expr, Named } from "./typed.ts";
import type { End } from "./time-indexes.ts";

export interface RangeColumn extends Named {
  /** The name comes from the schema, where case does not matter. */
  readonly anyCase?: boolean;
}

/** A table, subquery or function in FROM. */
export interface Range {
  readonly name: string;
  readonly columns: readonly RangeColumn[];
  /** The name in the schema, if this is a table or view. `name` may be an alias. */
  readonly table?: string;
  /** The positions of the primary key's columns. */
  readonly key?: readonly number[];
  readonly subquery?: Rows;
  /** A function, whose name alone means its value instead of a row. */
  readonly scalar?: boolean;
  /** SQL that is NULL only where an outer join found no row; null if there is none. */
  readonly witness: string | null;
  readonly nullable?: boolean;
  /** A LATERAL subquery, whose columns are scalar subqueries. */
  readonly inlined?: boolean;
}

/** A translated query whose select list can still be converted. */
export interface Rows {
  readonly columns: readonly Named[];
  /** The query with these expressions in place of `columns`, named c0, c1 and so on. */
  print(expressions: readonly string[]): string;
  /** It has no WITH, ORDER BY or LIMIT, so it can be an operand of UNION as it is. */
  readonly simple: boolean;
  /** If the query is a UNION, INTERSECT or EXCEPT: its SQL, to which a further operand can be appended without nesting. */
  readonly compound?: string;
  /** `one`: exactly one row. `optional`: at most one. */
  readonly size?: "one" | "optional";
  readonly limit?: Expr;
  /** With ORDER BY and LIMIT: the first sort key, its direction, and how many rows are needed. See `time-indexes.ts`. */
  readonly end?: End | undefined;
}

export interface CommonTable {
  readonly alias: string;
  readonly columns: (alias: string) => readonly Named[];
}

export function isNamed(column: RangeColumn, name: string): boolean {
  return column.anyCase ? foldCase(column.name) === foldCase(name) : column.name === name;
}

export class Scope {
  readonly context: Context;
  readonly outer: Scope | null;
  ranges: readonly Range[] = [];
  /** What * and unqualified names see. A column of JOIN USING is here once. */
  columns: readonly RangeColumn[] = [];
  commonTables = new Map<string, CommonTable>();
  readonly windows = new Map<string, WindowDef>();
  /** The clause being translated, which decides whether aggregates are allowed. */
  clause = "FROM";
  hasAggregate = false;
  /** For each aggregate and window function, the earliest or latest rows that decide its result; null if it needs all rows. */
  readonly needs: (End | null)[] = [];
  readonly grouping = new Grouping();
  /** How many references were resolved here, and how many passed on to an outer query. */
  readonly references = { own: 0, outer: 0 };

  constructor(context: Context, outer: Scope | null) {
    this.context = context;
    this.outer = outer;
  }

  inner(): Scope {
    return new Scope(this.context, this);
  }

  expr(node: Node | undefined): Expr {
    return this.context.rules.expression(node, this);
  }

  select(statement: SelectStmt): Rows {
    return this.context.rules.select(statement, this);
  }

  within<T>(clause: string, translate: () => T): T {
    const before = this.clause;
    this.clause = clause;
    const result = translate();
    this.clause = before;
    return result;
  }

  commonTable(name: string): CommonTable | undefined {
    return this.commonTables.get(name) ?? this.outer?.commonTable(name);
  }

  range(name: string): Range {
    return this.#owner(name).#range(name) as Range;
  }

  /** The columns that `*` or `qualifier.*` stands for. */
  star(qualifier: string | undefined): readonly RangeColumn[] {
    if (qualifier !== undefined) return this.#owner(qualifier).#use(this.range(qualifier).columns);
    if (this.ranges.length > 0) return this.#use(this.columns);
    throw new PgError("42601", "SELECT * with no tables specified is not valid");
  }

  row(name: string): Expr {
    this.star(name);
    return wholeRow(this.range(name));
  }

  column(qualifier: string | undefined, name: string): Expr {
    const owner =
      qualifier === undefined
        ? this.#find((scope) => pick(scope.columns, name))
        : this.#owner(qualifier);
    const found =
      owner && pick(qualifier === undefined ? owner.columns : this.range(qualifier).columns, name);
    if (owner !== undefined && found !== undefined) {
      owner.#use([found]);
      return found.value;
    }
    if (qualifier === undefined && this.#find((scope) => scope.#range(name))) return this.row(name);
    if (/^([xc]m(in|ax)|ctid|tableoid)$/.test(name)) throw unsupported(`the system column ${name}`);
    const shown = qualifier === undefined ? `"${name}"` : `${qualifier}.${name}`;
    throw new PgError("42703", `column ${shown} does not exist`);
  }

  #use(columns: readonly RangeColumn[]): readonly RangeColumn[] {
    this.context.count(columns.length * 100);
    if (/^(SELECT|HAVING|ORDER BY|window)/.test(this.clause)) this.grouping.uses.push(...columns);
    return columns;
  }

  #owner(table: string): Scope {
    const owner = this.#find((scope) => scope.#range(table));
    if (owner !== undefined) return owner;
    throw new PgError("42P01", `missing FROM-clause entry for table "${table}"`);
  }

  #range(name: string): Range | undefined {
    return this.ranges.find((range) => range.name === name);
  }

  /** The innermost scope that has what is looked for. */
  #find(look: (scope: Scope) => unknown): Scope | undefined {
    this.context.count(10 * this.columns.length);
    const isOwn = look(this) !== undefined;
    const found = isOwn ? this : this.outer === null ? undefined : this.outer.#find(look);
    if (found !== undefined) this.references[isOwn ? "own" : "outer"]++;
    return found;
  }
}

export function pick(columns: readonly RangeColumn[], name: string): RangeColumn | undefined {
  const found = columns.filter((column) => isNamed(column, name));
  if (found.length > 1) throw new PgError("42702", `column reference "${name}" is ambiguous`);
  return found[0];
}

function wholeRow({ columns, scalar, nullable, witness }: Range): Expr {
  if (scalar) return (columns[0] as Named).value;
  if (!nullable) return { sql: "1", type: "record", fields: columns, notNull: true };
  if (witness !== null) return { sql: witness, type: "record", fields: columns };
  throw unsupported(
    "a whole row from an outer join without a NOT NULL column",
    "Name its columns.",
  );
}
