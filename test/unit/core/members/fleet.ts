/** Replicas whose member lists forget soon, so that only the records remember. */
import { address, nodeId } from "../../../../core/base/ids.ts";
import type { RetiredMember } from "../../../../core/node/event.ts";
import { Cluster, type ClusterOptions, startMs } from "../node/cluster.ts";

export const forgetAfterMs = 120_000;
export const listedMs = 20_000;

export class Fleet extends Cluster {
  constructor(options: ClusterOptions) {
    super({
      config: (config) => ({
        ...config,
        swim: { ...config.swim, downRetentionMs: listedMs, leftRetentionMs: listedMs },
        collect: { forgetAfterMs, forgetStoppedAfterMs: forgetAfterMs, witnesses: 1 },
      }),
      ...options,
    });
  }

  get now() {
    return { monoMs: this.nowMs, wallMs: startMs + this.nowMs };
  }

  forget(at: number, n: number): void {
    this.handle(at, { type: "retire", address: this.node(n).identity.address });
  }

  /** The names, or else the addresses, of the members that a node waits for. */
  awaited(n: number): string[] {
    const members = this.node(n).replica.awaitedMembers(this.now);
    return members.map((one) => one.name ?? one.address).sort();
  }

  /** Stops a node. @returns how to start it again with what it has saved, and with further ends */
  stop(n: number): (seed: number, ends?: readonly RetiredMember[]) => void {
    const node = this.node(n);
    const { membership, retired } = node.replica;
    const saved = {
      absent: node.replica.absentMembers(this.now),
      former: membership.members().filter((one) => one.state !== "left"),
    };
    const own = retired.list();
    node.down = true;
    return (seed, ends = []) => {
      node.replica = node.boot(this.now.wallMs);
      node.down = false;
      const bootstrapNodes = [this.node(seed).identity.address];
      this.handle(n, {
        type: "start",
        seeds: bootstrapNodes,
        ...saved,
        retired: [...own, ...ends],
      });
    };
  }

  /** The bytes of the messages about records that are sent within this time. */
  recordBytes(forMs: number): number {
    const since = this.sent.length;
    this.run(forMs);
    return this.sentOf("retired", since).reduce((sum, { effect }) => sum + effect.bytes.length, 0);
  }
}

/** Ends of hosts that no node has met. */
export function strangers(count: number): RetiredMember[] {
  return Array.from({ length: count }, (_, i) => ({
    address: address(`gone-${i}`),
    name: `gone-${i}`,
    nodeId: nodeId(i.toString(16).padStart(32, "0")),
    epoch: 1,
    incarnation: 0,
    atMs: startMs + i,
  }));
}
