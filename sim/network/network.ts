/**
 * The simulated network. Datagrams may be lost, duplicated, corrupted and reordered. Reliable messages arrive whole and in order
 * per link and plane (class of messages), and packet loss only delays them; a partition or a crash breaks their connection, and
 * the sender is notified after a timeout. A message is dropped if its link is cut when it is sent or when it would arrive.
 * `quic-connections.ts` is an alternative model of how connections react to a cut.
 */
import type { DropReason } from "../../core/trace/trace-event.ts";
import { assert } from "../../core/base/assert.ts";
import type { Rng } from "../../core/base/rng.ts";
import { evArrive, evRtt, evUnreachable } from "../kernel/event-kinds.ts";
import type { Kernel } from "../kernel/kernel.ts";
import { Bandwidth } from "./bandwidth.ts";
import { type CutReason, Cuts } from "./cuts.ts";
import type { LatencyModel } from "./latency.ts";
import { Links } from "./links.ts";
import { Packet, packetBytes } from "./packet.ts";
import { QuicConnections, quicLimits } from "./quic-connections.ts";
import { attemptsAfter, Retransmissions } from "./retransmissions.ts";

export interface NetworkConfig {
  readonly loss: number;
  readonly duplicate: number;
  readonly corrupt: number;
  /** The bandwidth of each directed link; 0 is unlimited. */
  readonly bytesPerSec: number;
  /** Whether connections outlive short cuts and need a handshake after long ones. */
  readonly quic?: boolean;
}

/** The interface through which the network queries the owner of the nodes and reports to it. */
export interface NetworkPort {
  /** The node's current boot number, or −1 while it is down. */
  bootOf(node: number): number;
  /** Whether the node is paused or blocked, so that its queued messages wait. Default: never. */
  isStalled?(node: number): boolean;
  sent(packet: Packet): void;
  arrived(packet: Packet): void;
  /** The receiver notices that this message's stream fills the link, or has ceased to. */
  backlog?(packet: Packet, ended: boolean): void;
  dropped(packet: Packet, why: DropReason): void;
  unreachable(from: number, to: number, plane: number): void;
}

/** How long a sender waits before it gives up a connection: a handshake with its retries. */
export const unreachableAfterUs = 2_000_000;
/** The first retransmission waits a round trip and the 25 ms for which an ack may be held back (RFC 9002, section 6.2). */
const ackDelayUs = 25_000;
/** How often a connection reports its round-trip time. */
const rttEveryUs = 5_000_000;

export class Network {
  readonly cuts = new Cuts();
  readonly bandwidth: Bandwidth;
  messages = 0;
  readonly #kernel: Kernel;
  readonly #config: NetworkConfig;
  readonly latency: LatencyModel;
  readonly #port: NetworkPort;
  readonly #rng: Rng;
  /** One random stream per sender, so that removing a node does not change the draws of the others. */
  readonly #rngs: Rng[] = [];
  readonly #links = new Links();
  readonly #quic: QuicConnections | null;
  readonly #retransmissions: Retransmissions;
  /** By number of packets: the chance that a stream message needs a retransmission. */
  readonly #retransmitChance: number[] = [0];

