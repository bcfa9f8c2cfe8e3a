/**
 * Links each use of a table in a live query to another by the query's equalities, so that the uses form trees with given roots.
 * `key-paths.ts` follows these links from a written row to the result rows that it can affect.
 */
import { normalise } from "../../../../../core/crdt/affinity.ts";
import { encodeKeyText } from "../../../../../core/crdt/key.ts";
import type { LiveColumn, LiveTable } from "../queries/live-schema.ts";
import type { Equality, TableUse } from "./query-shape.ts";

/** A join condition with the parent, the next use towards the root. A row matters to the parent's only if these columns are equal. */
export interface Pair {
  readonly column: string;
  readonly parentColumn: string;
  /** Null for BINARY. */
  readonly collation: string | null;
  /** With one of these values in `column`, the parent's may be anything. Encoded by `encodeKeyText`. */
  readonly exceptions: readonly string[];
  /** Whether values that SQLite finds equal also have the same encoding. */
  readonly isExact: boolean;
}

export interface Link {
  readonly parent: TableUse;
  /** The equalities that join the use to its parent. At least one has no exceptions. */
  readonly pairs: readonly Pair[];
  readonly lookup: Lookup;
}

/** How SQLite finds rows by some of their columns. */
export const lookups = { byScan: 0, byIndex: 1, byKey: 2 } as const;
export type Lookup = (typeof lookups)[keyof typeof lookups];

export type Links = ReadonlyMap<TableUse, Link>;

/** Builds the trees by Prim's algorithm, taking the cheapest lookup first. A use that no equality reaches gets no link. */
export function linksTo(
  roots: readonly TableUse[],
  uses: readonly TableUse[],
  equalities: readonly Equality[],
): Links {
  const links = new Map<TableUse, Link>();
  const reached = new Set(roots);
  const ofUse = Map.groupBy(equalities, ({ of }) => of.use);
  for (;;) {
    let best: readonly [TableUse, Link] | null = null;
    for (const use of uses) {
      if (reached.has(use)) continue;
      const own = ofUse.get(use) ?? [];
      for (const { other } of own) {
        const link =
          other !== null && reached.has(other.use) ? linkOf(own, other.use, links) : null;
        if (link !== null && link.lookup > (best?.[1].lookup ?? -1)) best = [use, link];
      }
    }
    if (best === null) return links;
    links.set(...best);
    reached.add(best[0]);
  }
}

function linkOf(own: readonly Equality[], parent: TableUse, links: Links): Link | null {
  const direct = pairsOf(own, parent);
  if (!direct.some(isStrict)) return null;
  const above = links.get(parent);
  const pairs = above === undefined ? direct : [...direct, ...impliedPairs(own, above)];
  const columns = pairs.map(({ parentColumn }) => parentColumn);
  return { parent, pairs, lookup: lookupBy(parent.table, columns) };
}

/** Two columns that equal the same column of the parent's parent equal each other. */
function impliedPairs(own: readonly Equality[], above: Link): Pair[] {
  const isPlain = (pair: Pair): boolean => isStrict(pair) && pair.isExact;
  return pairsOf(own, above.parent)
    .filter(isPlain)
    .flatMap((pair) =>
      above.pairs
        .filter((other) => isPlain(other) && other.parentColumn === pair.parentColumn)
        .map((other) => ({ ...pair, parentColumn: other.column })),
    );
}

function isStrict({ exceptions }: Pair): boolean {
  return exceptions.length === 0;
}

function pairsOf(own: readonly Equality[], parent: TableUse): Pair[] {
  return own.flatMap((equality) =>
    equality.other?.use === parent ? (pairOf(equality) ?? []) : [],
  );
}

/** Null if looking for a value in the parent's column could miss a row that the query's comparison finds. */
function pairOf(equality: Equality): Pair | null {
  const { of, other, constants } = equality;
  if (other === null) return null;
  const [kind, parentKind] = [kindOf(of.column), kindOf(other.column)];
  // The comparison would convert the parent's text to a number (sqlite.org/datatype3.html, section 4.2).
  if (kind === null || parentKind === null || (kind === "number" && parentKind !== kind))
    return null;
  // `x IN (y)` converts y as x would be.
  if (kind === "text" && parentKind !== kind && equality.isList) return null;
  const collations = new Set([of.column.collation ?? [], other.column.collation ?? []].flat());
  const exceptions = constants.length === 0 ? [] : encodedConstants(equality);
  if (collations.size > 1 || exceptions === null) return null;
  // Any collation finds at least the rows that BINARY does.
  const [collation = null] = collations;
  return {
    column: of.column.name,
    parentColumn: other.column.name,
    collation,
    exceptions,
    isExact: kind === parentKind && collation === null,
  };
}

function kindOf({ affinity }: LiveColumn): "text" | "blob" | "number" | null {
  return affinity === null || affinity === "text" || affinity === "blob" ? affinity : "number";
}

/** The constants as the column would store them; null if other values could equal them too. */
export function encodedConstants({ of: { column }, constants }: Equality): string[] | null {
  const { affinity, collation } = column;
  if (affinity === null || collation !== null) return null;
  return constants.map((value) => encodeKeyText([normalise(value, affinity)]));
}

export function lookupBy({ indexes }: LiveTable, columns: readonly string[]): Lookup {
  const has = (column: string | null | undefined): boolean => columns.includes(column ?? "");
  if (indexes.some((index) => index.unique && index.columns.every(has))) return lookups.byKey;
  return indexes.some((index) => has(index.columns[0])) ? lookups.byIndex : lookups.byScan;
}
