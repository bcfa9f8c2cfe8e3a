/**
 * Delayed acknowledgements (RFC 9000, section 13.2.1). quiche, the QUIC library, acknowledges in the next packet that it is asked
 * to build. After small packets we wait briefly before asking, so that one acknowledgement covers several or rides along with
 * outgoing data. The cost is per packet more than per byte.
 */
import type { Contention } from "../contention.ts";
import { basePacketBytes } from "./packets.ts";

/** The longest delay of an acknowledgement on an idle machine. `busyDelayMs` applies on a saturated one. */
const delayMs = 30;
const busyDelayMs = 50;
/**
 * The maximum delay announced to peers, who wait this long before they probe. The margin allows for a late event loop.
 */
export const announcedDelayMs = busyDelayMs + 10;
/** Acknowledge at once after this many packets, or a full packet's worth of bytes: a bulk transfer must not wait. */
const maxPackets = 2;
const busyMaxPackets = 8;

export class AckDelay {
  readonly #contention: Contention;
  #packets = 0;
  #bytes = 0;
  /** Whether we have data of our own to send. */
  #wrote = false;
  #messageMs = Number.NEGATIVE_INFINITY;
  /** When the pending acknowledgement is due, by `performance.now()`; Infinity if none is pending. */
  dueMs = Number.POSITIVE_INFINITY;

  constructor(contention: Contention) {
    this.#contention = contention;
  }

  received(bytes: number): void {
    this.#packets++;
    this.#bytes += bytes;
  }

  /**
   * Records that a message or datagram was read. After a pause no second one is likely to share its acknowledgement, and a delay
   * would only wake this thread once more. That is the usual case where every writing node has a connection of its own.
   */
  readMessage(nowMs: number): void {
    if (nowMs - this.#messageMs > announcedDelayMs) this.wrote();
    this.#messageMs = nowMs;
  }

  /** Records that there is data to send without delay. */
  wrote(): void {
    this.#wrote = true;
  }

  /** Records that everything pending is being sent. */
  sent(): void {
    this.#packets = 0;
    this.#bytes = 0;
    this.#wrote = false;
    this.dueMs = Number.POSITIVE_INFINITY;
  }

  /** Whether sending can be delayed. @param read whether data was just received. */
  mayWait(read: boolean): boolean {
    if (!read || this.#wrote) return false;
    const { busy } = this.#contention;
    const most = maxPackets + busy * (busyMaxPackets - maxPackets);
    if (this.#packets >= most || this.#bytes >= basePacketBytes) return false;
    if (this.dueMs === Number.POSITIVE_INFINITY) {
      this.dueMs = performance.now() + delayMs + busy * (busyDelayMs - delayMs);
    }
    return true;
  }
}
