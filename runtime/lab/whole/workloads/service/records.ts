/** Records the acknowledged inserts, migrations and locks of the workload `service`, and checks the final rows against them. */
import { listedOn } from "../../application/left-out.ts";
import type { Stage } from "../../application/stage.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { multipliesPrices, type Release } from "./releases.ts";
import type { Report } from "./reports.ts";

interface Insert {
  readonly node: HostedNode;
  readonly boot: number;
  readonly table: string;
  readonly id: string;
}

export class Records {
  readonly releases: Release[] = [];
  /** The names of the releases that some tool has run. */
  readonly migrated = new Set<string>();
  readonly #stage: Stage;
  readonly #inserts: Insert[] = [];
  /** The highest fencing token that a client has been given, and that token when each host last asked for the lock. */
  #lastToken = 0;
  readonly #tokenAtRequest = new Map<HostedNode, number>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  take(report: Report, node: HostedNode, boot: number): void {
    const { writes } = this.#stage.now.bridge.world;
    if (report.type === "inserted") {
      writes.acked++;
      this.#inserts.push({ node, boot, table: report.table, id: report.id });
    } else if (report.type === "not-inserted") writes.failed++;
    else if (report.type === "migrated") this.migrated.add(report.release);
    else if (report.type === "began" && report.job === "locks")
      this.#tokenAtRequest.set(node, this.#lastToken);
    else if (report.type === "locked") this.#checkToken(node, report.token);
  }

  /** Call when the nodes have settled. */
  async check(): Promise<void> {
    for (const side of this.#stage.now.sides) {
      const reader = side.find(({ isReady }) => isReady);
      if (reader === undefined) continue;
      const isListed = await listedOn(side);
      await this.#checkInserts(reader, side, isListed);
      await this.#checkMigrations(reader, isListed);
    }
  }

  #checkToken(node: HostedNode, token: number): void {
    const before = this.#tokenAtRequest.get(node) ?? 0;
    this.#lastToken = Math.max(this.#lastToken, token);
    const text = `a lock's fencing token fell from ${before} to ${token}`;
    if (token <= before) this.#stage.report("operations", "fencing", node, text);
  }

  async #checkInserts(
    { host }: HostedNode,
    side: readonly HostedNode[],
    isListed: (id: string) => boolean,
  ): Promise<void> {
    const safe = this.#inserts.filter(
      ({ node, boot }) =>
        side.includes(node) && (node.lostDiskAfter === null || boot === node.boot),
    );
    const tables = (await host.rows("SELECT name FROM sqlite_schema")).flat();
    for (const [table, inserts] of Map.groupBy(safe, (insert) => insert.table)) {
      const rows = tables.includes(table) ? await host.rows(`SELECT id FROM ${table}`) : [];
      const held = new Set(rows.flat());
      for (const { node, id } of inserts) {
        const text = `row ${id} of ${table} was acknowledged, and is neither there nor listed`;
        if (!held.has(id) && !isListed(id)) this.#stage.report("no-lost-write", "row", node, text);
      }
    }
  }

  async #checkMigrations({ host }: HostedNode, isListed: (id: string) => boolean): Promise<void> {
    const report = (kind: string, text: string): void =>
      this.#stage.report("migrations", kind, null, text);
    const history = await host.rows(
      "SELECT name, dirty FROM schema_migrations UNION ALL SELECT name, dirty FROM applied_steps",
    );
    const recorded = (rows: typeof history): Release[] =>
      this.releases.filter(({ name }) => rows.some(([one]) => one === name));
    // A migration that is marked as dirty may or may not have run.
    const [done, begun] = [recorded(history.filter(([, dirty]) => !dirty)), recorded(history)];
    const roles = (await host.rows("SELECT name FROM roles")).flat();
    for (const release of this.releases.filter(({ variant }) => variant === "seed-row")) {
      const rows = roles.filter((name) => name === release.name).length;
      const text = `${release.name} has inserted its row ${rows} times`;
      if (rows > Number(begun.includes(release))) report("repeated", text);
      if (rows < Number(done.includes(release))) report("undone", text);
    }
    const priceAfter = (releases: Release[]): number =>
      10 ** releases.filter(multipliesPrices).length;
    const [least, most] = [priceAfter(done), priceAfter(begun)];
    const items = (await host.rows("SELECT id, price FROM items")) as [string, number | null][];
    const price = items.find(([id]) => id === "first")?.[1] ?? 0;
    if (price > most) return report("repeated", `the first item costs ${price}, not ${most}`);
    if (price < least) return report("undone", `the first item costs ${price}, not ${least}`);
    for (const [id, own] of items) {
      if (own === price || isListed(id)) continue;
      const kind = own !== null && own > price ? "repeated" : "skipped";
      report(kind, `item ${id} costs ${own}, not ${price}, and is not listed as left out`);
    }
  }
}
