/**
 * Splits schema files into statements and classifies them. A schema file is declarative: it holds only CREATE TABLE,
 * CREATE VIRTUAL TABLE, CREATE INDEX, CREATE VIEW and CREATE TRIGGER. Each refusal names the file, the line and what to
 * write instead.
 *
 * A table stays on its node if its statement has the comment `patina: local` before the column list: `CREATE TABLE
 * cache /* patina: local *\/ (…)`. The comment is kept in sqlite_schema, so it is visible there too.
 */
import { ownValue } from "../base/own-value.ts";
import { splitStatements } from "../sql/sql-splitter.ts";
import { isWord, isPunctuation } from "../sql/quoting.ts";
import { edited } from "../sql/sql-edits.ts";
import { moduleOf, withoutShadows } from "./shadow-tables.ts";
import { oddSignIn } from "../base/confusables.ts";
import { foldCase, nullableKeys } from "./parse-schema.ts";
import {
  noHistoryWords,
  regionalWord,
  skipUnchangedWords,
  TableParser,
  wholeRowsWords,
} from "./parse-table.ts";
import { SchemaError, type Token, tokenize, upperCase } from "../sql/sql-tokens.ts";
import { nameOf, wordsOf } from "../sql/token-lists.ts";
import { outlineCreate, outlineTrigger } from "../sql/outline-create.ts";
import { refusePostgresForms, whyNotDeclared } from "./sequences.ts";
import { memoize, memoizeWeakly } from "../base/memoize.ts";

export interface SchemaSource {
  /** File name, for messages. */
  readonly name: string;
  readonly text: string;
  /**
   * Set for a source that is built into Patina. It must come after the user's files, whose objects replace those of the
   * same name.
   */
  readonly builtIn?: true;
  /** Statements of earlier releases for objects of this built-in source. Where one is stored, today's takes its place. */
  readonly supersedes?: readonly string[];
}

export type ObjectKind = "table" | "index" | "virtual" | "view" | "trigger";

export interface SchemaObject {
  readonly kind: ObjectKind;
  readonly name: string;
  /** For an index, the table it is on. Otherwise the object's own name. */
  readonly table: string;
  /** Whether it is a table or virtual table whose rows stay on this node. */
  readonly local: boolean;
  readonly unique: boolean;
  /** The statement, from CREATE to the last token, without the semicolon. */
  readonly sql: string;
  readonly tokens: readonly Token[];
  readonly source: string;
  readonly line: number;
}

export interface SchemaRefusal {
  readonly source: string;
  /** The table, index, view or trigger concerned, if any. */
  readonly name?: string;
  readonly line: number;
  /** One line: what is wrong and what to write instead. */
  readonly why: string;
  /** The table that the object needs, if the refusal is that the schema lacks it. */
  readonly needs?: string;
  /** The stored table, if the refusal is that the schema leaves it out. */
  readonly omitted?: string;
}

export type SplitSchema =
  | { readonly ok: true; readonly objects: readonly SchemaObject[] }
  | { readonly ok: false; readonly refusal: SchemaRefusal };

/** Names with this prefix are reserved for Patina. */
export const ownPrefix = "patina_";

/**
 * The name of a constraint that marks a built-in local table which earlier releases lack. Users may have taken its name,
 * so it yields to any other object, and holds nothing that the node cannot compute again. A copy under another
 * name is the user's.
 */
export const yieldingMark = "built_into_patina";
export const yieldsName = ({ sql }: { readonly sql: string }): boolean =>
  sql.includes(` CONSTRAINT ${yieldingMark} `) && /\bcatalog_distances\b/.test(sql);

/** The result is cached by the list's identity, so the list must not be edited once it has been split. */
export const splitSchema = memoizeWeakly((sources: readonly SchemaSource[]): SplitSchema => {
  const seen = new Map<string, SchemaObject>();
  for (const source of sources) {
    try {
      for (const object of objectsOf(source)) {
        const folded = foldCase(object.name);
        const twin = seen.get(folded);
        if (twin !== undefined && (source.builtIn === true || yieldsName(object))) continue;
        if (twin !== undefined && !yieldsName(twin)) {
          const where = `${twin.source}:${twin.line}`;
          return refused(
            object,
            `${object.kind} ${object.name} is defined twice (also at ${where})`,
          );
        }
        seen.set(folded, object);
      }
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error;
      const line = lineAt(source.text, error.at);
      return { ok: false, refusal: { source: source.name, line, why: error.message } };
    }
  }
  return { ok: true, objects: withoutShadows([...seen.values()]) };
});

/** The objects of a schema that a node has accepted. */
export function storedObjects(statements: readonly string[]): readonly SchemaObject[] {
  const split = splitSchema(statements.map((text, i) => ({ name: `stored ${i}`, text })));
  return split.ok ? split.objects : [];
}

