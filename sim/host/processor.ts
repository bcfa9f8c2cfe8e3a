/**
 * Finite processors, for scenarios with the key `cpu`. The threads of a machine share its cores equally, so work takes
 * longer by the number of busy threads per core at the moment when it begins. A node has two threads: its event loop,
 * and one that does the work of starting.
 */
import type { StoreRequest } from "../../core/node/event.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { Packet } from "../network/packet.ts";
import type { CpuCosts, CpuSpec, Scenario } from "../scenario/scenario.ts";
import { Saturation } from "./saturation.ts";

/** Real nodes close a connection that was idle for this long. */
const connectionIdleUs = 300_000_000;
/** A start is done in slices, so that its speed follows the load. */
const sliceUs = 10_000;

/** One node's use of its machine. */
export class Processor {
  readonly costs: CpuCosts;
  /** The CPU time used so far, over all boots. */
  usedUs = 0;
  readonly #kernel: Kernel;
  readonly #cores: number;
  readonly #isSigned: boolean;
  readonly #isWarm: boolean;
  /** All nodes of the machine, this one included. */
  readonly #machine: Processor[];
  readonly #saturation: Saturation;
  #boot = 0;
  #committedUs = -1;
  #busyUntilUs = -1;
  /** The start that is under way. */
  #start: { leftUs: number } | null = null;
  readonly #connections = new Map<number, { boot: number; usedUs: number; sentUs: number }>();
  #lastReceived: Packet | null = null;

  /** @param neighbour a node of the same machine; null for a new machine */
  constructor(kernel: Kernel, cpu: CpuSpec, scenario: Scenario, neighbour: Processor | null) {
    this.#kernel = kernel;
    this.costs = cpu.costs;
    this.#cores = cpu.cores;
    this.#saturation = new Saturation(cpu.cores);
    this.#isSigned = scenario.signed === true;
    this.#isWarm = scenario.start === "warm" && kernel.nowUs === 0;
    this.#machine = neighbour === null ? [] : neighbour.#machine;
    this.#machine.push(this);
  }

  start(): void {
    if (++this.#boot === 1 && this.#isWarm) return;
    const start = { leftUs: this.costs.startUs };
    this.#start = start;
    const slice = (): void => {
      if (this.#start !== start) return;
      const us = Math.min(sliceUs, start.leftUs);
      start.leftUs -= us;
      if (us === 0) this.#start = null;
      else this.#kernel.callAt(this.#kernel.nowUs + this.#use(us), slice);
    };
    slice();
  }

  stop(): void {
    this.#start = null;
    this.#busyUntilUs = -1;
    this.#connections.clear();
  }

  /** Runs work of the event loop, beginning at `fromUs`. @returns when it is done */
  run(fromUs: number, us: number): number {
    this.#busyUntilUs = fromUs;
    this.#busyUntilUs = Math.ceil(fromUs + this.#use(us));
    return this.#busyUntilUs;
  }

  /** The CPU time of a send. One handler's messages to a peer share a packet. @param boot the peer's boot count; −1 if down */
  sendCost(peer: number, boot: number): number {
    const handshakeUs = this.#connect(peer, boot);
    const connection = this.#connections.get(peer);
    if (connection?.sentUs === this.#kernel.nowUs) return 0;
    if (connection !== undefined) connection.sentUs = this.#kernel.nowUs;
    return handshakeUs + this.costs.sendUs;
  }

  receiveCost(packet: Packet): number {
    const last = this.#lastReceived;
    this.#lastReceived = packet;
    if (last?.from === packet.from && last.sentUs === packet.sentUs) return 0;
    return this.#connect(packet.from, packet.fromBoot) + this.costs.receiveUs;
  }

  /** Transactions that run at one instant are a group, and share a commit. */
  commitCost(): number {
    const { transactionUs, requestUs = 0, signatureUs } = this.costs;
    const isFirst = this.#committedUs !== this.#kernel.nowUs;
    this.#committedUs = this.#kernel.nowUs;
    return (isFirst ? transactionUs : 0) + requestUs + (this.#isSigned ? signatureUs : 0);
  }

  /** From 0 on an idle machine to 1 on a saturated one. */
  saturation(): number {
    const usedUs = this.#machine.reduce((us, node) => us + node.usedUs, 0);
    return this.#saturation.read(this.#kernel.nowUs, usedUs);
  }

  /** One signature check covers all versions of an actor in a request. */
  storeCost(request: StoreRequest): number {
    const { transactionUs, mergeUs, signatureUs } = this.costs;
    if (request.type !== "receive") return transactionUs;
    const checks = this.#isSigned ? new Set(request.chunks.map(({ actor }) => actor)).size : 0;
    return transactionUs + request.chunks.length * mergeUs + checks * signatureUs;
  }

  /** @returns the cost of a handshake, if one is needed */
  #connect(peer: number, boot: number): number {
    if (boot < 0) return 0;
    const { nowUs } = this.#kernel;
    let connection = this.#connections.get(peer);
    if (connection === undefined) {
      // In a warm start all nodes are connected from the beginning.
      connection = { boot: this.#isWarm && this.#boot === 1 ? 1 : -1, usedUs: 0, sentUs: -1 };
      this.#connections.set(peer, connection);
    }
    const isOpen = connection.boot >= boot && nowUs - connection.usedUs < connectionIdleUs;
    connection.boot = Math.max(connection.boot, boot);
    connection.usedUs = nowUs;
    return isOpen ? 0 : this.costs.handshakeUs;
  }

  /** @returns how long `us` of CPU time takes now */
  #use(us: number): number {
    this.usedUs += us;
    let threads = 0;
    for (const node of this.#machine) {
      if (node.#busyUntilUs >= this.#kernel.nowUs) threads++;
      if (node.#start !== null) threads++;
    }
    return us * Math.max(1, threads / this.#cores);
  }
}
