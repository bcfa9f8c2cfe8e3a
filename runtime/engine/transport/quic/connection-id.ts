/**
 * Makes QUIC connection ids. They are random, except that two bits of the dialling node's id hint at its packet size.
 *
 * The dialled node has to configure quiche (the QUIC library) before it knows anything else about the peer, and must not configure
 * larger packets than will be used. quiche sets its send quantum (one burst) to ten such packets. While the quantum exceeds the
 * congestion window, quiche dates packets too early. The inflated round-trip times then delay the next packets further, until it
 * estimates minutes for a 1 ms round trip and detects no loss in that time. (quiche 0.18: `Pacer::send` reuses the previous
 * packet's time for `send quantum / pacing rate`; later versions do not measure by it.)
 */
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { basePacketBytes, connectionIdBytes, maxPacketBytes, wellKnownBytes } from "./packets.ts";

/** Packet sizes, indexed by the two bits. A size in between is rounded down, which costs little. */
const lengths = [basePacketBytes, ...wellKnownBytes, maxPacketBytes] as const;
const hintShift = 6;

/** An id for a node that dials with packets of this size. */
export function dialledId(packetBytes: number): Uint8Array {
  const hint = lengths.findLastIndex((bytes) => bytes <= packetBytes);
  const id = randomBytes(connectionIdBytes);
  id[0] = ((id[0] as number) & ((1 << hintShift) - 1)) | (Math.max(hint, 0) << hintShift);
  return id;
}

/** The packet size that this id hints at. For a peer that sets no hint, the result is arbitrary. */
export function hintedBytes(id: Uint8Array): number {
  return lengths[(id[0] ?? 0) >> hintShift] as number;
}

/** An id without a size hint. */
export function randomId(): Uint8Array {
  return randomBytes(connectionIdBytes);
}

/** Encodes an id as one character per byte, for use as a map key. */
export function keyOf(id: Uint8Array): string {
  return Buffer.from(id.buffer, id.byteOffset, id.length).toString("latin1");
}
