/** Maintains the local table `catalog_distances`: the round-trip time to each node (`distances.ts`), smoothed to ignore jitter. */
import { isDeepStrictEqual } from "node:util";
import { yieldsName } from "../../../../core/schema/schema-source.ts";
import type { Logger } from "../../observe/logger.ts";
import type { Statement } from "../../service/node-service.ts";
import type { NodeRecord } from "../records.ts";
import type { Measured, Place } from "./distances.ts";
import type { TableReader } from "./table-reader.ts";

const refreshMs = 2000;
/** A change within either bound is jitter. */
const jitter = { fraction: 0.2, ms: 5 };
/** Queues and pauses only lengthen a round trip. So a fall counts at once, and a rise once it has lasted this long. */
const riseAfterMs = 30_000;
const columns = "node, region, region_rank, region_rtt_ms, rtt_ms";
/** Unlike REPLACE, this keeps the row's place in a live query. */
const upsert = `INSERT INTO catalog_distances (${columns}) VALUES (?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET
  region = excluded.region, region_rank = excluded.region_rank, region_rtt_ms = excluded.region_rtt_ms, rtt_ms = excluded.rtt_ms`;

interface Row {
  readonly node: string;
  readonly region: string;
  readonly region_rank: number;
  readonly region_rtt_ms: number | null;
  readonly rtt_ms: number | null;
}

interface Damped {
  readonly ms: number | null;
  readonly higherSinceMs?: number;
}

function damped(measuredMs: number | undefined, last: Damped = { ms: null }): Damped {
  if (measuredMs === undefined) return last;
  // Only the node itself is 0 ms away.
  const ms = Math.max(1, Math.round(measuredMs));
  if (last.ms === null) return { ms };
  if (Math.abs(ms - last.ms) <= Math.max(jitter.ms, jitter.fraction * last.ms))
    return { ms: last.ms };
  const { higherSinceMs = performance.now() } = last;
  const counts = ms < last.ms || performance.now() - higherSinceMs >= riseAfterMs;
  return counts ? { ms } : { ms: last.ms, higherSinceMs };
}

interface Parts {
  readonly self: Place;
  readonly nodes: () => readonly NodeRecord[];
  readonly measured: () => Measured;
  readonly reader: TableReader;
  readonly write: (statements: readonly Statement[]) => Promise<unknown>;
  readonly log: Logger;
}

export class DistancesTable {
  readonly #parts: Parts;
  #nodes = new Map<string, Damped>();
  #regions = new Map<string, Damped>();
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  #failure: string | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Writes the rows that differ, whoever has changed them, and repeats that until it is closed. */
  async keep(): Promise<void> {
    try {
      await this.#parts.write(this.#changes());
      this.#failure = null;
    } catch (error) {
      const { message: why, code } = error as Error & { code?: string };
      if (why !== this.#failure && code !== "shutting_down" && !this.#isClosed)
        this.#parts.log.warn({ why }, "could not update catalog_distances; retrying");
      this.#failure = why;
    }
    if (!this.#isClosed) this.#timer = setTimeout(() => void this.keep(), refreshMs).unref();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  #changes(): Statement[] {
    const { reader, self } = this.#parts;
    const all = reader.snapshot(() => {
      const definition = "SELECT sql FROM sqlite_schema WHERE name = 'catalog_distances'";
      if (!reader.all<{ sql: string }>(definition).some(yieldsName))
        throw new Error("your schema uses or has used this name; see docs/reference/catalog.md");
      return reader.all<Row>(`SELECT ${columns} FROM catalog_distances`);
    });
    const stored = new Map(all.map((row) => [row.node, { ...row }]));
    // A restart keeps the order, unless the rows are from another node's backup or the node has changed its region.
    const own = stored.get(self.name);
    if (this.#nodes.size === 0 && own?.rtt_ms === 0 && own.region === self.region) {
      this.#nodes = new Map(all.map((row) => [row.node, { ms: row.rtt_ms }]));
      this.#regions = new Map(all.map((row) => [row.region, { ms: row.region_rtt_ms }]));
    }
    const changes: Statement[] = [];
    for (const row of this.#rows()) {
      if (!isDeepStrictEqual(row, stored.get(row.node)))
        changes.push({ sql: upsert, parameters: Object.values(row) });
      stored.delete(row.node);
    }
    for (const node of stored.keys())
      changes.push({ sql: "DELETE FROM catalog_distances WHERE node = ?", parameters: [node] });
    return changes;
  }

  #rows(): Row[] {
    const { self } = this.#parts;
    const [nodes, { members, regions }] = [this.#parts.nodes(), this.#parts.measured()];
    const [lastNodes, lastRegions] = [this.#nodes, this.#regions];
    [this.#nodes, this.#regions] = [new Map(), new Map([[self.region, { ms: 0 }]])];
    for (const { name, region, member } of nodes) {
      const ms = members.get(member ?? "") ?? regions.get(region);
      this.#nodes.set(name, name === self.name ? { ms: 0 } : damped(ms, lastNodes.get(name)));
      if (!this.#regions.has(region))
        this.#regions.set(region, damped(regions.get(region), lastRegions.get(region)));
    }
    const distinct = new Set(this.#regions.values().map(({ ms }) => ms));
    const ranked = [...distinct].sort((a, b) => (a ?? Infinity) - (b ?? Infinity));
    return nodes.map(({ name, region }) => {
      const regionMs = this.#regions.get(region)?.ms ?? null;
      return {
        node: name,
        region,
        region_rank: ranked.indexOf(regionMs),
        region_rtt_ms: regionMs,
        rtt_ms: this.#nodes.get(name)?.ms ?? null,
      };
    });
  }
}
