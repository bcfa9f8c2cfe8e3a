/** Checks that a simulated node serves only from a complete copy, and hands over its writes when it stops (guarantee 7). */
import type { Stage } from "../../application/stage.ts";
import type { Origin } from "../../application/workload.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import type { RecoveryReport } from "./recovery-report.ts";

/** A node that restarts with its data must answer a read this soon, before the 5 s after which it becomes ready when cut off. */
const firstReadMs = 4000;
/** A node has this long to meet a reseeded member that it reaches. */
const contactMs = 8000;

interface Boot {
  readonly atMs: number;
  /** The edition (a number in the test data that rises with each update) that all members had when the node started. */
  readonly edition: number;
  /** Whether it has started with a complete copy, and has answered no read yet. */
  owesRead: boolean;
  lastWrite: string | null;
}

export class CopyJudge {
  /** The edition that all members have confirmed, or to which the cluster was reseeded. */
  edition = 0;
  /** The nodes that have missed a reseed, each with the time when it could first reach a reseeded member, or null until then. */
  readonly overlooked = new Map<HostedNode, number | null>();
  readonly #stage: Stage;
  readonly #boots = new Map<HostedNode, Boot>();
  /** The nodes that have served clients from the database that they have now. */
  readonly #complete = new Set<HostedNode>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** Call when an operator replaces a node's database. */
  replaced(node: HostedNode): void {
    this.#complete.delete(node);
  }

  booted(node: HostedNode): void {
    const mayBeEmpty = node.lostDiskAfter !== null || node.wasRebuilt;
    this.#boots.set(node, {
      atMs: this.#stage.nowMs,
      edition: this.edition,
      owesRead: this.#complete.has(node) && !mayBeEmpty,
      lastWrite: null,
    });
  }

  heard(report: RecoveryReport, { node, atMs }: Origin): void {
    const boot = this.#boots.get(node);
    if (boot === undefined) return;
    const [kind, what] = report.type === "read" ? ["read", report.way] : ["write", "a write"];
    if (report.type === "read") boot.owesRead = false;
    else boot.lastWrite = report.id;
    this.#complete.add(node);
    if (atMs > (this.overlooked.get(node) ?? Infinity) + contactMs)
      this.#report(
        `${kind}-after-reseed`,
        node,
        `the node has missed a reseed, and answered ${what}`,
      );
    else if (report.edition < boot.edition) {
      const found = report.edition === 0 ? "no data" : `edition ${report.edition}`;
      const text = `${what} has found ${found}, although all members had edition ${boot.edition} when the node started`;
      this.#report(`early-${kind}`, node, text);
    }
  }

  round(): void {
    const { now, nowMs } = this.#stage;
    for (const [node, boot] of this.#boots) {
      if (!now.isHealthy(node) || this.overlooked.has(node)) boot.owesRead = false;
      if (boot.owesRead && nowMs > boot.atMs + firstReadMs)
        this.#report(
          "late-read",
          node,
          "the node has restarted with its data, and answers no read",
        );
      if (node.runState !== "left" || boot.lastWrite === null) continue;
      if (node.host.agent?.status?.code === 0) void this.#checkHandOver(node, boot.lastWrite);
      boot.lastWrite = null;
    }
    for (const [node, sinceMs] of this.overlooked) {
      const isInTouch = now.members.some(
        (other) => !this.overlooked.has(other) && other.isReady && now.reaches(node, other),
      );
      if (sinceMs === null && isInTouch && now.isHealthy(node)) this.overlooked.set(node, nowMs);
    }
  }

  /** Checks that a peer has the last write of a node that has stopped cleanly. A peer that does not answer might have it. */
  async #checkHandOver(node: HostedNode, id: string): Promise<void> {
    const others = this.#stage.now.nodes.filter((other) => other !== node);
    if (others.length === 0 || this.overlooked.has(node)) return;
    const lacks = async ({ host }: HostedNode): Promise<boolean> =>
      (await host.rows(`SELECT 1 FROM logons WHERE id = '${id}'`).catch(() => null))?.length === 0;
    if ((await Promise.all(others.map(lacks))).every(Boolean))
      this.#report(
        "hand-over",
        node,
        `the node has exited with 0, and no peer has its write ${id}`,
      );
  }

  #report(kind: string, node: HostedNode, text: string): void {
    this.#stage.report("complete-copy", kind, node, text);
  }
}