/** The table or view that an index or trigger is on. For other objects, their own name. */
export function targetOf({ kind, table, tokens }: SchemaObject): string {
  return kind === "trigger" ? outlineTrigger(tokens).table : table;
}

function refused(object: SchemaObject, why: string): SplitSchema {
  return { ok: false, refusal: { source: object.source, line: object.line, why } };
}

export function formatRefusal({ source, line, why }: SchemaRefusal): string {
  return `${source}:${line}: ${why}`;
}

/** @param at offset in `text`; lines count from 1. */
function lineAt(text: string, at: number): number {
  let line = 1;
  for (let i = text.indexOf("\n"); i >= 0 && i < at; i = text.indexOf("\n", i + 1)) line++;
  return line;
}

/**
 * The statement on a given line, with the name of the object it creates if that can be read. If the text is malformed,
 * the range extends to its end. Null if there is no such statement.
 */
export function statementAt(
  text: string,
  line: number,
): { readonly from: number; readonly to: number; readonly name: string | null } | null {
  let tokens: readonly Token[];
  let broken = false;
  try {
    tokens = tokenize(text);
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    tokens = tokenize(text.slice(0, error.at));
    broken = true;
  }
  for (const { statement } of statementsOf(text, tokens)) {
    const words = statement.filter((token) => token.kind !== "directive");
    const [first] = words;
    const last = statement[statement.length - 1];
    if (first === undefined || last === undefined) continue;
    const unfinished = broken && tokens.lastIndexOf(last) >= tokens.length - 2;
    if (!unfinished && lineAt(text, last.end - 1) < line) continue;
    return { from: first.at, to: unfinished ? text.length : last.end, name: nameMade(words) };
  }
  return null;
}

function nameMade(words: readonly Token[]): string | null {
  const { kind, nameAt } = outlineCreate(words);
  return isWord(words[0], "CREATE") && kindOf(kind) !== null ? nameOf(words[nameAt]) : null;
}

/** @throws SchemaError */
function objectsOf({ name, text }: SchemaSource): SchemaObject[] {
  return objectsIn(text).map((object) => ({ ...object, source: name }));
}

const objectsIn = memoize((text: string): readonly SchemaObject[] => {
  const source = { name: "", text };
  const tokens = tokenize(source.text);
  for (const token of tokens) refuseOddCharacters(token);
  return statementsOf(source.text, tokens).map(({ statement, line }) =>
    withNotNullSaid(readObject(source, statement, line), source, statement),
  );
});

/** The tokens of each statement, with the `patina:` comments before it. */
function statementsOf(
  text: string,
  tokens: readonly Token[],
): { statement: Token[]; line: number }[] {
  let i = 0;
  return Array.from(splitStatements(text), ({ sql, from, line }) => {
    let first = i;
    for (; (tokens[i]?.at ?? Infinity) < from + sql.length; i++)
      if (isPunctuation(tokens[i], ";") && (tokens[i] as Token).at < from) first = i + 1;
    return { statement: tokens.slice(first, i), line };
  });
}

/**
 * Refuses look-alike and invisible characters. SQLite treats them as letters: with one in place of the space, `v TEXT`
 * would be a column name without a type.
 */
function refuseOddCharacters(token: Token): void {
  if (token.kind !== "name" || token.quote !== "") return;
  const odd = oddSignIn(token.name);
  if (odd === null) return;
  const why = `${odd} is read as part of the name ${token.name}; retype it, or quote the name`;
  throw new SchemaError(why, token.at);
}

/** Advice for pragmas that are common in schema files, by folded name. */
const pragmas: Readonly<Record<string, string>> = {
  foreign_keys: "foreign keys are always on; remove the statement",
  journal_mode: "the database is always in WAL mode; remove the statement",
  synchronous: "set db.synchronous in the node's configuration instead",
  recursive_triggers:
    "docs/reference/schema-rules.md describes how triggers fire; remove the statement",
  encoding: "text is always UTF-8; remove the statement",
};

function pragmaAdvice(token: Token | undefined): string {
  const name = token?.kind === "name" ? foldCase(token.name) : "";
  return ownValue(pragmas, name) ?? "the node sets its own pragmas; remove the statement";
}

const mends: Readonly<Record<string, string>> = {
  INSERT: "a schema file cannot write rows; insert them through a node",
  REPLACE: "a schema file cannot write rows; insert them through a node",
  UPDATE: "a schema file cannot write rows; update them through a node",
  DELETE: "a schema file cannot write rows; delete them through a node",
  DROP: "remove this statement and the CREATE statement of the object that it drops",
  ALTER: "change the CREATE statement instead; new columns are detected and added",
  BEGIN: "schema files are always applied in one transaction; remove the statement",
  COMMIT: "schema files are always applied in one transaction; remove the statement",
};

