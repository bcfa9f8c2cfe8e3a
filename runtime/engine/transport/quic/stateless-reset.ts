/**
 * Stateless resets: how a restarted node notifies peers that their connections are gone (compare RFC 9000, section
 * 10.3). Peers keep sending on connections that the node no longer knows. It answers such a packet with random bytes
 * that end in a token, derived from its key and the packet's connection id. The peer received that token when the
 * connection was made. QUIC itself sends tokens only from server to client, so here both sides send theirs in their
 * introductions.
 */
import { Buffer } from "node:buffer";
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { connectionIdBytes } from "./packets.ts";

const resetTokenBytes = 16;
/** The smallest size that looks like any other short-header packet. */
const resetBytes = 24;
/** The limit on resets per second, across all senders. They are best effort. */
const maxPerSecond = 100;

export class StatelessResets {
  #key: Uint8Array;
  #second = 0;
  #count = 0;

  /** @param secret must stay the same across restarts. */
  constructor(secret: string) {
    this.#key = derive(secret);
  }

  tokenOf(connectionId: Uint8Array): Uint8Array {
    return createHmac("sha256", this.#key)
      .update(connectionId)
      .digest()
      .subarray(0, resetTokenBytes);
  }

  /**
   * The reset for a short-header packet of an unknown connection, or null. A reset is always smaller than the packet it
   * answers, so that two nodes cannot reset each other forever.
   */
  answer(packet: Uint8Array, nowMs: number): Buffer | null {
    if (packet.length <= resetBytes) return null;
    const second = Math.floor(nowMs / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#count = 0;
    }
    if (++this.#count > maxPerSecond) return null;
    const reset = randomBytes(resetBytes);
    reset[0] = ((reset[0] as number) & 0x3f) | 0x40;
    reset.set(
      this.tokenOf(packet.subarray(1, 1 + connectionIdBytes)),
      resetBytes - resetTokenBytes,
    );
    return reset;
  }
}

export function endsInToken(packet: Uint8Array, token: Uint8Array): boolean {
  return (
    token.length === resetTokenBytes &&
    packet.length >= resetBytes &&
    timingSafeEqual(packet.subarray(packet.length - resetTokenBytes), token)
  );
}

function derive(secret: string): Uint8Array {
  return createHmac("sha256", "patina stateless reset").update(Buffer.from(secret)).digest();
}
