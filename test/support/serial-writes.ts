/** Inserts into tables with SERIAL keys, on real or simulated nodes. */
import { expect } from "vitest";
import type { LocalCluster } from "../../runtime/lab/cluster/local-cluster.ts";
import type { PlannedCluster } from "./whole/planned-cluster.ts";

type Poll = (read: () => unknown) => { toBe(expected: unknown): Promise<unknown> };

/** `wide` uses up a claim in about a thousand rows. */
export const withoutSmall = `CREATE TABLE item (id SERIAL PRIMARY KEY, v TEXT);
CREATE TABLE wide (id SERIAL PRIMARY KEY, v TEXT);
CREATE VIEW wide_id_seq /* patina: sequence */ AS SELECT 1000 AS increment;`;
export const schema = `${withoutSmall} CREATE TABLE small (id SMALLSERIAL PRIMARY KEY, v TEXT);`;

export class Writes {
  readonly #cluster: LocalCluster | PlannedCluster;
  readonly #poll: Poll;
  readonly #counts = new Map<string, number>();

  constructor(cluster: LocalCluster | PlannedCluster, poll: Poll) {
    this.#cluster = cluster;
    this.#poll = poll;
  }

  /** @returns "ok", or the answer */
  async attempt(i: number, table: string, rows: number): Promise<string> {
    const sql = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows})
      INSERT INTO ${table} (v) SELECT i FROM n`;
    const answer = await this.#cluster.node(i).transact([sql]);
    if (typeof answer.version !== "number") return JSON.stringify(answer);
    this.#counts.set(table, (this.#counts.get(table) ?? 0) + rows);
    return "ok";
  }

  async insert(i: number, table = "item", rows = 10): Promise<void> {
    await this.#poll(() => this.attempt(i, table, rows)).toBe("ok");
  }

  /** Rows with the same key would have merged. */
  async expectAllKept(): Promise<void> {
    await this.#cluster.agree();
    for (const [table, count] of this.#counts)
      for (const node of this.#cluster.nodes)
        expect(await node.rows(`SELECT count(*) FROM ${table}`)).toEqual([[count]]);
  }

  async reservesFill(): Promise<void> {
    // A reserve may fill before its node has caught up. If a restored node is cut off then, it refuses writes.
    await this.#cluster.meet();
    for (const node of this.#cluster.nodes)
      await this.#poll(async () => (await node.status()).counters["sequence_reserve_low"]).toBe(0);
  }
}
