/** Analyzes the SQL of a valid live query: which tables it reads, and which equalities tie their rows (`query-shape.ts`). */
import type { Value } from "../../../../../core/crdt/value.ts";
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { outlineCreate } from "../../../../../core/sql/outline-create.ts";
import {
  type JoinedTable,
  type NamedQuery,
  outlineQuery,
  outlineView,
  type SelectOutline,
} from "../../../../../core/sql/outline-select.ts";
import { isPunctuation } from "../../../../../core/sql/quoting.ts";
import type { Token } from "../../../../../core/sql/sql-tokens.ts";
import {
  insideOf,
  isQuery,
  nameOf,
  textOf,
  type Tokens,
  wordsOf,
} from "../../../../../core/sql/token-lists.ts";
import { rowidNames } from "../../../../base/sqlite/table-info.ts";
import type { LiveTable } from "../queries/live-schema.ts";
import {
  type Equality,
  type Item,
  NeedsFullRuns,
  type Query,
  type QueryShape,
  type Select,
  type Subquery,
  type TableUse,
} from "./query-shape.ts";
import { columnsOf, groupsOf, obstacleOf, resultsOf } from "./result-columns.ts";
import { scanExpressions } from "./scan-expressions.ts";
import { columnIn, equalitiesIn, type Resolved, type Restricts, type Scope } from "./scope.ts";

/** Limits the expansion of views, because views that use other views several times can expand to any number of subqueries. */
const maxQueries = 100;
const jsonFunctions = new Set(["json_each", "json_tree", "jsonb_each", "jsonb_tree"]);
const jsonColumns = [
  ...["key", "value", "type", "atom", "id", "parent", "fullkey", "path"].map((name) => {
    return { name, origin: null };
  }),
  ...["json", "root"].map((name) => ({ name, origin: null, isHidden: true })),
];

/** All names are in lower case. */
export interface Definitions {
  table(name: string): LiveTable | null;
  /** The CREATE VIEW statement; null if there is no such view. */
  view(name: string): string | null;
  isAggregate(name: string, argumentCount: number): boolean;
}

/** What surrounds a query. */
interface Context {
  readonly text: string;
  /** The common table expressions, by lower-case name, with their own surroundings. */
  readonly named: ReadonlyMap<string, readonly [NamedQuery, () => Context]>;
  readonly outer: Scope | null;
  readonly guards: readonly Equality[];
}

/** @param parameters by their names without a prefix. @throws NeedsFullRuns */
export function readQuery(
  sql: string,
  parameters: Readonly<Record<string, Value>>,
  definitions: Definitions,
): QueryShape {
  const reader = new QueryReader(parameters, definitions);
  const tokens = reader.tokensOf(sql);
  if (!isQuery(tokens)) throw new NeedsFullRuns(sql.slice(tokens[0]?.at, tokens[0]?.end));
  const query = reader.query(tokens, { text: sql, named: new Map(), outer: null, guards: [] });
  return { query, uses: reader.uses, equalities: reader.equalities, words: reader.words };
}

class QueryReader {
  readonly uses: TableUse[] = [];
  readonly equalities: Equality[] = [];
  readonly words = new Set<string>();
  readonly #parameters: Readonly<Record<string, Value>>;
  readonly #definitions: Definitions;
  /** The common table expressions that are being read. */
  readonly #open = new Set<NamedQuery>();
  #queries = 0;

  constructor(parameters: Readonly<Record<string, Value>>, definitions: Definitions) {
    this.#parameters = parameters;
    this.#definitions = definitions;
  }

  tokensOf(sql: string): Tokens {
    const tokens = wordsOf(sql);
    while (isPunctuation(tokens.at(-1), ";")) tokens.pop();
    for (const token of tokens) if (token.kind === "name") this.words.add(foldCase(token.name));
    // Each table is replaced by a subquery, which has no rowid.
    const rowid = rowidNames.find((name) => this.words.has(name));
    if (rowid !== undefined) throw new NeedsFullRuns(rowid);
    return tokens;
  }

