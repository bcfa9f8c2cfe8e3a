/**
 * Simulates limited bandwidth. Messages wait at their sender, in one queue for each stream of a link and one for its datagrams. A
 * queue sends one slice at a time, which reserves time on the link and at both nodes. So busy queues share each of these equally,
 * and a message that is discarded takes no more time. Datagrams go ahead of streams, as in QUIC.
 */
import { LaneBacklog } from "../../core/node/lane-backlog.ts";
import type { Kernel } from "../kernel/kernel.ts";
import { pairOf } from "./links.ts";
import { type Packet, packetBytes, planes } from "./packet.ts";

/** While a queue holds more than this, further datagrams are dropped. */
const maxDatagramBytes = 256 * 1024;
/** While a stream's queue holds more than this, its connection counts as stuck. */
const maxStreamBytes = 64 * 1024 * 1024;
/** On a fast link a slice takes this long instead of being one packet, which would cost too many events. */
const sliceUs = 1000;
/** How often a queue that cannot send tries again. */
const retryUs = 10_000;

export interface BandwidthPort {
  /** The round trip of a link, if its connection has a slow start. */
  slowStartUs?(from: number, to: number): number | undefined;
  /** Drops a queued message if it can never arrive. Returns whether it did. */
  discards(packet: Packet, stalledUs: number): boolean;
  /** Whether a queued message cannot be sent for now. */
  stalls(packet: Packet): boolean;
  /** Called when the last byte of a message has been sent. */
  left(packet: Packet): void;
  /** Called while the stream of this message keeps sending without a pause, and when that ends. */
  backlog(packet: Packet, ended: boolean): void;
}

/** One direction of a link, or of a node's interface. */
class Bottleneck {
  readonly bytesPerSec: number;
  #freeUs = 0;
  #freeOfDatagramsUs = 0;

  constructor(bytesPerSec: number) {
    this.bytesPerSec = bytesPerSec;
  }

  /** @returns when the bytes have passed */
  reserve(fromUs: number, bytes: number, reliable: boolean): number {
    const us = (bytes * 1e6) / this.bytesPerSec;
    this.#freeUs = Math.max(fromUs, this.#freeUs) + us;
    if (reliable) return this.#freeUs;
    this.#freeOfDatagramsUs = Math.max(fromUs, this.#freeOfDatagramsUs) + us;
    return this.#freeOfDatagramsUs;
  }
}

/** Slow start (RFC 9002, section 7.3.1): a round trip carries one window, which doubles whenever it was filled. */
class CongestionWindow {
  readonly bytesPerSec = Infinity;
  readonly #roundTripUs: number;
  #bytes = 10 * packetBytes;
  #usedBytes = 0;
  #roundFromUs = -Infinity;

  constructor(roundTripUs: number) {
    this.#roundTripUs = roundTripUs;
  }

