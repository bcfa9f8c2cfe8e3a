/**
 * Limits the bytes that a peer sends which never show up as stream data or datagrams. The QUIC library, quiche 0.18, buffers some
 * frames without bound: out-of-order handshake fragments, which anyone can send (CVE-2024-1765), and a member's path challenges
 * and retired ids (CVE-2023-6193, CVE-2024-1410). It does not report how much it holds, but the unaccounted bytes are a good
 * enough measure.
 */

/** A handshake with its certificates takes less than 10 KiB, and some of it is retransmitted. */
export const maxHandshakeBytes = 256 * 1024;
/** The allowance per packet for overhead: headers, authentication tag and acknowledgements. */
const packetBytes = 100;
/** Unaccounted bytes must exceed this to count as abuse: several times what unread lanes and datagrams can hold. */
export const maxIdleBytes = 64 * 1024 * 1024;
/** They must also exceed 1/N of all bytes: more than duplicated packets or a busy node's dropped datagrams explain. */
const maxIdlePart = 2;

export class UnaccountedBytes {
  /** The bytes received, without packet overhead. */
  #payloadBytes = 0;
  #totalBytes = 0;
  #read = 0;

  /** Counts a packet. @param opened whether the handshake is complete. @returns which limit it exceeds, or null. */
  packet(bytes: number, opened: boolean): string | null {
    this.#totalBytes += bytes;
    if (!opened) {
      return this.#totalBytes > maxHandshakeBytes ? "the handshake exceeds its size limit" : null;
    }
    this.#payloadBytes += Math.max(0, bytes - packetBytes);
    const idle = this.#payloadBytes - this.#read;
    const much = idle > maxIdleBytes && idle * maxIdlePart > this.#totalBytes;
    return much ? "the peer sent too many bytes that carry no message" : null;
  }

  /** Counts bytes read from a lane or a datagram. */
  read(bytes: number): void {
    this.#read += bytes;
  }
}
