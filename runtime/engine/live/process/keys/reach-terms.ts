/**
 * When a live query is re-run for one key, restricts a table to the rows that can matter, by following the query's equalities from
 * the key's source. SQLite does that itself, unless it has to copy the table's rows first, as under some overlays
 * (`readers/overlaid-rows.ts`).
 */
import { quoteName } from "../../../../../core/sql/quoting.ts";
import type { Overlay } from "../../../readers/overlay.ts";
import { countedRows, keyTerms } from "./counted-rows.ts";
import { linksTo } from "./links.ts";
import type { QueryShape, TableUse } from "./query-shape.ts";
import type { Source } from "./sources.ts";

/** The conditions on the rows of `use`, for the key `patina_0`, `patina_1`… of `source`. None if no equalities lead there. */
export function reachTerms(
  shape: QueryShape,
  source: Source,
  use: TableUse,
  overlay: Overlay | null,
): string[] {
  if (use === source.use) return keyTerms(source.columns);
  const link = linksTo([source.use], shape.uses, shape.equalities).get(use);
  const pairs = link?.pairs.filter((pair) => pair.isExact && pair.exceptions.length === 0) ?? [];
  if (link === undefined || pairs.length === 0) return [];
  const ofParent = reachTerms(shape, source, link.parent, overlay);
  if (ofParent.length === 0) return [];
  const own = pairs.map(({ column }) => quoteName(column)).join(", ");
  const parents = pairs.map(({ parentColumn }) => quoteName(parentColumn)).join(", ");
  const rows = countedRows(link.parent.table, ofParent, overlay);
  return [`(${own}) IN (SELECT ${parents} FROM (${rows}))`];
}
