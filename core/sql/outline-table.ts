/** Parses CREATE TABLE (sqlite.org/lang_createtable.html) into an outline: its definitions, and the clauses of each. */
import {
  findClause,
  findOuter,
  insideOf,
  keywordAt,
  listAt,
  nameOf,
  stepOver,
  type Tokens,
} from "./token-lists.ts";
import { isPunctuation, isWord } from "./quoting.ts";
import type { Token } from "./sql-tokens.ts";
import { outlineCreate } from "./outline-create.ts";

export interface TableOutline {
  readonly definitions: readonly DefinitionOutline[];
  /** What follows the definitions: STRICT, WITHOUT ROWID, or AS and a query. */
  readonly options: Tokens;
}

/** What stands between two commas: a column, or constraints of the table. */
export interface DefinitionOutline extends ColumnOutline {
  readonly column: string | null;
  readonly tokens: Tokens;
}

export interface ColumnOutline {
  readonly type: Tokens;
  readonly clauses: readonly ClauseOutline[];
}

/** FOREIGN includes its REFERENCES, and both include DEFERRABLE. CONSTRAINT is a name that nothing follows. */
const clauseKinds = [
  "CONSTRAINT",
  "PRIMARY",
  "NOT NULL",
  "NULL",
  "UNIQUE",
  "CHECK",
  "DEFAULT",
  "COLLATE",
  "FOREIGN",
  "REFERENCES",
  "AS",
] as const;
export type ClauseKind = (typeof clauseKinds)[number];

export interface ClauseOutline {
  readonly kind: ClauseKind;
  /** What follows CONSTRAINT. */
  readonly name: Token | undefined;
  /** All of the clause, with its name. */
  readonly tokens: Tokens;
  /** What follows DEFAULT or COLLATE. For other kinds, what is in the first parentheses. */
  readonly body: Tokens;
}

export function withoutName({ name, tokens }: ClauseOutline): Tokens {
  return name === undefined ? tokens : tokens.slice(2);
}

/** @param tokens the statement's tokens, from `wordsOf` */
export function outlineTable(tokens: Tokens): TableOutline {
  const open = outlineCreate(tokens).afterName;
  return {
    definitions: listAt(tokens, open).map(outlineDefinition),
    options: tokens.slice(isPunctuation(tokens[open], "(") ? stepOver(tokens, open) : open),
  };
}

/** The clauses of these kinds in a CREATE TABLE, in their order. */
export function tableClauses(tokens: Tokens, ...kinds: ClauseKind[]): ClauseOutline[] {
  return outlineTable(tokens).definitions.flatMap(({ clauses }) =>
    clauses.filter(({ kind }) => kinds.includes(kind)),
  );
}

const tableConstraintWords = new Set(["CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN"]);

export function beginsTableConstraint(tokens: Tokens, at: number): boolean {
  return tableConstraintWords.has(keywordAt(tokens, at));
}

export function outlineDefinition(tokens: Tokens): DefinitionOutline {
  const column = beginsTableConstraint(tokens, 0) ? null : nameOf(tokens[0]);
  return { column, tokens, ...outlineColumn(column === null ? tokens : tokens.slice(1)) };
}

/** @param tokens what follows a column's name, or constraints of a table */
export function outlineColumn(tokens: Tokens): ColumnOutline {
  const nextClause = (from: number) => findOuter(tokens, from, (at) => kindAt(tokens, at) !== null);
  const type = tokens.slice(0, nextClause(0));
  const clauses: ClauseOutline[] = [];
  for (let from = type.length; from < tokens.length; ) {
    const name = kindAt(tokens, from) === "CONSTRAINT" ? tokens[from + 1] : undefined;
    const start = name === undefined ? from : from + 2;
    const kind = kindAt(tokens, start) ?? "CONSTRAINT";
    const after = afterOwnWords(tokens, start, kind);
    const own = tokens.slice(from, nextClause(Math.max(after, from + 1)));
    const body =
      kind === "DEFAULT" || kind === "COLLATE"
        ? tokens.slice(start + 1, after)
        : insideOf(
            own,
            own.findIndex((token) => isPunctuation(token, "(")),
          );
    clauses.push({ kind, name, tokens: own, body });
    from += own.length;
  }
  return { type, clauses };
}

function kindAt(tokens: Tokens, at: number): ClauseKind | null {
  const word = keywordAt(tokens, at);
  // ON DELETE SET NULL and SET DEFAULT belong to a foreign key.
  if (word === "" || isWord(tokens[at - 1], "SET")) return null;
  if (word === "NOT") return isWord(tokens[at + 1], "NULL") ? "NOT NULL" : null;
  if (word === "GENERATED")
    return isWord(tokens[at + 1], "ALWAYS") && isWord(tokens[at + 2], "AS") ? "AS" : null;
  return clauseKinds.find((kind) => kind === word) ?? null;
}

/** The index after the words of a clause that could be taken for the start of the next. */
function afterOwnWords(tokens: Tokens, start: number, kind: ClauseKind): number {
  switch (kind) {
    case "CONSTRAINT":
      return start;
    case "DEFAULT": {
      const isSigned = ["+", "-"].some((sign) => isPunctuation(tokens[start + 1], sign));
      return stepOver(tokens, start + (isSigned ? 2 : 1));
    }
    case "NOT NULL":
    case "COLLATE":
      return start + 2;
    case "FOREIGN":
      return findClause(tokens, start, "REFERENCES") + 1;
    case "AS":
      return findClause(tokens, start, "AS") + 1;
    default:
      return start + 1;
  }
}

/** For each foreign key of a CREATE TABLE, whether it is checked only at the commit. */
export function deferredKeys(tokens: Tokens): boolean[] {
  const keys: boolean[] = [];
  for (let at = 0; at < tokens.length; at++) {
    const word = keywordAt(tokens, at);
    if (word === "REFERENCES") keys.push(false);
    // SQLite applies this to the last key, even if other clauses stand between.
    if (word === "DEFERRABLE" && keys.length > 0)
      keys[keys.length - 1] =
        !isWord(tokens[at - 1], "NOT") &&
        isWord(tokens[at + 1], "INITIALLY") &&
        isWord(tokens[at + 2], "DEFERRED");
  }
  return keys;
}
