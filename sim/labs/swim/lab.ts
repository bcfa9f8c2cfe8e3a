/**
 * A cluster that runs only the membership protocol, on the simulator's virtual time, network and hosts. Used by
 * `npm run bench swim` and by the scenarios in `test/unit/core/swim`.
 */
import type { DropReason } from "../../../core/trace/trace-event.ts";
import { assert } from "../../../core/base/assert.ts";
import { type Address, actorId, address, nodeId } from "../../../core/base/ids.ts";
import type { Rng } from "../../../core/base/rng.ts";
import type { Notice } from "../../../core/node/event.ts";
import { lanProfile, type SwimConfig } from "../../../core/swim/config.ts";
import { Directory } from "../../../core/swim/directory.ts";
import type { Identity } from "../../../core/swim/identity.ts";
import { Membership } from "../../../core/swim/membership.ts";
import { evArrive, evCall, evTimer, evUnreachable } from "../../kernel/event-kinds.ts";
import { Kernel } from "../../kernel/kernel.ts";
import { createLatencyModel } from "../../network/latency.ts";
import { Network } from "../../network/network.ts";
import type { Packet } from "../../network/packet.ts";
import { createRng, randomHexId } from "../../kernel/rng.ts";
import { LabNode, type LabWorld } from "./node.ts";
import { TrafficCount } from "./traffic-count.ts";
import { Watch } from "./watch.ts";

export interface LabOptions {
  readonly seed: string;
  readonly nodes: number;
  readonly config?: SwimConfig;
  /** The range of one-way delays, which are uniformly distributed. */
  readonly latencyMs?: { readonly min: number; readonly max: number };
  readonly loss?: number;
  readonly duplicate?: number;
  /** Whether to check every change of every node's view. Costs 13 bytes per pair of nodes. */
  readonly watch?: boolean;
  /** Whether every node knows all others from the start (the default). Otherwise each is alone until told to join. */
  readonly warm?: boolean;
}

/** The LAN in which the figures of other implementations were measured. */
export const lanLatencyMs = { min: 0.25, max: 0.75 };
export const wanLatencyMs = { min: 20, max: 150 };

export class SwimLab {
  readonly kernel = new Kernel();
  readonly network: Network;
  readonly directory = new Directory();
  readonly nodes: LabNode[] = [];
  readonly traffic = new TrafficCount();
  readonly watch: Watch | null;
  readonly config: SwimConfig;
  readonly rng: Rng;
  /** Called with every notice of every node. */
  onNotice: ((node: number, notice: Notice, nowMs: number) => void) | null = null;
  /** Called with every message sent. */
  onSend: ((packet: Packet) => void) | null = null;
  /** Called with every message lost. */
  onDrop: ((packet: Packet, why: DropReason) => void) | null = null;
  readonly #warm: boolean;
  readonly #world: LabWorld;
  readonly #index = new Map<Address, number>();
  // Per-node fields that every message reads, in flat arrays.
  readonly #boots: number[] = [];
  readonly #addresses: Address[] = [];
  #faults = 0;

  constructor(options: LabOptions) {
    this.rng = createRng(options.seed);
    this.config = options.config ?? lanProfile;
    this.#warm = options.warm ?? true;
    const loss = options.loss ?? 0;
    const duplicate = options.duplicate ?? 0;
    this.network = new Network(
      this.kernel,
      { loss, duplicate, corrupt: 0, bytesPerSec: 0 },
      createLatencyModel(options.latencyMs ?? lanLatencyMs, () => 0),
      this.rng.fork("network"),
      {
        bootOf: (node) => this.#boots[node] as number,
        sent: (packet) => {
          this.traffic.sent(packet);
          this.onSend?.(packet);
        },
        arrived: (packet) => this.node(packet.to).arrived(packet),
        dropped: (packet: Packet, why: DropReason) => {
          this.traffic.dropped(packet, why);
          this.onDrop?.(packet, why);
        },
        unreachable: (from, to) =>
          this.node(from).signal({
            type: "unreachable",
            to: this.#world.addressOf(to),
            plane: "swim",
          }),
      },
    );
    this.#world = {
      kernel: this.kernel,
      network: this.network,
      busyUntilUs: [],
      addressOf: (n) => this.#addresses[n] as Address,
      receiverOf: (at, from) => (at === this.#addresses[from.n] ? -1 : this.indexOf(at)),
      received() {},
      nobodyAt() {},
      noticed: (node, notice) => this.#noticed(node, notice),
    };
    for (let i = 0; i < options.nodes; i++) this.addNode();
    this.watch = options.watch === false ? null : new Watch(this);
  }

  get nowMs(): number {
    return this.kernel.nowUs / 1000;
  }

