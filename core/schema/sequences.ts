/**
 * Finds the PostgreSQL-style sequences that a schema declares (docs/reference/schema-rules.md, "Sequences"). A sequence is
 * declared by a column type such as SERIAL, or by a specially marked view, so that any SQLite accepts the schema.
 */
import { isWord } from "../sql/quoting.ts";
import { SchemaError, type Token, tokenize } from "../sql/sql-tokens.ts";
import { wordsOf } from "../sql/token-lists.ts";
import { outlineColumn } from "../sql/outline-table.ts";
import { foldCase } from "./parse-schema.ts";
import { says, takeApart } from "./schema-text.ts";
import { memoize } from "../base/memoize.ts";

export interface SequenceColumn {
  readonly table: string;
  readonly name: string;
  /** Null for a serial column. */
  readonly identity: "ALWAYS" | "BY DEFAULT" | null;
}

export type SequenceOptions = Record<"start" | "increment" | "minvalue" | "maxvalue", number>;

export interface Sequence extends Readonly<SequenceOptions> {
  readonly name: string;
  /** Identifies the sequence even after its table or column is renamed. */
  readonly id: string;
  /** The columns whose default it is. */
  readonly columns: readonly SequenceColumn[];
}

/** The sequences, keyed by name in lower case. */
export type SequenceMap = ReadonlyMap<string, Sequence>;

interface Definition {
  readonly kind: string;
  readonly name: string;
  readonly sql: string;
}

export const sequenceMark = "/* patina: sequence */";
/** Written directly before the rows of an INSERT, this comment keeps NULL from taking a sequence's next value, as in PostgreSQL. */
export const keepNullsMark = "/* patina: keep nulls */ ";
/** The table in which an export has the last value of each sequence. */
export const exportedPositions = "patina_sequence";
const usual = { start: 1, increment: 1, minvalue: 1, maxvalue: Number.MAX_SAFE_INTEGER };
const maxima: readonly (readonly [RegExp, number])[] = [
  [/^(?:smallserial|serial2|(?:smallint|int2)(?: always)? identity)$/, 2 ** 15 - 1],
  [/^(?:serial4?|int4(?: always)? identity)$/, 2 ** 31 - 1],
  [/^(?:bigserial|serial8|(?:bigint|int8|integer|int)(?: always)? identity)$/, usual.maxvalue],
];

/** Whether a column of this declared type has a sequence, unless it has a default. */
export const isSerialType = (type: string): boolean =>
  maxima.some(([pattern]) => pattern.test(foldCase(type).replace(/\s+/g, " ")));

export const usualSequenceName = (table: string, column: string): string =>
  `${table}_${column}_seq`;

/** Written after a column's type, this comment renames the column's own sequence. The sequence keeps its id. */
export const sequenceNameMark = (name: string): string =>
  `/* pg_sequence ${name.replaceAll("*/", "")} */`;
const markedName = (definition: string): string | undefined =>
  /^[\w\s]+\/\* pg_sequence (.+?) \*\//.exec(definition)?.[1];

/** The column that a sequence belongs to, if only one uses it. */
export const ownerOf = ({ columns }: Sequence): SequenceColumn | undefined =>
  columns.length === 1 ? columns[0] : undefined;

/** The name of the table or view that an API token must be allowed to write in order to use the sequence. */
export const rightTo = (sequence: Sequence): string =>
  foldCase(ownerOf(sequence)?.table ?? sequence.name);

export const declaresSequence = ({ kind, sql }: Omit<Definition, "name">): boolean =>
  kind === "view" && sql.includes("sequence") && says(tokenize(sql), "sequence");

/** @param objects a schema that a node has accepted */
export function sequencesOf(objects: readonly Definition[]): SequenceMap {
  const sequences = new Map<string, Sequence>();
  for (const view of objects.filter(declaresSequence)) {
    const [id, options] = [foldCase(view.name), optionsOf(view.sql)];
    if (typeof options !== "string")
      sequences.set(id, { ...options, name: view.name, id, columns: [] });
  }
  for (const { kind, name: table, sql } of objects) {
    if (kind !== "table") continue;
    for (const { name, id, column, declared } of serialsIn(sql)) {
      const known = sequences.get(foldCase(name)) ?? { ...usual, name, columns: [] };
      sequences.set(foldCase(name), {
        ...known,
        id: foldCase(id),
        maxvalue: Math.min(known.maxvalue, declared.max),
        columns: [...known.columns, { table, name: column, identity: declared.identity }],
      });
    }
  }
  return sequences;
}

