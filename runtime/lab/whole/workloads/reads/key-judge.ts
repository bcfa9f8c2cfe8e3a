/** Checks idempotency keys for the workload `reads`: a transaction runs once, and each retry gets the first response. */
import type { Stage } from "../../application/stage.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import type { Keyed } from "./reads-report.ts";

export class KeyJudge {
  readonly #stage: Stage;
  /** The first committed attempt under each idempotency key. Its `receipt` is the value that the transaction inserts. */
  readonly #commits = new Map<string, Keyed>();
  readonly #notRun = new Set<string>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  heard(node: HostedNode, keyed: Keyed): void {
    const { receipt, outcome, rows, version } = keyed;
    if (outcome === "not run") this.#notRun.add(receipt);
    // The keys are lost with the disk.
    if (outcome === "not run" || node.lostDiskAfter !== null) return;
    const key = receipt.replace(/ again$/, "");
    const first = this.#commits.get(key);
    if (first === undefined) {
      if (outcome === "committed") this.#commits.set(key, keyed);
    } else if (outcome === "refused") {
      if (first.receipt === receipt)
        this.#report("retry", node, `a retry under the key ${key} was refused`);
    } else if (first.receipt !== receipt)
      this.#report("reused", node, `the key ${key} was accepted for other statements`);
    else if (first.rows !== rows || (first.version !== version && !node.wasRebuilt))
      this.#report(
        "retry",
        node,
        `the key ${key} was answered with ${first.rows} of ${first.version}, and then with ${rows} of ${version}`,
      );
  }

  async finish(): Promise<void> {
    const { now } = this.#stage;
    const keyless = now.nodes.filter(({ lostDiskAfter }) => lostDiskAfter !== null);
    for (const [node] of now.sides as [HostedNode][]) {
      const counts = await node.host
        .rows("SELECT receipt, count(*) FROM receipts GROUP BY 1")
        .catch(() => []);
      for (const [receipt, count] of counts as [string, number][]) {
        if (count > 1 && !keyless.some(({ name }) => receipt.startsWith(`${name}-`)))
          this.#report("repeated", node, `transaction ${receipt} has run ${count} times`);
        if (this.#notRun.has(receipt))
          this.#report(
            "outcome",
            node,
            `transaction ${receipt} has run, although its error said that it had not`,
          );
      }
    }
  }

  #report(kind: string, node: HostedNode, text: string): void {
    this.#stage.report("idempotency", kind, node, text);
  }
}
