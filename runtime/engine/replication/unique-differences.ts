/**
 * Finds differences between two nodes' UNIQUE indexes, which would make them exclude different conflicting rows from their tables.
 * The schema hash cannot cover indexes, because existing releases compare it, so indexes are compared by their statements.
 */
import { memoize } from "../../../core/base/memoize.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { SchemaDifference } from "../../../core/schema/schema-difference.ts";
import type { Token } from "../../../core/sql/sql-tokens.ts";
import { type SchemaObject, splitSchema } from "../../../core/schema/schema-source.ts";
import { isPunctuation } from "../../../core/sql/quoting.ts";

/** The value of `what` for a difference in a UNIQUE index. */
export const uniqueIndex = "UNIQUE index";

/** Picks the `CREATE` statements that must match on all nodes: replicated tables and their UNIQUE indexes. */
export function sharedStatements(all: readonly string[]): string[] {
  const objects = all.flatMap(objectsOf);
  const isShared = ({ kind, local }: SchemaObject): boolean => kind === "table" && !local;
  const tables = new Set(objects.filter(isShared).map(({ name }) => foldCase(name)));
  return objects
    .filter((object) => isShared(object) || (object.unique && tables.has(foldCase(object.table))))
    .map(({ sql }) => sql);
}

/** Compares the tables that both nodes have. @param here a result of `sharedStatements`, like `there` */
export function uniqueDifferences(
  here: readonly string[],
  there: readonly string[],
): SchemaDifference[] {
  const [own, theirs] = [indexesOf(here), indexesOf(there)];
  const differences: SchemaDifference[] = [];
  for (const [table, { name, indexes }] of own) {
    const other = theirs.get(table)?.indexes;
    if (other === undefined) continue;
    const only = (text: string, isHere: boolean): SchemaDifference => {
      const [one, two] = isHere ? [text, null] : [null, text];
      return {
        table: name,
        column: null,
        what: uniqueIndex,
        here: one,
        there: two,
        lasting: false,
      };
    };
    for (const [key, text] of indexes) if (!other.has(key)) differences.push(only(text, true));
    for (const [key, text] of other) if (!indexes.has(key)) differences.push(only(text, false));
  }
  return differences;
}

interface TableIndexes {
  readonly name: string;
  /** The definition of each index from its column list on, keyed by its normalized form. */
  readonly indexes: Map<string, string>;
}

function indexesOf(statements: readonly string[]): Map<string, TableIndexes> {
  const objects = statements.flatMap(objectsOf);
  const tables = new Map<string, TableIndexes>();
  for (const { kind, name } of objects) {
    if (kind === "table") tables.set(foldCase(name), { name, indexes: new Map() });
  }
  for (const object of objects) {
    if (!object.unique) continue;
    const { sql, tokens } = object;
    const over = tokens.slice(tokens.findIndex((token) => isPunctuation(token, "(")));
    const base = (tokens[0] as Token).at;
    const written = ({ at, end }: Token): string => sql.slice(at - base, end - base);
    const key = over.map((token) => {
      return token.kind === "name" ? foldCase(token.name) : written(token);
    });
    const text = sql.slice((over[0] as Token).at - base).replace(/\s+/g, " ");
    tables.get(foldCase(object.table))?.indexes.set(key.join(" "), text);
  }
  return tables;
}

/** The objects that a statement creates; empty if this release cannot parse it. */
const objectsOf = memoize((statement): readonly SchemaObject[] => {
  const split = splitSchema([{ name: "schema", text: statement }]);
  return split.ok ? split.objects : [];
});
