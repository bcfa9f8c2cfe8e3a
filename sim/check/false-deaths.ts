/**
 * Checks that no node declares a running, reachable member down. Cases explained by a cut, crash or pause are not
 * counted. Runs only in scenarios that say how many false deaths they allow.
 */
import type { Notice } from "../../core/node/event.ts";
import type { SimNode } from "../host/node.ts";
import type { Check, CheckContext } from "../host/check.ts";

export class FalseDeaths implements Check {
  count = 0;
  readonly #context: CheckContext;
  readonly #allowed: number;

  constructor(context: CheckContext, allowed: number) {
    this.#context = context;
    this.#allowed = allowed;
  }

  noticed(observer: SimNode, notice: Notice): void {
    if (notice.type !== "member" || notice.state !== "down") return;
    const { about, nodeId, epoch } = notice;
    const { nodes } = this.#context;
    const subject = nodes.find((node) => node.address === about && node.nodeId === nodeId);
    // A report about an earlier epoch says nothing about the current process.
    if (subject === undefined || subject.epoch !== epoch || subject === observer) return;
    if (!isHealthy(subject) || !isHealthy(observer)) return;
    if (this.#context.apart(observer.n, subject.n)) return;
    this.count++;
    if (this.count <= this.#allowed) return;
    const detail = `declares ${subject.name} down, although it runs and can be reached; ${this.count} false deaths, ${this.#allowed} allowed`;
    this.#context.report("false-deaths", observer.n, detail);
  }
}

export function isHealthy(node: SimNode): boolean {
  return node.live && node.runState === "running" && !node.blocked;
}
