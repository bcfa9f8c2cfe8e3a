/** The alive members grouped by region, from which the routes of broadcasts are computed. */
import type { Address } from "../base/ids.ts";
import type { Identity } from "./identity.ts";
import type { ViewDefinition } from "./member-views.ts";

export interface ByRegion {
  /** The regions, in order of name. */
  readonly names: readonly string[];
  /** The members of each region of `names`, in order of address. */
  readonly members: readonly (readonly Address[])[];
}

/** @param all in order of address */
export function groupByRegion(all: readonly Pick<Identity, "address" | "region">[]): ByRegion {
  const groups = Map.groupBy(all, ({ region }) => region);
  const names = [...groups.keys()].sort();
  const members = names.map((name) => (groups.get(name) ?? []).map(({ address }) => address));
  return { names, members };
}

/** Many views are cached, because every suspicion that is spreading doubles the number of opinions on who is alive. */
export const aliveByRegion: ViewDefinition<ByRegion> = {
  of: "alive",
  maxCached: 64,
  make: groupByRegion,
};
