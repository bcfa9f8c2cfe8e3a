/**
 * The constraints and indexes of a schema under the names that PostgreSQL would give them. SQLite's pragmas tell neither
 * names nor expressions, so they are read from the statements.
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { Token } from "../../../core/sql/sql-tokens.ts";
import { isPunctuation, isWord } from "../../../core/sql/quoting.ts";
import { type SchemaObject, storedObjects, targetOf } from "../../../core/schema/schema-source.ts";
import { type SequenceMap, sequencesOf } from "../../../core/schema/sequences.ts";

export type Constraint = {
  readonly table: string;
  readonly name: string;
  /** For an index, null stands for an expression. */
  readonly columns: readonly (string | null)[];
} & Details;

type Details =
  | { readonly kind: "pkey" | "key" }
  | { readonly kind: "check" | "generated"; readonly expression: string }
  | {
      readonly kind: "fkey";
      readonly parent: string;
      /** Empty for the parent's primary key. */
      readonly to: readonly string[];
      /** Such as ON DELETE CASCADE. */
      readonly actions: string;
    }
  | {
      readonly kind: "index";
      readonly unique: boolean;
      readonly terms: readonly {
        readonly text: string;
        readonly descending: boolean;
        readonly opclass: string;
      }[];
      readonly where: string | null;
    };

/** A token, or a list in parentheses. */
interface Item {
  readonly token: Token;
  readonly end: number;
  readonly list?: readonly (readonly Item[])[];
}

function listOf(tokens: Iterator<Token, undefined>): { list: Item[][]; end: number } {
  const list: Item[][] = [[]];
  for (let token: Token | undefined; (token = tokens.next().value); ) {
    if (isPunctuation(token, ")")) return { list, end: token.end };
    if (isPunctuation(token, ",")) list.push([]);
    else if (isPunctuation(token, "(")) list.at(-1)?.push({ token, ...listOf(tokens) });
    else list.at(-1)?.push({ token, end: token.end });
  }
  return { list, end: 0 };
}

const nameOf = (item: Item | undefined): string =>
  item !== undefined && "name" in item.token ? item.token.name : "";
const namesOf = (item: Item | undefined): string[] => item?.list?.map(([it]) => nameOf(it)) ?? [];
const is = (item: Item | undefined, ...words: string[]): boolean =>
  words.some((word) => isWord(item?.token, word));

function textOf({ sql, tokens }: SchemaObject, items: readonly Item[] = []): string {
  const start = tokens[0]?.at ?? 0;
  return sql.slice((items[0]?.token.at ?? start) - start, (items.at(-1)?.end ?? start) - start);
}

export function objectsOf(statements: readonly string[]): readonly SchemaObject[] {
  // One at a time, since the statements of Patina's own tables are refused.
  return statements.flatMap((text) => storedObjects([text]));
}

export type ForeignKey = Extract<Constraint, { kind: "fkey" }>;

export const isDeferred = ({ actions }: ForeignKey): boolean => /INITIALLY DEFERRED/i.test(actions);

interface Parts {
  readonly objects: readonly SchemaObject[];
  readonly sequences: SequenceMap;
  readonly constraints: readonly Constraint[];
  readonly foreignKeys: readonly ForeignKey[];
  /** By the names of their tables, in lower case. */
  readonly triggers: ReadonlyMap<string, readonly SchemaObject[]>;
}

const parsed = new WeakMap<readonly string[], Parts>();

/** Parses each schema once. */
export function partsOf(statements: readonly string[]): Parts {
  const known = parsed.get(statements);
  if (known !== undefined) return known;
  const objects = objectsOf(statements);
  const constraints = constraintsOf(objects);
  const triggers = objects.filter(({ kind }) => kind === "trigger");
  const parts = {
    objects,
    sequences: sequencesOf(objects),
    constraints,
    foreignKeys: constraints.filter((one) => one.kind === "fkey"),
    triggers: Map.groupBy(triggers, (trigger) => foldCase(targetOf(trigger))),
  };
  parsed.set(statements, parts);
  return parts;
}

