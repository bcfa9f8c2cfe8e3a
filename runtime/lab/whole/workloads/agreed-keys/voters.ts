/** Checks the sixth guarantee of locks: a request succeeds while its node reaches a majority of the voters, and otherwise fails. */
import type { Deadlines } from "../../application/deadlines.ts";
import type { Outages } from "../../application/outages.ts";
import type { Stage } from "../../application/stage.ts";
import type { Origin } from "../../application/workload.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";

const bounds = {
  voters: ["progress", 10],
  "voters-after-outage": ["progress", 30],
  "voters-silent": ["progress", 5],
} as const;

/** Far more than a request may wait for a majority, and then for writes. */
const silentMs = 15_000;

/** Starts the group of voters before the run's time begins, so that no fault prevents it. */
export async function startVoters({ operator, now }: Stage): Promise<void> {
  if (operator.voters.length === 0) await operator.startVoters(now.nodes[0] as HostedNode);
}

export class VotersProgress {
  readonly #stage: Stage;
  readonly #outages: Outages;
  readonly #deadlines: Deadlines<keyof typeof bounds>;
  /** By sort of request: the error of the last one, if it has failed. */
  readonly #troubles = new Map<HostedNode, Map<string, string>>();
  readonly #open = new Map<string, Origin & { readonly sort: string }>();
  readonly #hasBeenReady = new Set<HostedNode>();

  constructor(stage: Stage, outages: Outages) {
    this.#stage = stage;
    this.#outages = outages;
    this.#deadlines = stage.deadlines(bounds);
  }

  booted(node: HostedNode): void {
    this.#troubles.set(node, new Map());
    this.#hasBeenReady.delete(node);
    for (const [id, request] of this.#open) if (request.node === node) this.#open.delete(id);
  }

  asked(id: string, sort: string, from: Origin): void {
    this.#open.set(id, { ...from, sort });
  }

  /** @param trouble null if the request has succeeded */
  answered(id: string, trouble: string | null): void {
    const request = this.#open.get(id);
    this.#open.delete(id);
    if (request === undefined) return;
    const troubles = this.#troubles.get(request.node);
    if (trouble === null) troubles?.delete(request.sort);
    else troubles?.set(request.sort, trouble);
  }

  round(): void {
    const { now, nowMs } = this.#stage;
    for (const node of now.nodes) if (node.isReady) this.#hasBeenReady.add(node);
    const symptom = this.#outages.areNone ? "voters" : "voters-after-outage";
    for (const [node, troubles] of this.#troubles) {
      // Such an error is right, and the client may never make that sort of request again.
      if (!this.mustServe(node)) troubles.clear();
      for (const [sort, trouble] of troubles)
        this.#deadlines.wrong(symptom, node, `each ${sort} has failed: ${trouble}`, sort);
    }
    for (const [id, { node, atMs, sort }] of this.#open) {
      if (!now.runs(node) || now.has("slow", node) || nowMs - atMs < silentMs) continue;
      this.#deadlines.wrong("voters-silent", node, `a ${sort} has been overdue`, id);
    }
  }

  /** Whether requests at this node must succeed now. Its database may be stalled, since only the grant of a lock waits for that. */
  mustServe(node: HostedNode): boolean {
    const { now, operator } = this.#stage;
    const hasData = this.#hasBeenReady.has(node) && !node.wasRebuilt;
    if (!now.runs(node) || !hasData || now.has("slow", node)) return false;
    // A bad link may lie between this node and the leader. A voter that leaves passes its vote on.
    if (now.has("link") || now.nodes.some(({ isRemoved }) => isRemoved)) return false;
    const canVote = (voter: HostedNode): boolean =>
      operator.voters.includes(voter.name) &&
      now.runs(voter) &&
      now.reaches(node, voter) &&
      voter.lostDiskAfter === null &&
      !(["full-disk", "slow-writer", "slow"] as const).some((kind) => now.has(kind, voter));
    return 2 * now.nodes.filter(canVote).length > operator.voters.length;
  }
}