/** @throws SchemaError */
function readObject(source: SchemaSource, statement: readonly Token[], line: number): SchemaObject {
  const words = statement.filter((token) => token.kind !== "directive");
  const first = words[0] as Token;
  const verb = first.kind === "name" && first.quote === "" ? upperCase(first.name) : "";
  if (verb !== "CREATE") {
    const isPragma = verb === "PRAGMA" && words[1]?.kind === "name";
    const found = source.text.slice(first.at, (isPragma ? (words[1] as Token) : first).end);
    const mend =
      (verb === "PRAGMA" ? pragmaAdvice(words[1]) : mends[verb]) ??
      "a schema file can contain only CREATE TABLE, VIRTUAL TABLE, INDEX, VIEW and TRIGGER";
    throw new SchemaError(`${found}: ${mend}`, first.at);
  }
  refusePostgresForms(words);
  const { kind: word, modifier, nameAt: at } = outlineCreate(words);
  if (modifier.startsWith("TEMP")) {
    throw new SchemaError("a schema file cannot create temporary objects; remove TEMP", first.at);
  }
  const isVirtual = modifier === "VIRTUAL";
  const unique = modifier === "UNIQUE";
  const kind = isVirtual ? "virtual" : kindOf(word);
  if (kind === null) {
    throw new SchemaError(
      "after CREATE comes TABLE, VIRTUAL TABLE, INDEX, VIEW or TRIGGER",
      first.at,
    );
  }
  const name = requiredName(words[at], first.at, `the ${kind}'s name`);
  if (isPunctuation(words[at + 1], ".")) {
    throw new SchemaError(`${kind} ${name}: remove the schema name before the dot`, first.at);
  }
  if (foldCase(name).startsWith(ownPrefix)) {
    throw new SchemaError(
      `${kind} ${name}: names beginning with ${ownPrefix} are reserved for Patina; use another name`,
      first.at,
    );
  }
  for (const word of [regionalWord, wholeRowsWords, skipUnchangedWords, noHistoryWords])
    refuseMisplaced(word, statement, words[at] as Token, kind, name);
  refuseMissingSemicolon(words, `${kind} ${name}`);
  if (isVirtual) refuseModule(words, name);
  refuseRollback(words, `${kind} ${name}`);
  refuseOwnNames(words, kind, name);
  const on = kind === "index" ? tableAfterOn(words, at + 1, first.at) : name;
  const last = statement[statement.length - 1] as Token;
  const sql = source.text.slice(first.at, last.end);
  const why = whyNotDeclared({ kind, name, sql });
  if (why !== null) throw new SchemaError(why, first.at);
  return {
    kind,
    name,
    table: on,
    local: (kind === "table" || isVirtual) && saysLocal(statement),
    unique,
    sql,
    tokens: words,
    source: source.name,
    line,
  };
}

/**
 * Adds NOT NULL to the key of a replicated table, as in `id TEXT PRIMARY KEY`. Stored schemas have it so, and
 * the files must compare equal to them.
 */
function withNotNullSaid(
  object: SchemaObject,
  { text }: SchemaSource,
  statement: readonly Token[],
): SchemaObject {
  if (object.kind !== "table" || object.local) return object;
  const first = object.tokens[0] as Token;
  try {
    const keys = nullableKeys(
      new TableParser(text, statement.slice(statement.indexOf(first))).table(),
    );
    if (keys.length === 0) return object;
    const ends = keys.map(({ end }) => end - first.at);
    const sql = edited(
      object.sql,
      ends.map((end) => ({ at: end, end, text: " NOT NULL" })),
    );
    return { ...object, sql, tokens: wordsOf(sql) };
  } catch (error) {
    // It is reported when the table is applied.
    if (error instanceof SchemaError) return object;
    throw error;
  }
}

/** Refuses a table's comment `patina: WORD` where it would seem to apply but has no effect. @throws SchemaError */
function refuseMisplaced(
  word: string,
  statement: readonly Token[],
  named: Token,
  kind: ObjectKind,
  name: string,
): void {
  const open = statement.findIndex((token) => isPunctuation(token, "("));
  const head = open < 0 ? statement : statement.slice(0, open);
  const said = head.find((token) => token.kind === "directive" && token.text === word);
  if (said === undefined) return;
  const trait =
    word === regionalWord
      ? word
      : word === wholeRowsWords
        ? `merged by ${word}`
        : `marked "${word}"`;
  const why =
    kind !== "table"
      ? `only a table can be ${trait}; remove the comment`
      : saysLocal(head)
        ? `a table cannot be both local and ${trait}`
        : said.at < named.at
          ? `write CREATE TABLE ${name} /* patina: ${word} */ (…)`
          : null;
  if (why !== null) throw new SchemaError(`${kind} ${name}: ${why}`, said.at);
}

