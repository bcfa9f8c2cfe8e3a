/**
 * Generates the SQL that re-runs a live query by key. Views and common table expressions are inlined, so that the keys can be
 * selected through them, and each use of a table can be replaced by a subquery. All expressions stay as they were written.
 */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../../core/sql/quoting.ts";
import { type Edit, edited, inserting, replacing } from "../../../../../core/sql/sql-edits.ts";
import type { Token } from "../../../../../core/sql/sql-tokens.ts";
import { listAt, type Tokens } from "../../../../../core/sql/token-lists.ts";
import { isUnion } from "../../../readers/overlaid-rows.ts";
import type { Overlay } from "../../../readers/overlay.ts";
import type { LiveTable } from "../queries/live-schema.ts";
import { countedRows, countedValue, visitFunction, widthTerms } from "./counted-rows.ts";
import type { Item, Query, QueryShape, Select, TableUse } from "./query-shape.ts";
import { reachTerms } from "./reach-terms.ts";
import { isStar } from "./result-columns.ts";
import type { Source, Sources } from "./sources.ts";

/** Options for SQL that counts the rows it visits, so that a run in the process that all live queries share can be stopped. */
export interface Counting {
  readonly overlay: Overlay | null;
  readonly callsFunctions: boolean;
  /** The source that is restricted to the key `patina_0`, `patina_1`…; null for a full run. */
  readonly written: Source | null;
}

/**
 * @param sorted expressions that are selected after the query's own columns, and before the keys that identify a row.
 * @param counting null to read the tables themselves.
 */
export function keyedSql(
  shape: QueryShape,
  { identity, added }: Sources,
  sorted: readonly Tokens[],
  counting: Counting | null,
): string {
  const writer = new SqlWriter(shape, added, counting);
  const more = sorted.map((tokens) => writer.expression(shape.query, tokens));
  return writer.query(shape.query, [...more, ...identity]);
}

class SqlWriter {
  readonly #shape: QueryShape;
  readonly #added: Sources["added"];
  readonly #counting: Counting | null;

  constructor(shape: QueryShape, added: Sources["added"], counting: Counting | null) {
    this.#shape = shape;
    this.#added = added;
    this.#counting = counting;
  }

  /** @param more expressions to select after its own columns. */
  query(query: Query, more: readonly string[] = []): string {
    const edits = query.selects.flatMap((select) => [
      ...(more.length === 0 ? [] : [...resultEdits(select, more), ...distinctEdits(select)]),
      ...select.items.map((item) =>
        replacing(item.outline.tokens, ` ${this.#item(query, item)} AS ${quoteName(item.alias)} `),
      ),
    ]);
    return this.expression(query, query.outline.body, edits);
  }

  /** A part of the query, with its subqueries rewritten. */
  expression({ text, subqueries }: Query, tokens: Tokens, given: readonly Edit[] = []): string {
    const { at: from, end: to } = replacing(tokens, "");
    const edits = [...given];
    for (const [{ at }, { tokens: inner, query }] of subqueries) {
      const isReplaced = given.some((edit) => edit.at <= at && at < edit.end);
      if (from <= at && at < to && !isReplaced) edits.push(replacing(inner, this.query(query)));
    }
    edits.sort((a, b) => a.at - b.at);
    return edited(text.slice(0, to), edits).slice(from);
  }

  #item(around: Query, { source, outline, isOptional }: Item): string {
    switch (source.type) {
      case "table":
        return this.#table(source.use, isOptional || around.selects.some(combinesRows));
      case "query":
        return this.#subquery(source.query, isOptional);
      case "function":
        return this.#call(around, outline.table);
    }
  }

  /** @param wouldCopy whether SQLite would copy a UNION ALL in this place. */
  #table(use: TableUse, wouldCopy: boolean): string {
    const { table } = use;
    if (this.#counting === null) return quoteName(table.name);
    const { overlay, written, callsFunctions } = this.#counting;
    const isRestricted = written?.use === use || (wouldCopy && isUnion(overlay, table.name));
    const terms = [
      ...(written !== null && isRestricted ? reachTerms(this.#shape, written, use, overlay) : []),
      ...(callsFunctions ? widthTerms(this.#usedColumns(table)) : []),
    ];
    return `(${countedRows(table, terms, overlay)})`;
  }

  #usedColumns({ columns }: LiveTable): string[] {
    const stored = columns.filter(({ isStored }) => isStored).map(({ name }) => name);
    // A generated column may use any other.
    if (stored.length < columns.length) return stored;
    return stored.filter((name) => this.#shape.words.has(foldCase(name)));
  }

  /** Names all columns, since SQLite would name an expression after its rewritten text. */
  #subquery(query: Query, isOptional: boolean): string {
    const added = this.#added.get(query) ?? [];
    const names = [...query.columns, ...added].map(({ name }) => quoteName(name));
    const inner = this.query(
      query,
      added.map(({ sql }) => sql),
    );
    const isCounted = this.#counting !== null && mayBeStored(query, isOptional);
    const where = isCounted ? ` WHERE ${visitFunction}(${names[0]})` : "";
    return `(WITH patina_subquery (${names.join(", ")}) AS (${inner}) SELECT * FROM patina_subquery${where})`;
  }

  /** A JSON text has no more elements than bytes. */
  #call(around: Query, tokens: Tokens): string {
    const [json = [], ...rest] = listAt(tokens, 1);
    if (this.#counting === null || json.length === 0) return this.expression(around, tokens);
    const others = rest.map((one) => this.expression(around, one));
    const { at, end } = tokens[0] as Token;
    const all = [countedValue(this.expression(around, json)), ...others];
    return `${around.text.slice(at, end)}(${all.join(", ")})`;
  }
}

/** A `*` would also select the keys that are added to a view. */
function resultEdits({ outline, results }: Select, more: readonly string[]): Edit[] {
  const edits = outline.results.filter(isStar).map((star) => {
    const columns = results.filter(({ written }) => written === star);
    return replacing(star.tokens, ` ${columns.map(({ sql }) => sql).join(", ")}`);
  });
  const last = outline.results.at(-1)?.tokens.at(-1) as Token;
  return [...edits, inserting(last.end, `, ${more.join(", ")} `)];
}

/** Under DISTINCT, SQLite would copy each table on the right of a LEFT JOIN. Under GROUP BY it uses their indexes. */
function distinctEdits({ outline, results }: Select): Edit[] {
  if (!outline.isDistinct) return [];
  const { end } = outline.tokens.at(-1) as Token;
  const all = results.map((_, i) => i + 1).join(", ");
  return [replacing(outline.tokens.slice(1, 2), ""), inserting(end, ` GROUP BY ${all} `)];
}

function combinesRows({ isAggregate, outline }: Select): boolean {
  return isAggregate || outline.isDistinct;
}

/** Whether SQLite may store its rows and read them again (sqlite.org/optoverview.html#flattening). */
function mayBeStored({ obstacle, selects }: Query, isOptional: boolean): boolean {
  const [select] = selects as [Select];
  return obstacle !== null || combinesRows(select) || (isOptional && select.items.length > 1);
}
