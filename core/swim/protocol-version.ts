/**
 * The version of the protocol that a member speaks (SW43). It is the last byte of the member's identity. Every release passes an
 * identity on as it received it, so whoever lists a member knows its version without any message.
 */
import type { Reader } from "../wire/reader.ts";
import type { Writer } from "../wire/writer.ts";

/** The version that this release speaks. Release 0.6.0 speaks 1. Earlier ones do not send the byte, and count as 0. */
export const protocolVersion = 2;

/** A node with a lower version is not accepted as a member (SW44). */
export const oldestProtocolVersion = 1;

/** Release 0.6.0 takes a member for one of 0.5.0 unless the lowest bit is set. It gave the next bit a meaning of its own. */
const lowBits = { count: 2, value: 0b01 };

export function writeProtocolVersion(w: Writer, version: number): void {
  if (version > 0) w.u8(((version - 1) << lowBits.count) | lowBits.value);
}

export function readProtocolVersion(r: Reader): number {
  return r.remaining > 0 ? (r.u8() >> lowBits.count) + 1 : 0;
}