const serialsIn = memoize((sql) => {
  if (!/serial|identity/i.test(sql)) return [];
  const { name: table, parts, was } = takeApart(sql);
  return parts.flatMap((part) => {
    const declared = part.column === null ? null : declarationIn(part.sql);
    if (declared === null || part.column === null) return [];
    const name = declared.name ?? markedName(part.sql) ?? usualSequenceName(table, part.column);
    const id = declared.name ?? usualSequenceName(was ?? table, part.was ?? part.column);
    return { name, id, column: part.column, declared };
  });
});

/** The columns of a table that have sequences. */
export function sequenceColumns(
  sequences: SequenceMap,
  table: string,
): (SequenceColumn & { readonly sequence: Sequence })[] {
  return [...sequences.values()].flatMap((sequence) =>
    sequence.columns
      .filter((column) => foldCase(column.table) === foldCase(table))
      .map((column) => ({ ...column, sequence })),
  );
}

/** @param definition what follows a column's name. A column with a default or an expression has no sequence. */
function declarationIn(definition: string) {
  const outline = outlineColumn(wordsOf(definition));
  const words = outline.type.filter(({ kind }) => kind === "name");
  const type = words.map(({ at, end }) => foldCase(definition.slice(at, end))).join(" ");
  const max = maxima.find(([pattern]) => pattern.test(type))?.[1];
  const hasValue = outline.clauses.some(({ kind }) => kind === "AS" || kind === "DEFAULT");
  if (max === undefined || hasValue) return null;
  const named = outline.clauses.find(({ kind, name }) => name && kind.endsWith("NULL"))?.name;
  const generated = type.includes("always") ? "ALWAYS" : "BY DEFAULT";
  const identity: SequenceColumn["identity"] = type.includes("identity") ? generated : null;
  return { max, identity, name: named?.kind === "name" ? named.name : undefined };
}

/** @returns the options in a sequence's view, or what is wrong with them */
function optionsOf(sql: string): SequenceOptions | string {
  const tokens = wordsOf(sql);
  const list = tokens.slice(tokens.findIndex((token) => isWord(token, "SELECT")) + 1);
  const text = list.map(({ at, end }) => foldCase(sql.slice(at, end))).join(" ");
  const given: Partial<SequenceOptions> = {};
  for (const item of text.split(" , ")) {
    const [, value = "", option = ""] = /^((?:- )?\d+) as (\w+)$/.exec(item) ?? [];
    if (item.endsWith(" cycle")) return "CYCLE is not supported: no number is given twice";
    if (!Object.hasOwn(usual, option))
      return "write SELECT 1 AS start, 1 AS increment; the other options are minvalue and maxvalue";
    given[option as keyof SequenceOptions] = Number(value.replace(" ", ""));
  }
  const options = { ...usual, start: given.minvalue ?? 1, ...given };
  options.maxvalue = Math.min(options.maxvalue, usual.maxvalue);
  return whyNoSequence(options) ?? options;
}

export function whyNoSequence(options: SequenceOptions): string | null {
  const { start, increment, minvalue, maxvalue } = options;
  if (increment < 0) return "a descending sequence is not supported";
  if (increment === 0 || increment > usual.maxvalue) return "increment is out of range";
  const [min, max] = [Math.max(minvalue, 1), Math.min(maxvalue, usual.maxvalue)];
  return start < min || start > max ? `start must be between ${min} and ${max}` : null;
}

/** Why a view cannot be the sequence that it claims to be; null if it can, or for another object. */
export function whyNotDeclared(object: Definition): string | null {
  const options = declaresSequence(object) ? optionsOf(object.sql) : null;
  return typeof options === "string" ? `sequence ${object.name}: ${options}` : null;
}

/** Rejects PostgreSQL's syntax for sequences, which SQLite cannot parse, and says what to write instead. @throws SchemaError */
export function refusePostgresForms(words: readonly Token[]): void {
  if (isWord(words[1], "SEQUENCE")) {
    const form = `CREATE VIEW name ${sequenceMark} AS SELECT 1 AS start, 1 AS increment`;
    throw new SchemaError(`CREATE SEQUENCE: write ${form}`, (words[0] as Token).at);
  }
  const identity = words.find(
    (token, i) =>
      isWord(token, "IDENTITY") &&
      isWord(words[i - 1], "AS") &&
      (isWord(words[i - 2], "DEFAULT") ||
        (isWord(words[i - 2], "ALWAYS") && isWord(words[i - 3], "GENERATED"))),
  );
  if (identity === undefined) return;
  const why =
    "GENERATED … AS IDENTITY: write a type such as INT4 IDENTITY or BIGINT ALWAYS IDENTITY";
  throw new SchemaError(why, identity.at);
}