  addNode(): LabNode {
    const index = this.nodes.length;
    const rng = this.rng.fork(`identity/${index}`);
    const node = new LabNode(this.#world, index, {
      address: address(`n${index}`),
      nodeId: nodeId(randomHexId(rng)),
      epoch: 1,
      actor: actorId(randomHexId(rng)),
      name: `n${index}`,
      region: "lab",
    });
    this.nodes.push(node);
    this.#boots.push(-1);
    this.#world.busyUntilUs.push(0);
    this.#addresses.push(node.identity.address);
    this.#index.set(node.identity.address, index);
    return node;
  }

  /** Starts every node; warm ones know all others. */
  start(): void {
    const identities = this.nodes.map((node) => node.identity);
    for (const node of this.nodes) this.boot(node.n, [], this.#warm ? identities : null);
  }

  /** Starts a node that is down. Epoch and identity are as `nodes[node].identity` says. */
  boot(index: number, seeds: readonly number[], known: readonly Identity[] | null): void {
    const node = this.node(index);
    const membership = new Membership({
      self: node.identity,
      config: this.config,
      rng: this.rng.fork(`node/${index}/${node.boot}`),
      directory: this.directory,
    });
    node.run(membership);
    this.#boots[index] = node.boot;
    this.watch?.booted(index);
    node.call((now, out) => {
      const addresses = seeds.map((seed) => this.node(seed).identity.address);
      membership.start(now, addresses, out, node.remembered);
      if (known !== null) membership.seedMembers(now, known, out);
    });
  }

  crash(index: number): void {
    const node = this.node(index);
    assert(node.up, "only a running node crashes");
    this.#stop(node);
  }

  /** Boots again under a higher epoch. `lostDisk`: a new node at the old address, which remembers nothing. */
  restart(index: number, seeds: readonly number[], lostDisk = false): void {
    const node = this.node(index);
    const rng = this.rng.fork(`identity/${index}/${node.boot}`);
    node.identity = lostDisk
      ? { ...node.identity, epoch: 1, nodeId: nodeId(randomHexId(rng)) }
      : { ...node.identity, epoch: node.identity.epoch + 1 };
    this.boot(index, seeds, null);
  }

  /** Replaces the node's bootstrap nodes. */
  reseed(index: number, seeds: readonly number[]): void {
    const addresses = seeds.map((seed) => this.node(seed).identity.address);
    this.node(index).call((now, out, it) => it.reseed(now, addresses, out));
  }

  leave(index: number): void {
    this.node(index).call((now, out, membership) => membership.leave(now, out));
  }

  /** Freezes the whole process; arriving messages are queued. */
  pause(index: number): void {
    this.node(index).pause();
  }

  /** Resumes a paused node. Messages that arrived meanwhile are handled before the timers that are due. */
  resume(index: number): void {
    this.node(index).resume();
  }

  /**
   * Blocks network I/O while timers keep running. `stalls` models a program with one thread per activity, where each
   * thread hangs on its first send and only suspicions still time out.
   */
  block(index: number, stalls = false): void {
    this.node(index).block(stalls);
  }

  /** Unblocks network I/O. With `lateFirst`, the stalled activities continue before the queued messages are read. */
  unblock(index: number, lateFirst = false): void {
    this.node(index).unblock(lateFirst);
  }

  /** Returns the id with which `network.cuts.lift` ends the partition. */
  partition(groups: readonly (readonly number[])[], oneway = false): number {
    const id = ++this.#faults;
    this.network.cuts.partition(id, groups, oneway);
    return id;
  }

  heal(id: number): void {
    this.network.cuts.lift(id);
  }

  at(ms: number, action: () => void): void {
    this.kernel.callAt(ms * 1000, action);
  }

  runUntil(ms: number): void {
    const untilUs = ms * 1000;
    while (this.kernel.take(untilUs)) this.#step();
    this.kernel.advance(untilUs);
  }

  /** Polls `done` every `everyMs`. Returns the time at which it was first true, or −1 once `limitMs` has passed. */
  runUntilTrue(done: () => boolean, limitMs: number, everyMs = 50): number {
    for (let at = this.nowMs; at <= limitMs; at += everyMs) {
      this.runUntil(at);
      if (done()) return this.nowMs;
    }
    return -1;
  }

  node(index: number): LabNode {
    const node = this.nodes[index];
    assert(node !== undefined, "the node exists in the lab");
    return node;
  }

  indexOf(of: Address): number {
    return this.#index.get(of) ?? -1;
  }

  *running(): Generator<LabNode & { membership: Membership }> {
    for (const node of this.nodes) {
      if (node.membership !== null) yield node as LabNode & { membership: Membership };
    }
  }

  /** Hands bytes to a node as if `from` had sent them. */
  inject(to: number, from: Address, bytes: Uint8Array): void {
    this.node(to).call((now, out, membership) => membership.message(now, from, bytes, out));
  }

  #step(): void {
    const { kernel } = this;
    switch (kernel.kind) {
      case evArrive:
        this.network.arrive(kernel.ref as Packet);
        return;
      case evTimer: {
        const node = this.node(kernel.a);
        if (node.up && node.boot === kernel.c) node.timerDue(kernel.b);
        return;
      }
      case evUnreachable:
        this.network.giveUp(kernel.b, kernel.a, kernel.c);
        return;
      case evCall:
        (kernel.ref as () => void)();
        return;
      default:
    }
  }

  #noticed(node: LabNode, notice: Notice): void {
    if (notice.type === "renewed") {
      node.identity = { ...node.identity, epoch: notice.epoch };
    }
    this.watch?.noticed(node.n, notice);
    this.onNotice?.(node.n, notice, this.nowMs);
    if (notice.type === "left") {
      this.#stop(node);
    }
  }

  #stop(node: LabNode): void {
    this.#boots[node.n] = -1;
    node.stop();
    this.watch?.crashed(node.n);
  }
}
