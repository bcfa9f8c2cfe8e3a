/** A simulated workload that checks that waiting requests keep no other request out, and each ends at its own timeout. */
import type { Stage } from "../../application/stage.ts";
import type { Judge, Origin, Workload } from "../../application/workload.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import type { Report } from "./waiters-client.ts";

/** How long after its timeout a request may end. A node that has lost its leader takes 6 s to say so. */
const graceMs = 7000;

interface Waiting {
  readonly node: HostedNode;
  readonly what: string;
  readonly limitMs: number;
  readonly sinceMs: number;
}

class WaitersJudge implements Judge<Report> {
  readonly #stage: Stage;
  readonly #waiting = new Map<number, Waiting>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  get isUndecided(): boolean {
    return this.#waiting.values().some((one) => this.#lateMs(one) > 0);
  }

  booted(node: HostedNode): void {
    for (const [id, one] of this.#waiting) if (one.node === node) this.#waiting.delete(id);
  }

  heard(report: Report, { node, atMs }: Origin): void {
    if (report.type === "waits") this.#waiting.set(report.id, { ...report, node, sinceMs: atMs });
    else if (report.type === "ended") this.#waiting.delete(report.id);
    else if (this.#stage.now.isHealthy(node)) {
      const text = `${report.what} had nothing to wait for, and was refused: ${report.error}`;
      this.#stage.report("progress", "kept-out", node, text);
    }
  }

  round(): void {
    for (const [id, one] of this.#waiting) {
      const isExcused = !this.#stage.now.isHealthy(one.node);
      if (!isExcused && this.#lateMs(one) < graceMs) continue;
      this.#waiting.delete(id);
      const text = `a request still waits for ${one.what}, ${graceMs / 1000} s after its timeout of ${one.limitMs / 1000} s`;
      if (!isExcused) this.#stage.report("progress", "overdue", one.node, text);
    }
  }

  #lateMs({ sinceMs, limitMs }: Waiting): number {
    return this.#stage.nowMs - sinceMs - limitMs;
  }
}

export const waiters: Workload<Report> = {
  tables: [],
  programs: { client: new URL("./waiters-client.ts", import.meta.url) },
  judge: (stage) => new WaitersJudge(stage),
};
