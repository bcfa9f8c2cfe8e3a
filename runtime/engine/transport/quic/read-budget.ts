/**
 * Limits the message bytes read per event loop turn, across all connections, so that pings are answered between turns.
 * Decoding, checking and delivering a message takes several times longer than receiving its packet. The socket is a
 * queue, in which a ping waits behind all earlier packets. So while the socket holds more packets than one turn can
 * receive, no messages are read at all.
 */

import { turnBytes } from "../limits.ts";

/** The most packets that libuv receives in one turn (`uv__udp_recvmsg` in its source). */
const turnPackets = 32;
/** The longest that messages are paused. This many turns drain a full socket buffer of large packets. */
export const maxPausedTurns = 8;

export class ReadBudget {
  #packets = 0;
  #paused = 0;

  packet(): void {
    this.#packets++;
  }

  /**
   * Starts a turn.
   * @param behind whether earlier messages are still being processed.
   * @returns the message bytes that may be read in this turn.
   */
  turn(behind: boolean): number {
    const more = this.#packets >= turnPackets;
    this.#packets = 0;
    if (behind) return 0;
    this.#paused = more && this.#paused < maxPausedTurns ? this.#paused + 1 : 0;
    return this.#paused > 0 ? 0 : turnBytes;
  }
}
