/** Checks in a simulated run that backups made under a wrong clock neither stop later ones nor are restored in their place. */
import Database from "better-sqlite3";
import { getOrAdd } from "../../../../../core/base/get-or-add.ts";
import { filesBelow } from "../../application/host-files.ts";
import { Refusal } from "../../application/operator.ts";
import type { Stage } from "../../application/stage.ts";
import { within } from "../../hosts/cluster.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";

export const ordersTable = "CREATE TABLE orders (id INTEGER NOT NULL PRIMARY KEY)";

const restoredFile = "/tmp/restored.db";
/** How late a scheduled backup may be. A node that starts looks at its backups after 5 s. */
const slackMs = 10_000;

export class DatedBackups {
  readonly #stage: Stage;
  readonly #folder: string;
  /** The time between scheduled backups, or null if none are scheduled every minute. */
  readonly #intervalMs: number | null;
  /** The orders that each host's backups have. */
  readonly #saved = new Map<HostedNode, number[]>();
  #lastOrder = 0;

  constructor(stage: Stage) {
    const { "backup.target": target, "backup.interval_minutes": minutes } =
      stage.now.bridge.world.scenario.nodeSettings ?? {};
    this.#stage = stage;
    this.#folder = String(target ?? "/var/backups/");
    this.#intervalMs = target !== undefined && minutes === 1 ? 60_000 : null;
  }

  prepare(): void {
    for (const { host } of this.#stage.now.nodes) host.machine.disk.makeFolder(this.#folder);
  }

  /** Inserts a row into `orders` and makes a backup, which thus has more rows than all earlier ones. */
  async make(node: HostedNode): Promise<void> {
    const order = ++this.#lastOrder;
    const { status } = await node.host.write([`INSERT INTO orders VALUES (${order})`]);
    await this.#stage.operator.run(node, `backup ${this.#folder}`);
    if (status === 200) getOrAdd(this.#saved, node, () => []).push(order);
  }

  /** Call when the node's clock is right again. */
  async check(node: HostedNode): Promise<void> {
    await Promise.all([this.#checkSchedule(node), this.#checkRestore(node)]);
  }

  /** Checks that `patina restore` picks the newest backup. It may refuse to pick one, if its error suggests `--name`. */
  async #checkRestore(node: HostedNode): Promise<void> {
    const saved = [...(this.#saved.get(node) ?? [])];
    if (saved.length === 0 || node.lostDiskAfter !== null) return;
    const report = (text: string): void => this.#stage.report("operations", "restore", node, text);
    const { disk } = node.host.machine;
    disk.remove(restoredFile);
    try {
      await this.#stage.operator.run(node, `restore ${this.#folder} --set db.path=${restoredFile}`);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      if (this.#stage.now.isHealthy(node) && !error.message.includes("--name"))
        report(`patina restore has failed: ${error.message}`);
      return;
    }
    const db = new Database(disk.realPath(restoredFile), { readonly: true });
    const restored = db.prepare("SELECT id FROM orders").pluck().all();
    db.close();
    const missing = saved.find((order) => !restored.includes(order));
    if (missing !== undefined)
      report(`patina restore has passed over the backup of order ${missing}`);
  }

  async #checkSchedule(node: HostedNode): Promise<void> {
    if (this.#intervalMs === null) return;
    const { now } = this.#stage;
    const { boot } = node;
    const list = (): string[] =>
      filesBelow(node, `${this.#folder}/backups`).map(({ path }) => path);
    if (!this.#saved.has(node)) return;
    const before = list();
    const isExcused = (): boolean => node.boot !== boot || !now.isHealthy(node) || now.has("clock");
    const hasNew = (): boolean => list().some((path) => !before.includes(path));
    const limitMs = this.#intervalMs + slackMs;
    if (await within(limitMs, () => isExcused() || hasNew())) return;
    const text = `the node has made no backup for ${limitMs / 1000} s since its clock was corrected`;
    this.#stage.report("operations", "backups", node, text);
  }
}
