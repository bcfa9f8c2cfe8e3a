/**
 * A simulated workload that checks that transactions are durable (guarantee 1) and atomic (guarantee 2), and that a node has what
 * it claims (guarantee 5). Hosts lose power while partitioned, so that no peer can make up for what a disk has lost.
 */
import { getOrAdd } from "../../../../../core/base/get-or-add.ts";
import type { CheckName } from "../../../../../sim/host/check.ts";
import { Outages } from "../../application/outages.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Origin, Workload } from "../../application/workload.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import type { Count, TransfersReport } from "./transfers-report.ts";

export const transfers: Workload<TransfersReport> = {
  tables: [
    ...["debits", "credits"].map(
      (table) =>
        `CREATE TABLE ${table} (id TEXT NOT NULL PRIMARY KEY, transfer TEXT, size INTEGER, memo TEXT)`,
    ),
    "CREATE TABLE steps (id INTEGER NOT NULL PRIMARY KEY)",
  ],
  setup: ["INSERT INTO steps (id) VALUES (1), (2)"],
  programs: { transfers: new URL("./transfers-program.ts", import.meta.url) },
  judge: (stage) => new TransfersJudge(stage),
};

/** The reasons for which a node must keep a transfer (a `Debt`), each with the check that fails if the transfer is missing. */
const reasons = {
  acknowledged: "no-lost-write",
  confirmed: "bookkeeping",
  claimed: "bookkeeping",
} as const satisfies Record<string, CheckName>;

interface Debt {
  readonly reason: keyof typeof reasons;
  readonly sinceMs: number;
}

class TransfersJudge implements Judge<TransfersReport> {
  readonly #stage: Stage;
  readonly #outages: Outages;
  /** The transfers that each node must show from now on, and why. */
  readonly #debts = new Map<HostedNode, Map<string, Debt>>();
  readonly #byVersion = new Map<string, string>();
  readonly #askedMs = new Map<HostedNode, number>();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#outages = new Outages(stage.now);
  }

  heard(report: TransfersReport, { node, atMs: sinceMs }: Origin): void {
    switch (report.type) {
      case "acknowledged": {
        const { transfer, version, confirmations } = report;
        const peers = this.#stage.now.nodes.filter((other) => other !== node);
        if (version !== undefined) this.#byVersion.set(version, transfer);
        this.#owe(node, transfer, { reason: "acknowledged", sinceMs });
        // The answer does not say which peers have confirmed.
        if (confirmations !== peers.length) return;
        for (const peer of peers) this.#owe(peer, transfer, { reason: "confirmed", sinceMs });
        return;
      }
      case "claimed":
        for (const transfer of report.versions.flatMap((one) => this.#byVersion.get(one) ?? []))
          this.#owe(node, transfer, { reason: "claimed", sinceMs });
        return;
      case "asks":
        return void this.#askedMs.set(node, sinceMs);
      case "read":
        this.#checkDebts(node, report.way, report.counts);
        return this.#checkWhole(node, report.way, report.counts);
      case "followed":
        return this.#checkWhole(node, report.way, report.counts);
      case "half migrated": {
        const text = `${report.way} has shown a migration's column without its values`;
        return this.#stage.report("whole-versions", "migration", node, text);
      }
    }
  }

  #owe(node: HostedNode, transfer: string, debt: Debt): void {
    const debts = getOrAdd(this.#debts, node, () => new Map<string, Debt>());
    if (!debts.has(transfer)) debts.set(transfer, debt);
  }

  #checkDebts(node: HostedNode, way: string, counts: readonly Count[]): void {
    if (this.#outages.mayHaveLostWrites(node)) return;
    const shown = new Set(counts.map(([transfer]) => transfer));
    const debts = this.#debts.get(node);
    for (const [transfer, { reason, sinceMs }] of debts ?? []) {
      if (shown.has(transfer) || sinceMs > (this.#askedMs.get(node) as number)) continue;
      debts?.delete(transfer);
      const text = `${way} has lacked transfer ${transfer}, which the node had ${reason} at ${Math.round(sinceMs)} ms`;
      this.#stage.report(reasons[reason], reason, node, text);
    }
  }

  #checkWhole(node: HostedNode, way: string, counts: readonly Count[]): void {
    for (const [transfer, rows, found] of counts) {
      if (found === rows) continue;
      const text = `${way} has shown ${found} of the ${rows} rows of transfer ${transfer}`;
      this.#stage.report("whole-versions", "transaction", node, text);
    }
  }
}