/**
 * Detects a missing semicolon by a second CREATE in one statement.
 * @throws SchemaError, since the second object would otherwise seem to be dropped
 */
function refuseMissingSemicolon(words: readonly Token[], what: string): void {
  if (isWord(words[1], "VIRTUAL")) return;
  const at = words.findIndex((token, i) => i > 0 && isWord(token, "CREATE"));
  if (at < 0) return;
  const isTrigger = isWord(words[1], "TRIGGER") && !isWord(words[at - 1], "END");
  const missing = isTrigger ? "END and a semicolon are" : "a semicolon is";
  const why = `${missing} missing before the next CREATE`;
  throw new SchemaError(`${what}: ${why}`, (words[0] as Token).at);
}

/** The allowed virtual table modules. The others read files or expose SQLite's internals. */
const modules = "fts5 fts4 fts3 rtree rtree_i32 geopoly fts5vocab fts4aux".split(" ");

/** @throws SchemaError */
function refuseModule(words: readonly Token[], name: string): void {
  const module = moduleOf(words);
  if (module !== null && modules.includes(module)) return;
  const why = `virtual table ${name}: no such module: ${module ?? "(none given)"}; use one of ${modules.join(", ")}`;
  throw new SchemaError(why, (words[0] as Token).at);
}

/**
 * @throws SchemaError for a ROLLBACK conflict clause: it would end the whole transaction, and others committed together
 *   with it.
 */
function refuseRollback(words: readonly Token[], what: string): void {
  const at = conflictClause(words, "ROLLBACK");
  if (at < 0) return;
  const why = "ROLLBACK would abort more than the statement; use ABORT";
  throw new SchemaError(`${what}: ${why}`, (words[at] as Token).at);
}

/** Index of `word` in OR word, ON CONFLICT word or RAISE(word, …); −1 for none. */
export function conflictClause(words: readonly Token[], word: "ROLLBACK" | "FAIL"): number {
  return words.findIndex((token, i) => {
    if (!isWord(token, word)) return false;
    const [before, earlier] = [words[i - 1], words[i - 2]];
    if (isWord(before, "OR")) return isWord(earlier, "INSERT") || isWord(earlier, "UPDATE");
    if (isWord(before, "CONFLICT")) return isWord(earlier, "ON");
    return isPunctuation(before, "(") && isWord(earlier, "RAISE");
  });
}

/** Keywords that may precede a table name, including those of "UPDATE OR IGNORE" and the like. */
const wordsBeforeTables = "INTO UPDATE FROM JOIN ON ABORT FAIL IGNORE REPLACE ROLLBACK".split(" ");

/** The name at token `i` if it is reserved for Patina, else null. Strings count too, since SQLite accepts them as table names. */
export function ownName(tokens: readonly Token[], i: number): string | null {
  const token = tokens[i] as Token;
  if (token.kind !== "name" && token.kind !== "string") return null;
  if (!foldCase(token.name).startsWith(ownPrefix)) return null;
  if (token.kind === "name") return token.name;
  const before = tokens[i - 1];
  const isTable =
    isPunctuation(before, ".") || wordsBeforeTables.some((word) => isWord(before, word));
  return isTable ? token.name : null;
}

/** Views may read Patina's tables. No other object may name them, and none may call Patina's functions. */
function refuseOwnNames(words: readonly Token[], kind: ObjectKind, name: string): void {
  for (let i = 0; i < words.length; i++) {
    const own = ownName(words, i);
    if (own === null || (kind === "view" && !isPunctuation(words[i + 1], "("))) continue;
    throw new SchemaError(
      `${kind} ${name}: cannot refer to ${own}; names beginning with ${ownPrefix} are reserved for Patina`,
      (words[i] as Token).at,
    );
  }
}

function kindOf(word: string): ObjectKind | null {
  const kinds = ["table", "index", "view", "trigger"] as const;
  return kinds.find((kind) => kind === word.toLowerCase()) ?? null;
}

function tableAfterOn(words: readonly Token[], from: number, at: number): string {
  if (!isWord(words[from], "ON"))
    throw new SchemaError("CREATE INDEX requires ON and a table name", at);
  return requiredName(words[from + 1], at, "the table's name");
}

function requiredName(token: Token | undefined, at: number, what: string): string {
  if (token?.kind === "name" || token?.kind === "string") return token.name;
  throw new SchemaError(`${what} is missing`, at);
}

/** Whether there is a `local` directive before the column list, or before the statement itself. */
function saysLocal(statement: readonly Token[]): boolean {
  for (const token of statement) {
    if (isPunctuation(token, "(")) return false;
    if (token.kind === "directive" && token.text === "local") return true;
  }
  return false;
}