  /** @param names replace those of its columns. */
  query(tokens: Tokens, around: Context, names: readonly string[] = []): Query {
    if (++this.#queries > maxQueries)
      throw new NeedsFullRuns(`more than ${maxQueries} views and subqueries`);
    const outline = outlineQuery(tokens);
    const named = new Map(around.named);
    const context = { ...around, named };
    for (const one of outline.named) named.set(foldCase(one.name), [one, () => context]);
    const subqueries = new Map<Token, Subquery>();
    const selects = outline.selects.map((select, i) => {
      const isLast = i === outline.selects.length - 1;
      const trailing = isLast ? [...outline.order, outline.limit] : [];
      return this.#select(select, trailing, context, subqueries);
    });
    // A column that is renamed may be used although only `*` selects it.
    if (names.length > 0)
      for (const { name } of selects.flatMap(({ results }) => results))
        this.words.add(foldCase(name));
    const obstacle = obstacleOf(outline, selects);
    const columns = columnsOf(selects, obstacle, names);
    return { text: context.text, outline, selects, subqueries, columns, obstacle };
  }

  /** @param trailing ORDER BY and LIMIT, which belong to the whole query. */
  #select(
    outline: SelectOutline,
    trailing: readonly Tokens[],
    context: Context,
    subqueries: Map<Token, Subquery>,
  ): Select {
    const items: Item[] = [];
    for (const joined of outline.from) items.push(this.#item(joined, items, context));
    const scope: Scope = {
      items,
      aliases: new Set(outline.results.map(({ alias }) => foldCase(alias ?? ""))),
      subqueries,
      parameters: this.#parameters,
      outer: context.outer,
    };
    const found = scanExpressions([outline.tokens, ...trailing], scope, this.#definitions);
    for (const { open, tokens, guards } of found.subqueries) {
      const around = { ...context, outer: scope, guards: [...context.guards, ...guards] };
      subqueries.set(open, { tokens, query: this.query(tokens, around) });
    }
    this.#addEqualities(outline, scope);
    const results = resultsOf(outline, scope, context.text);
    return {
      outline,
      items,
      results,
      groups: groupsOf(outline, results, scope, context.text),
      isAggregate: found.hasAggregates || outline.groups.length > 0,
      hasWindows: found.hasWindows,
    };
  }

  /** The condition of a LEFT JOIN restricts only its right side. All others restrict the items that every row has. */
  #addEqualities({ where }: SelectOutline, scope: Scope): void {
    const { items } = scope;
    const isFilterable = ({ column }: Resolved): boolean => column.origin?.isFilterable === true;
    const required: Restricts = (one) =>
      items.includes(one.item) && !one.item.isOptional && isFilterable(one);
    this.equalities.push(...equalitiesIn(scope, where, required));
    for (const [i, item] of items.entries()) {
      const own: Restricts = (one) => one.item === item && isFilterable(one);
      const restricts = item.isOptional ? own : required;
      this.equalities.push(...equalitiesIn(scope, item.outline.on, restricts));
      for (const name of item.shared) {
        const [left, right] = [columnIn(items.slice(0, i), name), columnIn([item], name)];
        if (left === null || right === null) continue;
        this.#equate(left, right, restricts);
        this.#equate(right, left, restricts);
      }
    }
  }

  #equate(one: Resolved, { column: { origin: other } }: Resolved, restricts: Restricts): void {
    const of = one.column.origin;
    if (of !== null && other !== null && restricts(one))
      this.equalities.push({ of, other, constants: [] });
  }

  #item(outline: JoinedTable, earlier: readonly Item[], context: Context): Item {
    const { join, table, alias, tokens, using } = outline;
    const side = join.find((word) => word === "RIGHT" || word === "FULL");
    if (side !== undefined) throw new NeedsFullRuns(`${side} JOIN`);
    if (tokens.at(-1) !== (alias ?? table.at(-1)))
      throw new NeedsFullRuns(textOf(context.text, tokens));
    const { source, columns } = this.#source(table, context);
    const common = join.includes("NATURAL")
      ? columns.map(({ name }) => name).filter((name) => columnIn(earlier, name) !== null)
      : using;
    return {
      outline,
      alias: nameOf(alias) ?? nameOf(table[0]) ?? `patina_item_${earlier.length}`,
      isOptional: join.includes("LEFT"),
      columns,
      shared: new Set(common.map(foldCase)),
      source,
    };
  }

  #source(tokens: Tokens, context: Context): Pick<Item, "source" | "columns"> {
    const name = foldCase(nameOf(tokens[0]) ?? "");
    const query = tokens.length === 1 ? this.#named(name, context) : this.#inner(tokens, context);
    if (query !== null) return { source: { type: "query", query }, columns: query.columns };
    if (jsonFunctions.has(name) && isPunctuation(tokens[1], "("))
      return { source: { type: "function" }, columns: jsonColumns };
    const table = tokens.length === 1 ? this.#definitions.table(name) : null;
    if (table === null) throw new NeedsFullRuns(`FROM ${textOf(context.text, tokens)}`);
    const use = { table, guards: context.guards };
    this.uses.push(use);
    const columns = table.columns.map((column) => {
      return { name: column.name, origin: { use, column, isFilterable: true } };
    });
    return { source: { type: "table", use }, columns };
  }

  #inner(tokens: Tokens, context: Context): Query | null {
    const inside = insideOf(tokens, 0);
    return isQuery(inside) ? this.query(inside, context) : null;
  }

  /** The common table expression or the view; null if the name is that of neither. */
  #named(name: string, { named, outer, guards }: Context): Query | null {
    const [common, contextOf] = named.get(name) ?? [];
    if (common !== undefined && contextOf !== undefined) {
      if (this.#open.has(common)) throw new NeedsFullRuns("WITH RECURSIVE");
      this.#open.add(common);
      const query = this.query(common.query, { ...contextOf(), outer, guards }, common.columns);
      this.#open.delete(common);
      return query;
    }
    const text = this.#definitions.view(name);
    if (text === null) return null;
    const tokens = this.tokensOf(text);
    const view = outlineView(tokens, outlineCreate(tokens).afterName);
    return this.query(view.query, { text, named: new Map(), outer: null, guards }, view.columns);
  }
}
