/**
 * Chooses a live query's sources: the tables by whose keys it can be re-run in part after a write. Each result row must come from
 * one key of each source: from one row of a table that is not on the optional side of an outer join, or from one group.
 */
import { quoteName } from "../../../../../core/sql/quoting.ts";
import {
  type Expression,
  type Item,
  type Origin,
  type Query,
  type QueryShape,
  type Select,
  type TableUse,
} from "./query-shape.ts";
import { separatesRows } from "./result-columns.ts";

export interface Source {
  readonly use: TableUse;
  /** The primary key, or the columns by which the table is grouped. */
  readonly columns: readonly string[];
}

export interface Sources {
  readonly sources: readonly Source[];
  /** Expressions for the outermost query: the columns of all sources, then whatever else tells its rows apart. */
  readonly identity: readonly string[];
  /** The columns that views and subqueries must add, so that the outermost query can select these. */
  readonly added: ReadonlyMap<Query, readonly AddedColumn[]>;
  /** Why there are no sources; null if there are some. */
  readonly obstacle: string | null;
}

export interface AddedColumn {
  readonly sql: string;
  readonly name: string;
}

/** The sources of one query. `values` select a source's key, and `marks` are expressions that tell rows with equal keys apart. */
interface Found {
  readonly sources: readonly (Source & { readonly values: readonly string[] })[];
  readonly marks: readonly string[];
  /** Why there are no sources, if so. */
  readonly obstacle?: string;
}

export function sourcesOf(shape: QueryShape): Sources {
  const finder = new SourceFinder(shape);
  const { sources, marks, obstacle = "a query without a table" } = finder.ofQuery(shape.query);
  if (sources.length === 0) return { sources, identity: [], added: new Map(), obstacle };
  const identity = [...sources.flatMap(({ values }) => values), ...marks];
  return { sources, identity, added: finder.added, obstacle: null };
}

function none(obstacle: string): Found {
  return { sources: [], marks: [], obstacle };
}

class SourceFinder {
  readonly added = new Map<Query, AddedColumn[]>();
  readonly #shape: QueryShape;
  #names = 0;

  constructor(shape: QueryShape) {
    this.#shape = shape;
  }

  ofQuery({ obstacle, selects }: Query): Found {
    if (obstacle !== null) return none(obstacle);
    const [select] = selects as [Select];
    const { isAggregate, outline, groups, results, items } = select;
    if (isAggregate && outline.isDistinct) return none("DISTINCT with GROUP BY");
    if (isAggregate) return grouped(select, groups, "GROUP BY");
    if (outline.isDistinct) return grouped(select, results, "DISTINCT");
    const all = items.map((item) => this.#ofItem(item));
    return {
      ...all.find((one) => one.obstacle !== undefined),
      sources: all.flatMap(({ sources }) => sources),
      marks: all.flatMap(({ marks }) => marks),
    };
  }

  #ofItem({ source, alias, isOptional }: Item): Found {
    const selected = (column: string): string => `${quoteName(alias)}.${quoteName(column)}`;
    if (source.type === "function") return { sources: [], marks: [selected("fullkey")] };
    if (source.type === "query")
      return isOptional ? { sources: [], marks: [] } : this.#through(source.query, selected);
    const { use } = source;
    const { keyColumns, name } = use.table;
    if (keyColumns.length === 0) return none(`${name}, which has no primary key`);
    const values = keyColumns.map(selected);
    if (!isOptional) return { sources: [{ use, columns: keyColumns, values }], marks: [] };
    return { sources: [], marks: this.#matchesOneRow(use) ? [] : values };
  }

  #matchesOneRow(use: TableUse): boolean {
    return use.table.keyColumns.every((name) =>
      this.#shape.equalities.some(({ of }) => of.use === use && of.column.name === name),
    );
  }

  /** Adds the keys to the columns of a view or subquery. */
  #through(query: Query, selected: (column: string) => string): Found {
    // In practice the subquery's order becomes that of the result, although SQL does not promise it.
    if (query.outline.order.length > 0 && this.#shape.query.outline.order.length === 0)
      return none(query.obstacle ?? "ORDER BY in a view or subquery");
    const found = this.ofQuery(query);
    const added: AddedColumn[] = [];
    const add = (sql: string): string => {
      const name = `patina_key_${this.#names++}`;
      added.push({ sql, name });
      return selected(name);
    };
    const sources = found.sources.map((one) => ({ ...one, values: one.values.map(add) }));
    const marks = found.marks.map(add);
    this.added.set(query, added);
    return { ...found, sources, marks };
  }
}

/** The source of a GROUP BY or DISTINCT query. Its key is the terms that are columns of one table, and may cover several groups. */
function grouped(select: Select, terms: readonly Expression[], clause: string): Found {
  const plain = terms.filter((term): term is { sql: string; origin: Origin } => {
    return term.sql !== null && term.origin !== null && separatesRows(select, term.origin);
  });
  const byUse = [...Map.groupBy(plain, ({ origin }) => origin.use)];
  const hasKey = ([{ table }, own]: (typeof byUse)[number]): boolean =>
    table.keyColumns.every((name) => own.some(({ origin }) => origin.column.name === name));
  const [use, own] = byUse.find(hasKey) ?? byUse[0] ?? [];
  if (use === undefined || own === undefined) return none(`${clause} without a plain column`);
  const others = terms.filter((term) => !own.some((one) => one === term));
  const columns = own.map(({ origin }) => origin.column.name);
  return {
    sources: [{ use, columns, values: own.map(({ sql }) => sql) }],
    marks: others.flatMap(({ sql }) => sql ?? []),
  };
}
