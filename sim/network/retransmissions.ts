/**
 * Retransmits the stream messages that a link fault has lost. Such a fault begins and ends, so each attempt meets the
 * loss of its own time. Later messages of the stream wait at the receiver.
 */
import type { Kernel } from "../kernel/kernel.ts";
import type { Packet } from "./packet.ts";

/** The retransmission delay doubles (RFC 9002, section 6.2.1), up to this limit. */
const maxWaitUs = 2_000_000;
/** A connection on which nothing gets through for this long is closed. */
const idleTimeoutUs = 10_000_000;

/** The times of a packet's retransmissions, counted from its first transmission, until the connection gives up. */
export function* attemptsAfter(firstWaitUs: number): Generator<number, void> {
  // On a very slow link the first delay may exceed the limit; later ones must not be shorter.
  const longestUs = Math.max(firstWaitUs, maxWaitUs);
  for (let waitUs = firstWaitUs, totalUs = waitUs; totalUs <= idleTimeoutUs; totalUs += waitUs) {
    yield totalUs;
    waitUs = Math.min(waitUs * 2, longestUs);
  }
}

export interface RetransmissionPort {
  /** Sends the packet again. @returns how long it travels; null if it is lost */
  attempt(packet: Packet): number | null;
  arrived(packet: Packet): void;
  gaveUp(packet: Packet): void;
}

export class Retransmissions {
  readonly #kernel: Kernel;
  readonly #port: RetransmissionPort;
  readonly #missing = new Set<Packet>();
  readonly #givenUp = new WeakSet<Packet>();
  /** By connection: a missing message whose turn has come, and those behind it. */
  readonly #waiting = new Map<string, Packet[]>();

  constructor(kernel: Kernel, port: RetransmissionPort) {
    this.#kernel = kernel;
    this.#port = port;
  }

  /** Call when a transmission at `sentUs` is lost. The message still comes to `holds`, to take its place in the stream. */
  lost(packet: Packet, sentUs: number, firstWaitUs: number): void {
    const attempts = attemptsAfter(firstWaitUs);
    const plan = (): void => {
      const { value: afterUs } = attempts.next();
      if (afterUs !== undefined) return this.#at(sentUs + afterUs, attempt);
      this.#givenUp.add(packet);
      this.#port.gaveUp(packet);
      this.#settle(packet);
    };
    const attempt = (): void => {
      const delayUs = this.#port.attempt(packet);
      if (delayUs === null) plan();
      else this.#at(this.#kernel.nowUs + delayUs, () => this.#settle(packet));
    };
    packet.retransmitted = true;
    this.#missing.add(packet);
    plan();
  }

  /** Call when a stream message is due. @returns false if it is to arrive now */
  holds(packet: Packet): boolean {
    if (this.#givenUp.has(packet)) return true;
    if (this.#missing.size === 0) return false;
    const waiting = this.#waiting.get(connectionOf(packet));
    if (waiting !== undefined) waiting.push(packet);
    else if (this.#missing.has(packet)) this.#waiting.set(connectionOf(packet), [packet]);
    else return false;
    return true;
  }

  #settle(packet: Packet): void {
    this.#missing.delete(packet);
    const waiting = this.#waiting.get(connectionOf(packet));
    if (waiting?.[0] !== packet) return;
    this.#waiting.delete(connectionOf(packet));
    for (const one of waiting) if (!this.holds(one)) this.#port.arrived(one);
  }

  #at(us: number, work: () => void): void {
    this.#kernel.callAt(us, work);
  }
}

function connectionOf({ link, plane, generation }: Packet): string {
  return `${link} ${plane} ${generation}`;
}
