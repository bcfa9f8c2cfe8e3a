/** How far other nodes are from this one, for answers that list the nearest instances first. */
import type { NodeService } from "../../service/node-service.ts";
import type { NodeRecord } from "../records.ts";

/** Round trips change slowly, and reading them copies the member list. */
const keptMs = 2000;
/** Added to the round trip of a node outside the origin's region, so that the region itself always comes first. */
const otherRegionMs = 1e6;
const unmeasuredMs = 1e5;

export type Place = Pick<NodeRecord, "name" | "region">;

export interface Measured {
  /** By gossip address. */
  readonly members: ReadonlyMap<string, number>;
  /** The median of each region's members. */
  readonly regions: ReadonlyMap<string, number>;
}

export class Distances {
  readonly #node: Pick<NodeService, "members">;
  readonly #self: Place;
  #measured: Measured | null = null;
  #measuredAtMs = 0;

  constructor(node: Pick<NodeService, "members">, self: Place) {
    this.#node = node;
    this.#self = self;
  }

  /** Round trips in ms. Callers may cache an order by the identity of this object. */
  get measured(): Measured {
    const nowMs = performance.now();
    if (this.#measured !== null && nowMs - this.#measuredAtMs < keptMs) return this.#measured;
    this.#measuredAtMs = nowMs;
    return (this.#measured = this.measure());
  }

  /** The round trips now, without touching the cache of the answers. */
  measure(): Measured {
    const members = this.#node.members().filter(({ rttMs }) => rttMs !== null);
    const regions = [...Map.groupBy(members, ({ region }) => region)].map(([region, all]) => {
      const sorted = all.map(({ rttMs }) => rttMs ?? 0).sort((a, b) => a - b);
      return [region, sorted[sorted.length >> 1] ?? 0] as const;
    });
    return {
      members: new Map(members.map(({ addr, rttMs }) => [addr, rttMs ?? 0])),
      regions: new Map(regions),
    };
  }

  /** A rank for sorting regions: the origin's own first, then by round trip, then those that were never measured. */
  ofRegion(region: string, origin: Place = this.#self): number {
    if (region === origin.region) return 0;
    return otherRegionMs + (this.measured.regions.get(region) ?? unmeasuredMs);
  }

  /**
   * A rank for sorting nodes: the origin itself, its region, then the rest, each by round trip. Round trips are always
   * those from this node; it cannot know those between others.
   */
  ofNode(node: NodeRecord, origin: Place = this.#self): number {
    if (node.name === origin.name) return -1;
    const { members, regions } = this.measured;
    const measured = members.get(node.member ?? "") ?? regions.get(node.region) ?? unmeasuredMs;
    const rttMs = node.name === this.#self.name ? 0 : measured;
    return node.region === origin.region ? rttMs : otherRegionMs + rttMs;
  }
}
