/** Tells a workload's checker which nodes may have lost contact so far in a simulated run. In doubt, it says that they have. */
import type { Fault } from "../../../../sim/scenario/scenario.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";

/** After one of these, a member may have been declared down, or a request may have lost its way. */
const outageKinds = [
  "partition",
  "link",
  "crash",
  "leave",
  "pause",
  "slow",
  "interrupted-sync",
] as const;

export class Outages {
  readonly #now: Circumstances;
  readonly #firstBoots = new Map<HostedNode, number>();

  constructor(now: Circumstances) {
    this.#now = now;
  }

  /** Whether all nodes have run and reached each other throughout. They may have been slow, or unable to store. */
  get areNone(): boolean {
    const now = this.#now;
    const hasHadAny = outageKinds.some((kind) => now.hasHad(kind));
    return !hasHadAny && !now.nodes.some((node) => this.#hasStopped(node));
  }

  /** Call at each boot. */
  booted(node: HostedNode): void {
    if (!this.#firstBoots.has(node)) this.#firstBoots.set(node, node.boot);
  }

  /** Whether something other than a pause may have kept two nodes apart. */
  mayHaveParted(a: HostedNode, b: HostedNode): boolean {
    if (this.#hasStopped(a) || this.#hasStopped(b)) return true;
    return a !== b && this.#begun().some((fault) => this.#parts(fault, a, b));
  }

  /** When the node's last pause has ended: Infinity while it lasts, and null if it has had none. */
  resumedMs(node: HostedNode): number | null {
    const last = this.#begun().findLast(
      (fault) => (fault.kind === "pause" || fault.kind === "resume") && fault.node === node.n,
    );
    if (last === undefined) return null;
    return last.kind === "resume" ? last.atMs : Infinity;
  }

  /** Whether what the node has acknowledged may be gone, or may have been left out. */
  mayHaveLostWrites({ lostDiskAfter, isRemoved, wasRebuilt }: HostedNode): boolean {
    return lostDiskAfter !== null || isRemoved || wasRebuilt;
  }

  #hasStopped(node: HostedNode): boolean {
    const isDown = node.runState !== "running" && node.runState !== "paused";
    const hasRestarted = node.boot !== (this.#firstBoots.get(node) ?? node.boot);
    return isDown || hasRestarted || node.leaving || node.isRemoved;
  }

  #parts(fault: Fault, a: HostedNode, b: HostedNode): boolean {
    if (fault.kind === "slow" || fault.kind === "interrupted-sync")
      return fault.node === a.n || fault.node === b.n;
    if (fault.kind !== "partition") return fault.kind === "link" || fault.kind === "random";
    // When the sides meet again, each tells the other that its members are down.
    const hasEnded = !this.#now.inForce.includes(fault);
    const isOneSide = fault.groups.some((group) => group.includes(a.n) && group.includes(b.n));
    return hasEnded || !isOneSide;
  }

  #begun(): Fault[] {
    const { nowMs, world } = this.#now.bridge;
    return world.scenario.faults.filter((fault) => !("atMs" in fault) || fault.atMs <= nowMs);
  }
}
