/** Infers from its place in a statement whether a parameter sent as a list of numbers is JSON text or a BLOB. Takes linear time. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { callAt, columnAt } from "../../../../core/sql/outline-expression.ts";
import { outlineQuery } from "../../../../core/sql/outline-select.ts";
import {
  outlineInsert,
  outlineUpdates,
  outlineWrite,
  rowsIn,
} from "../../../../core/sql/outline-write.ts";
import { isPunctuation } from "../../../../core/sql/quoting.ts";
import { variablesByPosition } from "../../../../core/sql/sql-text.ts";
import { SchemaError } from "../../../../core/sql/sql-tokens.ts";
import {
  enclosingParentheses,
  isQuery,
  keywordAt,
  listAt,
  type Parentheses,
  type Tokens,
  wordsOf,
} from "../../../../core/sql/token-lists.ts";
import {
  agreed,
  columnsNamedIn,
  foldedName,
  type ListType,
  listTypeOf,
  type Relation,
  type Relations,
} from "./relation-types.ts";

/** A parameter's index in a list, or its name in an object. */
export type Place = number | string;
/** A parameter is absent if its type cannot matter, and `unknown` if its uses disagree. */
export type ParameterTypes = ReadonlyMap<Place, ListType>;

/** These return one of their arguments. */
const choosers = new Set(["COALESCE", "IFNULL", "NULLIF"]);
/** After these, a parenthesis only groups. */
const beforeGroup = new Set(["", "SELECT", "WHERE", "ON", "AND", "OR", "NOT", "IS"]);
const maxNesting = 8;

export function parameterTypes(sql: string, relations: Relations): ParameterTypes {
  const types = new Map<Place, ListType>();
  let tokens: Tokens;
  try {
    tokens = wordsOf(sql);
  } catch (error) {
    // SQLite will say what is wrong with it.
    if (error instanceof SchemaError) return types;
    throw error;
  }
  const variables = variablesByPosition(sql);
  const places = new Places(tokens, relations);
  tokens.forEach((token, at) => {
    const variable = variables.get(token.at);
    if (variable === undefined) return;
    // The name or number after the prefix has tokens of its own.
    let to = at + 1;
    while ((tokens[to]?.at ?? Infinity) < token.at + variable.text.length) to++;
    if (isNullTest(tokens, to)) return;
    const type = places.typeOf(at, to);
    for (const place of [variable.index, variable.text])
      types.set(place, agreed(types.get(place), type));
  });
  return types;
}

function isNullTest(tokens: Tokens, at: number): boolean {
  const last = at + (keywordAt(tokens, at + 1) === "NOT" ? 2 : 1);
  return keywordAt(tokens, at) === "IS" && keywordAt(tokens, last) === "NULL";
}

class Places {
  readonly #tokens: Tokens;
  readonly #columns: ReadonlyMap<string, ListType>;
  /** By name and by alias. Null if one alias stands for several. */
  readonly #qualifiers = new Map<string, Relation | null>();
  readonly #stored: ReadonlyMap<string, ListType>;
  readonly #enclosing: readonly (Parentheses | undefined)[];

  constructor(tokens: Tokens, relations: Relations) {
    this.#tokens = tokens;
    this.#columns = columnsNamedIn(tokens, relations);
    this.#stored = storedValues(tokens, relations);
    this.#enclosing = enclosingParentheses(tokens);
    tokens.forEach((token, at) => {
      const relation = relations.get(foldedName(token));
      if (relation === undefined) return;
      const alias = tokens[at + (keywordAt(tokens, at + 1) === "AS" ? 2 : 1)];
      for (const name of [token, alias].map(foldedName)) {
        const isTaken = this.#qualifiers.has(name) && this.#qualifiers.get(name) !== relation;
        this.#qualifiers.set(name, isTaken ? null : relation);
      }
    });
  }