export function constraintsOf(objects: readonly SchemaObject[]): Constraint[] {
  const taken = new Set(objects.map(({ name }) => name));
  const freeName = (stem: string): string => {
    let name = stem;
    for (let n = 1; taken.has(name); n++) name = `${stem}${n}`;
    taken.add(name);
    return name;
  };
  return objects.flatMap((object) => {
    if (object.kind !== "table" && object.kind !== "index") return [];
    const items = listOf(object.tokens.values()).list[0] ?? [];
    return object.kind === "table" ? ofTable(object, items, freeName) : ofIndex(object, items);
  });
}

function ofIndex(index: SchemaObject, items: readonly Item[]): Constraint {
  const at = items.findIndex(({ list }) => list !== undefined);
  const parts = (items[at]?.list ?? []).map((term) => {
    const sorted = is(term.at(-1), "ASC", "DESC") ? term.slice(0, -1) : term;
    const isColumn = sorted.length === 1 || is(sorted[1], "COLLATE");
    const column = (isColumn && nameOf(sorted[0])) || null;
    const opclass = /^ \/\*( \w+_ops) \*\//.exec(index.sql.slice(sorted.at(-1)?.end))?.[1] ?? "";
    return { column, text: textOf(index, sorted), opclass, descending: is(term.at(-1), "DESC") };
  });
  const { table, name, unique } = index;
  const where = textOf(index, items.slice(at + 2)) || null;
  const columns = parts.map(({ column }) => column);
  return { kind: "index", table, name, unique, columns, terms: parts, where };
}

const actionsSyntax =
  /^(?: ON (?:DELETE|UPDATE) (?:SET \w+|NO ACTION|\w+)| DEFERRABLE(?: INITIALLY \w+)?)*/i;

function ofTable(
  object: SchemaObject,
  statement: readonly Item[],
  freeName: (stem: string) => string,
): Constraint[] {
  const table = object.name;
  const parts = statement.find(({ list }) => list !== undefined)?.list ?? [];
  const isColumn = ([first]: readonly Item[]): boolean =>
    !is(first, "CONSTRAINT", "PRIMARY", "UNIQUE", "CHECK", "FOREIGN");
  const all = parts.filter(isColumn).map(([first]) => nameOf(first));
  const declared = new Map(all.map((name) => [foldCase(name), name]));
  const mentioned = (item: Item): string[] =>
    item.list?.flat().flatMap(mentioned) ?? (item.token.kind === "name" ? [item.token.name] : []);
  const found: Constraint[] = [];
  for (const items of parts) {
    let [given, subject] = ["", isColumn(items) ? [nameOf(items[0])] : []];
    const add = (names: readonly string[], details: Details): void => {
      const columns = [...new Set(names.flatMap((name) => declared.get(foldCase(name)) ?? []))];
      const { kind } = details;
      const named = kind === "pkey" || (kind === "check" && columns.length > 1) ? [] : columns;
      const name = given || freeName([table, ...named, kind].join("_"));
      found.push({ table, name, columns, ...details });
      given = "";
    };
    items.forEach((item, i) => {
      const [next, after] = [items[i + 1], items[i + 2]];
      const expression = textOf(object, next?.list?.[0]);
      if (is(item, "CONSTRAINT")) given = nameOf(next);
      else if (is(item, "NULL", "DEFAULT", "COLLATE")) given = "";
      else if (is(item, "FOREIGN")) subject = namesOf(after);
      else if (is(item, "PRIMARY")) add(after?.list ? namesOf(after) : subject, { kind: "pkey" });
      else if (is(item, "UNIQUE")) add(next?.list ? namesOf(next) : subject, { kind: "key" });
      else if (is(item, "CHECK") && next) add(mentioned(next), { kind: "check", expression });
      else if (is(item, "AS")) add(subject, { kind: "generated", expression });
      else if (is(item, "REFERENCES")) {
        const words = items.slice(i + (after?.list ? 3 : 2)).map((word) => ` ${nameOf(word)}`);
        const actions = actionsSyntax.exec(words.join(""))?.[0] ?? "";
        add(subject, { kind: "fkey", parent: nameOf(next), to: namesOf(after), actions });
      }
    });
  }
  return found;
}
