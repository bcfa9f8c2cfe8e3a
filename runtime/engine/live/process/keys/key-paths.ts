/**
 * Finds the paths from a written row to the keys for which a live query must be re-run, by following the query's equalities
 * backwards. A key is the primary or GROUP BY key of a source, which is a table that contributes to every result row.
 *
 * Only the written row's former values are needed, and all other rows are read as they are now. If several rows on a path have
 * changed, the one nearest to the key still leads there, since the rest of its path is as it was.
 */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { encodedConstants, type Links, linksTo, lookupBy, lookups, type Pair } from "./links.ts";
import type { Equality, QueryShape, TableUse } from "./query-shape.ts";
import type { Source } from "./sources.ts";

/** A chain of joins from a written table to a key. It is plain data, so that queries which differ only in constants share one. */
export interface KeyPath {
  /** The first is the written table. */
  readonly steps: readonly [Step, ...Step[]];
  /** The primary key of the written table. */
  readonly writtenKey: readonly string[];
  /** The step whose rows have the key to re-run, and its columns. */
  readonly keyStep: number;
  readonly key: readonly string[];
  /** The column of the last step that the query compares with constants; null if there is none. */
  readonly filter: string | null;
}

export interface Step {
  /** In lower case. */
  readonly table: string;
  /** The join condition that finds this step's rows from those of the step before, as pairs of equal columns. */
  readonly pairs: readonly Pair[];
  /** The columns that are read. */
  readonly columns: readonly string[];
  /** A shortcut for a subquery in a CASE branch: it finds the few rows of this step that meet the branch's condition. */
  readonly guard: Guard | null;
}

export interface Guard {
  /** The CASE condition, as `column IN values` on the first of `steps`. The other steps join from there to the guarded step. */
  readonly column: string;
  readonly values: readonly (string | number)[];
  readonly steps: readonly [Step, ...Step[]];
}

export interface FollowedPath {
  readonly path: KeyPath;
  /** The index of the source whose key it leads to. */
  readonly source: number;
  /** The values of `path.filter` that the query selects, encoded by `encodeKeyText`. */
  readonly values: readonly string[];
}

export interface KeyPaths {
  readonly paths: readonly FollowedPath[];
  /** The tables from which no path leads to a key, in lower case. A write to one needs a full run. */
  readonly untied: ReadonlySet<string>;
  /** Whether a full run reads one table once, and looks up all other rows by an index. */
  readonly isScan: boolean;
}

/** Finds a path for each use of a table. Without sources, paths end in an empty key, and only tell which writes need a full run. */
export function keyPathsOf(shape: QueryShape, keyed: readonly Source[]): KeyPaths {
  const { uses, equalities } = shape;
  const filtered = [...filtersOf(uses, equalities).keys()].map((use) => ({ use, columns: [] }));
  const sources = keyed.length > 0 ? keyed : filtered;
  const roots = sources.map(({ use }) => use);
  const toSources = linksTo(roots, uses, equalities);
  const filters = filtersOf(roots, equalities);
  const toFilters = linksTo([...filters.keys()], roots, equalities);
  const paths: FollowedPath[] = [];
  const untied = new Set<string>();
  for (const use of uses) {
    const chain = chainOf(use, toSources);
    const source = roots.indexOf(chain.at(-1) as TableUse);
    if (source < 0 || use.table.keyColumns.length === 0) {
      untied.add(foldCase(use.table.name));
      continue;
    }
    const { use: root, columns: key } = sources[source] as Source;
    // The path goes on to a source that is compared with a constant, so as to wake only the queries that select that value. That
    // must not cost a scan.
    const further = chainOf(root, toFilters);
    const isCheap = further.every((one) => toFilters.get(one)?.lookup !== lookups.byScan);
    const whole = isCheap ? [...chain, ...further.slice(1)] : chain;
    const filter = filters.get(whole.at(-1) as TableUse);
    const links = new Map([...toFilters, ...toSources]);
    const read = new Map([[root, [...key]]]);
    if (filter !== undefined)
      read.set(filter.use, [...(read.get(filter.use) ?? []), filter.column]);
    const path = {
      steps: stepsOf(whole, links, read, toSources),
      writtenKey: use.table.keyColumns,
      keyStep: chain.length - 1,
      key,
      filter: filter?.column ?? null,
    };
    paths.push({ path, source, values: filter?.values ?? [] });
  }
  const isIndexed = (use: TableUse): boolean => {
    const columns = toSources.get(use)?.pairs.map(({ column }) => column) ?? [];
    return use === roots[0] || lookupBy(use.table, columns) !== lookups.byScan;
  };
  return { paths, untied, isScan: uses.every(isIndexed) };
}

interface Filter {
  readonly use: TableUse;
  readonly column: string;
  readonly values: readonly string[];
}

/** For these uses, a column that must equal one of some constants. An indexed one tends to select fewer rows. */
function filtersOf(
  uses: readonly TableUse[],
  equalities: readonly Equality[],
): ReadonlyMap<TableUse, Filter> {
  const all = equalities.flatMap((equality) => {
    const { use, column } = equality.of;
    const values = equality.other === null ? encodedConstants(equality) : null;
    if (values === null || !uses.includes(use)) return [];
    return [{ use, column: column.name, values, lookup: lookupBy(use.table, [column.name]) }];
  });
  const best = Math.max(...all.map(({ lookup }) => lookup));
  return new Map(all.filter(({ lookup }) => lookup === best).map((one) => [one.use, one]));
}

function chainOf(use: TableUse, links: Links): TableUse[] {
  const link = links.get(use);
  return link === undefined ? [use] : [use, ...chainOf(link.parent, links)];
}

/** @param read the columns that are wanted of some uses, besides those of the links. */
function stepsOf(
  chain: readonly TableUse[],
  links: Links,
  read: ReadonlyMap<TableUse, readonly string[]>,
  guardLinks: Links = new Map(),
): [Step, ...Step[]] {
  const steps = chain.map((use, i): Step => {
    const child = chain[i - 1];
    const link = child === undefined ? undefined : links.get(child);
    const onward = i === chain.length - 1 ? [] : (links.get(use)?.pairs ?? []);
    const columns = [...new Set([...onward.map(({ column }) => column), ...(read.get(use) ?? [])])];
    const step = {
      table: foldCase(use.table.name),
      pairs: link?.pairs ?? [],
      columns,
      guard: null,
    };
    const fansOut = child !== undefined && link?.lookup !== lookups.byKey;
    return fansOut ? { ...step, guard: guardOf(child, use, step, guardLinks) } : step;
  });
  return steps as [Step, ...Step[]];
}

/** A condition on the parent's rows, or on rows that are tied to them, under which alone the child is read. */
function guardOf(child: TableUse, parent: TableUse, step: Step, links: Links): Guard | null {
  if (!links.has(child)) return null;
  // The guard's rows are matched without SQLite.
  if (!step.pairs.every(({ isExact, exceptions }) => isExact && exceptions.length === 0))
    return null;
  for (const { of, constants } of child.guards) {
    const values = constants.filter((one) => typeof one === "string" || typeof one === "number");
    const chain = chainOf(of.use, links);
    const length = chain.indexOf(parent) + 1;
    if (length === 0 || values.length < constants.length) continue;
    const columns = [...step.columns, ...step.pairs.map(({ parentColumn }) => parentColumn)];
    const steps = stepsOf(chain.slice(0, length), links, new Map([[parent, columns]]));
    return { column: of.column.name, values, steps };
  }
  return null;
}
