/** A simulated workload of concurrent writes to the same rows. Each read must equal the merge of the writes that it has seen. */
import { isDeepStrictEqual } from "node:util";
import type { TableSchema } from "../../../../../core/crdt/schema.ts";
import { tablesOf } from "../../../../../sim/scenario/parse-schemas.ts";
import { listedOn } from "../../application/left-out.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Origin, Workload } from "../../application/workload.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { type Commit, SeatHistory } from "./history.ts";
import { type Report, type Sight, seatIds, selectSight, sightOf, type Write } from "./writes.ts";

const seatsTable =
  "CREATE TABLE seats (id TEXT NOT NULL PRIMARY KEY, owner TEXT, top INTEGER MAX, hits INTEGER COUNTER NOT NULL DEFAULT 0)";

interface Reading {
  readonly node: HostedNode;
  /** Who has read, as the subject of a sentence. */
  readonly who: string;
  readonly sight: Sight;
}

class SeatsJudge implements Judge<Report> {
  readonly #stage: Stage;
  readonly #sent = new Map<string, { readonly write: Write; readonly node: HostedNode }>();
  readonly #commits = new Map<string, Commit>();
  readonly #readings: Reading[] = [];

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  heard(report: Report, { node }: Origin): void {
    const { writes } = this.#stage.now.bridge.world;
    if (report.type === "sent") this.#sent.set(report.write.id, { write: report.write, node });
    else if (report.type === "failed") writes.failed++;
    else if (report.type === "read")
      this.#readings.push({ node, who: `a query by ${report.via}`, sight: report.sight });
    else {
      writes.acked++;
      this.#committed(report.id, report.actor, report.sight);
    }
  }

  async finish(): Promise<void> {
    const { now } = this.#stage;
    const readers = now.sides.flat().filter(({ isReady }) => isReady);
    const held = new Set<string>();
    for (const node of readers) {
      for (const seat of seatIds) {
        const [row = []] = await node.host.rows(selectSight(seat));
        this.#readings.push({ node, who: "the last query", sight: sightOf(row) });
      }
      for (const id of await this.#readJournal(node)) held.add(id);
    }
    const isListed = await listedOn(readers);
    const hasRevoked = now.nodes.some(({ isRemoved }) => isRemoved);
    for (const [seat, readings] of Map.groupBy(this.#readings, ({ sight }) => sight.seat)) {
      // A revocation undoes writes that others have built on.
      const isUndone = readings.some(({ sight }) => sight.seen.some((id) => !held.has(id)));
      if (isListed(seat) || (hasRevoked && isUndone)) continue;
      this.#compareWithEachOther(readings);
      this.#compareWithMeaning(seat, readings);
    }
  }

  #committed(id: string, actor: string, sight: Sight): void {
    const sent = this.#sent.get(id);
    if (sent === undefined) return;
    this.#commits.set(id, { write: sent.write, actor, sight });
    this.#readings.push({ node: sent.node, who: `write ${id}`, sight });
  }

  /** Learns of the writes whose answers were lost. @returns the ids of all */
  async #readJournal({ host }: HostedNode): Promise<string[]> {
    const journal = await host.rows("SELECT id, seat, seen, found FROM seat_writes");
    for (const [id, ...row] of journal as [string, ...unknown[]][]) {
      const actor = this.#commits.has(id) ? undefined : this.#onlyActorOf(this.#sent.get(id)?.node);
      if (actor !== undefined) this.#committed(id, actor, sightOf(row));
    }
    return journal.map(([id]) => id as string);
  }

  /** The actor under which a node has written all the time; undefined if it may have had several. */
  #onlyActorOf(node: HostedNode | undefined): string | undefined {
    if (node === undefined || node.wasRebuilt || node.lostDiskAfter !== null) return undefined;
    const own = [...this.#commits].filter(([id]) => this.#sent.get(id)?.node === node);
    const actors = new Set(own.map(([, { actor }]) => actor));
    return actors.size > 1 ? undefined : ([...actors][0] ?? node.name);
  }

  #compareWithEachOther(readings: readonly Reading[]): void {
    for (const alike of Map.groupBy(readings, ({ sight }) => sight.seen.join()).values()) {
      const first = alike[0] as Reading;
      const other = alike.find(({ sight }) => !isDeepStrictEqual(sight.found, first.sight.found));
      if (other === undefined) continue;
      const text = `${describe(other)}; after the same writes, on ${first.node.name}, ${describe(first)}`;
      this.#stage.report("equal-tables", "same-writes", other.node, text);
    }
  }

  #compareWithMeaning(seat: string, readings: readonly Reading[]): void {
    const commits = [...this.#commits.values()].filter(({ write }) => write.seat === seat);
    const history = new SeatHistory(tablesOf([seatsTable])[0] as TableSchema, commits);
    for (const reading of readings) {
      const right = history.correct(reading.sight);
      if (right === null) continue;
      const text = `${describe(reading)}; the writes that it had seen make it ${JSON.stringify(right.row)}`;
      this.#stage.report("final-rows", "seat", reading.node, text);
    }
  }
}

function describe({ who, sight }: Reading): string {
  return `${who} found ${JSON.stringify(sight.found)} as seat ${sight.seat}`;
}

export const seats: Workload<Report> = {
  tables: [
    seatsTable,
    "CREATE TABLE seat_writes (id TEXT NOT NULL PRIMARY KEY, seat TEXT, seen TEXT, found TEXT)",
  ],
  programs: { client: new URL("./seats-client.ts", import.meta.url) },
  judge: (stage) => new SeatsJudge(stage),
};
