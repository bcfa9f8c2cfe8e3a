/**
 * Lists the constraints and indexes of a schema under the names that PostgreSQL would give them. SQLite's pragmas report neither
 * their names nor their expressions, so both are read from the CREATE statements.
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import {
  findClause,
  insideOf,
  nameOf,
  splitAt,
  stepOver,
  textOf,
  type Tokens,
} from "../../../core/sql/token-lists.ts";
import { type ClauseOutline, outlineTable } from "../../../core/sql/outline-table.ts";
import { columnsIn } from "../../../core/sql/outline-expression.ts";
import { outlineIndex, sortedTerm } from "../../../core/sql/outline-create.ts";
import { type SchemaObject, storedObjects, targetOf } from "../../../core/schema/schema-source.ts";
import { type SequenceMap, sequencesOf } from "../../../core/schema/sequences.ts";
import { memoize, memoizeWeakly } from "../../../core/base/memoize.ts";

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

const textIn = ({ sql, tokens }: SchemaObject, part: Tokens): string =>
  textOf(sql, part, tokens[0]?.at);
const namesIn = (list: Tokens): string[] =>
  splitAt(list, ",").map((term) => sortedTerm(term).column ?? "");

const objectsIn = memoize((text) => storedObjects([text]));

export function objectsOf(statements: readonly string[]): readonly SchemaObject[] {
  // Each statement is parsed separately, because the parser refuses the statements of Patina's internal tables.
  return statements.flatMap(objectsIn);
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

/** Parses each schema once. */
export const partsOf = memoizeWeakly((statements: readonly string[]): Parts => {
  const objects = objectsOf(statements);
  const constraints = constraintsOf(objects);
  const triggers = objects.filter(({ kind }) => kind === "trigger");
  return {
    objects,
    sequences: sequencesOf(objects),
    constraints,
    foreignKeys: constraints.filter((one) => one.kind === "fkey"),
    triggers: Map.groupBy(triggers, (trigger) => foldCase(targetOf(trigger))),
  };
});

export function constraintsOf(objects: readonly SchemaObject[]): Constraint[] {
  const taken = new Set(objects.map(({ name }) => name));
  const freeName = (stem: string): string => {
    let name = stem;
    for (let n = 1; taken.has(name); n++) name = `${stem}${n}`;
    taken.add(name);
    return name;
  };
  const named = (constraint: Constraint): Constraint => {
    const { table, name, columns, kind } = constraint;
    if (name !== "") return constraint;
    const middle = kind === "pkey" || (kind === "check" && columns.length > 1) ? [] : columns;
    return { ...constraint, name: freeName([table, ...middle, kind].join("_")) };
  };
  return objects.flatMap((object) => {
    if (object.kind !== "table" && object.kind !== "index") return [];
    return object.kind === "table" ? ofTable(object).map(named) : ofIndex(object);
  });
}

const ofIndex = memoizeWeakly((index: SchemaObject): Constraint => {
  const outline = outlineIndex(index.tokens);
  const parts = outline.terms.map(({ column, value, isDescending }) => {
    const opclass = /^ \/\*( \w+_ops) \*\//.exec(index.sql.slice(value.at(-1)?.end))?.[1] ?? "";
    return { column, text: textIn(index, value), opclass, descending: isDescending };
  });
  const { table, name, unique } = index;
  const where = textIn(index, outline.where) || null;
  const columns = parts.map(({ column }) => column);
  return { kind: "index", table, name, unique, columns, terms: parts, where };
});

const actionsSyntax =
  /^(?: ON (?:DELETE|UPDATE) (?:SET \w+|NO ACTION|\w+)| DEFERRABLE(?: INITIALLY \w+)?)*/i;

/** A name is empty unless the statement gives it. */
const ofTable = memoizeWeakly((object: SchemaObject): Constraint[] => {
  const table = object.name;
  const { definitions } = outlineTable(object.tokens);
  const all = definitions.flatMap(({ column }) => column ?? []);
  const declared = new Map(all.map((name) => [foldCase(name), name]));
  return definitions.flatMap(({ column, clauses }) =>
    clauses.flatMap((clause) => {
      const details = detailsOf(object, clause);
      if (details === null) return [];
      const { kind } = details;
      const used =
        kind === "check"
          ? columnsIn(clause.body)
          : column === null
            ? namesIn(clause.body)
            : [column];
      const columns = [...new Set(used.flatMap((name) => declared.get(foldCase(name)) ?? []))];
      return { table, name: nameOf(clause.name) ?? "", columns, ...details };
    }),
  );
});

function detailsOf(object: SchemaObject, { kind, body, tokens }: ClauseOutline): Details | null {
  switch (kind) {
    case "PRIMARY":
      return { kind: "pkey" };
    case "UNIQUE":
      return { kind: "key" };
    case "CHECK":
      return { kind: "check", expression: textIn(object, body) };
    case "AS":
      return { kind: "generated", expression: textIn(object, body) };
    case "FOREIGN":
    case "REFERENCES": {
      const parent = findClause(tokens, 0, "REFERENCES") + 1;
      const to = namesIn(insideOf(tokens, parent + 1));
      const rest = tokens.slice(to.length > 0 ? stepOver(tokens, parent + 1) : parent + 1);
      const actions =
        actionsSyntax.exec(rest.map((word) => ` ${nameOf(word)}`).join(""))?.[0] ?? "";
      return { kind: "fkey", parent: nameOf(tokens[parent]) ?? "", to, actions };
    }
    default:
      return null;
  }
}