  constructor(
    kernel: Kernel,
    config: NetworkConfig,
    latency: LatencyModel,
    rng: Rng,
    port: NetworkPort,
  ) {
    this.#kernel = kernel;
    this.#config = config;
    this.latency = latency;
    this.#rng = rng;
    this.#port = port;
    this.#quic = config.quic === true ? this.#quicConnections() : null;
    this.#retransmissions = new Retransmissions(kernel, {
      attempt: ({ from, to }) => {
        const rng = this.#rngOf(from);
        return rng.unit() < this.#lossNow(from, to) ? null : this.#delayUs(from, to, rng);
      },
      arrived: (packet) => this.#deliver(packet),
      gaveUp: (packet) => this.lose(packet, "loss"),
    });
    this.bandwidth = new Bandwidth(kernel, config.bytesPerSec, {
      slowStartUs: (a, b) =>
        config.quic === true ? this.#typicalUs(a, b) + this.#typicalUs(b, a) : undefined,
      discards: (packet, stalledUs) => this.#discards(packet, stalledUs),
      stalls: (packet) => port.isStalled?.(packet.from) === true || this.cutFor(packet) !== null,
      left: (packet) => this.#travel(packet, kernel.nowUs),
      backlog: (packet, ended) => {
        const atUs = kernel.nowUs + this.#typicalUs(packet.from, packet.to);
        kernel.callAt(atUs, () => port.backlog?.(packet, ended));
      },
    });
  }

  #quicConnections(): QuicConnections {
    return new QuicConnections(this.#kernel, {
      cut: (from, to) => (this.cuts.active ? this.cuts.between(from, to) : null),
      roundTripUs: (a, b) => this.#typicalUs(a, b) + this.#typicalUs(b, a),
      release: (packet, departUs) => {
        packet.retransmitted = true;
        if (this.#port.bootOf(packet.from) !== packet.fromBoot) this.#port.dropped(packet, "dead");
        else this.#transmit(packet, departUs);
      },
      fail: (packet, why) => {
        const { from, to, plane, fromBoot } = packet;
        this.#port.dropped(packet, why);
        if (!packet.reliable || this.#port.bootOf(from) !== fromBoot) return;
        this.#break(this.#links.find(from, to), plane, fromBoot, 0);
      },
    });
  }

  /** Sends a message. `departUs` is when the sender's handler finishes, and must not be in the past. */
  send(
    from: number,
    to: number,
    plane: number,
    reliable: boolean,
    kind: string,
    bytes: Uint8Array,
    departUs: number,
    bulk = false,
  ): void {
    assert(from !== to, "a node does not send to itself");
    const now = this.#kernel.nowUs;
    const fromBoot = this.#port.bootOf(from);
    assert(fromBoot >= 0, "only a running node sends");
    const packet = new Packet(
      ++this.messages,
      from,
      to,
      plane,
      reliable,
      kind,
      bytes,
      now,
      fromBoot,
      this.#port.bootOf(to),
    );
    packet.bulk = bulk;
    this.#port.sent(packet);
    if (this.#quic?.takes(packet) === true) return;
    this.#transmit(packet, departUs > now ? departUs : now);
  }

  /** Delivers or drops a packet that is due. */
  arrive(packet: Packet): void {
    if (packet.isUndecided) this.#meetLinkFaults(packet, this.#kernel.nowUs);
    if (!packet.reliable || !this.#retransmissions.holds(packet)) this.#deliver(packet);
  }

  #deliver(packet: Packet): void {
    const port = this.#port;
    const why = this.cutFor(packet);
    if (why !== null) {
      this.lose(packet, why);
      return;
    }
    // Packets are authenticated (RFC 9001, section 5.3), so the transport discards a corrupted one.
    if (packet.corrupt) {
      port.dropped(packet, "corrupt");
      return;
    }
    const boot = port.bootOf(packet.to);
    if (boot < 0) {
      this.lose(packet, "dead");
      return;
    }
    if (packet.reliable && !this.#checkConnection(packet, boot)) return;
    if (packet.kind === "heartbeat") this.#timeHeartbeat(packet);
    port.arrived(packet);
  }

  /** Why a packet cannot get through right now, or null. A stream needs both directions, for its acknowledgements. */
  cutFor(packet: Packet): CutReason | null {
    if (!this.cuts.active) return null;
    const { from, to } = packet;
    return this.cuts.between(from, to) ?? (packet.reliable ? this.cuts.between(to, from) : null);
  }

  /** Drops a packet, and breaks its connection if it has one. */
  lose(packet: Packet, why: DropReason): void {
    this.#port.dropped(packet, why);
    const { link, plane } = packet;
    if (link >= 0 && this.#links.generation(link, plane) === packet.generation) {
      this.#break(link, plane, packet.fromBoot);
    }
  }

  /** Whether a reliable packet's connection is still up; drops the packet if not. Also schedules round-trip reports. */
  #checkConnection(packet: Packet, boot: number): boolean {
    const { link } = packet;
    if (this.#links.generation(link, packet.plane) !== packet.generation) {
      this.#port.dropped(packet, "cut");
      return false;
    }
    // The receiver has restarted, or the sender died before it could retransmit.
    const orphaned = packet.retransmitted && this.#port.bootOf(packet.from) !== packet.fromBoot;
    if (boot !== packet.toBoot || orphaned) {
      this.lose(packet, "dead");
      return false;
    }
    if (this.#isRttDue(link, packet)) this.#reportRtt(packet, packet.from, packet.to);
    return true;
  }

  /**
   * Reports the round-trip time to both ends, as a real connection does. Among datagrams only heartbeats are timed, since the
   * others are too irregular to be worth the memory of a link's record.
   */
  #timeHeartbeat(packet: Packet): void {
    const { from, to } = packet;
    if (!this.#isRttDue(this.#links.find(from, to), packet)) return;
    this.#reportRtt(packet, from, to);
    this.#reportRtt(packet, to, from);
  }

  #isRttDue(link: number, packet: Packet): boolean {
    const now = this.#kernel.nowUs;
    if (now < this.#links.nextRttUs(link) || packet.retransmitted) return false;
    this.#links.setNextRttUs(link, now + rttEveryUs);
    return true;
  }

  #reportRtt(packet: Packet, node: number, peer: number): void {
    const now = this.#kernel.nowUs;
    const backUs = this.#typicalUs(packet.to, packet.from);
    const rttUs = now - packet.sentUs - packet.queuedUs + backUs;
    const boot = node === packet.from ? packet.fromBoot : packet.toBoot;
    this.#kernel.schedule(now + backUs, evRtt, node, rttUs, boot, peer);
  }

  #transmit(packet: Packet, departUs: number): void {
    if (packet.reliable) {
      packet.link = this.#links.find(packet.from, packet.to);
      packet.generation = this.#links.generation(packet.link, packet.plane);
    }
    const why = this.cutFor(packet);
    if (why !== null) this.lose(packet, why);
    else if (!this.bandwidth.limits(packet)) this.#travel(packet, departUs);
    else if (!this.bandwidth.add(packet, departUs)) this.lose(packet, "overflow");
  }

  /** Drops a message that waits for bandwidth, if its sender or its connection is gone. */
  #discards(packet: Packet, stalledUs: number): boolean {
    if (this.#port.bootOf(packet.from) !== packet.fromBoot) {
      // Not `lose`: what has left the sender still arrives.
      this.#port.dropped(packet, "dead");
      return true;
    }
    let why: DropReason | null = this.cutFor(packet);
    if (packet.reliable) {
      if (this.#quic !== null && stalledUs < quicLimits.silenceMs * 1000) why = null;
      if (packet.toBoot < 0 || this.#port.bootOf(packet.to) !== packet.toBoot) why = "dead";
      if (this.#links.generation(packet.link, packet.plane) !== packet.generation) why ??= "cut";
    }
    if (why !== null) this.lose(packet, why);
    return why !== null;
  }

  /** Carries a message whose last byte leaves the sender at `leaves`. */
  #travel(packet: Packet, leaves: number): void {
    if (packet.reliable) this.#carryReliable(packet, leaves);
    else this.#carryDatagram(packet, leaves, this.#lossNow(packet.from, packet.to));
  }

  #lossNow(from: number, to: number): number {
    const worse = this.cuts.active ? this.cuts.loss(from, to) : 0;
    return worse > 0 ? 1 - (1 - this.#config.loss) * (1 - worse) : this.#config.loss;
  }

  #carryDatagram(packet: Packet, leaves: number, loss: number): void {
    const { from, to } = packet;
    const config = this.#config;
    const rng = this.#rngOf(from);
    if (loss > 0 && rng.unit() < loss) {
      this.#port.dropped(packet, "loss");
      return;
    }
    if (config.corrupt > 0 && rng.unit() < config.corrupt) packet.corrupt = true;
    this.#kernel.schedule(leaves + this.#delayUs(from, to, rng), evArrive, to, 0, 0, packet);
    if (config.duplicate > 0 && rng.unit() < config.duplicate) {
      this.#kernel.schedule(leaves + this.#delayUs(from, to, rng), evArrive, to, 0, 0, packet);
    }
  }

  #carryReliable(packet: Packet, leaves: number): void {
    const { from, to, link, plane } = packet;
    const rng = this.#rngOf(from);
    const retransmissionUs = this.#config.loss > 0 ? this.#retransmissionUs(packet, rng) : 0;
    if (retransmissionUs < 0) {
      this.lose(packet, "loss");
      return;
    }
    if (retransmissionUs === 0) this.#meetLinkFaults(packet, leaves);
    else packet.retransmitted = packet.isUndecided = true;
    const soonest = leaves + retransmissionUs + this.#delayUs(from, to, rng);
    const at = this.#links.arriveInOrder(link, plane, soonest);
    this.#kernel.schedule(at, evArrive, to, 0, 0, packet);
  }

  /**
   * The delay that the network's own loss adds to a stream message; −1 if the connection gives up. That loss never
   * changes, so all attempts can be drawn at once.
   */
  #retransmissionUs(packet: Packet, rng: Rng): number {
    const { loss } = this.#config;
    if (rng.unit() >= this.#chanceOfLoss(packet, loss)) return 0;
    for (const afterUs of attemptsAfter(this.#firstWaitUs(packet)))
      if (rng.unit() >= loss) return afterUs;
    return -1;
  }

  /** Lets the link faults that are now in force lose a transmission that the network's own loss has spared. */
  #meetLinkFaults(packet: Packet, sentUs: number): void {
    packet.isUndecided = false;
    const loss = this.cuts.active ? this.cuts.loss(packet.from, packet.to) : 0;
    if (loss > 0 && this.#rngOf(packet.from).unit() < this.#chanceOfLoss(packet, loss))
      this.#retransmissions.lost(packet, sentUs, this.#firstWaitUs(packet));
  }

  #firstWaitUs({ from, to }: Packet): number {
    return this.#typicalUs(from, to) + this.#typicalUs(to, from) + ackDelayUs;
  }

  /** 1 − (1 − loss)^packets. Cached for the network's base loss rate. */
  #chanceOfLoss({ bytes }: Packet, loss: number): number {
    const packets = Math.ceil(bytes.length / packetBytes);
    const own = loss === this.#config.loss;
    const known = own ? this.#retransmitChance[packets] : undefined;
    if (known !== undefined) return known;
    let passes = 1;
    for (let i = 0; i < packets && passes > 1e-6; i++) passes *= 1 - loss;
    if (own) this.#retransmitChance[packets] = 1 - passes;
    return 1 - passes;
  }

  #delayUs(from: number, to: number, rng: Rng): number {
    const us = this.latency.sampleUs(from, to, rng);
    return this.cuts.active ? Math.max(us, this.cuts.delayUs(from, to, rng)) : us;
  }

  #typicalUs(from: number, to: number): number {
    const us = this.latency.typicalUs(from, to);
    return this.cuts.active ? Math.max(us, this.cuts.typicalUs(from, to)) : us;
  }

  /** Breaks a connection: messages in flight are lost, and the sender is notified after a timeout. */
  #break(link: number, plane: number, senderBoot: number, afterUs = unreachableAfterUs): void {
    if (!this.#links.break(link, plane)) return;
    this.#kernel.schedule(
      this.#kernel.nowUs + afterUs,
      evUnreachable,
      plane,
      link,
      senderBoot,
      null,
    );
  }

  /** Fails a reliable message to a node that does not exist or is not listening. */
  sendNowhere(from: number, to: number, plane: number): void {
    this.#break(this.#links.find(from, to), plane, this.#port.bootOf(from));
  }

  /** Called when the timeout of a broken connection has passed. */
  giveUp(link: number, plane: number, senderBoot: number): void {
    this.#links.givenUp(link, plane);
    const from = this.#links.fromOf(link);
    if (this.#port.bootOf(from) === senderBoot) {
      this.#port.unreachable(from, this.#links.toOf(link), plane);
    }
  }

  #rngOf(node: number): Rng {
    let rng = this.#rngs[node];
    if (rng === undefined) {
      rng = this.#rng.fork(String(node));
      this.#rngs[node] = rng;
    }
    return rng;
  }
}
