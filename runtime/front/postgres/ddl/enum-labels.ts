/**
 * Renames a label of an enum. PostgreSQL stores a label's number, so nothing else changes there. Here the label's text is stored
 * in rows, arrays, defaults, checks, indexes and views, where only the context tells it from other text.
 */
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { isPunctuation, isWord, quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { edited } from "../../../../core/sql/sql-edits.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { keywordAt, nameOf, wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineTable } from "../../../../core/sql/outline-table.ts";
import { mapArrayText } from "../../../base/sqlite/pg-values/arrays.ts";
import { PgError } from "../errors.ts";
import { parse } from "../sql/parse.ts";
import type { Parsed } from "../sql/statement.ts";
import { unsupported } from "../sql/tree.ts";
import { type Draft, same } from "./draft.ts";
import { constraintsOn } from "./drop.ts";
import { withoutConstraints } from "./suspended-constraints.ts";

interface Renaming {
  readonly draft: Draft;
  readonly type: string;
  readonly from: string;
  readonly to: string;
}

interface Column {
  readonly table: string;
  readonly column: string;
}

/** A column that the expressions of a table, index or view can refer to. `holdsLabels`: whether it stores the enum. */
interface Visible extends Column {
  readonly holdsLabels: boolean;
}

export function renameLabel(renaming: Renaming): void {
  const { draft, type } = renaming;
  const scalars = draft.enumColumns().filter(({ name }) => name === type);
  const holders = [...scalars, ...draft.enumArrays(type)];
  const renamed = draft.objects.map((object) => renamedObject(renaming, object, holders));
  const suspended = [...Map.groupBy(holders, ({ table }) => table)].flatMap(([table, own]) => {
    const generated = draft.columns(table).filter((one) => draft.column(table, one).find("AS"));
    return constraintsOn(draft, table, [...own.map(({ column }) => column), ...generated]).filter(
      (one) => (one.kind === "index" ? one.unique : one.kind !== "pkey"),
    );
  });
  withoutConstraints(draft, suspended, () => {
    for (const holder of holders) renameInRows(renaming, holder);
  });
  for (const [i, { name }] of draft.objects.entries()) draft.put(name, renamed[i] as string);
}

function translated(draft: Draft, sql: string) {
  return draft.host.translate((parse(sql)[0] as Parsed).tree, draft.statements);
}

function renameInRows({ draft, from, to }: Renaming, { table, column }: Column): void {
  if (draft.column(table, column).find("AS")) return;
  const name = quoteName(column);
  const update = `UPDATE ${quoteName(table)} SET ${name} =`;
  if (draft.typeOf(table, column).family !== "array")
    return draft.rewrite(table, { sql: `${update} ? WHERE ${name} = ?`, parameters: [to, from] });
  const element = `CASE pg_label WHEN ${quoteText(from)} THEN ${quoteText(to)} ELSE pg_label END`;
  const { sql, parameters } = translated(
    draft,
    `${update} ARRAY(SELECT ${element} FROM unnest(${name}) AS pg_label) WHERE ${quoteText(from)} = ANY (${name})`,
  );
  draft.rewrite(table, { sql, parameters });
}

/** The new text of a constant, if it is the label or an array with it. Otherwise null. */
function renamedConstant({ from, to }: Renaming, token: Token): string | null {
  if (token.kind !== "string") return null;
  if (token.name === from) return quoteText(to);
  try {
    const array = mapArrayText(token.name, (item) => (item === from ? to : item));
    return array === mapArrayText(token.name, String) ? null : quoteText(array);
  } catch (error) {
    if (error instanceof PgError) return null;
    throw error;
  }
}

/** @throws PgError if a constant may or may not be the label */
function renamedObject(
  renaming: Renaming,
  object: SchemaObject,
  holders: readonly Column[],
): string {
  if (object.tokens.every((token) => renamedConstant(renaming, token) === null)) return object.sql;
  const visible = visibleIn(renaming, object, holders);
  const hasLabels = (name: string | null): boolean =>
    visible.some((one) => one.holdsLabels && same(name, one.column));
  const tokens = wordsOf(object.sql);
  const expressions =
    object.kind === "table"
      ? outlineTable(tokens).definitions.flatMap(({ column, clauses }) =>
          clauses.map(({ kind, body }) => ({
            body,
            givesLabel: (kind === "DEFAULT" || kind === "AS") && hasLabels(column),
          })),
        )
      : [{ body: tokens, givesLabel: false }];
  const edits = expressions.flatMap(({ body, givesLabel }) =>
    body.flatMap((token, i) => {
      const text = renamedConstant(renaming, token);
      if (text === null) return [];
      const readsLabels = body.some((one) => one.kind === "name" && hasLabels(one.name));
      const isResult = body.length === 1 || ["THEN", "ELSE"].includes(keywordAt(body, i - 1));
      const compared = new Set(comparedWith(body, i, visible).map((one) => one.holdsLabels));
      if (compared.has(true) ? compared.size === 1 : givesLabel && isResult)
        return { at: token.at, end: token.end, text };
      if (compared.size === 1 || !(readsLabels || givesLabel)) return [];
      throw unsupported(
        `renaming the label "${renaming.from}" in this expression of ${object.kind} "${object.name}"`,
        "Drop what has the expression, and create it again afterwards.",
      );
    }),
  );
  return edited(object.sql, edits);
}

function visibleIn(
  { draft, type }: Renaming,
  object: SchemaObject,
  holders: readonly Column[],
): Visible[] {
  const isRead = ({ name }: SchemaObject): boolean =>
    object.kind === "table" || object.kind === "index"
      ? same(name, object.table)
      : name !== object.name && object.tokens.some((token) => same(nameOf(token), name));
  return draft.objects.filter(isRead).flatMap(({ kind, name: table }) => {
    if (kind === "table")
      return draft.columns(table).map((column) => ({
        table,
        column,
        holdsLabels: holders.some((one) => one.table === table && one.column === column),
      }));
    const shown =
      draft.kindOf(table) === "view" ? translated(draft, `TABLE ${quoteName(table)}`).columns : [];
    return (shown ?? []).map((one) => ({
      table,
      column: one.name,
      holdsLabels: one.type.sqlName === type,
    }));
  });
}

/** The columns that the other operand may be, if the constant at `at` is compared with a bare column. */
function comparedWith(
  tokens: readonly Token[],
  at: number,
  visible: readonly Visible[],
): Visible[] {
  const operand = operandOf(tokens, at);
  if (tokens[operand]?.kind !== "name") return [];
  const named = visible.filter(({ column }) => same(nameOf(tokens[operand]), column));
  if (!isPunctuation(tokens[operand - 1], ".")) return named;
  const alias = nameOf(tokens[operand - 2]) ?? "";
  const aliased = tokens.filter(
    (_, i) => isWord(tokens[i + 1], "AS") && same(nameOf(tokens[i + 2]), alias),
  );
  const tables = [alias, ...aliased.map(nameOf)];
  const qualified = named.filter(({ table }) => tables.some((one) => same(one, table)));
  return qualified.length > 0 ? qualified : named;
}

/** The index of the name on the other side of `=`, `<>`, IS or IN; -1 if the constant has no such operator. */
function operandOf(tokens: readonly Token[], at: number): number {
  const isOperator = (i: number): boolean =>
    ["=", "<", ">", "!"].some((sign) => isPunctuation(tokens[i], sign)) ||
    ["IS", "NOT", "DISTINCT", "IN"].includes(keywordAt(tokens, i)) ||
    (isWord(tokens[i], "FROM") && isWord(tokens[i - 1], "DISTINCT"));
  let first = at;
  while (isPunctuation(tokens[first - 1], ",") && tokens[first - 2]?.kind === "string") first -= 2;
  let before = isWord(tokens[first - 2], "IN") ? first - 2 : at - 1;
  if (isOperator(before)) {
    while (isOperator(before)) before--;
    return before;
  }
  let after = at + 1;
  if (!isOperator(after)) return -1;
  while (isOperator(after)) after++;
  return isPunctuation(tokens[after + 1], ".") ? after + 2 : after;
}
