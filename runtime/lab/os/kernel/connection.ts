/**
 * The byte streams of the simulated operating system: TCP between machines, and pipes or local sockets within one. Bytes arrive
 * whole and in order. A partition or a lost packet delays them, with Linux's timeouts for retransmissions (tcp(7)).
 */
import { costs } from "./costs.ts";
import { isLocal, type Machine } from "./machine.ts";
import type { Process } from "./process.ts";

const firstRetransmissionUs = 200_000;
const maxRetransmissionUs = 120_000_000;
const maxRetransmissions = 15;

/** Bytes, the end of the stream, a message of the TLS handshake, or the failure of the connection. */
export type Segment =
  | { readonly type: "data"; readonly bytes: Buffer }
  | { readonly type: "connected" | "end" }
  | { readonly type: "handshake"; readonly message: unknown }
  | { readonly type: "error"; readonly code: "ECONNREFUSED" | "ECONNRESET" | "ETIMEDOUT" };

/** Stands between a program and its end of a connection. It must forward segments in order, in events of the scheduler. */
export interface Interceptor {
  sent(segment: Segment, forward: () => void): void;
  arrived(segment: Segment, forward: () => void): void;
}

/** One end of a connection. Call its methods from events of the scheduler, not from a simulated program's code. */
export class Endpoint {
  readonly machine: Machine;
  readonly address: string;
  readonly port: number;
  peer: Endpoint | null = null;
  /** Bytes that were sent from here, and that the peer's program has not read. */
  unreadBytes = 0;
  /** Called when `unreadBytes` has fallen. */
  drained: (() => void) | null = null;
  #interceptor: Interceptor | null = null;
  #target: Machine | undefined;
  #reader: ((segment: Segment) => void) | null = null;
  readonly #early: Segment[] = [];
  readonly #boot: number;
  /** The packets that wait for a retransmission. Each function is called when its packet arrives. */
  readonly #unsent: (() => void)[] = [];
  #lastArrivalUs = 0;
  #isClosed = false;

  constructor(machine: Machine, address = "", port = 0) {
    this.machine = machine;
    this.address = address;
    this.port = port;
    this.#boot = machine.boots;
  }

  static pair(machine: Machine): [Endpoint, Endpoint] {
    const one = new Endpoint(machine);
    return [one, one.#join(new Endpoint(machine))];
  }

  /** @param to a TCP port, or the path of a local socket */
  connect(host: string, to: number | string, process: Process): void {
    const target = this.machine.resolve(host);
    this.#target = target;
    if (target === undefined) return;
    this.#interceptor = this.machine.system.intercept(process, this, target, to);
    this.#transmit(() => {
      const address = isLocal(host) ? "127.0.0.1" : target.ip;
      const peer = this.#join(new Endpoint(target, address, typeof to === "number" ? to : 0));
      const listener = target.listeners.get(to);
      if (listener === undefined || (isLocal(listener.host) && !isLocal(host))) {
        peer.#isClosed = true;
        peer.send({ type: "error", code: "ECONNREFUSED" });
        return;
      }
      peer.send({ type: "connected" });
      listener.accept(peer);
    });
  }

  /** Sets the function that receives the segments, including those that have already arrived. */
  read(reader: (segment: Segment) => void): void {
    this.#reader = reader;
    for (const segment of this.#early.splice(0)) reader(segment);
  }

  send(segment: Segment): void {
    if (this.#interceptor === null) this.#send(segment);
    else this.#interceptor.sent(segment, () => this.#send(segment));
  }

  /** Breaks the connection at both ends, as a firewall or a proxy might. */
  reset(): void {
    const segment = { type: "error", code: "ECONNRESET" } as const;
    this.#send(segment);
    this.#take(segment);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#reader = this.drained = null;
    this.send({ type: "end" });
    if ((this.peer?.unreadBytes ?? 0) > 0) this.send({ type: "error", code: "ECONNRESET" });
  }

  #join(peer: Endpoint): Endpoint {
    [this.peer, this.#target] = [peer, peer.machine];
    [peer.peer, peer.#target] = [this, this.machine];
    return peer;
  }

  #send(given: Segment): void {
    const alters = this.#target === this.machine ? null : this.machine.alters;
    const segment =
      alters && given.type === "data" ? { ...given, bytes: alters(given.bytes) } : given;
    if (segment.type === "data" && this.#target !== this.machine)
      this.machine.scheduler.record(segment.bytes);
    this.#transmit(() => {
      if (this.peer !== null) this.peer.#arrive(segment);
    });
  }

  #arrive(segment: Segment): void {
    if (this.#interceptor === null) this.#take(segment);
    else this.#interceptor.arrived(segment, () => this.#take(segment));
  }

  #take(segment: Segment): void {
    if (!this.#isClosed) {
      if (this.#reader === null) this.#early.push(segment);
      else this.#reader(segment);
    } else if (segment.type === "data") {
      // A machine that has restarted knows nothing of the connection, but answers in the same way.
      const answering = this.#boot === this.machine.boots ? this : new Endpoint(this.machine);
      [answering.peer, answering.#target] = [this.peer, this.#target];
      answering.send({ type: "error", code: "ECONNRESET" });
    }
  }

  #transmit(arrive: () => void): void {
    if (this.#unsent.push(arrive) === 1) this.#flush(0);
  }

  #flush(retransmissions: number): void {
    const { machine } = this;
    const { scheduler } = machine;
    const isDiscarded = !machine.isOn || machine.boots !== this.#boot;
    if (isDiscarded && this.#target !== machine) return;
    const delayUs = this.#delayUs();
    if (delayUs !== null) {
      this.#lastArrivalUs = Math.max(this.#lastArrivalUs, scheduler.nowUs + delayUs);
      for (const arrive of this.#unsent.splice(0)) scheduler.at(this.#lastArrivalUs, arrive);
    } else if (this.#isClosed && this.peer === null) this.#unsent.length = 0;
    else if (retransmissions < maxRetransmissions) {
      const waitUs = Math.min(firstRetransmissionUs * 2 ** retransmissions, maxRetransmissionUs);
      scheduler.at(scheduler.nowUs + waitUs, () => this.#flush(retransmissions + 1));
    } else this.#arrive({ type: "error", code: "ETIMEDOUT" });
  }

  /** How long a packet takes now; null if it is lost. */
  #delayUs(): number | null {
    const { rng, n: from, system } = this.machine;
    if (this.#target === this.machine) return localDelayUs(this.machine);
    if (this.#target?.isOn !== true) return null;
    const { cuts, latency, loss } = system.paths;
    const to = this.#target.n;
    // Acknowledgements must travel back.
    if ((cuts.between(from, to) ?? cuts.between(to, from)) !== null) return null;
    if (rng.unit() >= (1 - loss) * (1 - cuts.loss(from, to))) return null;
    return Math.max(latency.sampleUs(from, to, rng), cuts.delayUs(from, to, rng));
  }
}

/** The delay of a message within one machine. It is random, so that different seeds order a node's threads differently. */
export function localDelayUs({ rng }: Machine): number {
  return costs.localMessageUs + rng.below(2 * costs.localMessageUs);
}