  /** The type that is expected of the expression between these indexes. */
  typeOf(from: number, to: number, depth = 0): ListType {
    const tokens = this.#tokens;
    const stored = this.#stored.get(spanOf(tokens[from], tokens[to - 1]));
    if (stored !== undefined) return stored;
    if (isPunctuation(tokens[to], "-") && isPunctuation(tokens[to + 1], ">")) return "text";
    const around = this.#enclosing[from];
    if (around === undefined) return this.#compared(from, to);
    const { open, close } = around;
    const call = callAt(tokens, open - 1);
    if (call === "CAST" && open === from - 1 && keywordAt(tokens, to) === "AS")
      return listTypeOf(foldedName(tokens[to + 1]));
    const isItem =
      (from - 1 === open || isPunctuation(tokens[from - 1], ",")) &&
      (to === close || isPunctuation(tokens[to], ","));
    if (!isItem) return this.#compared(from, to);
    if (call.startsWith("JSON")) return "text";
    if (call === "HEX" || call === "LENGTH") return "blob";
    if (call === "IN") {
      // For a text column, the list more likely stands for its elements than for one JSON text.
      const column = open - (keywordAt(tokens, open - 2) === "NOT" ? 3 : 2);
      return this.#columnType(column) === "blob" ? "blob" : "unknown";
    }
    if (depth === maxNesting) return "unknown";
    if (choosers.has(call)) return this.typeOf(open - 1, close + 1, depth + 1);
    const isGroup = beforeGroup.has(call) && open === from - 1 && close === to;
    return isGroup ? this.typeOf(open, close + 1, depth + 1) : "unknown";
  }

  /** The type of the column in `tags = ?`, `tags IS NOT ?` or `? = t.tags`. */
  #compared(from: number, to: number): ListType {
    const tokens = this.#tokens;
    let left = from - 1;
    while (isComparison(tokens, left)) left--;
    if (left < from - 1 && columnAt(tokens, left) !== null)
      return isOneOf(tokens, to, arithmetic) ? "unknown" : this.#columnType(left);
    if (isOneOf(tokens, from - 1, arithmetic) || keywordAt(tokens, to) === "FROM") return "unknown";
    let right = to;
    while (isComparison(tokens, right)) right++;
    if (right === to) return "unknown";
    while (isPunctuation(tokens[right + 1], ".")) right += 2;
    return this.#columnType(right);
  }

  #columnType(at: number): ListType {
    const tokens = this.#tokens;
    const isQualified = isPunctuation(tokens[at - 1], ".");
    const relation = isQualified ? this.#qualifiers.get(foldedName(tokens[at - 2])) : null;
    const name = columnAt(tokens, at);
    if (name === null) return "unknown";
    return (relation?.columns ?? this.#columns).get(foldCase(name)) ?? "unknown";
  }
}

const arithmetic = "|+-*/%&";

function isOneOf(tokens: Tokens, at: number, signs: string): boolean {
  const token = tokens[at];
  return token?.kind === "punctuation" && signs.includes(token.text);
}

function isComparison(tokens: Tokens, at: number): boolean {
  const word = keywordAt(tokens, at);
  return isOneOf(tokens, at, "=!<>") || ["IS", "NOT", "DISTINCT", "FROM"].includes(word);
}

/** For each expression whose value is stored in a column, by `spanOf` it: the type of that column. */
function storedValues(tokens: Tokens, relations: Relations): Map<string, ListType> {
  const stored = new Map<string, ListType>();
  const write = outlineWrite(tokens);
  const table = write === null ? undefined : relations.get(foldCase(write.table));
  if (write === null || table === undefined) return stored;
  const store = (column: string | undefined, value: Tokens): void => {
    stored.set(spanOf(value[0], value.at(-1)), table.columns.get(column ?? "") ?? "unknown");
  };
  for (const { assignments } of outlineUpdates(write))
    for (const { column, value } of assignments) store(foldCase(column), value);
  if (write.verb !== "INSERT") return stored;
  const { columns, source } = outlineInsert(write);
  const names = columns?.map(foldedName) ?? table.filled;
  for (const row of rowsOf(source)) for (const [i, value] of row.entries()) store(names[i], value);
  return stored;
}

/** The expressions that an INSERT's source gives to its columns. */
function rowsOf(source: Tokens): Tokens[][] {
  const rows = rowsIn(source);
  if (rows !== null) return rows.map((at) => listAt(source, at));
  if (!isQuery(source)) return [];
  return (
    outlineQuery(source)
      .selects.map(({ results }) => results.map(({ value }) => value))
      // A star stands for any number of columns.
      .filter((row) => !row.some((value) => isPunctuation(value.at(-1), "*")))
  );
}

function spanOf(first: Tokens[number] | undefined, last: Tokens[number] | undefined): string {
  return `${first?.at} ${last?.end}`;
}