  reserve(fromUs: number, bytes: number, reliable: boolean): number {
    if (!reliable) return fromUs;
    if (fromUs >= this.#roundFromUs + this.#roundTripUs)
      [this.#roundFromUs, this.#usedBytes] = [fromUs, 0];
    for (this.#usedBytes += bytes; this.#usedBytes > this.#bytes; this.#bytes *= 2) {
      this.#usedBytes -= this.#bytes;
      this.#roundFromUs += this.#roundTripUs;
    }
    return Math.max(fromUs, this.#roundFromUs);
  }
}

type Path = readonly (Bottleneck | CongestionWindow)[];

interface Queued {
  readonly packet: Packet;
  readonly departUs: number;
  unsentBytes: number;
  next: Queued | null;
}

class SendQueue {
  readonly #kernel: Kernel;
  readonly #port: BandwidthPort;
  readonly #path: Path;
  readonly #sliceBytes: number;
  readonly #backlog = new LaneBacklog();
  /** The message with which the last slice of a stream began. */
  #sliced: Packet | null = null;
  #first: Queued | null = null;
  #last: Queued | null = null;
  #bytes = 0;
  #stalledUs = 0;
  /** When the next step is due, with the fraction of a microsecond that the kernel rounds up; null while idle. */
  #dueUs: number | null = null;

  constructor(kernel: Kernel, port: BandwidthPort, path: Path) {
    this.#kernel = kernel;
    this.#port = port;
    this.#path = path;
    const bytesPerSec = Math.min(...path.map((one) => one.bytesPerSec));
    this.#sliceBytes = Math.max(packetBytes, Math.floor((bytesPerSec * sliceUs) / 1e6));
  }

  add(packet: Packet, departUs: number): boolean {
    this.#firstKept();
    if (this.#bytes > (packet.reliable ? maxStreamBytes : maxDatagramBytes)) return false;
    const before =
      this.#last?.packet.bulk === true && !packet.bulk ? this.#beforeBulk() : this.#last;
    const queued = {
      packet,
      departUs,
      unsentBytes: packet.bytes.length,
      next: before?.next ?? null,
    };
    if (before === null) this.#first = queued;
    else before.next = queued;
    if (before === this.#last) this.#last = queued;
    this.#bytes += packet.bytes.length;
    if (this.#dueUs === null) this.#stepAt(departUs);
    return true;
  }

  /** The last message ahead of the unsent bulk messages, which other messages may overtake. */
  #beforeBulk(): Queued {
    let at = this.#first as Queued;
    while (at.next !== null && !(at.next.packet.bulk && at.next.unsentBytes > 0)) at = at.next;
    return at;
  }

  #stepAt(us: number): void {
    this.#dueUs = us;
    this.#kernel.callAt(us, this.#step);
  }

  /** Hands on the messages that the last slice completed, and begins the next slice. */
  readonly #step = (): void => {
    const nowUs = this.#dueUs as number;
    for (let first = this.#firstKept(); first !== null; first = this.#firstKept()) {
      if (first.departUs > nowUs) return this.#stepAt(first.departUs);
      this.#stalledUs = this.#port.stalls(first.packet) ? this.#stalledUs + retryUs : 0;
      if (this.#stalledUs > 0) return this.#stepAt(nowUs + retryUs);
      if (first.unsentBytes > 0) return this.#stepAt(this.#sendSlice(first, nowUs));
      this.#remove(first);
      first.packet.queuedUs = this.#kernel.nowUs - first.departUs;
      this.#port.left(first.packet);
    }
    this.#dueUs = null;
    this.#stalledUs = 0;
    this.#reportBacklog(false);
  };

  #reportBacklog(isSending: boolean): void {
    if (this.#sliced === null) return;
    const report = this.#backlog.read(this.#kernel.nowUs / 1000, isSending);
    if (report !== null) this.#port.backlog(this.#sliced, report === "ended");
    if (!isSending) this.#sliced = null;
  }

  /** @returns when the slice has been sent */
  #sendSlice(first: Queued, nowUs: number): number {
    const { reliable } = first.packet;
    if (reliable) this.#sliced = first.packet;
    this.#reportBacklog(true);
    let bytes = Math.min(first.unsentBytes, this.#sliceBytes);
    first.unsentBytes -= bytes;
    // Fill the slice with further messages. With one slice per message, a stream of small ones would get less than its share.
    for (let more = reliable ? first.next : null; more !== null; more = more.next) {
      if (more.departUs > nowUs || bytes + more.unsentBytes > this.#sliceBytes) break;
      bytes += more.unsentBytes;
      more.unsentBytes = 0;
    }
    return Math.max(...this.#path.map((one) => one.reserve(nowUs, bytes, reliable)));
  }

  #firstKept(): Queued | null {
    while (this.#first !== null && this.#port.discards(this.#first.packet, this.#stalledUs)) {
      this.#remove(this.#first);
    }
    return this.#first;
  }

  #remove(first: Queued): void {
    this.#bytes -= first.packet.bytes.length;
    this.#first = first.next;
    if (this.#first === null) this.#last = null;
  }
}

export class Bandwidth {
  readonly #kernel: Kernel;
  readonly #port: BandwidthPort;
  readonly #linkBytesPerSec: number;
  readonly #nodes = new Map<number, { out: Bottleneck; in: Bottleneck }>();
  readonly #links = new Map<number, { path: Path; queues: SendQueue[] }>();

  /** @param linkBytesPerSec of each directed link; 0 is unlimited */
  constructor(kernel: Kernel, linkBytesPerSec: number, port: BandwidthPort) {
    this.#kernel = kernel;
    this.#linkBytesPerSec = linkBytesPerSec;
    this.#port = port;
  }

  /** Limits what a node sends over all its links, and separately what it receives. Call before its first message. */
  limitNode(node: number, bytesPerSec: number): void {
    this.#nodes.set(node, { out: new Bottleneck(bytesPerSec), in: new Bottleneck(bytesPerSec) });
  }

  limits({ from, to }: Packet): boolean {
    const nodes = this.#nodes;
    return this.#linkBytesPerSec > 0 || (nodes.size > 0 && (nodes.has(from) || nodes.has(to)));
  }

  /** Queues a message for which `limits` is true. Returns false if its queue is full. */
  add(packet: Packet, departUs: number): boolean {
    const { from, to } = packet;
    let link = this.#links.get(pairOf(from, to));
    if (link === undefined) {
      const own = this.#linkBytesPerSec > 0 ? new Bottleneck(this.#linkBytesPerSec) : undefined;
      const roundTripUs = this.#port.slowStartUs?.(from, to);
      const window = roundTripUs === undefined ? undefined : new CongestionWindow(roundTripUs);
      const path = [this.#nodes.get(from)?.out, own, window, this.#nodes.get(to)?.in];
      link = { path: path.filter((one) => one !== undefined), queues: [] };
      this.#links.set(pairOf(from, to), link);
    }
    const lane = packet.reliable ? packet.plane : planes.length;
    link.queues[lane] ??= new SendQueue(this.#kernel, this.#port, link.path);
    return link.queues[lane].add(packet, departUs);
  }
}
