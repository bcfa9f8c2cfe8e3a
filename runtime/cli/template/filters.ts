/** Corrects the `liquidjs` filters whose output silently differs from Liquid's. */
import type { Engine, Filter } from "./liquid.ts";
import { withoutWholeFloat } from "./numbers.ts";

type Row = Readonly<Record<string, unknown>>;

export function useLiquidFilters(liquid: Engine): void {
  // Only conditions treat 0 as false: `weight | default: 1` must leave a weight of 0.
  const orDefault = liquid.filters["default"] as Filter;
  liquid.registerFilter("default", function (value, ...others) {
    return withoutWholeFloat(value) === 0 ? value : orDefault.call(this, value, ...others);
  });
  const byColumn = (name: string, pick: (rows: Row[], column: string) => unknown): void => {
    const usual = liquid.filters[name] as Filter;
    liquid.registerFilter(name, function (list, column) {
      const hasColumn = Array.isArray(list) && typeof column === "string";
      return hasColumn ? pick(list as Row[], column) : usual.call(this, list);
    });
  };
  byColumn("compact", (rows, column) => rows.filter((row) => row[column] != null));
  byColumn("uniq", (rows, column) =>
    [...Map.groupBy(rows, (row) => row[column]).values()].map(([first]) => first),
  );
}
